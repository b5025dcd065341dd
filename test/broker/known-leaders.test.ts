import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";

/** As a client that asks the node twice hears it. */
async function toldBy(cluster: BrokerCluster, nodeId: number) {
  cluster.broker(nodeId).topics.leaders("t");
  await cluster.world.run(200);
  return granted(cluster.broker(nodeId).topics.leaders("t"))[0];
}

test("a node without a replica finds the leader behind a handover and a crash, and tells no old epoch", async () => {
  const cluster = await BrokerCluster.of(4);
  await cluster.until(cluster.broker(4).topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  await cluster.until(cluster.append(4, "t", ["a"]));
  const place = { topic: "t", partition: 0 };
  granted(await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 3)));
  expect(await toldBy(cluster, 4)).toMatchObject({ leader: 3, leaderEpoch: -1 });
  cluster.node(3).crash();
  await cluster.world.run(2_000);
  granted(await cluster.until(cluster.append(1, "t", ["b"])));
  expect((await toldBy(cluster, 4)).leader).toBe(cluster.leaderOf("t")!.nodeId);
}, 30_000);

test("a topic with the name of a deleted one has no epoch for ten minutes", async () => {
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
