// Transactions of kafkajs, as both doors show them.

import { afterAll, expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners, type Producer } from "kafkajs";
import { mediaTypes } from "../../edge/contract/names.ts";
import { eachBatch } from "../../src/records/batch-layout.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { EventReader } from "../edge/events.ts";

const broker = await startBroker();
const kafka = new Kafka({ brokers: [broker.kafka], logLevel: logLevel.NOTHING });
const producers: Producer[] = [];
afterAll(async () => {
  for (const producer of producers) await producer.disconnect();
  await broker[Symbol.asyncDispose]();
});

/** Begins a transaction with one record in the topic, whose name is the transactional id too. */
async function writerOf(topic: string) {
  const producer = kafka.producer({
    transactionalId: topic,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  producers.push(producer);
  await producer.connect();
  return async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value }] });
    return transaction;
  };
}

/** 0 aborted, 2 committed, 4 open, 5 plain. */
async function mixed(topic: string) {
  const begin = await writerOf(topic);
  await (await begin("aborted")).abort();
  await (await begin("committed")).commit();
  const open = await begin("open");
  await broker.send(topic, { value: "plain" });
  return open;
}

interface Page {
  readonly records: readonly { readonly value: string }[];
  readonly token?: string;
  readonly endCursor?: string;
}

async function ask(path: string, body?: object): Promise<Page> {
  const posted = {
    method: "POST",
    headers: { "content-type": mediaTypes.json },
    body: JSON.stringify(body),
  };
  return (await (await broker.fetch(path, body && posted)).json()) as Page;
}
const read = (query: string) => ask(`/v1/topics/reads/records?${query}`);
const poll = (group: string, more = {}) =>
  ask(`/v1/groups/${group}/poll`, { topics: ["polls"], waitMs: 30_000, ...more });
const valuesOf = ({ records }: Page): string => records.map(({ value }) => value).join(" ");

test("reads over HTTP show what is committed, unless they ask for all", async () => {
  const open = await mixed("reads");
  const all = "isolation=uncommitted";
  for (const [query, wanted] of [
    ["", "committed"],
    ["maxBytes=1", "committed"],
    ["last=2", "committed"],
    ["before=latest", "committed"],
    [all, "aborted committed open plain"],
    [`${all}&last=2`, "open plain"],
    [`${all}&before=latest`, "plain open committed aborted"],
  ])
    expect(valuesOf(await read(query)), query).toBe(wanted);
  expect(await read("from=latest")).toMatchObject({
    partitions: [{ nextOffset: 4, lastStableOffset: 4, highWatermark: 6 }],
  });
  expect(await broker.read("reads")).toMatchObject([{ offset: 2 }]);
  const raw = await broker.fetch("/v1/topics/reads/records", {
    headers: { accept: mediaTypes.batches },
  });
  expect([...eachBatch(await raw.bytes())]).toMatchObject([{ baseOffset: 2 }]);
  expect(raw.headers.get("rivulet-next-offset")).toBe("4");
  const waiting = read("offset=4&waitMs=30000");
  await open.commit();
  expect(valuesOf(await waiting)).toBe("open plain");
});

test("what an open transaction hides from a read backwards comes behind its endCursor", async () => {
  const open = await mixed("backwards");
  const page = await ask("/v1/topics/backwards/records?before=6");
  await open.commit();
  const rest = await ask(`/v1/topics/backwards/records?cursor=${page.endCursor}&waitMs=1000`);
  expect([page, rest].map(valuesOf)).toEqual(["committed", "open plain"]);
});

test.each([
  ["committed", ["committed", "plain"]],
  ["uncommitted", ["aborted", "committed", "open", "plain"]],
])("a tail with isolation=%s", async (isolation, wanted) => {
  const open = await mixed(isolation);
  const events = new EventReader(
    await broker.fetch(`/v1/topics/${isolation}/tail?from=earliest&isolation=${isolation}`),
  );
  await open.abort();
  for (const value of wanted) expect((await events.record()).json).toMatchObject({ value });
  await events.cancel();
});

test("a group's poll brings committed records, and waits for an offset that is pending", async () => {
  const open = await mixed("polls");
  expect(await poll("first")).toMatchObject({ records: [{ value: "committed" }], lag: 0 });
  expect(valuesOf(await poll("all", { isolation: "uncommitted" }))).toBe(
    "aborted committed open plain",
  );
  const topics = [{ topic: "polls", partitions: [{ partition: 0, offset: "5" }] }];
  await open.sendOffsets({ consumerGroupId: "moved", topics });
  const { records, token } = await poll("moved", { waitMs: 0 });
  expect(records).toEqual([]);
  await open.commit();
  expect(valuesOf(await poll("moved", { token }))).toBe("plain");
});

test("a group has no lag when only markers and aborted records are left", async () => {
  const begin = await writerOf("lag");
  await (await begin("done")).commit();
  await ask("/v1/groups/lag/offsets", { offsets: [{ topic: "lag", partition: 0, offset: 1 }] });
  const open = await begin("aborted");
  expect(await broker.lagOf("lag")).toBe(1);
  await open.abort();
  await broker.waitForLag("lag", 0, { timeoutMs: 30_000 });
});

test("a second instance fences the first, whose records no consumer gets", async () => {
  const zombie = await mixed("fenced");
  await (await (await writerOf("fenced"))("successor")).commit();
  expect(await zombie.commit().catch((error: unknown) => error)).toMatchObject({ code: 47 });
  const consumer = kafka.consumer({ groupId: "fenced", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: "fenced", fromBeginning: true });
  const values: string[] = [];
  const last = Promise.withResolvers<void>();
  await consumer.run({
    eachMessage: ({ message }) => {
      values.push(String(message.value));
      if (values.at(-1) === "successor") last.resolve();
      return Promise.resolve();
    },
  });
  await last.promise;
  await consumer.disconnect();
  expect(values).toEqual(["committed", "plain", "successor"]);
});

test.each([
  ["--until-end", "committed"],
  ["--until-end --uncommitted", "aborted committed open plain"],
  ["--from earliest --max 1 --uncommitted", "aborted"],
  ["--group cli --max 1 --uncommitted", "aborted"],
])("rivulet consume %s", async (flags, wanted) => {
  const topic = flags.replaceAll(/\W/g, "");
  await mixed(topic);
  const { out } = await runLine(`consume ${topic} ${flags}`, { env: { RIVULET_URL: broker.url } });
  expect(out.match(/aborted|committed|open|plain/g)?.join(" ")).toBe(wanted);
});
