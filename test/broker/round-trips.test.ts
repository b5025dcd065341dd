import { expect, test } from "bun:test";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Node 1 leads four partitions. `trips`: between nodes 1 and 2, 1 and 3, 2 and 3, ms. */
async function spread(trips: readonly number[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(3);
  const broker = cluster.broker(1);
  must(await cluster.until(broker.topics.create({ name: "t", partitions: 4 })));
  for (const partition of partitions)
    must(await cluster.until(broker.cluster.transferLeadership({ topic: "t", partition }, 1)));
  for (const [at, [a, b]] of [
    [1, 2],
    [1, 3],
    [2, 3],
  ].entries()) {
    const delay = { minMs: trips[at] / 2, maxMs: trips[at] / 2 };
    cluster.network.delay(a, b, delay);
    cluster.network.delay(b, a, delay);
  }
  await cluster.world.run(8_000);
  return cluster;
}

const partitions = [0, 1, 2, 3];

test("every node knows the trips between all nodes, and a pause does not change them", async () => {
  const cluster = await spread([20, 81, 140]);
  cluster.network.clog(1, 2);
  await cluster.world.run(700);
  cluster.network.unclog(1, 2);
  await cluster.world.run(200);
  for (const { host } of cluster.nodes) {
    const trips = [host.tripBetween(1, 2), host.tripBetween(3, 1), host.tripBetween(2, 3)];
    expect(trips).toEqual([20, 81, 140]);
  }
  expect(
    cluster
      .broker(1)
      .cluster.nodes()
      .map(({ tripMs }) => tripMs),
  ).toEqual([0, 20, 81]);
});

test("the voter nearest to a lost leader takes over", async () => {
  const cluster = await spread([200, 20, 200]);
  cluster.node(1).crash();
  await cluster.world.run(1_500);
  expect(partitions.map((one) => cluster.leaderOf("t", one)?.nodeId)).toEqual([3, 3, 3, 3]);
});

test("the nearest voter takes over at the first try, also while writers wait at both", async () => {
  const cluster = await spread([200, 80, 250]);
  cluster.node(1).crash();
  for (let ms = 0; ms < 1_000; ms += 50) {
    for (const partition of partitions)
      for (const nodeId of [2, 3]) void cluster.append(nodeId, "t", ["v"], { partition });
    await cluster.world.run(50);
  }
  expect(partitions.map((one) => cluster.leaderOf("t", one)?.nodeId)).toEqual([3, 3, 3, 3]);
});

test("the nearest voter takes over though it asks before the other has missed the leader", async () => {
  const cluster = await spread([20, 160, 40]);
  // Node 3 never gets these, so it cannot win.
  cluster.network.clog(1, 3);
  const writes = partitions.map((partition) => cluster.append(1, "t", ["v"], { partition }));
  await cluster.until(Promise.all(writes));
  cluster.node(1).crash();
  await cluster.world.run(500);
  expect(partitions.map((one) => cluster.leaderOf("t", one)?.nodeId)).toEqual([2, 2, 2, 2]);
});

test("nodes that are 1.2 s apart keep their leaders and take writes", async () => {
  const cluster = await spread([1_200, 1_200, 1_200]);
  await cluster.world.run(15_000);
  const leaderEpoch = cluster.broker(1).cluster.leaderOf("t", 0)?.leaderEpoch;
  for (const nodeId of [1, 2, 3])
    expect(await cluster.until(cluster.append(nodeId, "t", ["v"]))).toMatchObject({
      ok: true,
      leaderEpoch,
    });
});

test("among far nodes a new partition is led by its preferred replica within six trips", async () => {
  const cluster = await BrokerCluster.of(3, { regions: ["eu", "us", "ap"], roundTripMs: 200 });
  for (const [at, first] of [1, 1, 1, 2, 3].entries()) {
    const replicas = [[...new Set([first, 1, 2, 3])]];
    must(await cluster.until(cluster.broker(1).topics.create({ name: `t${at}`, replicas }), 1_300));
    expect(cluster.leaderOf(`t${at}`)?.nodeId).toBe(first);
  }
});

test("far nodes miss a leader at the same moment, so the first candidate wins", async () => {
  for (let seed = 1; seed <= 4; seed += 1) {
    const far = { regions: ["eu", "us", "ap"], roundTripMs: 80, seed };
    const cluster = await BrokerCluster.of(3, far);
    must(
      await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })),
    );
    await cluster.world.run(2_000 + 37 * seed);
    cluster.network.cutOff("eu");
    const living = () => [2, 3].filter((nodeId) => cluster.node(nodeId).host.lives(1));
    await cluster.eventually("the silence", () => living().length < 2);
    await cluster.world.run(5);
    expect(living()).toEqual([]);
    // Three trips: pre-vote, vote, the first entry.
    await cluster.world.run(300);
    expect([2, 3]).toContain(cluster.leaderOf("t")!.nodeId);
  }
}, 60_000);

test("when both nodes of a region go, the first candidate does not wait for the second of them", async () => {
  const regions = ["eu", "eu", "us", "us", "ap"];
  const roundTripMs = { "eu us": 200, "eu ap": 80, "us ap": 250 };
  const cluster = await BrokerCluster.of(5, { regions, roundTripMs });
  const replicas = partitions.map(() => [1, 2, 3, 4, 5]);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  await cluster.world.run(5_000);
  for (const nodeId of [1, 2]) cluster.node(nodeId).crash();
  await cluster.world.run(1_000);
  expect(partitions.map((one) => cluster.leaderOf("t", one)?.nodeId)).toEqual([5, 5, 5, 5]);
});

test("who grants a pre-vote that came too soon does not campaign against its sender", async () => {
  const regions = ["eu", "us", "eu", "ap"];
  const cluster = await BrokerCluster.of(4, { regions, roundTripMs: 100 });
  const replicas = partitions.map(() => [1, 2, 3, 4]);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  await cluster.world.run(5_000);
  // Node 2 misses the leader and asks; node 3 is nearer to it, and would come first.
  cluster.network.cut(1, 2);
  await cluster.world.run(1_700);
  cluster.node(1).crash();
  await cluster.world.run(600);
  expect(partitions.map((one) => cluster.leaderOf("t", one)?.nodeId)).toEqual([2, 2, 2, 2]);
});
