// Writes that reach a node which no longer leads.

import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { granted } from "../../src/errors.ts";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { startCluster } from "../../src/testing/index.ts";
import { batchOf } from "../broker/batches.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";
import { until } from "../world/real-time.ts";
import { WireClient } from "./wire-client.ts";

test("kafkajs loses nothing when a leader moves to another node of the same send()", async () => {
  await using cluster = await startCluster();
  const { broker } = cluster.node(1).running!;
  const replicas = [
    [1, 2, 3],
    [2, 1, 3],
  ];
  granted(await broker.topics.create({ name: "t", replicas }));
  const kafka = new Kafka({ brokers: [cluster.node(1).kafka], logLevel: logLevel.NOTHING });
  const producer = kafka.producer();
  await producer.connect();
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() };
  const messages = [0, 1].map((partition) => ({ partition, value: "a" }));
  await producer.send({ topic: "t", messages });
  granted(await broker.cluster.transferLeadership({ topic: "t", partition: 1 }, 1));
  const second = { baseOffset: "1" };
  expect(await producer.send({ topic: "t", messages })).toMatchObject([second, second]);
}, 30_000);

test("other clients are sent to the leader", async () => {
  await using cluster = await startCluster();
  granted(await cluster.node(1).running!.broker.topics.create({ name: "t", replicas: [[2]] }));
  await using client = await WireClient.connect(cluster.node(1).kafka);
  const topicData = [{ name: "t", partitionData: [{ index: 0, records: [batchOf("a").bytes] }] }];
  const body = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
  const write = (version: number) => client.ask({ name: "Produce", version, body });
  const refused = { responses: [{ partitionResponses: [{ errorCode: 6 }] }] };
  expect(await write(8)).toMatchObject(refused);
  const software = { clientSoftwareName: "librdkafka", clientSoftwareVersion: "1.9.2" };
  await client.ask({ name: "ApiVersions", version: 3, body: software });
  expect(await write(7)).toMatchObject(refused);
}, 30_000);

test.each([
  ["broker", 7],
  ["gateway", 9],
] as const)(
  "a %s keeps a connection's order when the former leader refuses late",
  async (role, version) => {
    const cluster = await BrokerCluster.of(3);
    const { world, network } = cluster;
    const node = {
      broker: cluster.broker(1),
      security: new Security({ world, auth: { mode: "off" } }),
    };
    granted(await cluster.until(node.broker.topics.create({ name: "t", replicas: [[2, 3, 1]] })));
    const door = new KafkaDoor(node as RunningNode, world, role);
    const [one, other] = [door.connect(), door.connect()];
    const write = (value: string, ask = one) => {
      const topicData = [
        { name: "t", partitionData: [{ index: 0, records: [batchOf(value).bytes] }] },
      ];
      const body = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
      return ask({ name: "Produce", version, body });
    };
    await cluster.until(write("a"));
    network.clog(1, 2);
    const writes = [write("b"), write("c")];
    await world.run(10);
    void cluster.broker(2).cluster.transferLeadership({ topic: "t", partition: 0 }, 3);
    await world.run(100);
    writes.push(write("d"), write("other", other));
    await world.run(600);
    writes.push(write("e"));
    await world.run(10);
    network.unclog(1, 2);
    await cluster.until(Promise.all(writes));
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "other", "b", "c", "d", "e"]);
  },
  30_000,
);

test("librdkafka keeps a node that is down among its brokers, unless it asks as an administrator", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("t");
  await cluster.kill(3);
  await using client = await WireClient.connect(cluster.node(1).kafka);
  const brokers = async (topics: readonly object[] | null, allowAutoTopicCreation = true) => {
    const body = { topics, allowAutoTopicCreation };
    const told = await client.ask({ name: "Metadata", version: 12, body });
    return (told["brokers"] as { nodeId: number }[]).map(({ nodeId }) => nodeId);
  };
  await until(async () => (await brokers([{ name: "t" }])).length === 2, "node 3 to be left out");
  const software = { clientSoftwareName: "librdkafka", clientSoftwareVersion: "2.16.0" };
  await client.ask({ name: "ApiVersions", version: 3, body: software });
  expect(await brokers([{ name: "t" }])).toEqual([1, 2, 3]);
  expect(await brokers([{ name: "t" }], false)).toEqual([1, 2]);
  expect(await brokers([])).toEqual([1, 2]);
  expect(await brokers(null)).toEqual([1, 2]);
}, 30_000);
