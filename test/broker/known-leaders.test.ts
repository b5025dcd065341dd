import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";

/** As a client that asks the node twice, on a new connection, hears it. */
async function toldBy(cluster: BrokerCluster, nodeId: number) {
  cluster.broker(nodeId).topics.leaders("t");
  await cluster.world.run(200);
  return granted(cluster.broker(nodeId).topics.leaders("t", {}))[0];
}

test("a node without a replica finds the leader behind a handover and a crash, and tells its epoch", async () => {
  const cluster = await BrokerCluster.of(4);
  await cluster.until(cluster.broker(4).topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  await cluster.until(cluster.append(4, "t", ["a"]));
  const place = { topic: "t", partition: 0 };
  granted(await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 3)));
  expect(await toldBy(cluster, 4)).toMatchObject({ leader: 3, leaderEpoch: 2 });
  cluster.node(3).crash();
  await cluster.world.run(2_000);
  granted(await cluster.until(cluster.append(1, "t", ["b"])));
  const leader = cluster.leaderOf("t")!.nodeId;
  const { leaderEpoch } = await toldBy(cluster, leader);
  expect(await toldBy(cluster, 4)).toMatchObject({ leader, leaderEpoch });
}, 30_000);

/** Node 1 led, node 4 remembers that, and all replicas have crashed. */
async function afterOutage(returning: readonly number[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(4);
  await cluster.until(cluster.broker(4).topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  await cluster.until(cluster.append(4, "t", ["a"]));
  for (const nodeId of [1, 2, 3]) cluster.node(nodeId).crash();
  await cluster.until(Promise.all(returning.map((nodeId) => cluster.node(nodeId).start())));
  await cluster.world.run(5_000);
  return cluster;
}

test.each([2, 4])(
  "asking node %d wakes an idle log whose last leader stays down",
  async (nodeId) => {
    const cluster = await afterOutage([2, 3]);
    await toldBy(cluster, nodeId);
    await cluster.world.run(3_000);
    const { leader, leaderEpoch } = await toldBy(cluster, nodeId);
    expect(leader).toBeOneOf([2, 3]);
    expect(leaderEpoch).toBeGreaterThan(1);
  },
  30_000,
);

test("asking wakes no idle log whose nodes all run", async () => {
  const cluster = await afterOutage([1, 2, 3]);
  await toldBy(cluster, 2);
  await cluster.world.run(3_000);
  expect((await toldBy(cluster, 2)).leader).toBeNull();
}, 30_000);

test("a topic with the name of a deleted one has no epoch on new connections for ten minutes", async () => {
  const cluster = await BrokerCluster.of(1);
  const { topics } = cluster.broker(1);
  await cluster.until(topics.create({ name: "t" }));
  await cluster.until(cluster.append(1, "t", ["a"]));
  expect((await toldBy(cluster, 1)).leaderEpoch).toBe(1);
  await cluster.until(topics.delete("t"));
  await cluster.until(topics.create({ name: "t" }));
  await cluster.until(cluster.append(1, "t", ["a"]));
  expect((await toldBy(cluster, 1)).leaderEpoch).toBe(-1);
  await cluster.world.run(600_000);
  expect((await toldBy(cluster, 1)).leaderEpoch).toBe(1);
}, 30_000);
