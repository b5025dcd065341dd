// Drains, stops and placement beside nodes that are heard, but cannot be counted on.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { LoadReports } from "../../src/cluster/load-reports.ts";
import { granted } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(60_000);

/** Node 1 leads "t", and node 2 has all of it. */
async function withBadDisk(fault: "storage_failed" | "storage_full") {
  const cluster = await BrokerCluster.of(3);
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const { disk } = cluster.node(2).store;
  if (fault === "storage_full") disk.capacityBytes = disk.usedBytes();
  else disk.failNext("append", fault);
  must(await cluster.until(topics.alterConfigs("t", { "retention.ms": "-1" })));
  await cluster.world.run(2_000);
  return cluster;
}

test("a drained node hands over to the replica whose disk has not failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const verbs = cluster.broker(3).cluster;
  must(await cluster.until(verbs.setMaintenance(1, "restart")));
  await cluster.world.run(6_000);
  expect(await cluster.until(verbs.maintenance(1))).toMatchObject({ pending: 0 });
  expect(cluster.leaderOf("t")?.nodeId).toBe(3);
});

test("a node that stops hands over to the replica whose disk has not failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const outcome = await cluster.node(1).handOver(cluster.world);
  expect(outcome).toEqual({ handed: 2, kept: 0 });
});

test.each(["storage_failed", "storage_full"] as const)(
  "a node is needed beside one with %s",
  async (fault) => {
    const cluster = await withBadDisk(fault);
    const statusOf = async (nodeId: number) =>
      granted(await cluster.until(cluster.broker(1).cluster.maintenance(nodeId)));
    expect((await statusOf(3)).obstacles).toContainEqual({
      topic: "t",
      partitions: [0],
      kind: "needed",
      detail: "1 of 3 replicas would be left, which is no majority; node 2 takes no records",
    });
    expect((await statusOf(2)).neededBy).toBe(0);
  },
);

test.each([
  [["eu/a", "eu/b", "us"], ["t"]],
  [["eu/a", "eu/a", "eu/b"], ["t"]],
  [["eu", "eu", "eu"], []],
])(
  "nodes count together when all of a region or zone are drained: %j",
  async (regions, needing) => {
    const cluster = await BrokerCluster.of(3, { regions });
    const { topics, cluster: verbs } = cluster.broker(3);
    must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
    const drain = async (nodeId: number) => {
      const { obstacles } = granted(await cluster.until(verbs.setMaintenance(nodeId, "restart")));
      return obstacles.flatMap(({ topic }) => topic ?? []);
    };
    expect(await drain(1)).toEqual([]);
    expect(await drain(2)).toEqual(needing);
  },
);

test("new partitions avoid a node whose disk has failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const { topics, controller } = cluster.broker(1) as LocalBroker;
  must(await cluster.until(topics.create({ name: "u", partitions: 3, replicationFactor: 1 })));
  expect(idsOf(controller.state.topic("u")!.assignments.flat())).not.toContain(2);
});

test("a drain moves a replica to the node whose disk has not failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  const { topics, controller, cluster: verbs } = cluster.broker(1) as LocalBroker;
  must(await cluster.until(topics.create({ name: "u", replicas: [[3], [1]] })));
  must(await cluster.until(verbs.setMaintenance(3, "drain")));
  await cluster.world.run(1_000);
  expect(idsOf(controller.state.topic("u")!.assignments.flat())).toEqual([1, 1]);
});

test("the rebalancer gives nothing to a node whose disk has failed", async () => {
  const cluster = await withBadDisk("storage_failed");
  using _ = spyOn(LoadReports.prototype, "all").mockImplementation(async function (
    this: LoadReports,
  ) {
    const reports = await Promise.all([1, 2, 3].map((nodeId) => this.of(nodeId)));
    return reports.map((one, n) => ({ ...one!, capacityBytes: [1e4, 1e9, 1e6][n] }));
  });
  const { topics, cluster: verbs } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "u", replicas: [[1]] })));
  must(await cluster.until(cluster.append(1, "u", ["a".repeat(9_000)])));
  expect(await cluster.until(verbs.rebalancePlan())).toMatchObject({ moves: [{ from: 1, to: 3 }] });
});

