// `cluster recover` while the controller has a leader: however often it is given, one replica goes on.

import { expect, test } from "bun:test";

import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

function recover(cluster: BrokerCluster, nodeId: number) {
  const { broker } = cluster.node(nodeId);
  return broker.cluster.recover(broker.controller.state.clusterId!);
}

async function restart(cluster: BrokerCluster, nodes: readonly BrokerNode[]): Promise<void> {
  for (const node of nodes) node.crash();
  await cluster.until(Promise.all(nodes.map((node) => node.start())), 60_000);
}

const ordered = ({ nodes }: BrokerCluster) => nodes.filter(({ order }) => order !== null);

/** The only node that may hold "t" is removed. */
async function withoutCopy(wish: object = { replicas: [[4]] }): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(4, { regions: ["eu", "eu", "eu", "us"] });
  const topic = { name: "t", ...wish, configs: { "placement.only": "us" } };
  must(await cluster.until(cluster.broker(1).topics.create(topic)));
  must(await cluster.until(cluster.append(1, "t", ["lost"])));
  cluster.node(4).crash();
  await cluster.world.run(5_000);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(4, { force: true }), 60_000));
  await cluster.world.run(1_000);
  return cluster;
}

test("a partition without a copy goes on empty, on one node though the command is given again", async () => {
  const cluster = await withoutCopy();
  expect(await cluster.until(recover(cluster, 2))).toMatchObject({ partitions: [{ best: null }] });
  expect(await cluster.until(recover(cluster, 3))).toMatchObject({ code: "policy_violation" });
  await restart(cluster, ordered(cluster));
  for (const [n, nodeId] of [2, 3].entries())
    expect(await cluster.until(cluster.append(nodeId, "t", ["a"]))).toMatchObject({
      baseOffset: offsetsPassedOver + n,
    });
});

test.each([
  { wish: { replicas: [[4]] }, voters: 1 },
  { wish: {}, voters: 3 },
])("it gets its replicas though its nodes were removed before: %j", async ({ wish, voters }) => {
  const cluster = await withoutCopy(wish);
  must(await cluster.until(recover(cluster, 2)));
  await restart(cluster, ordered(cluster));
  must(await cluster.until(cluster.append(2, "t", ["a"])));
  const { controller } = cluster.node(2).broker;
  const { topicId } = controller.state.topic("t")!;
  const changes = { "placement.only": "eu" };
  must(await cluster.until(controller.submit({ kind: "alterConfigs", topicId, changes })));
  await cluster.world.run(10_000);
  const nodeIds = controller.state.topic("t")!.assignments[0].map(({ nodeId }) => nodeId);
  expect(nodeIds.filter((nodeId) => nodeId !== 4).length).toBe(voters);
  expect(controller.state.unsettled).toBe(0);
  expect(await cluster.until(cluster.append(2, "t", ["b"]))).toMatchObject({
    baseOffset: offsetsPassedOver + 1,
  });
});

test("a silent node without a replica is not waited for, and its own command chooses the same node", async () => {
  const cluster = await withoutCopy();
  cluster.network.cut(2, 3);
  await cluster.world.run(5_000);
  const outcomes = await cluster.until(Promise.all([recover(cluster, 2), recover(cluster, 3)]));
  expect(outcomes.some(({ ok }) => ok)).toBe(true);
  expect(ordered(cluster).map(({ nodeId }) => nodeId)).toEqual([1]);
  cluster.network.heal();
  await restart(cluster, ordered(cluster));
  expect(await cluster.until(cluster.append(3, "t", ["a"]), 60_000)).toMatchObject({
    baseOffset: offsetsPassedOver,
  });
});

test.each([0, 5])("of two commands %d ms apart at most one gives an order", async (ms) => {
  const cluster = await withoutCopy();
  const first = recover(cluster, 2);
  await cluster.world.run(ms);
  await cluster.until(Promise.all([first, recover(cluster, 3)]));
  if (ordered(cluster).length === 0) must(await cluster.until(recover(cluster, 2)));
  expect(ordered(cluster).length).toBe(1);
});

