// No request holds the thread: for every list of every API, the work of one turn of the event loop is counted while a long one
// is answered. Counted are reads of the request's lists, look-ups of topics and partitions, and values read and written.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { Topic, Topics } from "../../src/broker/topics.ts";
import { WaitRoom } from "../../src/broker/wait-room.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { apis } from "../../src/kafka/api-table.ts";
import { Budget } from "../../src/kafka/budget.ts";
import { LongRequests } from "../../src/kafka/long-requests.ts";
import { Records } from "../../src/kafka/records.ts";
import { startNode } from "../../src/node/node.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { WireReader } from "../../src/schema/wire-reader.ts";
import { WireWriter } from "../../src/schema/wire-writer.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { batchOf, recordsIn } from "../partition/batches.ts";
import { longRequests, wideTopic } from "./largest-requests.ts";
import { requestBytes, WireClient } from "./wire-client.ts";

const listLength = 6_000;
/** Of each kind in one turn; a single pass over the list is more. */
const workMax = 5_000;

/** Lists that are one decision of the controller or a coordinator, or one filter; all but the last have a bound of 10,000. */
const takenWhole = [
  /^Create(Topics|Partitions) \d+ topics.assignments$/,
  /^DescribeLogDirs \d+ topics.partitions$/,
  /^ListTransactions \d+ producerIdFilters$/,
  /^ConsumerGroupHeartbeat \d+ topicPartitions/,
];

const inTurn = new Map<string, number>();
const most = new Map<string, number>();

function count(kind: string): void {
  if (inTurn.size === 0) systemWorld.defer(() => inTurn.clear());
  const work = (inTurn.get(kind) ?? 0) + 1;
  inTurn.set(kind, work);
  if (work > (most.get(kind) ?? 0)) most.set(kind, work);
}

const patches = new DisposableStack();

/** `before` may change the arguments. A spy would keep those of a million calls. */
function intercept(owner: object, name: string, before: (args: unknown[]) => void): void {
  const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  patches.defer(() => void Reflect.set(owner, name, original));
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    before(args);
    return original.apply(this, args);
  });
}

function watched(value: unknown): unknown {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  if (!Array.isArray(value))
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, watched(one)]));
  if (value.length <= 1) return value.map(watched);
  return new Proxy(value, {
    get(list, key) {
      if (key !== "length") count("elements");
      return Reflect.get(list, key) as unknown;
    },
  });
}

for (const api of apis) intercept(api, "handle", (args) => void (args[0] = watched(args[0])));
intercept(Topics.prototype, "byName", () => count("topics"));
intercept(Topic.prototype, "log", () => count("partitions"));
// Once for each struct of a flexible version.
intercept(WireReader.prototype, "skipTags", () => count("read"));
intercept(WireWriter.prototype, "int16", () => count("written"));

const local = { host: "127.0.0.1", port: 0 };
const node = await startNode({
  storage: { memory: createMemoryStore() },
  http: { ...local, loopback: true },
  kafka: { listen: local, advertise: null, gateway: null, isMovable: false },
  version: "0.1.0",
});
if ("heldBy" in node) throw new Error("The store is in memory");
const { broker } = node;
await broker.topics.create({ ...wideTopic, partitions: 10 });
const connect = () => WireClient.connect(node.kafka ?? "");
afterAll(async () => {
  patches.dispose();
  await node.stop({ graceMs: 0 });
});

/** The kinds of work of which some turn had too much. */
async function excess(bytes: Buffer, answers = 1) {
  await using client = await connect();
  inTurn.clear();
  most.clear();
  await client.send(bytes);
  for (let n = 0; n < answers; n += 1) expect(await client.frame()).not.toBeNull();
  return [...most].filter(([, work]) => work > workMax);
}

for (const { what, max, asked } of longRequests) {
  test(`${what}: no turn has more than the budget`, async () => {
    const isWhole = takenWhole.some((pattern) => pattern.test(what));
    const found = await excess(requestBytes(asked(Math.min(max, listLength))));
    expect(found.filter(([kind]) => !isWhole || kind !== "elements")).toEqual([]);
  });
  if (max === Infinity) continue;
  test(`${what}: more than ${max} end the connection`, async () => {
    await using client = await connect();
    await client.send(requestBytes(asked(max + 1)));
    expect(await client.frame()).toBeNull();
  });
}

test("AddPartitionsToTxn decides few transactions in one turn", async () => {
  intercept(broker.transactions, "addPartitions", () => count("transactions"));
  const one = { transactionalId: "a", producerId: 1, producerEpoch: 0, topics: [] };
  const body = { transactions: Array.from({ length: 100 }, () => one) };
  await excess(requestBytes({ name: "AddPartitionsToTxn", version: 4, body }));
  expect(most.get("transactions")).toBeLessThan(10);
});

