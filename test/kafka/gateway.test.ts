import { expect, test } from "bun:test";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { startNode } from "../../src/node/node.ts";
import { batchOf } from "../broker/batches.ts";
import { WireClient } from "./wire-client.ts";

const local = { host: "127.0.0.1", port: 0 };

test("a gateway shows one node, number 0 at the address in front, that leads everything", async () => {
  const node = await startNode({
    storage: { memory: createMemoryStore() },
    http: { ...local, loopback: true },
    kafka: {
      listen: local,
      advertise: null,
      gateway: { host: "kafka.example", port: 443 },
      isMovable: false,
    },
    version: "0.1.0",
  });
  if ("heldBy" in node) throw new Error("The store is in memory");
  await node.broker.topics.create({ name: "orders", partitions: 2 });
  try {
    await using client = await WireClient.connect(node.kafka ?? "");
    const body = { topics: null };
    const partition = { leaderId: 0, leaderEpoch: -1, replicaNodes: [0], isrNodes: [0] };
    expect(await client.ask({ name: "Metadata", version: 12, body })).toMatchObject({
      brokers: [{ nodeId: 0, host: "kafka.example", port: 443 }],
      controllerId: 0,
      topics: [{ name: "orders", partitions: [partition, partition] }],
    });
    const configurationKeys = ["advertised.listeners"];
    const resources = [{ resourceType: 4, resourceName: "0", configurationKeys }];
    expect(
      await client.ask({ name: "DescribeConfigs", version: 4, body: { resources } }),
    ).toMatchObject({ results: [{ configs: [{ value: "PLAINTEXT://kafka.example:443" }] }] });
    // Clients find epochs in batches and committed offsets, and ask where they end.
    const topics = [{ topic: "orders", partitions: [{ partition: 0, leaderEpoch: 1 }] }];
    const ends = await client.ask({ name: "OffsetForLeaderEpoch", version: 3, body: { topics } });
    expect(ends).toMatchObject({ topics: [{ partitions: [{ errorCode: 0, endOffset: 0 }] }] });
    // librdkafka fetches in epoch 0 where it was told none.
    const appends = [{ topic: "orders", partition: 0, batch: batchOf("elects it") }];
    await node.broker.records.produce({ acks: "all", timeoutMs: 10_000, appends, trusted: false });
    const wanted = { partition: 0, currentLeaderEpoch: 0, fetchOffset: 0, partitionMaxBytes: 99 };
    const fetch = {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [{ topic: "orders", partitions: [wanted] }],
    };
    expect(await client.ask({ name: "Fetch", version: 11, body: fetch })).toMatchObject({
      responses: [{ partitions: [{ errorCode: 0 }] }],
    });
  } finally {
    await node.stop({ graceMs: 0 });
  }
});
