// Writes with an Idempotency-Key in a cluster: once across added partitions, and without the controller.

import { expect, test } from "bun:test";

import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** The topic "t" has one partition, on nodes 1 to 3, which holds "a". */
async function clusterOf(nodes: number): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(nodes);
  const assignments = [[1, 2, 3].map((nodeId) => ({ nodeId, incarnation: 1 }))];
  const topic = { name: "t", topicId: "00000000-0000-4000-8000-000000000001", configs: {} };
  const { controller } = cluster.node(1).broker;
  must(await cluster.until(controller.submit({ kind: "createTopic", ...topic, assignments })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  return cluster;
}

/** Writes "k" to the last partition, as a door would; "ok" or the refusal's code. */
async function send(cluster: BrokerCluster, nodeId: number): Promise<string> {
  const { records, topics } = cluster.broker(nodeId);
  const knownCount = topics.named("t")!.partitions;
  const key = { principal: "", key: "k" };
  const count = await records.countForKey({ ...key, topic: "t", partitionsOf: (n) => [n - 1] });
  if (typeof count !== "number") return count.code;
  const [outcome] = await records.produce({
    acks: "all",
    timeoutMs: 30_000,
    trusted: false,
    appends: [{ topic: "t", partition: count - 1, batch: batchOf("k") }],
    idempotency: { ...key, bodyHash: new Uint8Array(16), partitionCount: count, knownCount },
  });
  return outcome.ok ? "ok" : outcome.code;
}

async function grow(cluster: BrokerCluster): Promise<void> {
  const { controller } = cluster.node(1).broker;
  const { topicId, assignments } = controller.state.topic("t")!;
  must(
    await cluster.until(
      controller.submit({ kind: "addPartitions", topicId, first: 1, assignments }),
    ),
  );
}

const contents = (cluster: BrokerCluster) =>
  cluster.until(Promise.all([0, 1].map((partition) => cluster.read(2, "t", { partition }))));

test("a retry at a node that has not heard of new partitions is written once", async () => {
  const cluster = await clusterOf(3);
  cluster.network.isolate(3);
  await grow(cluster);
  expect(await cluster.until(send(cluster, 1))).toBe("ok");
  cluster.node(1).crash();
  cluster.network.heal();
  expect(await cluster.until(send(cluster, 3))).toBe("stale_partition_count");
  must(await cluster.until(cluster.broker(3).cluster.catchUp()));
  expect(await cluster.until(send(cluster, 3))).toBe("ok");
  expect(await contents(cluster)).toEqual([["a"], ["k"]]);
});

test("a first try that arrives after new partitions and its own retry is not written", async () => {
  const cluster = await clusterOf(3);
  const earlier = { topic: "t", principal: "", key: "earlier", partitionsOf: () => [0] };
  await cluster.until(cluster.broker(3).records.countForKey(earlier));
  cluster.network.isolate(3);
  const first = send(cluster, 3);
  await grow(cluster);
  expect(await cluster.until(send(cluster, 1))).toBe("ok");
  cluster.network.heal();
  await cluster.until(first);
  expect(await contents(cluster)).toEqual([["a"], ["k"]]);
});

test("a partition with a majority is written while the metadata has none", async () => {
  const cluster = await clusterOf(5);
  for (const nodeId of [3, 4, 5]) cluster.node(nodeId).crash();
  await cluster.world.run(5_000);
  expect(await cluster.until(send(cluster, 2))).toBe("ok");
});

test("after a recovery that lost a growth, keyed writes go on", async () => {
  const cluster = await clusterOf(3);
  const node = cluster.node(3);
  // Node 3 follows the partition, and hears nothing more of the metadata.
  Object.assign(node.broker.controller.replica, { receive: () => undefined });
  await grow(cluster);
  expect(await cluster.until(send(cluster, 1))).toBe("ok");
  await cluster.world.run(100);
  for (const one of cluster.nodes) one.crash();
  await cluster.until(node.start(), 60_000);
  must(await cluster.until(node.broker.cluster.recover(node.broker.controller.state.clusterId!)));
  node.crash();
  await cluster.until(node.start(), 60_000);
  expect(await cluster.until(send(cluster, 3))).toBe("ok");
});

test("a retry after new partitions is written once though the clock has leapt ahead", async () => {
  const cluster = await BrokerCluster.of(1);
  await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 1 }));
  expect(await cluster.until(send(cluster, 1))).toBe("ok");
  await grow(cluster);
  cluster.node(1).clockAheadMs = 2 * 86_400_000;
  expect(await cluster.until(send(cluster, 1))).toBe("ok");
  const read = [0, 1].map((partition) => cluster.read(1, "t", { partition }));
  expect(await cluster.until(Promise.all(read))).toEqual([["k"], []]);
});
