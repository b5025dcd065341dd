// Consumer groups end to end: a real client, over a node that restarts and a cluster whose coordinators move.

import { expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";

import { startBroker, startCluster } from "../../src/testing/index.ts";
import { WireClient } from "./wire-client.ts";

const clientOf = (brokers: string): Kafka =>
  new Kafka({
    brokers: brokers.split(","),
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 5 },
  });

const numbered = (from: number, end: number): string[] =>
  Array.from({ length: end - from }, (_, n) => `order ${from + n}`);

async function write(kafka: Kafka, values: readonly string[]): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic: "orders", messages: values.map((value) => ({ value })) });
  await producer.disconnect();
}

/** A member of the group "billing" that commits each record. */
async function join(kafka: Kafka) {
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  const read: string[] = [];
  let committed = 0;
  const waits = new Set<() => void>();
  consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
    committed = Number(payload.topics[0].partitions[0].offset);
    for (const look of waits) look();
  });
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({
    autoCommitThreshold: 1,
    eachMessage: ({ message }) => Promise.resolve(void read.push(String(message.value))),
  });
  return {
    read,
    leave: () => consumer.disconnect(),
    /** Resolves when the group has committed so far. */
    committed: (offset: number) =>
      new Promise<void>((resolve) => {
        const look = (): void => {
          if (committed >= offset) resolve();
        };
        waits.add(look);
        look();
      }),
  };
}

test("a group goes on where it was, also after a restart", async () => {
  await using broker = await startBroker();
  const kafka = clientOf(broker.kafka);
  await write(kafka, numbered(0, 5));
  const first = await join(kafka);
  await first.committed(5);
  await first.leave();
  await broker.restart();
  await write(kafka, numbered(5, 6));
  const second = await join(kafka);
  await second.committed(6);
  await second.leave();
  expect([first.read, second.read]).toEqual([numbered(0, 5), numbered(5, 6)]);
}, 30_000);

/** abs("billing".hashCode()) % 50 */
const partition = 9;

test("a group moves to another coordinator: nothing is skipped, what is committed is not read again", async () => {
  await using cluster = await startCluster();
  const kafka = clientOf(cluster.kafka);
  await cluster.createTopic("orders");
  await write(kafka, numbered(0, 10));
  const first = await join(kafka);
  await first.committed(10);
  // kafkajs talks to a dead coordinator for half a minute before it looks for another one: this one lives, and says no.
  const place = { topic: "__consumer_offsets", partition };
  const to = ((await cluster.leaderOf(place.topic, partition)) % 3) + 1;
  const moved = await cluster.fetch("/v1/cluster/transfer", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ ...place, to }),
  });
  expect(moved.status).toBe(200);
  await write(kafka, numbered(10, 20));
  await first.committed(20);
  await first.leave();
  expect([...new Set(first.read)]).toEqual(numbered(0, 20));
  await write(kafka, numbered(20, 21));
  const second = await join(kafka);
  await second.committed(21);
  await second.leave();
  expect(second.read).toEqual(numbered(20, 21));
}, 60_000);

test("any node tells a group's configs", async () => {
  await using cluster = await startCluster();
  for (const address of cluster.kafka.split(",")) {
    await using client = await WireClient.connect(address);
    const body = { resources: [{ resourceType: 32, resourceName: "billing" }] };
    const told = await client.ask({ name: "DescribeConfigs", version: 4, body });
    expect(told).toMatchObject({ results: [{ errorCode: 0 }] });
  }
}, 60_000);

test("a group's type is listed in lower case, as by Kafka 4.4", async () => {
  await using broker = await startBroker();
  const kafka = clientOf(broker.kafka);
  await write(kafka, numbered(0, 1));
  const member = await join(kafka);
  await member.committed(1);
  await member.leave();
  await using client = await WireClient.connect(broker.kafka);
  // Waits for the unused coordinators too.
  await broker.fetch("/v1/groups");
  const body = { typesFilter: ["Classic"] };
  const { groups } = await client.ask({ name: "ListGroups", version: 5, body });
  expect(groups).toMatchObject([{ groupId: "billing", groupType: "classic" }]);
}, 30_000);