test.each(["has failed", "hangs"])(
  "a node whose disk %s for long is absent until it is mended",
  async (fate) => {
    const cluster = await BrokerCluster.of(4, { settings: { "cluster.node.absent.ms": "20000" } });
    const { topics, controller } = cluster.node(1).broker;
    const replicas = { t: [1, 2, 3], pair: [1, 2], sole: [2] };
    for (const [name, nodes] of Object.entries(replicas)) {
      must(await cluster.until(topics.create({ name, replicas: [nodes] })));
      must(await cluster.until(cluster.append(1, name, ["a"])));
    }
    const places = () =>
      Object.keys(replicas).map((name) =>
        idsOf(controller.state.topic(name)!.assignments[0])
          .toSorted((a, b) => a - b)
          .join(""),
      );
    const broken = cluster.node(2);
    if (fate === "hangs") broken.diskMs.append = 600_000;
    else broken.store.disk.failNext("append", "storage_failed");
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    await cluster.world.run(15_000);
    expect(places()).toEqual(["123", "12", "2"]);
    await cluster.world.run(30_000);
    // What has no majority without it cannot move.
    expect([places(), controller.state.unsettled]).toEqual([["134", "12", "2"], 0]);
    expect(idsOf(controller.replica.members.voters)).not.toContain(2);
    broken.crash();
    broken.diskMs.append = 1;
    await cluster.until(broken.start());
    await cluster.world.run(70_000);
    expect(controller.state.nodes.get(2)!.absent).toBe(false);
    const values = Promise.all(Object.keys(replicas).map((name) => cluster.read(2, name)));
    expect(await cluster.until(values)).toEqual([["a", "b"], ["a"], ["a"]]);
  },
);

