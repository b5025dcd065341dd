// A node that no longer leads is named as the leader by nobody.

import { expect, test } from "bun:test";

import type { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { controllerLogId } from "../../src/consensus/identity.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Node 2 is down. The metadata's replica on node 3 takes no part, and has just heard that node 1 leads. */
async function withReplicaAside(): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 1 })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const node = cluster.node(3);
  cluster.node(2).crash();
  await cluster.until(node.loseVote(controllerLogId));
  (node.host.replica(controllerLogId) as HostedReplica).lookForDamage();
  await cluster.eventually("the leader to be heard", () => {
    const replica = node.host.replica(controllerLogId);
    return replica?.damaged === true && replica.role.leaderId === 1;
  });
  return cluster;
}

test("a replica that takes no part forgets a leader that is gone", async () => {
  const cluster = await withReplicaAside();
  cluster.node(1).crash();
  await cluster.world.run(3_000);
  expect(cluster.node(3).broker.controller.leaderId).toBe(0);
});

test("it forgets one that has stepped down, and no longer prevents a recovery", async () => {
  const cluster = await withReplicaAside();
  await cluster.world.run(10_000);
  expect(cluster.living.map(({ broker }) => broker.controller.leaderId)).toEqual([0, 0]);
  expect(cluster.broker(3).status().reason).toContain("leader");
  const { clusterId } = must(await cluster.until(cluster.broker(1).cluster.recoveryPlan()));
  must(await cluster.until(cluster.broker(1).cluster.recover(clusterId)));
});

test("a node that has passed a write on forgets the leader when its own replica does", async () => {
  const cluster = await BrokerCluster.of(5);
  const topic = { name: "t", replicas: [[1, 2, 3, 4, 5]] };
  must(await cluster.until(cluster.broker(1).topics.create(topic)));
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all([1, 2, 3, 4, 5].map((n) => cluster.node(n).start())), 60_000);
  must(await cluster.until(cluster.append(2, "t", ["a"]), 60_000));
  expect(cluster.broker(2).cluster.leaderIdOf("t", 0)).toBe(1);
  for (const lost of [3, 4, 5]) cluster.node(lost).crash();
  await cluster.world.run(10_000);
  expect(cluster.living.map(({ broker }) => broker.cluster.leaderIdOf("t", 0))).toEqual([
    null,
    null,
  ]);
});
