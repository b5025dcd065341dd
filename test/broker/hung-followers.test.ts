// Followers whose disks hang answer heartbeats, so their leader stays and commits nothing.

import { expect, test } from "bun:test";
import type { Broker } from "../../src/broker/broker.ts";
import "../../src/groups/machine.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { produce } from "./requests.ts";

const requests: Record<string, (broker: Broker) => Promise<unknown>> = {
  "a change of metadata": ({ topics }) => topics.alterConfigs("t", { "retention.ms": "-1" }),
  "an append": ({ records }) => records.produce(produce("t", batchOf("b"))),
};

test.each(Object.keys(requests))(
  "%s that was given up keeps no place among the leader's calls",
  async (name) => {
    const cluster = await BrokerCluster.of(3);
    must(
      await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })),
    );
    must(await cluster.until(cluster.append(2, "t", ["a"])));
    await cluster.world.run(1_000);
    for (const nodeId of [2, 3]) cluster.node(nodeId).diskMs.append = 600_000;
    const places = () => cluster.node(1).calls.metrics()["calls_incoming"];
    void requests[name](cluster.broker(2));
    await cluster.world.run(500);
    expect(places()).toBe(1);
    await cluster.world.run(60_000);
    expect(places()).toBe(0);
  },
  60_000,
);

test("a coordinator does not hold every retry, and goes on afterwards", async () => {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  const { topicId } = cluster.broker(1).topics.named("t")!;
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  const commit = (offset: number) => {
    const who = { groupId: "g", memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
    const partitions = [{ partition: 0, offset, leaderEpoch: -1, metadata: "" }];
    const topics = [{ topic: "t", topicId, partitions }];
    const { groups } = cluster.broker(nodeId);
    return groups.ask({ kind: "commitOffsets", ...who, topics }, { where: "here" });
  };
  must(await cluster.until(commit(1)));
  for (const node of cluster.nodes) if (node.nodeId !== nodeId) node.diskMs.append = 60_000;
  const first = commit(2);
  await cluster.world.run(31_000);
  expect(await cluster.until(Promise.all([first, commit(3)]), 1_000)).toMatchObject([
    { code: "coordinator_load_in_progress", sideEffects: "unknown" },
    { code: "coordinator_load_in_progress", sideEffects: "none" },
  ]);
  for (const node of cluster.nodes) node.diskMs.append = 0;
  await cluster.world.run(31_000);
  must(await cluster.until(commit(4)));
}, 60_000);

/** Node 1 leads; node 2's disk has met this fate, and node 3 still runs. */
async function besideBadDisk(fate: string) {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  if (fate === "has failed") cluster.node(2).store.disk.failNext("append", "storage_failed");
  else cluster.node(2).diskMs.append = fate === "hangs" ? 600_000 : 6_000;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  return { cluster, status: () => cluster.broker(1).status() };
}

test.each(["has failed", "hangs"])(
  "a node is not ready for writes beside a dead one and one whose disk %s",
  async (fate) => {
    const { cluster, status } = await besideBadDisk(fate);
    await cluster.world.run(25_000);
    expect(status().ready).toBe(true);
    cluster.node(3).crash();
    await cluster.world.run(3_000);
    expect(status()).toMatchObject({
      ready: false,
      readyForReads: true,
      reason: expect.stringMatching(/1 of .* 3 voters can write.* node 2 has failed.* to node 3/),
    });
    await cluster.until(cluster.node(3).start());
    await cluster.eventually("it is ready", () => status().ready);
  },
);

test("it stays ready while that disk is only slow, and writes succeed", async () => {
  const { cluster, status } = await besideBadDisk("is slow");
  cluster.node(3).crash();
  for (let n = 0; n < 6; n += 1) {
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    expect([cluster.node(1).host.isUnfit(2), status().ready]).toEqual([true, true]);
  }
});