/** Four nodes. Node 3 has no vote in the controller, its disk has just failed, and in 10 s it is absent. */
async function withBadSpare(replicas: readonly number[]) {
  const cluster = await BrokerCluster.of(4, { settings: { "cluster.node.absent.ms": "10000" } });
  const { topics, controller, cluster: verbs } = cluster.node(1).broker;
  expect(controller.state.controllerVoters).toEqual([1, 2, 4]);
  must(await cluster.until(topics.create({ name: "t", replicas: [replicas] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  cluster.node(3).store.disk.failNext("append", "storage_failed");
  must(await cluster.until(topics.alterConfigs("t", { "retention.ms": "-1" })));
  await cluster.world.run(2_000);
  return { cluster, verbs, state: controller.state };
}

test.each([
  ["none", 0],
  ["none", 20_000],
  ["drain", 20_000],
] as const)(
  "a removal empties its node though the only spare has a failed disk: maintenance %s, after %d ms",
  async (mode, waitMs) => {
    const { cluster, verbs, state } = await withBadSpare([1, 2, 4]);
    must(await cluster.until(verbs.setMaintenance(3, mode)));
    await cluster.world.run(waitMs);
    must(await cluster.until(verbs.removeNode(4, { force: false }), 60_000));
    await cluster.world.run(25_000 - waitMs);
    expect([state.load(4).replicas, state.unsettled]).toEqual([0, 0]);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
  },
);

test.each([
  [[1, 2, 4], 0, "node 3 could take it, but takes no records"],
  [[4, 3], 20_000, "a move needs a majority of its replicas, and too few answer"],
])("a drain that a failed disk hinders ends, and says why: %j", async (replicas, waitMs, why) => {
  const { cluster, verbs, state } = await withBadSpare(replicas);
  await cluster.world.run(waitMs);
  must(await cluster.until(verbs.setMaintenance(4, "drain")));
  await cluster.world.run(5_000);
  const { pending, obstacles } = granted(await cluster.until(verbs.maintenance(4)));
  expect([pending, obstacles[0]?.detail, state.controllerVoters]).toEqual([0, why, [1, 2, 4]]);
});

/** Voter 4 of 1, 2 and 4 is being removed, and has waited for `failed` until that is absent. */
async function withKeptVote(failed: number, fate: string) {
  const cluster = await BrokerCluster.of(4, { settings: { "cluster.node.absent.ms": "10000" } });
  const { controller, cluster: verbs } = cluster.node(1).broker;
  const remove = (nodeId: number, how = { force: false }) =>
    cluster.until(verbs.removeNode(nodeId, how), 60_000);
  const voters = () => idsOf(controller.replica.members.voters).sort((a, b) => a - b);
  if (fate === "hangs") cluster.node(failed).diskMs.append = 600_000;
  else cluster.node(failed).crash();
  if (fate === "is renewed") {
    const incarnation = controller.state.nodes.get(failed)!.controllerIncarnation;
    must(
      await cluster.until(
        controller.submit({ kind: "replaceControllerReplica", nodeId: failed, incarnation }),
      ),
    );
  }
  if (fate === "is down") await cluster.world.run(2_000);
  must(await remove(4));
  await cluster.world.run(32_000);
  expect(voters()).toEqual([1, 2, 4]);
  const { obstacles } = granted(await cluster.until(verbs.maintenance(4)));
  expect(obstacles[0]).toMatchObject({ topic: null, kind: "stays" });
  expect(obstacles[0].detail).toStartWith(`its vote waits for node ${failed},`);
  return { cluster, state: controller.state, remove, voters };
}

test.each([
  [3, "is down", "return", [1, 2, 3]],
  [3, "is down", "removal", [1]],
  [3, "hangs", "successor", [1, 2, 5]],
  [2, "is renewed", "successor", [1, 3, 5]],
  [2, "is renewed", "removal", [1]],
])(
  "a voter's removal names node %d, which %s, and waits for its %s",
  async (failed, fate, way, after) => {
    const { cluster, state, remove, voters } = await withKeptVote(failed, fate);
    if (way === "return") await cluster.until(cluster.node(failed).start());
    else if (way === "removal") must(await remove(failed));
    else await cluster.join();
    await cluster.eventually("the removal", () => state.removedNodes.has(4));
    expect(voters()).toEqual(after);
  },
);

test("force removes a voter that has no successor only when it is down", async () => {
  const { cluster, remove, voters } = await withKeptVote(3, "is down");
  expect(await remove(4, { force: true })).toMatchObject({ code: "policy_violation" });
  cluster.node(4).crash();
  must(await remove(4, { force: true }));
  expect(voters()).toEqual([1, 2, 4]);
  await cluster.until(cluster.node(3).start());
  await cluster.eventually("the spare's vote", () => voters().join() === "1,2,3");
});

test("two nodes that join at once do not wait for a dead spare as the fifth voter", async () => {
  const cluster = await BrokerCluster.of(4);
  const { controller, cluster: verbs } = cluster.node(1).broker;
  cluster.node(3).crash();
  must(await cluster.until(verbs.removeNode(4, { force: false }), 60_000));
  await cluster.join();
  await cluster.join();
  await cluster.eventually("the removal", () => controller.state.removedNodes.has(4), 40_000);
  expect(controller.state.controllerVoters).toEqual([1, 2, 5]);
});

test("a spare whose disk hangs before it votes gives way without being absent", async () => {
  const cluster = await BrokerCluster.of(4);
  const { controller, cluster: verbs } = cluster.node(1).broker;
  cluster.node(3).diskMs.append = 600_000;
  must(await cluster.until(verbs.removeNode(4, { force: false }), 60_000));
  await cluster.join();
  await cluster.eventually("the removal", () => controller.state.removedNodes.has(4), 30_000);
  expect(controller.state.controllerVoters).toEqual([1, 2, 5]);
});

test.each(["dead", "hung"])("beside a %s voter, a slow spare gets no vote", async (fate) => {
  const cluster = await BrokerCluster.of(4);
  const { controller, cluster: verbs } = cluster.node(1).broker;
  if (fate === "dead") cluster.node(2).crash();
  else cluster.node(2).diskMs.append = 600_000;
  cluster.node(3).diskMs.append = 11_000;
  must(await cluster.until(verbs.removeNode(4, { force: false }), 60_000));
  await cluster.world.run(45_000);
  expect(idsOf(controller.replica.members.voters)).toEqual([1, 2, 4]);
  cluster.node(3).diskMs.append = 2_000;
  await cluster.eventually("the removal", () => controller.state.removedNodes.has(4), 40_000);
});

test("a slow spare that the next majority does not need holds up no removal", async () => {
  const cluster = await BrokerCluster.of(8);
  const { controller, cluster: verbs } = cluster.node(6).broker;
  cluster.node(5).diskMs.append = 6_000;
  expect(controller.state.controllerVoters).toEqual([1, 2, 3, 4, 7]);
  for (const id of controller.state.controllerVoters) void verbs.removeNode(id, { force: false });
  await cluster.eventually("the removals", () => controller.state.nodes.size === 3, 30_000);
});

test("a replica that waits for a dead target still counts on its node", async () => {
  const cluster = await BrokerCluster.of(4);
  const { topics, controller, cluster: verbs } = cluster.node(1).broker;
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 4]] })));
  const end = controller.onChange(({ kind }) => {
    if (kind !== "topicChanged") return;
    end();
    cluster.node(3).crash();
  });
  must(await cluster.until(verbs.setMaintenance(4, "drain")));
  await cluster.world.run(5_000);
  const counts = () => verbs.nodes().map(({ replicas }) => replicas);
  expect(counts()).toEqual([1, 1, 1, 1]);
  await cluster.until(cluster.node(3).start());
  await cluster.eventually("the move's end", () => controller.state.unsettled === 0);
  expect(counts()).toEqual([1, 1, 1, 0]);
});

