import { expect, spyOn, test } from "bun:test";
import { WaitRoom } from "../../src/broker/wait-room.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { startNode } from "../../src/node/node.ts";
import { WireClient } from "./wire-client.ts";

const local = { host: "127.0.0.1", port: 0 };

test("a fetch that finds no room to wait is answered after a pause, without an error", async () => {
  const node = await startNode({
    storage: { memory: createMemoryStore() },
    http: { ...local, loopback: true },
    kafka: { listen: local, advertise: null, gateway: null, isMovable: false },
    version: "0.1.0",
  });
  if ("heldBy" in node) throw new Error("The store is in memory");
  await node.broker.topics.create({ name: "orders", partitions: 1 });
  const fullRoom = spyOn(WaitRoom.prototype, "enter").mockReturnValue(null);
  try {
    await using client = await WireClient.connect(node.kafka ?? "");
    const topics = [{ topic: "orders", partitions: [{ partition: 0, partitionMaxBytes: 1_000 }] }];
    const body = { maxWaitMs: 30_000, minBytes: 1, topics };
    const start = performance.now();
    expect(await client.ask({ name: "Fetch", version: 11, body })).toMatchObject({
      errorCode: 0,
      responses: [{ partitions: [{ errorCode: 0, highWatermark: 0 }] }],
    });
    expect(fullRoom).toHaveBeenCalledTimes(1);
    expect(performance.now() - start).toBeGreaterThan(450);
  } finally {
    fullRoom.mockRestore();
    await node.stop({ graceMs: 0 });
  }
}, 20_000);