test("no second copy is chosen while the node of the first restarts", async () => {
  const cluster = await BrokerCluster.of(3);
  const created = cluster.broker(1).topics.create({ name: "t", replicas: [[3, 2, 1]] });
  const logId = `${must(await cluster.until(created)).topicId}/0`;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const damaged = cluster.nodes.slice(0, 2);
  for (const node of damaged) await cluster.until(node.loseVote(logId));
  await restart(cluster, damaged);
  await cluster.world.run(10_000);
  must(await cluster.until(recover(cluster, 1)));
  expect(ordered(cluster).map(({ nodeId }) => nodeId)).toEqual([3]);
  cluster.node(3).crash();
  await cluster.world.run(5_000);
  expect(await cluster.until(recover(cluster, 1))).toMatchObject({
    detail: expect.stringContaining("as long as node 3 may come back"),
  });
});

/** The replicas of "t" are equal, and have all lost their votes. */
async function allDamaged(replicas: readonly number[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(4);
  const created = cluster.broker(1).topics.create({ name: "t", replicas: [[...replicas]] });
  const logId = `${must(await cluster.until(created)).topicId}/0`;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const damaged = replicas.map((nodeId) => cluster.node(nodeId));
  for (const node of damaged) await cluster.until(node.loseVote(logId));
  await restart(cluster, damaged);
  await cluster.world.run(10_000);
  return cluster;
}

test("no copy is chosen until the node of each answers or is removed", async () => {
  const cluster = await allDamaged([2, 3, 4]);
  cluster.network.cut(3, 4);
  await cluster.world.run(5_000);
  expect(
    await cluster.until(Promise.all([recover(cluster, 3), recover(cluster, 4)])),
  ).toMatchObject([
    { detail: expect.stringContaining("as long as node 4 may come back") },
    { detail: expect.stringContaining("as long as node 3 may come back") },
  ]);
  cluster.node(4).crash();
  await cluster.world.run(5_000);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(4, { force: true }), 60_000));
  must(await cluster.until(recover(cluster, 1)));
  await restart(cluster, ordered(cluster));
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b"]);
});

test("of equal copies the same one is chosen, whichever node is asked", async () => {
  const cluster = await allDamaged([2, 3, 4]);
  for (const { broker } of cluster.nodes)
    expect(await cluster.until(broker.cluster.recoveryPlan())).toMatchObject({
      partitions: [{ best: { replica: { nodeId: 2 } } }],
    });
});

test("a partition is not lost because its node has not heard of it yet", async () => {
  const cluster = await BrokerCluster.of(3);
  cluster.network.cut(1, 3);
  must(
    await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[3]] }), 60_000),
  );
  await cluster.world.run(3_000);
  expect(cluster.node(3).broker.controller.state.names).toEqual([]);
  expect(await cluster.until(cluster.broker(2).cluster.recoveryPlan())).toMatchObject({
    detail: expect.stringContaining("nothing is lost for good"),
  });
});

test.each(["has failed", "hangs"])("no node is restarted whose disk %s", async (fate) => {
  const cluster = await allDamaged([1, 2, 4]);
  if (fate === "hangs") cluster.node(1).diskMs.append = 600_000;
  else cluster.node(1).store.disk.failNext("append", "storage_failed");
  await cluster.until(cluster.broker(2).topics.create({ name: "u" }));
  await cluster.world.run(6_000);
  expect(await cluster.until(recover(cluster, 3))).toMatchObject({
    detail: expect.stringContaining(`the disk of node 1 ${fate}`),
  });
  expect(ordered(cluster)).toEqual([]);
});

test("the other replicas of many recovered partitions are made anew within a minute", async () => {
  const cluster = await BrokerCluster.of(3);
  const replicas = Array.from({ length: 120 }, () => [3, 2, 1]);
  const { topicId } = must(
    await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })),
  );
  const damaged = cluster.nodes.slice(0, 2);
  await cluster.world.run(5_000);
  for (const node of damaged)
    for (const partition of replicas.keys())
      await cluster.until(node.loseVote(`${topicId}/${partition}`));
  await restart(cluster, damaged);
  await cluster.world.run(10_000);
  must(await cluster.until(recover(cluster, 1), 120_000));
  await restart(cluster, ordered(cluster));
  const unsettled = () => cluster.node(3).broker.controller.state.unsettled;
  expect(unsettled()).toBe(replicas.length);
  await cluster.world.run(60_000);
  expect(unsettled()).toBe(0);
});