function write(name: string, values: readonly string[], { acks = -1, index = 0 } = {}): Buffer {
  const partitionData = values.map((value) => {
    const batch = batchOf({ values: [value], timestamp: Date.now() });
    const records = [batch.bytes.slice()];
    batch.release();
    return { index, records };
  });
  const body = { acks, timeoutMs: 60_000, topicData: [{ name, partitionData }] };
  return requestBytes({ name: "Produce", version: 9, body });
}

const numbers = (length: number): string[] => Array.from({ length }, (_, at) => `${at}`);

test("writes that are sent at once share one budget", async () => {
  const one = write(wideTopic.name, numbers(100));
  expect(await excess(Buffer.concat(numbers(60).map(() => one)), 60)).toEqual([]);
});

test.each([-1, 0])(
  "acks=%d: a short write stays behind a long one, though its client has left",
  async (acks) => {
    const topic = `ordered${acks}`;
    await broker.topics.create({ name: topic, partitions: 1 });
    const values = numbers(3_001);
    {
      await using client = await connect();
      const writes = [values.slice(0, -1), values.slice(-1)].map((one) =>
        write(topic, one, { acks }),
      );
      await client.send(Buffer.concat(writes));
    }
    let found: string[] = [];
    await until("all records", async () => {
      const positions = [{ topic, partition: 0, offset: 0, maxBytes: 1e6 }];
      const read = await broker.records.fetch({
        positions,
        minBytes: 0,
        maxBytes: 1e6,
        maxWaitMs: 0,
      });
      if ("ok" in read) throw new Error(read.detail);
      found = read.partitions.flatMap((one) => (one.ok ? recordsIn(one.batches) : []));
      read.release();
      return found.length === values.length;
    });
    expect(found).toEqual(values.map((value) => `${value}:${value}`));
  },
);

test("the long requests of many connections are in memory a few at a time", async () => {
  const api = apis.find(({ name }) => name === "AddPartitionsToTxn")!;
  const long = longRequests.find(({ what }) =>
    /^AddPartitionsToTxn.*topics.partitions$/.test(what),
  )!;
  const handle = api.handle.bind(api);
  let [underWay, underWayMost] = [0, 0];
  using _ = spyOn(api, "handle").mockImplementation(async (request, call) => {
    underWayMost = Math.max(underWayMost, ++underWay);
    const answer = await handle(request, call);
    underWay -= 1;
    return answer;
  });
  const bytes = requestBytes(long.asked(listLength));
  await Promise.all(numbers(12).map(() => excess(bytes)));
  expect(underWayMost).toBeWithin(1, 5);
});

test("a parked long request keeps nobody out, and none is queued for a client that left", async () => {
  const long = new LongRequests(systemWorld);
  const { signal } = new AbortController();
  const budget = new Budget({ defer: () => undefined });
  const request = { address: "a", budget, signal, writeBytes: null };
  const begun = numbers(10).map(() => ({ ...request }));
  for (const one of begun) await long.enter(one, listLength);
  while (!budget.isUsedUp) void budget.spend(1);
  await new Promise<void>((resolve) => systemWorld.defer(resolve));
  const staying = long.enter(request, listLength);
  const gone = { ...request, signal: AbortSignal.abort() };
  const left = await long.enter(gone, listLength)?.catch(String);
  expect(left).toContain("given up");
  for (const one of begun) long.leave(one);
  await staying;
});

test("the portions of a wide write share its timeout", async () => {
  const produce = Reflect.get(Records.prototype, "produce");
  const timeouts: number[] = [];
  using _ = spyOn(Records.prototype, "produce").mockImplementation(async function (
    this: Records,
    request,
  ) {
    timeouts.push(request.timeoutMs);
    const began = performance.now();
    await until("time has passed", () => Promise.resolve(performance.now() > began + 2));
    return await produce.call(this, request);
  });
  await excess(write(wideTopic.name, numbers(1_200)));
  expect(timeouts.at(-1)).toBeLessThan(timeouts[0]);
});

test("a write by topic id does not reach a topic that took the name while it waited", async () => {
  const topic = { name: "recreated", partitions: 1 };
  await broker.topics.create(topic);
  await using client = await connect();
  const { topics } = await client.ask({
    name: "Metadata",
    version: 12,
    body: { topics: [{ name: topic.name }] },
  });
  const [{ topicId }] = topics as { topicId: string }[];
  const records = [batchOf({ values: ["old"], timestamp: Date.now() }).bytes];
  const topicData = [{ topicId, partitionData: [{ index: 0, records }] }];
  const body = { acks: -1, timeoutMs: 60_000, topicData };
  const expectAnswer = async (errorCode: number) =>
    expect(await client.ask({ name: "Produce", version: 13, body })).toMatchObject({
      responses: [{ partitionResponses: [{ errorCode }] }],
    });
  await expectAnswer(0);
  const produce = Reflect.get(Records.prototype, "produce");
  using _ = spyOn(Records.prototype, "produce").mockImplementation(async function (
    this: Records,
    request,
  ) {
    await broker.topics.delete(topic.name);
    expect(await broker.topics.create(topic)).toMatchObject({ name: topic.name });
    return await produce.call(this, request);
  });
  await expectAnswer(3);
});

