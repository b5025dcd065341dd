// A leader loses its followers, and a node without a replica still reaches it.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { PeerCalls } from "../../src/broker/peer-calls.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { at, fetchOf, now, produce, stamped } from "./requests.ts";

setDefaultTimeout(30_000);

/** Node 1 leads "t", which has one record, and node 4 knows that. */
async function started(): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(4);
  must(await cluster.until(cluster.broker(4).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(4, "t", ["a"])));
  await cluster.world.run(3_000);
  return cluster;
}

test("a reader that waits there hears of the successor's first write", async () => {
  const cluster = await started();
  const { world, network } = cluster;
  const request = { ...fetchOf("t", at(0, 1)), maxWaitMs: 30_000 };
  const fetching = cluster.broker(4).records.fetch(request);
  await world.run(1_000);
  network.isolate(1, [2, 3]);
  await world.run(4_000);
  must(await cluster.until(cluster.append(2, "t", ["b"])));
  const began = world.monotonic();
  const fetched = await cluster.until(fetching);
  expect(fetched).toMatchObject({ partitions: [{ batches: [expect.anything()] }] });
  expect(world.monotonic() - began).toBeLessThan(1_000);
});

test("a linearizable read goes on at the successor", async () => {
  const cluster = await started();
  cluster.network.isolate(1, [2, 3]);
  const began = cluster.world.monotonic();
  expect(await cluster.until(cluster.read(4, "t", { consistency: "linearizable" }))).toEqual(["a"]);
  expect(cluster.world.monotonic() - began).toBeLessThan(4_000);
});

test("a local read, whose age is told as 0, takes no word of a leader that nobody hears", async () => {
  const cluster = await started();
  cluster.network.isolate(1, [2, 3]);
  await cluster.eventually("a successor", () => cluster.leaderOf("t")?.nodeId !== 1);
  must(await cluster.until(cluster.append(cluster.leaderOf("t")!.nodeId, "t", ["b"])));
  // So it is after a pause too, however long.
  expect(cluster.broker(1).cluster.leaderIdOf("t", 0)).toBe(1);
  const local = { consistency: "local" } as const;
  const latest = [{ topic: "t", partition: 0, at: "latest" as const }];
  const ends = cluster.broker(4).records.listOffsets(latest, local);
  const told = await cluster.until(Promise.all([cluster.read(4, "t", local), ends]));
  expect(told).toMatchObject([["a", "b"], [{ offset: 2 }]]);
});

test.each(["leader", "linearizable"] as const)(
  "a fetch that skips what is offline does not wait for a partition that goes offline under it: %s",
  async (consistency) => {
    const cluster = await started();
    const { world, network } = cluster;
    const { records, topics } = cluster.broker(4);
    must(await cluster.until(topics.create({ name: "well", replicas: [[4]] })));
    must(await cluster.until(cluster.append(4, "well", ["a"])));
    for (const nodeId of [2, 3]) network.isolate(nodeId, [1, 4]);
    await world.run(3_000);
    // Without room for its records, only the end of "t" is asked for.
    const positions = [fetchOf("well", at(0, 0)), fetchOf("t", at(0, 1))].flatMap(
      (one) => one.positions,
    );
    const how = { maxBytes: 1, minBytes: 1, maxWaitMs: 0, consistency, skipsOffline: true };
    const began = world.monotonic();
    expect(await cluster.until(records.fetch({ positions, ...how }))).toMatchObject({
      partitions: [{ batches: [expect.anything()] }, { code: "not_leader_or_follower" }],
    });
    expect(world.monotonic() - began).toBeLessThan(4_000);
  },
);

test.each(["leader", "local"] as const)(
  "a wide %s read finds the successors side by side",
  async (consistency) => {
    const cluster = await BrokerCluster.of(4);
    const replicas = Array.from({ length: 48 }, () => [1, 2, 3]);
    must(await cluster.until(cluster.broker(4).topics.create({ name: "t", replicas })));
    const request = { ...fetchOf("t", ...replicas.map((_, one) => at(one, 0))), consistency };
    await cluster.until(cluster.broker(4).records.fetch(request));
    cluster.network.isolate(1, [2, 3]);
    await cluster.world.run(5_000);
    const began = cluster.world.monotonic();
    const fetched = await cluster.until(cluster.broker(4).records.fetch(request), 200_000);
    expect(fetched).toMatchObject({ partitions: replicas.map(() => ({ ok: true })) });
    expect(cluster.world.monotonic() - began).toBeLessThan(8_000);
  },
);

test.each([
  ["knows", 1],
  ["has never asked for", 0],
])("a node that %s the former leader of 30 partitions waits there for none", async (_, reads) => {
  const cluster = await BrokerCluster.of(4);
  const replicas = Array.from({ length: 30 }, () => [1, 2, 3]);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  const request = fetchOf("t", ...replicas.map((_, one) => at(one, 0)));
  if (reads > 0) await cluster.until(cluster.broker(4).records.fetch(request));
  await cluster.world.run(1_000);
  cluster.network.isolate(1, [2, 3]);
  // Here a node is in reach until its connection breaks.
  await cluster.world.run(7_000);
  const fetched = await cluster.until(cluster.broker(4).records.fetch(request), 500);
  expect(fetched).toMatchObject({ partitions: replicas.map(() => ({ ok: true })) });
});

test("where no majority is left, a search still waits at the node that it asks", async () => {
  const cluster = await started();
  for (const nodeId of [2, 3]) cluster.node(nodeId).crash();
  await cluster.world.run(5_000);
  using asked = spyOn(PeerCalls.prototype, "ask");
  expect(await cluster.until(cluster.read(4, "t"), 20_000)).toBe("not_leader_or_follower");
  expect(asked.mock.calls.filter(([, , { to }]) => to === 1).length).toBeLessThan(20);
});

test("a search by time takes no word of a leader that nobody hears", async () => {
  const cluster = await started();
  cluster.network.isolate(1, [2, 3]);
  await cluster.eventually("a successor", () => cluster.leaderOf("t")?.nodeId !== 1);
  const later = produce("t", stamped(now + 1_000));
  await cluster.until(cluster.leaderOf("t")!.broker.records.produce(later));
  expect(cluster.broker(1).cluster.leaderIdOf("t", 0)).toBe(1);
  const sought = [{ topic: "t", partition: 0, at: { timestamp: now + 1_000 } }];
  const found = await cluster.until(cluster.broker(4).records.listOffsets(sought));
  expect(found).toMatchObject([{ offset: 1 }]);
});

test("a voter that is to leave is waited for while it can be elected", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topics, cluster: verbs } = cluster.broker(3);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1]] })));
  must(await cluster.until(cluster.append(3, "t", ["a"])));
  // Node 2 gets no copy, and would wait for a leader in vain.
  cluster.network.clog(1, 2);
  await cluster.world.run(3_000);
  must((await cluster.until(verbs.reassign([{ topic: "t", partition: 0, nodes: [2] }])))[0]);
  await cluster.world.run(1_000);
  cluster.node(1).crash();
  await cluster.until(cluster.node(1).start());
  await cluster.world.run(1_500);
  expect(await cluster.until(cluster.read(3, "t"), 500)).toEqual(["a"]);
});
