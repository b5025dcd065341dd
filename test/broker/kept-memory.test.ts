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

test("batches that wait for a hanging disk do not keep their requests' frames", async () => {
  const cluster = await BrokerCluster.of(1);
  const { broker, slabs, diskMs } = cluster.node(1);
  must(await cluster.until(broker.topics.create({ name: "t" })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  diskMs.append = 5_000;
  void cluster.append(1, "t", ["b"]);
  await cluster.world.run(1_000);
  const [before, { bytes }] = [slabs.bytesInUse, batchOf("c")];
  const frame = slabs.allocate(2_000_000);
  frame.bytes.set(bytes);
  const batch = partOf(frame, frame.bytes.subarray(0, bytes.length));
  const appends = [{ topic: "t", partition: 0, batch }];
  await cluster.until(
    broker.records.produce({ acks: "all", trusted: false, timeoutMs: 1, appends }),
  );
  frame.release();
  expect(slabs.bytesInUse).toBe(before);
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c"]);
});
