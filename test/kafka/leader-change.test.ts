import { expect, spyOn, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { granted } from "../../src/errors.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { until } from "../node/cluster-processes.ts";
import { Writer } from "../transactions/writer.ts";
import { WireClient } from "./wire-client.ts";

test("a producer that outlives the leader loses nothing and writes nothing twice", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("orders");
  const kafka = new Kafka({
    brokers: cluster.kafka.split(","),
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 30 },
  });
  const producer = kafka.producer({
    idempotent: true,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  const values = Array.from({ length: 40 }, (_, n) => `order ${n}`);
  for (const [n, value] of values.entries()) {
    const sending = producer.send({ topic: "orders", messages: [{ value }] });
    if (n === 20) await cluster.kill(await cluster.leaderOf("orders", 0));
    await sending;
  }
  await producer.disconnect();
  const records = await cluster.waitFor("orders", values.length);
  expect(records.map(({ value }) => value)).toEqual(values);
});

test("any node tells a consumer its offsets, but one that is cut off sends it away", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("orders");
  const { groups } = cluster.node(1).running!.broker;
  const coordinator = granted(await groups.coordinatorOf("g")).nodeId;
  const other = (coordinator % 3) + 1;
  await using near = await WireClient.connect(cluster.node(coordinator).kafka);
  await using far = await WireClient.connect(cluster.node(other).kafka);
  const partitions = [{ partitionIndex: 0, committedOffset: 7 }];
  const body = { groupId: "g", topics: [{ name: "orders", partitions, partitionIndexes: [0] }] };
  const commit = { name: "OffsetCommit", version: 8, body };
  const fetch = { name: "OffsetFetch", version: 7, body };
  expect(await near.ask(commit)).toMatchObject({ topics: [{ partitions: [{ errorCode: 0 }] }] });
  expect(await far.ask(commit)).toMatchObject({ topics: [{ partitions: [{ errorCode: 16 }] }] });
  expect(await far.ask(fetch)).toMatchObject({ errorCode: 0, topics: [{ partitions }] });
  const all = { ...fetch, body: { groupId: "g", topics: null } };
  expect(await far.ask(all)).toMatchObject({ errorCode: 0, topics: [{ partitions }] });
  cluster.isolate(other);
  expect(await far.ask(fetch)).toMatchObject({ errorCode: 16 });
});

interface Metadata {
  readonly brokers: readonly { nodeId: number }[];
  readonly topics: readonly { partitions: readonly { leaderId: number }[] }[];
}

test("Metadata names no leader that it has left out of the brokers", async () => {
  // Of five, for a minority leaves nobody out.
  await using cluster = await startCluster({ nodes: 5 });
  const replicas = [
    [2, 3, 1],
    [3, 2, 4],
  ];
  await cluster.node(1).running!.broker.topics.create({ name: "orders", replicas });
  for (const partition of replicas.keys())
    await cluster.node(1).send("orders", { partition, value: "wakes it" });
  await using client = await WireClient.connect(cluster.node(1).kafka);
  const asked = { name: "Metadata", version: 12, body: { topics: [{ name: "orders" }] } };

  // Both, so that no election ends the moment in which node 1 remembers a dead leader.
  await Promise.all([cluster.kill(2), cluster.kill(3)]);
  for (let listed = [1, 2, 3, 4, 5]; listed.length > 3;) {
    const { brokers, topics } = (await client.ask(asked)) as unknown as Metadata;
    listed = brokers.map(({ nodeId }) => nodeId);
    // -1 names nobody: both partitions go offline.
    for (const { leaderId } of topics[0].partitions) expect([...listed, -1]).toContain(leaderId);
  }
});

test("a consumer with the epoch of a former topic reads on", async () => {
  await using broker = await startBroker();
  await broker.send("orders", { value: "first" });
  await using client = await WireClient.connect(broker.kafka);
  const partitions = [
    {
      partition: 0,
      currentLeaderEpoch: 99,
      leaderEpoch: 99,
      fetchOffset: 5,
      partitionMaxBytes: 99,
    },
  ];
  const body = { maxWaitMs: 0, minBytes: 1, topics: [{ topic: "orders", partitions }] };
  const endOfEpoch = () => client.ask({ name: "OffsetForLeaderEpoch", version: 3, body });
  expect(await endOfEpoch()).toMatchObject({
    topics: [{ partitions: [{ errorCode: 0, endOffset: 1 }] }],
  });
  const fetch = () => client.ask({ name: "Fetch", version: 11, body });
  const outOfRange = { responses: [{ partitions: [{ errorCode: 1 }] }] };
  expect(await fetch()).toMatchObject(outOfRange);
});

async function askEnd(client: WireClient, leaderEpoch: number) {
  const body = { topics: [{ topic: "t", partitions: [{ partition: 0, leaderEpoch }] }] };
  const answer = await client.ask({ name: "OffsetForLeaderEpoch", version: 3, body });
  return (answer["topics"] as { partitions: unknown[] }[])[0].partitions[0];
}