test("a wide fetch is woken by its last partition, and only its first batch exceeds the limit", async () => {
  await broker.topics.create({ name: "many", partitions: 1_100 });
  await using reader = await connect();
  const partitions = numbers(1_100).map((_, partition) => ({ partition, partitionMaxBytes: 1 }));
  const fetch = async (maxWaitMs: number) => {
    const body = { maxWaitMs, minBytes: 1, topics: [{ topic: "many", partitions }] };
    const { responses } = await reader.ask({ name: "Fetch", version: 11, body });
    const [topic] = responses as { partitions: { records: Uint8Array }[] }[];
    return topic.partitions.flatMap(({ records }, at) => (records.length > 0 ? [at] : []));
  };
  expect(await fetch(1)).toEqual([]);
  let waits = 0;
  intercept(WaitRoom.prototype, "enter", () => void (waits += 1));
  const woken = fetch(30_000);
  await until("both portions wait", () => Promise.resolve(waits === 2));
  await excess(write("many", ["last"], { index: 1_099 }));
  const writtenAt = performance.now();
  expect(await woken).toEqual([1_099]);
  expect(performance.now() - writtenAt).toBeLessThan(20_000);
  await excess(write("many", ["first"]));
  expect(await fetch(0)).toEqual([0]);
});

test("a transaction's first write may be wider than one turn", async () => {
  await broker.topics.create({ name: "ledger", partitions: 300 });
  const transactionalId = "wide-writer";
  const made = await broker.transactions.init(
    { transactionalId, timeoutMs: 600_000, current: null },
    "anywhere",
  );
  if (!made.ok) throw new Error(made.detail);
  const producer = { id: made.producerId, epoch: made.producerEpoch, baseSequence: 0 };
  const records = [{ key: null, value: null, headers: [], timestamp: Date.now() }];
  const batch = new Uint8Array(batchBytes(records));
  buildBatch(batch, records, { producer, transactional: true });
  const partitionData = numbers(300).map((_, index) => ({ index, records: [batch] }));
  const body = {
    transactionalId,
    acks: -1,
    timeoutMs: 60_000,
    topicData: [{ name: "ledger", partitionData }],
  };
  await using client = await connect();
  expect(await client.ask({ name: "Produce", version: 12, body })).toMatchObject({
    responses: [
      { partitionResponses: partitionData.map(({ index }) => ({ index, errorCode: 0 })) },
    ],
  });
});

test("Metadata makes a hundred topics, and the rest when it is asked again", async () => {
  await using client = await connect();
  const body = { topics: numbers(150).map((name) => ({ name })) };
  for (const unknown of [50, 0]) {
    const { topics } = await client.ask({ name: "Metadata", version: 12, body });
    expect((topics as { errorCode: number }[]).filter((one) => one.errorCode === 3)).toHaveLength(
      unknown,
    );
  }
});

test("more than 8 MiB of text end the connection", async () => {
  await using client = await connect();
  const name = "g".repeat(32_000);
  const named = (length: number) => {
    const groups = Array<string>(length).fill(name);
    return requestBytes({ name: "DescribeGroups", version: 5, body: { groups } });
  };
  await client.send(named(262));
  expect(await client.frame()).not.toBeNull();
  await client.send(named(263));
  expect((await client.frame()) === null).toBe(true);
});

test("the producers of many partitions are not all listed in one turn", async () => {
  const known = { epoch: 0, lastSequence: 0, time: 0, transactionOffset: -1, coordinatorEpoch: -1 };
  const many = Array.from({ length: listLength }, (_, producerId) => ({ ...known, producerId }));
  using _ = spyOn(Records.prototype, "producers").mockImplementation(() => {
    count("lists");
    return Promise.resolve({ ok: true, producers: watched(many) as typeof many });
  });
  await using client = await connect();
  most.clear();
  const body = { topics: [{ name: wideTopic.name, partitionIndexes: [0, 1, 2, 3, 4, 5] }] };
  await client.ask({ name: "DescribeProducers", version: 0, body });
  expect(most.get("lists")).toBeLessThanOrEqual(2);
  expect(most.get("elements")).toBeLessThan(workMax);
});
