// Clients of a node that runs, but hears no news of its cluster any more.

import { expect, test as serial } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectSdk } from "../../edge/client/client.ts";
import { parseAddress } from "../../src/address.ts";
import { granted } from "../../src/errors.ts";
import { startCluster } from "../../src/testing/index.ts";
import { until } from "../node/cluster-processes.ts";
import { WireClient } from "./wire-client.ts";

/** Each has its own cluster, and a search in vain waits for ten seconds. */
const test = serial.concurrent;

const metadata = { name: "Metadata", version: 1, body: { topics: [{ name: "t" }] } };

test("a removed node closes its Kafka port and connections", async () => {
  await using cluster = await startCluster();
  const { kafka } = cluster.node(3);
  await using client = await WireClient.connect(kafka);
  granted(await cluster.node(1).running!.broker.cluster.removeNode(3, { force: true }));
  await client.untilClosed();
  const refusal = await once(connect(parseAddress(kafka)!), "connect").catch((fault) => fault);
  expect(refusal).toMatchObject({ code: "ECONNREFUSED" });
});

test("a removed node says that, and gives no advice about the cluster", async () => {
  await using cluster = await startCluster();
  const { broker } = cluster.node(3).running!;
  granted(await broker.topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  granted(await cluster.node(1).running!.broker.cluster.removeNode(3, { force: true }));
  await until("the news", async () => !broker.status().readyForReads);
  cluster.isolate(3);
  await until("a search in vain", async () => {
    await broker.records.listOffsets([{ topic: "t", partition: 0, at: "latest" }], {
      consistency: "linearizable",
    });
    return broker.records.isOffline("t", 0);
  });
  expect(broker.status().reason).toContain("was removed");
  expect(broker.warnings()).toEqual([]);
});

test("a node that is cut off names the others once, and ends librdkafka's connection if it asks again", async () => {
  await using cluster = await startCluster();
  const { broker } = cluster.node(1).running!;
  granted(await broker.topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  await using client = await WireClient.connect(cluster.node(1).kafka);
  await client.ask(metadata);
  cluster.isolate(1);
  await until("a search in vain", async () => {
    await broker.records.listOffsets([{ topic: "t", partition: 0, at: "latest" }], {
      consistency: "linearizable",
    });
    return broker.records.isOffline("t", 0) && broker.cluster.isInMinority();
  });
  expect((await client.ask(metadata)).brokers).toHaveLength(3);
  expect((await client.ask(metadata)).brokers).toHaveLength(3);
  for (const [clientSoftwareName, wanted] of [
    ["librdkafka", "the end of the connection"],
    ["confluent-kafka-python", "the end of the connection"],
    ["kafka-python", "kept"],
  ]) {
    await using named = await WireClient.connect(cluster.node(1).kafka);
    const body = { clientSoftwareName, clientSoftwareVersion: "3.0.13" };
    await named.ask({ name: "ApiVersions", version: 3, body });
    await named.ask(metadata);
    expect(await named.ask(metadata).then(() => "kept", String)).toContain(wanted);
  }
});

test("a node that aiokafka takes for the leader tells it the leader's offsets", async () => {
  await using cluster = await startCluster();
  const { url, running } = cluster.node(1);
  granted(await running!.broker.topics.create({ name: "t", replicas: [[1]] }));
  await connectSdk(url).send("t", [{ value: "a" }, { value: "b" }]);
  const other = cluster.node(2);
  await until("the topic", async () => other.running!.broker.topics.named("t") !== null);
  await using client = await WireClient.connect(other.kafka);
  for (const [version, timestamp, wanted] of [
    [3, -2, { errorCode: 0, offset: 0 }],
    [3, -1, { errorCode: 0, offset: 2 }],
    [2, -1, { errorCode: 6 }],
    [4, -1, { errorCode: 6 }],
  ] as const) {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp }] }];
    const body = { replicaId: -1, isolationLevel: 0, topics };
    expect(await client.ask({ name: "ListOffsets", version, body })).toMatchObject({
      topics: [{ partitions: [wanted] }],
    });
  }
});
