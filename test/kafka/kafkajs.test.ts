import { afterAll, expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { startBroker } from "../../src/testing/index.ts";
import { WireClient } from "./wire-client.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

const kafka = new Kafka({ brokers: [broker.kafka], logLevel: logLevel.NOTHING });

test("what kafkajs writes is read over HTTP at the offsets that it was told", async () => {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const [told] = await producer.send({
    topic: "orders",
    messages: [
      { key: "o-1", value: "new", headers: { by: "kafkajs" } },
      { key: "o-1", value: null },
    ],
  });
  await producer.disconnect();
  expect(told).toMatchObject({ topicName: "orders", partition: 0, errorCode: 0, baseOffset: "0" });
  const records = await broker.waitFor("orders", 2);
  expect(records.map(({ offset, key, value }) => [offset, key, value])).toEqual([
    [0, "o-1", "new"],
    [1, "o-1", null],
  ]);
});

test.each([
  [false, false],
  [true, false],
  [false, true],
])(
  "DescribeConfigs gives what is asked for (synonyms: %p, documentation: %p)",
  async (includeSynonyms, includeDocumentation) => {
    await using client = await WireClient.connect(broker.kafka);
    const name = "num.partitions";
    const resources = [{ resourceType: 4, resourceName: "1", configurationKeys: [name] }];
    const body = { resources, includeSynonyms, includeDocumentation };
    const config = {
      synonyms: includeSynonyms ? [{ name }] : [],
      documentation: includeDocumentation ? "" : null,
    };
    const told = await client.ask({ name: "DescribeConfigs", version: 4, body });
    expect(told).toMatchObject({ results: [{ configs: [config] }] });
  },
);

test("a member that joins with a rebalance timeout of 0 has time for its SyncGroup", async () => {
  await using client = await WireClient.connect(broker.kafka);
  const ask = (name: string, body: Record<string, unknown>) =>
    client.ask({ name, version: 2, body });
  const join = (groupId: string) =>
    ask("JoinGroup", {
      groupId,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 0,
      protocolType: "test",
      protocols: [{ name: "any", metadata: new Uint8Array() }],
    });
  await ask("FindCoordinator", { key: "billing" });
  const { memberId, generationId } = await join("billing");
  // Another group's first join ends by a timer: those that were due before it have fired by then.
  await join("shipping");
  const synced = await ask("SyncGroup", { groupId: "billing", memberId, generationId });
  expect(synced).toMatchObject({ errorCode: 0 });
}, 30_000);

test("kafkajs sees no aborted record when its fetch begins inside two transactions", async () => {
  const topic = "payments";
  await broker.createTopic(topic);
  await using stack = new AsyncDisposableStack();
  const begin = async (transactionalId: string) => {
    const producer = kafka.producer({ transactionalId });
    stack.defer(() => producer.disconnect());
    await producer.connect();
    return await producer.transaction();
  };
  const [first, second] = [await begin("first"), await begin("second")];
  for (const one of [first, second, first])
    await one.send({ topic, messages: [{ value: "aborted" }] });
  await Promise.all([first.abort(), second.abort()]);
  await broker.send(topic, { value: "paid" });

  const consumer = kafka.consumer({ groupId: "ledger", maxWaitTimeInMs: 50 });
  stack.defer(() => consumer.disconnect());
  const admin = kafka.admin();
  stack.defer(() => admin.disconnect());
  await admin.fetchTopicOffsets(topic);
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "1" }] });
  await consumer.subscribe({ topic, fromBeginning: true });
  const { promise, resolve } = Promise.withResolvers<string>();
  await consumer.run({
    eachMessage: ({ message }) => Promise.resolve(resolve(String(message.value))),
  });
  expect(await promise).toBe("paid");
}, 30_000);
