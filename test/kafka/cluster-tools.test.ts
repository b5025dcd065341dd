// What Kafka's tools for clusters ask: moving replicas, the metadata's voters, producers of a partition.

import { expect, test } from "bun:test";
import { startBroker, startCluster, type TestCluster } from "../../src/testing/index.ts";
import { batchOf } from "../partition/batches.ts";
import { WireClient } from "./wire-client.ts";

const moveTo = (replicas: readonly number[] | null, partitionIndex = 0) => ({
  name: "AlterPartitionReassignments",
  version: 1,
  body: { topics: [{ name: "orders", partitions: [{ partitionIndex, replicas }] }] },
});
const movesNow = {
  name: "ListPartitionReassignments",
  version: 0,
  body: { topics: null },
};

interface Partition {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
}

const partitionsIn = (answer: Record<string, unknown>, list: string): readonly Partition[] =>
  (answer[list] as readonly { partitions: readonly Partition[] }[]).flatMap(
    ({ partitions }) => partitions,
  );

async function settled(client: WireClient): Promise<void> {
  while (partitionsIn(await client.ask(movesNow), "topics").length > 0) await Bun.sleep(20);
}

async function replicasOf(client: WireClient): Promise<readonly number[]> {
  const asked = { name: "Metadata", version: 12, body: { topics: [{ name: "orders" }] } };
  return partitionsIn(await client.ask(asked), "topics")[0].replicaNodes;
}

async function inSync(cluster: TestCluster): Promise<number> {
  const answer = await fetch(`${cluster.url}/v1/topics/orders/partitions`);
  const { items } = (await answer.json()) as { items: readonly { inSyncReplicas: number[] }[] };
  return items[0].inSyncReplicas.length;
}

test("replicas move to the nodes that an operator names, with their records", async () => {
  await using cluster = await startCluster({ nodes: 4 });
  await cluster.createTopic("orders", { replicationFactor: 2 });
  await cluster.send("orders", { value: "first" });
  await using client = await WireClient.connect(cluster.nodes[0].kafka);
  const before = await replicasOf(client);
  const others = [1, 2, 3, 4].filter((nodeId) => !before.includes(nodeId));
  const [moved] = partitionsIn(await client.ask(moveTo(others)), "responses");
  expect(moved).toMatchObject({ errorCode: 0 });
  await settled(client);
  expect(await replicasOf(client)).toEqual(others);
  while ((await inSync(cluster)) < 2) await Bun.sleep(20);
  expect(await cluster.read("orders")).toMatchObject([{ value: "first" }]);
}, 60_000);

test("a move that cannot be is refused with the reason, and changes nothing", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("orders");
  await using client = await WireClient.connect(cluster.nodes[0].kafka);
  const before = await replicasOf(client);
  const cases = [
    [moveTo([]), 39, "at least one node is wanted"],
    [moveTo([1, 1, 2]), 39, "each node is wanted once"],
    [moveTo([1, 2, 9]), 39, "node 9 is no member"],
    [moveTo([1]), 39, "keeps 3 replicas"],
    [moveTo(null), 85, "No replica of orders-0 is being moved"],
    [moveTo([1, 2, 3], 7), 3, "orders"],
  ] as const;
  for (const [asked, errorCode, why] of cases) {
    const [told] = partitionsIn(await client.ask(asked), "responses");
    expect(told.errorCode).toBe(errorCode);
    expect(told.errorMessage).toContain(why);
  }
  expect(await replicasOf(client)).toEqual(before);
}, 30_000);

test("a new topic's replicas lie where an operator wants them", async () => {
  await using cluster = await startCluster();
  await using client = await WireClient.connect(cluster.nodes[0].kafka);
  const create = async (...places: readonly (readonly number[])[]): Promise<Partition> => {
    const assignments = places.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
    const sizes = { numPartitions: -1, replicationFactor: -1 };
    const topics = [{ name: "orders", ...sizes, assignments, configs: [] }];
    const asked = { name: "CreateTopics", version: 5, body: { topics, timeoutMs: 5_000 } };
    return ((await client.ask(asked))["topics"] as readonly Partition[])[0];
  };
  expect((await create([1, 2], [3])).errorCode).toBe(39);
  expect((await create([1, 9])).errorMessage).toContain("node 9 is no member");
  expect((await create([2, 3], [3, 1])).errorCode).toBe(0);
  expect(await replicasOf(client)).toEqual([2, 3]);
}, 30_000);

test("the quorum of the metadata is told with its voters", async () => {
  await using cluster = await startCluster();
  await using client = await WireClient.connect(cluster.nodes[1].kafka);
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  const answer = await client.ask({ name: "DescribeQuorum", version: 2, body: { topics } });
  const [quorum] = partitionsIn(answer, "topics") as unknown as readonly {
    leaderId: number;
    highWatermark: number;
    currentVoters: readonly { replicaId: number; logEndOffset: number }[];
  }[];
  expect(quorum.currentVoters.map(({ replicaId }) => replicaId)).toEqual([1, 2, 3]);
  expect([1, 2, 3]).toContain(quorum.leaderId);
  expect(quorum.highWatermark).toBeGreaterThan(0);
  expect(answer["nodes"]).toHaveLength(3);
}, 30_000);

