import { Kafka } from "@upstash/kafka";
import { afterAll, expect, spyOn, test } from "bun:test";
import { RawJson } from "../../edge/server/compat/kafka-rest/json-body.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { topic as written, Writer } from "../transactions/writer.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const url = `${broker.url}/compat/upstash`;
const kafka = new Kafka({ url, username: "u", password: "p" });

async function ask(path: string, how: RequestInit = {}): Promise<[number, unknown]> {
  const response = await fetch(`${url}${path}`, how);
  return [response.status, await response.json().catch(() => null)];
}
const post = (path: string, body: unknown) =>
  ask(path, { method: "POST", body: JSON.stringify(body) });

test("its client writes to several topics, and gets receipts in its own order", async () => {
  const headers = [{ key: "trace", value: "é" }];
  const receipts = await kafka.producer().produceMany([
    { topic: "a", value: "1", key: "k", headers },
    { topic: "b", value: { n: 2 } },
    { topic: "a", value: "3" },
  ]);
  expect(receipts.map(({ topic, offset }) => `${topic}${offset}`)).toEqual(["a0", "b0", "a1"]);
  expect(await kafka.consumer().fetch({ topic: "a", partition: 0, offset: 0 })).toMatchObject([
    { key: "k", value: "1", headers },
    { key: "", value: "3", offset: 1 },
  ]);
  const topicPartition = { topic: "a", partition: 0 };
  expect(
    await kafka.admin().topicPartitionOffsets({ timestamp: "latest", topicPartition }),
  ).toEqual([{ ...topicPartition, offset: 2 }]);
});

test("a message may stand in the path, and any body is a webhook's", async () => {
  expect(await ask("/produce/c/hello%20world?key=k")).toMatchObject([200, { offset: 0 }]);
  const how = { method: "POST", body: "a=1", headers: { "x-event": "push" } };
  expect(await ask("/webhook?topic=c&user=u&pass=secret", how)).toMatchObject([200, { offset: 1 }]);
  const [, messages] = await ask("/fetch/c/0/0");
  expect(messages).toMatchObject([{ key: "k", value: "hello world" }, { value: "a=1" }]);
  expect(JSON.stringify(messages)).toContain('{"key":"x-event","value":"push"}');
  expect(JSON.stringify(messages)).not.toMatch(/secret|authorization/);
});

test("neither an image on another site nor HEAD writes a message", async () => {
  const [status] = await ask("/produce/d/x", { headers: { "sec-fetch-site": "cross-site" } });
  expect([status, (await ask("/produce/d/x", { method: "HEAD" }))[0]]).toEqual([403, 405]);
  expect(await kafka.admin().topics()).not.toHaveProperty("d");
});

test("a request with one bad message writes none", async () => {
  await broker.createTopic("e");
  for (const bad of [{ valeu: "x" }, { value: "x", partition: 9 }, { value: "x", timestamp: "z" }])
    expect(await post("/produce/e", [{ value: "good" }, bad])).toMatchObject([
      400,
      { result: "Error", status: 400 },
    ]);
  expect(await ask("/fetch/e/0/0?timeout=0")).toEqual([200, []]);
});

test("messages are committed as they go out, so a function that runs rarely gets each once", async () => {
  await kafka.producer().produce("f", "1");
  const who = { consumerGroupId: "rare", instanceId: "one" };
  const wanted = { ...who, topics: ["f"], autoOffsetReset: "earliest", timeout: 10_000 } as const;
  expect(await kafka.consumer().consume({ ...wanted, topics: ["f"] })).toHaveLength(1);
  const topicPartitions = [{ topic: "f", partition: 0 }];
  expect(await kafka.consumer().committed({ ...who, topicPartitions })).toMatchObject([
    { offset: 1 },
  ]);
});

test("without auto commit, what was not committed goes to the next instance", async () => {
  const [consumer, producer] = [kafka.consumer(), kafka.producer()];
  const read = async (instanceId: string) => {
    const how = { autoOffsetReset: "earliest", autoCommit: false, timeout: 10_000 } as const;
    const got = await consumer.consume({ consumerGroupId: "m", instanceId, topics: ["g"], ...how });
    return got.map(({ value }) => value);
  };
  await producer.produce("g", "1");
  expect(await read("one")).toEqual(["1"]);
  await consumer.commit({ consumerGroupId: "m", instanceId: "one" });
  await producer.produce("g", "2");
  expect(await read("one")).toEqual(["2"]);
  await consumer.commit({ consumerGroupId: "m", instanceId: "one", offset: [] });
  await kafka.admin().removeConsumerInstance("m", "one");
  expect(await read("two")).toEqual(["2"]);
}, 30_000);

test("JSON loses its spaces and nothing else, however many escapes it has", () => {
  for (const value of [{ 'a "': ["\\", " é\n", 1] }, { text: '" '.repeat(2_000_000), more: [] }])
    expect(new RawJson(JSON.stringify(value, null, 1)).compact === JSON.stringify(value)).toBe(
      true,
    );
});

test("a fetch lets others have turns between pages of aborted records", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  const node = cluster.node(1);
  const { broker: own } = node.running!;
  await node.createTopic(written);
  const writer = new Writer((verb) => verb(own), { transactionalId: "w", version: 2 });
  await writer.init();
  for (let n = 0; n < 10; n++) await writer.send("x".repeat(500_000), [0]);
  await writer.end("abort");
  // Waits for the marker.
  await writer.init();
  await node.send(written, [{ value: "behind" }]);
  const read = own.records.fetch.bind(own.records);
  let [inTurn, inTurnMax] = [0, 0];
  using _ = spyOn(own.records, "fetch").mockImplementation((request) => {
    inTurnMax = Math.max(inTurnMax, ++inTurn);
    setImmediate(() => (inTurn = 0));
    return read(request);
  });
  const response = await fetch(`${node.url}/compat/upstash/fetch/${written}/0/0`);
  expect(await response.text()).toContain("behind");
  expect(inTurnMax).toBe(1);
}, 30_000);

test("a header without a key is refused", async () => {
  const answer = await post("/produce/e", { value: "x", headers: [{ name: "trace", value: "1" }] });
  expect(answer).toMatchObject([400, { error: expect.stringContaining("must have a key") }]);
});

test("a misspelt member is refused, but a message that was read may be sent on", async () => {
  for (const misspelt of [{ partiton: 0 }, { headers: [{ key: "trace", vaule: "1" }] }])
    expect(await post("/produce/on", [{ value: "x" }, { value: "y", ...misspelt }])).toMatchObject([
      400,
      { error: expect.stringContaining("did you mean") },
    ]);
  expect(await post("/produce/on", { value: "x" })).toMatchObject([200, [{ offset: 0 }]]);
  const read = await kafka.consumer().fetch({ topic: "on", partition: 0, offset: 0 });
  expect(await kafka.producer().produceMany(read)).toMatchObject([{ offset: 1 }]);
});

test("too many headers are refused before any is read", async () => {
  const [status, body] = await post("/produce/e", { value: "x", headers: Array(1_001).fill(0) });
  expect([status, body]).toMatchObject([400, { error: expect.stringContaining("may have 1000") }]);
});
