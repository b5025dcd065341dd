// Writes that reach a node which no longer leads.

import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { granted } from "../../src/errors.ts";
import { startCluster } from "../../src/testing/index.ts";
import { batchOf } from "../broker/batches.ts";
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
