// What batches keep in memory, beyond what the queues count.

import { expect, test } from "bun:test";

import { partOf } from "../../src/bytes/slab.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("the tail cache keeps to its budget with batches that the node has compressed", async () => {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  cluster.journal.cacheBytesMax = 30_000;
  node.crash();
  await cluster.until(node.start());
  const configs = { "compression.type": "lz4" };
  must(await cluster.until(node.broker.topics.create({ name: "t", configs })));
  const value = Array.from({ length: 1_000 }, () => cluster.world.random()).join("");
  for (let i = 0; i < 10; i += 1) must(await cluster.until(cluster.append(1, "t", [value])));
  expect(node.broker.internals.journal.metrics()["cache_entries"]).toBeLessThan(3);
});

test.each([
  { whose: "the leader's", size: 1, acks: "all" },
  { whose: "the leader's", size: 1, acks: "none" },
  { whose: "a follower's", size: 2, acks: "leader" },
] as const)(
  "batches that wait for $whose hanging disk do not keep their requests' frames, with acks $acks",
  async ({ size, acks }) => {
    const cluster = await BrokerCluster.of(size);
    const { broker, slabs } = cluster.node(1);
    const replicas = [[1, 2].slice(0, size)];
    must(await cluster.until(broker.topics.create({ name: "t", replicas })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const { diskMs } = cluster.node(size);
    diskMs.append = 2_000;
    void cluster.append(1, "t", ["b"]);
    await cluster.world.run(1_200);
    const [before, { bytes }] = [slabs.bytesInUse, batchOf("c")];
    const frames: WeakRef<object>[] = [];
    for (let i = 0; i < 10; i += 1) {
      const frame = slabs.allocate(2_000_000);
      frames.push(new WeakRef(frame.bytes.buffer));
      frame.bytes.set(bytes);
      const batch = partOf(frame, frame.bytes.subarray(0, bytes.length));
      const appends = [{ topic: "t", partition: 0, batch }];
      await cluster.until(broker.records.produce({ acks, trusted: false, timeoutMs: 1, appends }));
      frame.release();
      await cluster.world.run(20);
    }
    expect(slabs.bytesInUse - before).toBeLessThan(2_000_000);
    await new Promise(setImmediate);
    Bun.gc(true);
    // The collector takes old words of the stack for references.
    expect(frames.filter((frame) => frame.deref()).length).toBeLessThan(5);
    diskMs.append = 1;
    await cluster.world.run(1_000);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual("abcccccccccc".split(""));
  },
);
