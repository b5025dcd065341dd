// What batches keep in memory, beyond what the queues count.

import { expect, test } from "bun:test";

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
