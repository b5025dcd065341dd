// Disks of a cluster that fall below their free-space mark one after the other.

import { expect, setDefaultTimeout, test } from "bun:test";

import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(60_000);

/** A topic on all nodes that holds "a". */
async function written(count: number) {
  const cluster = await BrokerCluster.of(count);
  cluster.journal.freeBytesMin = 1_000_000;
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  must(
    await cluster.until(cluster.broker(1).topics.create({ name: "t", replicationFactor: count })),
  );
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const leader = cluster.leaderOf("t")!;
  return { cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) };
}

/** Returns as soon as the node has noticed, before it has told anybody. */
async function fill(cluster: BrokerCluster, nodes: readonly BrokerNode[]): Promise<void> {
  for (const { store } of nodes) store.disk.capacityBytes = store.disk.usedBytes() + 900_000;
  await cluster.eventually("full disks", () =>
    nodes.every(({ journal }) => journal.healthState === "full"),
  );
}

test("writes go on when the leader's disk is full, and it gets its leadership back with room", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, [leader]);
  await cluster.world.run(1_000);
  const { role } = leader.host.replica(`${leader.broker.topics.named("t")!.topicId}/0`)!;
  expect(role.leader).toBe(false);
  await cluster.world.run(15_000);
  for (const { nodeId } of [leader, ...followers]) {
    const appended = await cluster.until(cluster.append(nodeId, "t", ["b"]));
    expect(appended).toMatchObject({ ok: true, leaderEpoch: role.term });
  }
  leader.store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.eventually("its leadership", () => cluster.leaderOf("t") === leader);
});

test.each([2, 3])(
  "records are deleted when all of %d disks but the leader's are full",
  async (count) => {
    const { cluster, leader, followers } = await written(count);
    await fill(cluster, followers);
    const underWay = cluster.append(leader.nodeId, "t", ["b"]);
    await cluster.world.run(1_000);
    const deleted = cluster.broker(leader.nodeId).records.deleteRecords("t", 0, 1);
    expect(await cluster.until(deleted, 120_000)).toMatchObject({ ok: true });
    expect(await cluster.until(underWay)).toMatchObject({ ok: true });
    const refused = await cluster.until(cluster.append(leader.nodeId, "t", ["c"]));
    expect(refused).toMatchObject({ code: "storage_full", sideEffects: "none" });
  },
);
