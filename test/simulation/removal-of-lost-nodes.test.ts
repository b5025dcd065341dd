// Nodes that are lost for good are removed one after the other, and no removal gives up a copy too early.

import { expect, test } from "bun:test";

import { idsOf } from "../../src/cluster/layout.ts";
import { formed, topicId } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Node 1 stays, and has written a record. */
function written(site: Site, nodes: number, replicas: number[]) {
  const cluster = formed(site, nodes, replicas);
  site.await(cluster.write(1));
  const broker = () => cluster.node(1).broker!;
  return {
    ...cluster,
    broker,
    holders: () => {
      const status = site.await(broker().cluster.status({ topic: "t" }))!;
      if ("code" in status) throw new Error(status.detail);
      return idsOf(status.partitions[0].members);
    },
    recoverWithout: (lost: number[]) => {
      cluster.lose(lost);
      site.await(cluster.recover(1));
      site.run(8_000);
    },
    /** Whether it has ended in time. */
    remove: (nodeId: number, msMax = 45_000) => {
      site.await(broker().cluster.removeNode(nodeId, { force: false }));
      return site.waitFor(() => broker().controller.state.removedNodes.has(nodeId), msMax);
    },
  };
}

function removeInTurn(site: Site, cluster: ReturnType<typeof written>, lost: number[]): void {
  for (const nodeId of lost) {
    expect(cluster.remove(nodeId)).toBe(true);
    expect(cluster.holders()).not.toContain(nodeId);
    expect(site.await(cluster.write(1))).toHaveProperty("offset");
  }
  const gone = lost.map(cluster.node);
  site.machines = site.machines.filter((machine) => !gone.includes(machine));
  cluster.check();
}

test.each([
  [3, [2, 3], 0],
  [3, [3, 2], 1],
  [3, [2, 3], 2],
  [5, [2, 3, 4], 0],
  [5, [2, 3, 4, 5], 0],
])(
  "after a recovery of %d nodes without %j, with %d new ones",
  (nodes, lost, added) => {
    using site = new Site(1);
    const cluster = written(site, nodes, [1, 2, 3]);
    cluster.recoverWithout(lost);
    while (site.machines.length < nodes + added) {
      const machine = site.add();
      demand(site, "it joins", () => machine.broker !== null);
    }
    removeInTurn(site, cluster, lost);
  },
  60_000,
);

test.each([[[1, 2, 4]], [[1, 2, 3, 4, 5]]])(
  "two of five without a recovery, where %j vote",
  (voters) => {
    using site = new Site(1);
    const cluster = written(site, 5, voters);
    cluster.lose([4, 5]);
    removeInTurn(site, cluster, [4, 5]);
  },
  60_000,
);

test("a voter that is moving to another lost node stays until that is removed too", () => {
  using site = new Site(1);
  const cluster = written(site, 5, [1, 2, 4]);
  cluster.lose([4, 5]);
  // Not by move(), which refuses a target that is down already.
  const changes = [{ partition: 0, nodes: [1, 2, 5], expected: [1, 2, 4] }];
  const moved = cluster.broker().controller.submit({ kind: "assignReplicas", topicId, changes });
  expect(site.await(moved)).toMatchObject({ ok: true });
  expect(cluster.remove(4)).toBe(false);
  removeInTurn(site, cluster, [5, 4]);
}, 60_000);

test("a node that came back keeps its copy beside a lost one, also over restarts", () => {
  using site = new Site(1);
  const { node, broker, recoverWithout, remove, lose, holders } = written(site, 3, [1, 2, 3]);
  recoverWithout([2, 3]);
  node(2).start();
  site.run(10_000);
  expect(remove(2)).toBe(false);
  lose([2]);
  lose([1]);
  node(1).start();
  demand(site, "it runs", () => broker() !== null);
  expect(remove(2, 5_000)).toBe(false);
  expect(holders()).toContain(2);
}, 60_000);

test("the only node that runs is not removed until another one does", () => {
  using site = new Site(1);
  const { broker, recoverWithout } = written(site, 3, [1, 2, 3]);
  recoverWithout([2, 3]);
  for (const force of [false, true]) {
    const answer = site.await(broker().cluster.removeNode(1, { force }));
    expect(answer).toMatchObject({ code: "policy_violation" });
    expect(broker().controller.state.nodes.get(1)!.draining).toBe(false);
  }
  site.add();
  site.run(8_000);
  expect(site.await(broker().cluster.removeNode(1))).toMatchObject({ ok: true });
}, 60_000);

test("a recovered partition needs its only voter, and no lost node", () => {
  using site = new Site(1);
  const { broker, recoverWithout } = written(site, 3, [1, 2, 3]);
  recoverWithout([2, 3]);
  const statuses = [1, 2].map((nodeId) => site.await(broker().cluster.maintenance(nodeId)));
  expect(statuses).toMatchObject([{ neededBy: 2 }, { neededBy: 0, obstacles: [] }]);
}, 60_000);

test("a partition that was assigned to one node, and never got there, needs its lost voter", () => {
  using site = new Site(1);
  const { broker, lose, remove } = written(site, 2, [1, 2]);
  lose([2]);
  expect(remove(2, 5_000)).toBe(false);
  site.add();
  const assigned = () => idsOf(broker().controller.state.topic("t")!.assignments[0]);
  demand(site, "the new node is assigned", () => assigned().includes(3));
  expect(site.await(broker().cluster.maintenance(2))).toMatchObject({ neededBy: 1 });
}, 60_000);

test("a sole voter's whole learner stays until its replacement has the records", () => {
  using site = new Site(1);
  const { node, recoverWithout, remove, holders } = written(site, 3, [1, 2, 3]);
  recoverWithout([2, 3]);
  node(2).start();
  site.add();
  site.run(15_000);
  expect(site.await(node(4).broker!.cluster.maintenance(3))).toMatchObject({ neededBy: 0 });
  node(4).leaveRoom(0);
  expect(remove(2, 10_000)).toBe(false);
  expect(holders()).toEqual([1, 2, 3, 4]);
  node(4).leaveRoom(Infinity);
  expect(remove(2)).toBe(true);
}, 60_000);
