// A majority is lost for good: what is left goes on, with the best copy of each partition, and no offset means two
// records.

import { expect, test } from "bun:test";

import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { BrokerCluster } from "./broker-cluster.ts";

test("two of five nodes go on with the best copies that they have", async () => {
  const cluster = await BrokerCluster.of(5);
  await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 5 }));
  const partitions = [0, 1, 2, 3, 4];
  for (const partition of partitions)
    await cluster.until(cluster.append(1, "t", ["a", "b"], { partition }));
  expect(await cluster.until(cluster.broker(1).cluster.recoveryPlan())).toMatchObject({
    code: "policy_violation",
  });

  for (const lost of [3, 4, 5]) cluster.node(lost).crash();
  await cluster.eventually("a leader to be missed", () =>
    cluster.living.every(({ broker }) => !broker.controller.reachesLeader),
  );
  const plan = await cluster.until(cluster.broker(1).cluster.recoveryPlan());
  if (!plan.ok) throw new Error(plan.detail);
  const served = plan.partitions.flatMap(({ partition, best }) =>
    best === null ? [] : [partition],
  );
  expect(plan.survivors).toEqual([1, 2]);
  expect(served.length).toBe(4);

  expect(await cluster.until(cluster.broker(1).cluster.recover("another"))).toMatchObject({
    code: "invalid_request",
  });
  await cluster.until(cluster.broker(1).cluster.recover(plan.clusterId));
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all([cluster.node(1).start(), cluster.node(2).start()]), 60_000);

  for (const partition of served) {
    const offset = 2 + offsetsPassedOver;
    const written = await cluster.until(cluster.append(2, "t", ["c"], { partition }), 60_000);
    expect(written).toMatchObject({ ok: true, baseOffset: offset });
    const options = { partition, consistency: "linearizable" } as const;
    expect(await cluster.until(cluster.read(1, "t", options))).toEqual(["a", "b", "c"]);
  }
});

test("a partition that alone has lost its majority goes on with its best copy, and the others are left in peace", async () => {
  const cluster = await BrokerCluster.of(5);
  const { topics } = cluster.broker(1);
  await cluster.until(topics.create({ name: "t", partitions: 1, replicationFactor: 3 }));
  await cluster.until(cluster.append(1, "t", ["a", "b"], { partition: 0 }));
  const { controller } = cluster.node(1).broker;
  const { topicId, assignments } = controller.state.topic("t")!;
  const [best, ...damaged] = assignments[0].map(({ nodeId }) => cluster.node(nodeId));
  const logId = `${topicId}/0`;
  await cluster.eventually("every copy", () =>
    damaged.every(({ host }) => Number(host.replica(logId)?.highWatermark) === 2),
  );
  for (const node of damaged) await cluster.until(node.loseVote(logId));
  for (const node of damaged) node.crash();
  await cluster.until(Promise.all(damaged.map((node) => node.start())), 60_000);

  // Its leader steps down for want of answers, and nobody follows it.
  const lost = await cluster.until(cluster.append(1, "t", ["d"]), 60_000);
  expect(lost).toMatchObject({ ok: false, sideEffects: "unknown" });
  const refused = await cluster.until(cluster.append(1, "t", ["c"], { timeoutMs: 5_000 }), 60_000);
  expect(refused).toMatchObject({ ok: false, detail: expect.stringContaining("cluster recover") });
  expect(cluster.broker(1).status().warnings).toEqual([
    expect.stringMatching(/t-0 has no leader.*cluster recover/),
  ]);
  const plan = await cluster.until(cluster.broker(1).cluster.recoveryPlan());
  expect(plan).toMatchObject({
    controller: null,
    partitions: [{ topic: "t", partition: 0, best: { replica: { nodeId: best.nodeId } } }],
  });
  if (!plan.ok) return;
  await cluster.until(cluster.broker(1).cluster.recover(plan.clusterId));
  expect(cluster.living.filter(({ order }) => order !== null)).toEqual([best]);
  best.crash();
  await cluster.until(best.start(), 60_000);
  const written = await cluster.until(cluster.append(1, "t", ["c"], { partition: 0 }), 60_000);
  expect(written).toMatchObject({ ok: true });
  const { state } = cluster.node(1).broker.controller;
  await cluster.eventually("three copies again", () => state.unsettled === 0);
  const options = { partition: 0, consistency: "linearizable" } as const;
  const all = ["a", "b", "d", "c"];
  for (const node of damaged)
    expect(await cluster.until(cluster.read(node.nodeId, "t", options))).toEqual(all);
  expect(cluster.broker(1).status().warnings).toEqual([]);
});

test("a topic that the asked survivor has not heard of goes on too", async () => {
  const cluster = await BrokerCluster.of(5);
  cluster.network.isolate(2);
  const topic = { name: "t", partitions: 1, replicationFactor: 5 };
  await cluster.until(cluster.broker(1).topics.create(topic), 60_000);
  expect(await cluster.until(cluster.append(1, "t", ["a"]))).toMatchObject({ ok: true });
  for (const lost of [3, 4, 5]) cluster.node(lost).crash();
  await cluster.world.run(5_000);
  cluster.network.heal();
  await cluster.world.run(3_000);
  const { names, clusterId } = cluster.node(2).broker.controller.state;
  expect(names).toEqual([]);
  await cluster.until(cluster.broker(2).cluster.recover(clusterId!));
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all([cluster.node(1).start(), cluster.node(2).start()]), 60_000);
  expect(await cluster.until(cluster.read(1, "t"), 60_000)).toEqual(["a"]);
});
