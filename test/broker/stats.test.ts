// How far topics reach, and what was written to them lately, asked at every node of a cluster.

import { describe, expect, spyOn, test } from "bun:test";
import { topicsNow } from "../../edge/server/stats.ts";
import type { Step, TopicWritten } from "../../src/broker/stats.ts";
import { Departures } from "../../src/cluster/departures.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const all = [1, 2, 3];

async function clusterWith(replicationFactor: number, nodes = 3): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(nodes);
  const topic = { name: "t", partitions: 3, replicationFactor };
  must(await cluster.until(cluster.broker(1).topics.create(topic)));
  // Nodes begin to count at slightly different times, and answer for the time in which all did.
  await cluster.world.run(2_000);
  return cluster;
}

/** Partition p gets p + 1 records a second. */
async function writeFor(cluster: BrokerCluster, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    for (const partition of [0, 1, 2]) {
      const values = Array.from({ length: partition + 1 }, () => "v");
      must(await cluster.until(cluster.append(1, "t", values, { partition })));
    }
    await cluster.world.run(1_000);
  }
}

async function written(cluster: BrokerCluster, nodeId: number, step: Step): Promise<TopicWritten> {
  const { topics } = await cluster.until(cluster.broker(nodeId).stats.written(["t"], step));
  return topics[0];
}

const sum = (numbers: ArrayLike<number>): number =>
  Array.from(numbers).reduce((all, one) => all + one, 0);

for (const replicationFactor of [1, 3])
  describe(`a topic of ${replicationFactor} replicas on three nodes`, () => {
    test("ends where it ends, whichever node is asked", async () => {
      const cluster = await clusterWith(replicationFactor);
      await writeFor(cluster, 2);
      for (const nodeId of all) {
        const [{ topic, ends, bytes }] = await cluster.until(
          cluster.broker(nodeId).stats.ends(["t", "none"]),
        );
        expect([topic, ends]).toEqual(["t", [2, 4, 6]]);
        expect(bytes.every((size) => size > 0)).toBe(true);
      }
    });

    test("has one history, whichever node is asked", async () => {
      const cluster = await clusterWith(replicationFactor);
      await writeFor(cluster, 20);
      for (const nodeId of all) {
        const { written: together, partitions } = await written(cluster, nodeId, "second");
        expect(partitions!.map(({ records }) => sum(records))).toEqual([20, 40, 60]);
        expect(sum(together.records)).toBe(120);
        expect(sum(together.bytes)).toBeGreaterThan(120 * 10);
        // Each round of 6 takes a little more than a second.
        expect(Math.max(...together.records)).toBeLessThanOrEqual(12);
      }
    });
  });

test("a node that has just started asks those that have counted for longer", async () => {
  const cluster = await clusterWith(3);
  await writeFor(cluster, 30);
  cluster.node(2).crash();
  await cluster.world.run(5_000);
  await cluster.until(cluster.node(2).start(), 90_000);
  await cluster.world.run(5_000);
  const { written: together } = await written(cluster, 2, "second");
  expect(sum(together.records)).toBe(180);
});

test("nodes that have restarted one after the other tell one history", async () => {
  const cluster = await clusterWith(3);
  await writeFor(cluster, 30);
  for (const nodeId of [1, 2]) {
    cluster.node(nodeId).crash();
    await cluster.until(cluster.node(nodeId).start(), 90_000);
    await cluster.world.run(60_000);
  }
  for (const nodeId of all)
    expect(sum((await written(cluster, nodeId, "second")).written.records)).toBe(180);
});

test("what a node missed while it was down was not written when it came back", async () => {
  const cluster = await clusterWith(3);
  await writeFor(cluster, 2);
  cluster.node(2).crash();
  await cluster.until(cluster.append(1, "t", ["a"], { partition: 0 }));
  await writeFor(cluster, 20);
  await cluster.until(cluster.node(2).start(), 90_000);
  await writeFor(cluster, 10);
  const { written: together } = await written(cluster, 2, "second");
  expect(Math.max(...together.records)).toBeLessThan(20);
});