test("producers of a partition are told with their last sequence", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  const producer = { id: 77, epoch: 2, baseSequence: 0 };
  const { bytes } = batchOf({ values: ["a", "b"], timestamp: Date.now(), producer });
  const partitionData = [{ index: 0, records: [bytes.slice()] }];
  const topicData = [{ name: "orders", partitionData }];
  await client.ask({
    name: "Produce",
    version: 9,
    body: { acks: -1, timeoutMs: 5_000, topicData },
  });
  const asked = { topics: [{ name: "orders", partitionIndexes: [0] }] };
  const answer = await client.ask({ name: "DescribeProducers", version: 0, body: asked });
  expect(partitionsIn(answer, "topics")[0]).toMatchObject({
    errorCode: 0,
    activeProducers: [{ producerId: 77, producerEpoch: 2, lastSequence: 1 }],
  });
});

test("followers tell a partition's producers too: find-hanging --broker-id asks one node about all its replicas", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("orders");
  await cluster.send("orders", { value: "first" });
  const body = { topics: [{ name: "orders", partitionIndexes: [0] }] };
  for (const { kafka } of cluster.nodes) {
    await using client = await WireClient.connect(kafka);
    const answer = await client.ask({ name: "DescribeProducers", version: 0, body });
    expect(partitionsIn(answer, "topics")).toMatchObject([{ errorCode: 0 }]);
  }
}, 30_000);

test("without a controller, changes of metadata time out, which Streams and Connect try again", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("orders");
  await cluster.kill(1);
  await cluster.kill(2);
  const topic = { name: "new", numPartitions: 1, replicationFactor: 1 };
  const configs = [{ name: "retention.ms", value: "1" }];
  const bodies = {
    CreateTopics: { topics: [{ ...topic, assignments: [], configs }] },
    DeleteTopics: { topicNames: ["orders"] },
    CreatePartitions: { topics: [{ name: "orders", count: 2, assignments: null }] },
    AlterConfigs: { resources: [{ resourceType: 2, resourceName: "orders", configs }] },
  };
  const answers = Object.entries(bodies).map(async ([name, own]) => {
    await using client = await WireClient.connect(cluster.node(3).kafka);
    const body = { ...own, timeoutMs: 30_000, validateOnly: false };
    const { topics, responses, results } = await client.ask({ name, version: 2, body });
    return topics ?? responses ?? results;
  });
  expect(await Promise.all(answers)).toMatchObject(answers.map(() => [{ errorCode: 7 }]));
}, 60_000);

test("a replication factor that was raised by moves holds for new partitions", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("orders", { replicationFactor: 1 });
  await using client = await WireClient.connect(cluster.nodes[0].kafka);
  await client.ask(moveTo([1, 2, 3]));
  const topics = [{ name: "orders", count: 2, assignments: null }];
  await client.ask({ name: "CreatePartitions", version: 3, body: { topics, timeoutMs: 20_000 } });
  const asked = { name: "Metadata", version: 12, body: { topics: [{ name: "orders" }] } };
  const partitions = partitionsIn(await client.ask(asked), "topics");
  expect(partitions.map(({ replicaNodes }) => replicaNodes.length)).toEqual([3, 3]);
}, 30_000);

test("DeleteTopics refuses a topic with both a name and an id, or with neither", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  const topics = [
    { name: "orders", topicId: "11111111-2222-4333-8444-555555555555" },
    { name: null },
  ];
  const body = { topics, timeoutMs: 9_000 };
  expect(await client.ask({ name: "DeleteTopics", version: 6, body })).toMatchObject({
    responses: [{ errorCode: 42 }, { errorCode: 42 }],
  });
  expect((await broker.fetch("/v1/topics/orders")).status).toBe(200);
});

const notHosted = "This server does not host this topic-partition.";
const configs = [
  { name: "retention.ms", value: "x" },
  { name: "zz", value: "1" },
];
const misspelt = { name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs };

test.each([
  ["DeleteTopics", 5, { topicNames: ["t"] }, notHosted],
  ["CreatePartitions", 3, { topics: [{ name: "t", count: 2, assignments: null }] }, notHosted],
  ["CreateTopics", 5, { topics: [misspelt] }, "Unknown topic config name: zz"],
  ["DescribeAcls", 2, {}, "No Authorizer is configured on the broker"],
])("a refusal of %s begins with Kafka's words", async (name, version, body, words) => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const answer = await client.ask({ name, version, body });
  expect(JSON.stringify(answer)).toContain(`"errorMessage":"${words}`);
});
