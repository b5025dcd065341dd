// Drains, stops and placement beside nodes that are heard, but cannot be counted on.

import { expect, setDefaultTimeout, test } from "bun:test";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { granted } from "../../src/errors.ts";
import { handOver } from "../../src/node/handover.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(60_000);

/** Node 1 leads "t", and node 2 has all of it. */
async function withBadDisk(fault: "storage_failed" | "storage_full") {
  const cluster = await BrokerCluster.of(3);
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const { disk } = cluster.node(2).store;
  if (fault === "storage_full") disk.capacityBytes = disk.usedBytes();
  else disk.failNext("append", fault);
  must(await cluster.until(topics.alterConfigs("t", { "retention.ms": "-1" })));
  await cluster.world.run(2_000);
  return cluster;
}

test("a drained node hands over to the replica whose disk has not failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const verbs = cluster.broker(3).cluster;
  must(await cluster.until(verbs.setMaintenance(1, "restart")));
  await cluster.world.run(6_000);
  expect(await cluster.until(verbs.maintenance(1))).toMatchObject({ pending: 0 });
  expect(cluster.leaderOf("t")?.nodeId).toBe(3);
});

test("a node that stops hands over to the replica whose disk has not failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const outcome = await cluster.until(handOver(cluster.node(1).host, cluster.world, 5_000));
  expect(outcome).toEqual({ handed: 2, kept: 0 });
});

test.each(["storage_failed", "storage_full"] as const)(
  "a node is needed beside one with %s",
  async (fault) => {
    const cluster = await withBadDisk(fault);
    const statusOf = async (nodeId: number) =>
      granted(await cluster.until(cluster.broker(1).cluster.maintenance(nodeId)));
    expect((await statusOf(3)).obstacles).toContainEqual({
      topic: "t",
      partitions: [0],
      kind: "needed",
      detail: "1 of 3 replicas would be left, which is no majority; node 2 takes no records",
    });
    expect((await statusOf(2)).neededBy).toBe(0);
  },
);

test.each([
  [["eu/a", "eu/b", "us"], ["t"]],
  [["eu/a", "eu/a", "eu/b"], ["t"]],
  [["eu", "eu", "eu"], []],
])(
  "nodes count together when all of a region or zone are drained: %j",
  async (regions, needing) => {
    const cluster = await BrokerCluster.of(3, { regions });
    const { topics, cluster: verbs } = cluster.broker(3);
    must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
    const drain = async (nodeId: number) => {
      const { obstacles } = granted(await cluster.until(verbs.setMaintenance(nodeId, "restart")));
      return obstacles.flatMap(({ topic }) => topic ?? []);
    };
    expect(await drain(1)).toEqual([]);
    expect(await drain(2)).toEqual(needing);
  },
);

test("new partitions avoid a node whose disk has failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const { topics, controller } = cluster.broker(1) as LocalBroker;
  must(await cluster.until(topics.create({ name: "u", partitions: 3, replicationFactor: 1 })));
  expect(idsOf(controller.state.topic("u")!.assignments.flat())).not.toContain(2);
});

test("a drain moves a replica to the node whose disk has not failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const { topics, controller, cluster: verbs } = cluster.broker(1) as LocalBroker;
  must(await cluster.until(topics.create({ name: "u", replicas: [[3], [1]] })));
  must(await cluster.until(verbs.setMaintenance(3, "drain")));
  await cluster.world.run(1_000);
  expect(idsOf(controller.state.topic("u")!.assignments.flat())).toEqual([1, 1]);
});