test("what a replica gets as it is moved was not written then, also if it votes within the second", async () => {
  const cluster = await clusterWith(1);
  await writeFor(cluster, 20);
  for (const nodeId of [2, 3, 1]) {
    const moves = [0, 1, 2].map((partition) => ({ topic: "t", partition, nodes: [nodeId] }));
    for (const one of await cluster.until(cluster.broker(1).cluster.reassign(moves))) must(one);
    await cluster.world.run(10_300);
    await writeFor(cluster, 1);
    const { written: together } = await written(cluster, nodeId, "second");
    expect(Math.max(...together.records)).toBeLessThanOrEqual(12);
    expect(sum(together.records.slice(-5))).toBe(6);
  }
});

test("ten minutes are kept by second and a day by minute", async () => {
  const cluster = await clusterWith(1, 1);
  must(await cluster.until(cluster.append(1, "t", ["old"])));
  await cluster.world.run(700_000);
  expect(sum((await written(cluster, 1, "second")).written.records)).toBe(0);
  must(await cluster.until(cluster.append(1, "t", ["new"])));
  await cluster.world.run(61_000);
  const seconds = await written(cluster, 1, "second");
  expect([seconds.written.records.length, sum(seconds.written.records)]).toEqual([600, 1]);
  const minutes = await written(cluster, 1, "minute");
  expect([minutes.written.records.length, sum(minutes.written.records)]).toEqual([12, 2]);
});

test("above a thousand partitions topics are counted as a whole, and the nodes' counts add up", async () => {
  const cluster = await clusterWith(1);
  const many = { name: "many", partitions: 1_000, replicationFactor: 1 };
  must(await cluster.until(cluster.broker(1).topics.create(many), 300_000));
  await writeFor(cluster, 5);
  for (const nodeId of all) {
    const { written: together, partitions } = await written(cluster, nodeId, "second");
    expect([sum(together.records), partitions]).toEqual([30, null]);
  }
});

test("after a restart of all, each node tells the ends of partitions that nobody has used since", async () => {
  const cluster = await clusterWith(1);
  await writeFor(cluster, 2);
  for (const nodeId of all) cluster.node(nodeId).crash();
  await cluster.until(Promise.all(all.map((nodeId) => cluster.node(nodeId).start())), 90_000);
  await cluster.world.run(5_000);
  for (const nodeId of all)
    expect(await cluster.until(cluster.broker(nodeId).stats.ends(["t"]))).toMatchObject([
      { ends: [2, 4, 6], kept: 12 },
    ]);
});

test("a partition whose node is down holds up no answer", async () => {
  const cluster = await clusterWith(1);
  cluster.node(3).crash();
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.broker(1).stats.ends(["t"]), 200)).toHaveLength(1);
});

test("a partition that nobody can tell of is shown as offline, not as empty", async () => {
  const cluster = await clusterWith(1);
  await writeFor(cluster, 1);
  const shown = async () => topicsNow(await cluster.until(cluster.broker(1).stats.ends(["t"])))[0];
  expect(JSON.stringify(await shown())).not.toContain("offline");
  cluster.node(3).crash();
  await cluster.world.run(10_000);
  const { offlinePartitions, partitions = [] } = await shown();
  expect(offlinePartitions).toBe(1);
  for (const { highWatermark, offline = false } of partitions)
    expect(offline).toBe(highWatermark === 0);
});

test("the empty replica of a move that cannot go on does not speak for its partition", async () => {
  const cluster = await clusterWith(1);
  await writeFor(cluster, 1);
  cluster.node(3).crash();
  await cluster.world.run(10_000);
  const { stats, cluster: verbs } = cluster.broker(1);
  const [before] = await cluster.until(stats.ends(["t"]));
  const [partition] = before.offline;
  await cluster.until(verbs.reassign([{ topic: "t", partition, nodes: [1] }]));
  // It fails, but makes the replica.
  await cluster.until(cluster.append(1, "t", ["v"], { partition }), 60_000);
  expect((await cluster.until(stats.ends(["t"])))[0].offline).toEqual(new Set([partition]));
});

test("nor does a replica that has left, while it waits to be deleted", async () => {
  using _ = spyOn(Departures.prototype, "compare").mockResolvedValue(false);
  const cluster = await clusterWith(1);
  await writeFor(cluster, 1);
  const former = cluster.leaderOf("t")!.nodeId;
  const { stats, cluster: verbs } = cluster.broker(former);
  await cluster.until(verbs.reassign([{ topic: "t", partition: 0, nodes: [1 + (former % 3)] }]));
  await cluster.world.run(5_000);
  await writeFor(cluster, 1);
  expect((await cluster.until(stats.ends(["t"])))[0].ends).toEqual([2, 4, 6]);
});