test("a drain whose only target dies on the way is given up, and says why", async () => {
  const cluster = await BrokerCluster.of(4, { settings: { "cluster.node.absent.ms": "10000" } });
  const { topics, controller, cluster: verbs } = cluster.node(1).broker;
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 4]] })));
  const end = controller.onChange(({ kind }) => {
    if (kind !== "topicChanged") return;
    end();
    cluster.node(3).crash();
  });
  must(await cluster.until(verbs.setMaintenance(4, "drain")));
  await cluster.world.run(20_000);
  const { pending, obstacles } = granted(await cluster.until(verbs.maintenance(4)));
  expect([pending, obstacles[0]?.detail]).toEqual([
    0,
    "no machine in service is without a replica; add one",
  ]);
  expect(controller.state.unsettled).toBe(0);
  await cluster.join();
  await cluster.eventually(
    "the move's end",
    () => controller.state.unsettled === 0 && controller.state.load(4).replicas === 0,
  );
});

test.each([[[1, 2, 4]], [[1, 4]]])(
  "a removal empties its node though its target dies on the way: %j",
  async (nodes) => {
    const cluster = await BrokerCluster.of(4, { settings: { "cluster.node.absent.ms": "10000" } });
    const { topics, controller, cluster: verbs } = cluster.node(1).broker;
    must(await cluster.until(topics.create({ name: "t", replicas: [nodes] })));
    must(await cluster.until(topics.create({ name: "load", replicas: [[2]] })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const end = controller.onChange(({ kind }) => {
      if (kind !== "topicChanged") return;
      end();
      cluster.node(3).crash();
    });
    must(await cluster.until(verbs.removeNode(4, { force: false }), 60_000));
    await cluster.world.run(45_000);
    expect([controller.state.load(4).replicas, controller.state.unsettled]).toEqual([0, 0]);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
  },
);

test("every node knows that the planner spares a nearly full disk", async () => {
  const cluster = await BrokerCluster.of(4, { settings: { "cluster.node.absent.ms": "15000" } });
  using _ = spyOn(LoadReports.prototype, "all").mockImplementation(async function (
    this: LoadReports,
  ) {
    return [{ ...(await this.of(2))!, bytes: 9, capacityBytes: 10 }];
  });
  const { topics, cluster: verbs } = cluster.broker(2);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 3, 4]] })));
  cluster.node(3).crash();
  await cluster.world.run(25_000);
  const { pending, obstacles } = granted(await cluster.until(verbs.setMaintenance(4, "drain")));
  expect([pending, obstacles[0]?.detail]).toEqual([0, "node 2 could take it, but is nearly full"]);
});

test("a node that is drained just after its start is not told that it does not answer", async () => {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1]] })));
  await cluster.world.run(3_000);
  cluster.node(1).crash();
  await cluster.world.run(1_000);
  await cluster.until(cluster.node(1).start());
  const status = await cluster.until(cluster.broker(1).cluster.setMaintenance(1, "drain"));
  expect(status).toMatchObject({ pending: 1, obstacles: [{ kind: "needed" }] });
});
