import { afterAll, expect, test } from "bun:test";
import { Budget } from "../../src/kafka/budget.ts";
import { limits } from "../../src/limits.ts";
import { startBroker } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";
import { requestBytes, WireClient } from "./wire-client.ts";

const broker = await startBroker();
await broker.createTopic("t");
afterAll(() => broker[Symbol.asyncDispose]());

const times = <T>(length: number, item: T): T[] => Array.from({ length }, () => item);
const partitions = (n: number) => times(n, { name: "t", partitionIndexes: times(n, 0) });

test.each<[string, number, (n: number) => Record<string, unknown>]>([
  ["Metadata", 12, (n) => ({ topics: times(n, { name: "t" }) })],
  ["OffsetFetch", 8, (n) => ({ groups: times(n, { groupId: "g", topics: partitions(n) }) })],
  ["DescribeGroups", 5, (n) => ({ groups: times(n, "g") })],
  ["ConsumerGroupDescribe", 0, (n) => ({ groupIds: times(n, "g") })],
  ["DescribeConfigs", 4, (n) => ({ resources: times(n, { resourceType: 2, resourceName: "t" }) })],
  ["DescribeLogDirs", 4, (n) => ({ topics: times(n, { topic: "t", partitions: [0] }) })],
  ["DescribeProducers", 0, (n) => ({ topics: partitions(n) })],
])("%s describes once what is named three times", async (name, version, bodyOf) => {
  await using client = await WireClient.connect(broker.kafka);
  const ask = (n: number) => client.ask({ name, version, body: bodyOf(n) });
  // The first request may elect a leader.
  await ask(1);
  expect(await ask(3)).toEqual(await ask(1));
});

test("DescribeConfigs tells what any of a resource's entries asks for", async () => {
  await using client = await WireClient.connect(broker.kafka);
  const told = async (...lists: (string[] | null)[]) => {
    const resource = { resourceType: 2, resourceName: "t" };
    const resources = lists.map((configurationKeys) => ({ ...resource, configurationKeys }));
    return await client.ask({ name: "DescribeConfigs", version: 4, body: { resources } });
  };
  const [one, other] = ["retention.ms", "cleanup.policy"];
  expect(await told([one], [other])).toEqual(await told([one, other]));
  expect(await told([one], null)).toEqual(await told(null));
  expect(await told([], [one])).toEqual(await told(null));
});

test("DescribeConfigs describes a thousand groups, and refuses further ones alone", async () => {
  await using client = await WireClient.connect(broker.kafka);
  const groups = times(1_001, 0).map((_, at) => ({ resourceType: 32, resourceName: `g${at}` }));
  const body = { resources: [...groups, { resourceType: 2, resourceName: "t" }] };
  const { results } = await client.ask({ name: "DescribeConfigs", version: 4, body });
  const errors = (results as { errorCode: number }[]).map(({ errorCode }) => errorCode);
  expect(errors.slice(999)).toEqual([0, 42, 0]);
});

test("DescribeConfigs tells each topic its own configs, though equal ones share a list", async () => {
  await using client = await WireClient.connect(broker.kafka);
  const values = ["1000", "2000", "1000"];
  for (const [at, ms] of values.entries())
    await broker.createTopic(`own-${at}`, { configs: { "retention.ms": ms } });
  const resources = values.map((_, at) => ({
    resourceType: 2,
    resourceName: `own-${at}`,
    configurationKeys: ["retention.ms"],
  }));
  const { results } = await client.ask({
    name: "DescribeConfigs",
    version: 4,
    body: { resources },
  });
  expect(results).toMatchObject(values.map((value) => ({ configs: [{ value }] })));
});

test("a request with too many elements ends its connection", async () => {
  await using client = await WireClient.connect(broker.kafka);
  const body = { groups: times(limits.kafkaRequestElementsMax + 1, "") };
  await client.send(requestBytes({ name: "DescribeGroups", version: 5, body }));
  expect(await client.frame()).toBeNull();
});

test("a write of more batches than a node has partitions ends its connection", async () => {
  await using client = await WireClient.connect(broker.kafka);
  const partitionData = times(limits.partitionsPerNodeMax + 1, { index: 0, records: null });
  const body = { acks: 1, topicData: [{ name: "t", partitionData }] };
  await client.send(requestBytes({ name: "Produce", version: 8, body }));
  expect((await client.frame())?.length).toBeUndefined();
});

test("lists within lists are answered in order, and leave the thread to others", async () => {
  const budget = new Budget(systemWorld);
  const rows = times(50, [...times(50, 0).keys()]);
  let [begun, begunInFirstTurn] = [0, Infinity];
  systemWorld.defer(() => void (begunInFirstTurn = begun));
  const answer = (n: number): Promise<number> => {
    begun += 1;
    return Promise.resolve(n);
  };
  expect(await budget.each(rows, (row) => budget.each(row, answer))).toEqual(rows);
  expect(begunInFirstTurn).toBeLessThanOrEqual(128);
});

test("ElectLeaders and DescribeLogDirs answer for all entries of a topic", async () => {
  await using client = await WireClient.connect(broker.kafka);
  await broker.createTopic("two", { partitions: 2 });
  const topics = [0, 1].map((index) => ({ topic: "two", partitions: [index] }));
  expect([
    await client.ask({ name: "ElectLeaders", version: 2, body: { topicPartitions: topics } }),
    await client.ask({ name: "DescribeLogDirs", version: 4, body: { topics } }),
  ]).toMatchObject([
    { replicaElectionResults: [{ partitionResult: [{ partitionId: 0 }, { partitionId: 1 }] }] },
    { results: [{ topics: [{ partitions: [{ partitionIndex: 0 }, { partitionIndex: 1 }] }] }] },
  ]);
});