test("a leader that is cut off tells no end of its epoch: its successor may commit more of it (redpanda 15112)", async () => {
  await using cluster = await startCluster();
  await cluster.send("t", { value: "first" });
  const leader = await cluster.leaderOf("t", 0);
  await using client = await WireClient.connect(cluster.node(leader).kafka);
  expect(await askEnd(client, 1)).toMatchObject({ errorCode: 0, endOffset: 1 });
  cluster.isolate(leader);
  expect(await askEnd(client, 1)).toMatchObject({ endOffset: -1 });
});

test("the end of a former epoch needs no majority: librdkafka asks for one partition after the other", async () => {
  await using cluster = await startCluster();
  await cluster.send("t", { value: "first" });
  const former = await cluster.leaderOf("t", 0);
  await cluster.kill(former);
  await cluster.node((former % 3) + 1).send("t", { value: "second" });
  const { kafka, running } = cluster.node(await cluster.leaderOf("t", 0));
  await using client = await WireClient.connect(kafka);
  const asked = spyOn(running!.broker.records, "listOffsets");
  const hasAskedMajority = () =>
    asked.mock.calls.some(([, how]) => how?.consistency === "linearizable");
  expect(await askEnd(client, 1)).toMatchObject({ errorCode: 0, endOffset: 2 });
  expect(hasAskedMajority()).toBe(false);
  expect(await askEnd(client, -1)).toMatchObject({ errorCode: 0, endOffset: 2 });
  expect(hasAskedMajority()).toBe(true);
});

test("an open transaction does not shorten an epoch", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await cluster.createTopic("t");
  const { broker } = cluster.node(1).running!;
  const writer = new Writer((ask) => ask(broker), { transactionalId: "open", version: 2 });
  await writer.init();
  await writer.send("read uncommitted");
  await using client = await WireClient.connect(cluster.kafka);
  for (const epoch of [1, 99])
    expect(await askEnd(client, epoch)).toMatchObject({ errorCode: 0, endOffset: 1 });
});

test("a Fetch names the leader only in versions that can tell its address", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("t");
  await cluster.send("t", { value: "a" });
  const leaderId = await cluster.leaderOf("t", 0);
  const { topicId } = cluster.node(leaderId).running!.broker.topics.named("t")!;
  await using client = await WireClient.connect(cluster.node((leaderId % 3) + 1).kafka);
  const body = { topics: [{ topic: "t", topicId, partitions: [{ partition: 0 }] }] };
  const naming = { responses: [{ partitions: [{ errorCode: 6, currentLeader: { leaderId } }] }] };
  const ask = (version: number) => client.ask({ name: "Fetch", version, body });
  await until("the leader's name", async () => Bun.deepMatch(naming, await ask(16)));
  for (const version of [12, 15]) expect(await ask(version)).not.toMatchObject(naming);
});

test("a connection hears of a topic that was made anew once without an epoch, then with it", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await using first = await WireClient.connect(cluster.kafka);
  await using second = await WireClient.connect(cluster.kafka);
  const asked = { name: "Metadata", version: 12, body: { topics: [{ name: "t" }] } };
  await cluster.createTopic("t");
  for (const value of ["second topic", "third topic"]) {
    granted(await cluster.node(1).running!.broker.topics.delete("t"));
    await cluster.send("t", { value });
    for (const client of [first, second])
      for (const leaderEpoch of [-1, 1, 1]) {
        const topics = [{ partitions: [{ leaderEpoch }] }];
        expect(await client.ask(asked)).toMatchObject({ topics });
      }
  }
});

test("a consumer of a former topic is not sent to the end of the new one: its Fetch is out of range", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await using client = await WireClient.connect(cluster.kafka);
  await cluster.createTopic("t");
  granted(await cluster.node(1).running!.broker.topics.delete("t"));
  await cluster.createTopic("t");
  expect(await askEnd(client, 1)).toMatchObject({ errorCode: 0, endOffset: 0 });
  await cluster.send("t", { value: "first" });
  const endOffset = Number.MAX_SAFE_INTEGER;
  expect(await askEnd(client, 1)).toMatchObject({ errorCode: 0, leaderEpoch: 1, endOffset });
  for (const [fetchOffset, errorCode] of [
    [9, 1],
    [1, 0],
  ]) {
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 99 }];
    const body = { maxWaitMs: 0, minBytes: 1, topics: [{ topic: "t", partitions }] };
    const answer = await client.ask({ name: "Fetch", version: 11, body });
    expect(answer).toMatchObject({ responses: [{ partitions: [{ errorCode }] }] });
  }
});

test("ListOffsets gives no offset a later epoch than its record has (redpanda 30101)", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await cluster.send("t", { value: "of epoch 1" });
  await cluster.kill(1);
  await cluster.restart(1);
  await cluster.send("t", { value: "of epoch 2" });
  await using client = await WireClient.connect(cluster.kafka);
  const first = { offset: 0, leaderEpoch: -1 };
  const partitions = [-2, -4, 0, -1].map((timestamp) => ({ partitionIndex: 0, timestamp }));
  const body = { replicaId: -1, topics: [{ name: "t", partitions }] };
  expect(await client.ask({ name: "ListOffsets", version: 8, body })).toMatchObject({
    topics: [{ partitions: [first, first, first, { offset: 2, leaderEpoch: 2 }] }],
  });
});
