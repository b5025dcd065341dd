// A move whose targets are all removed by force, while the replicas that were to leave still have everything.

import { expect, test } from "bun:test";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { reassignments } from "../../src/cluster/placement.ts";
import { MemoryCluster } from "./memory-cluster.ts";
import { clusterOf, do_, id } from "./states.ts";

test("a topic that was moving to a region which is lost comes back to where its records are", async () => {
  const cluster = await MemoryCluster.at(["eu", "eu", "eu", "us", "us", "us"]);
  await cluster.members("1 2 3 | 4 5 6");
  const node = cluster.node(1);
  const topicId = await cluster.topic("a");
  const logId = `${topicId}/0`;
  const assigned = () => idsOf(node.state.topic("a")!.assignments[0]).sort((a, b) => a - b);
  const allow = (only: string) =>
    cluster.submit(node, { kind: "alterConfigs", topicId, changes: { "placement.only": only } });
  await cluster.say(logId, "one");
  await allow("us");
  for (const nodeId of [4, 5, 6]) cluster.node(nodeId).crash();
  await cluster.eventually("it moves", () => assigned().join() === "4,5,6");
  for (const nodeId of [4, 5, 6]) {
    const removed = await cluster.world.until(node.life.members.remove(nodeId, { force: true }));
    expect(removed).toEqual({ ok: true, state: "removed" });
  }
  await allow("eu");
  await cluster.eventually("it has settled", () => node.state.unsettled === 0);
  expect(assigned()).toEqual([1, 2, 3]);
  await cluster.members("1 2 3", logId);
  expect(cluster.heard(await cluster.say(logId, "two"), logId)).toEqual(["one", "two"]);
});

// The planner submits the first topic's moves alone: one that is refused holds up all others, and every removal.
test("no way back is planned that still names a removed node", () => {
  const level = { level: 4, version: "0.3.0", held: false };
  const state = ClusterState.of({ ...clusterOf([null, null, null]).data(), level });
  const assignments = [[1, 2].map((nodeId) => ({ nodeId, incarnation: 1 }))];
  const topic = { name: "a", topicId: id(1), assignments, configs: {}, explicitFactor: true };
  do_(state, { kind: "createTopic", ...topic });
  do_(state, { kind: "drainNode", nodeId: 1 });
  do_(state, { kind: "assignReplicas", ...reassignments(state, 1)[0] });
  for (const nodeId of [2, 3]) do_(state, { kind: "removeNode", nodeId });
  expect(reassignments(state, 1)).toEqual([]);
});

// Before level 4 no replica is retained, so the planner has no other way back.
test.each(["removed", "absent"])(
  "a sole replica whose target is %s stays where its records are, though another node has less",
  (fate) => {
    const level = { level: 3, version: "0.3.0", held: false };
    const state = ClusterState.of({ ...clusterOf([null, null, null]).data(), level });
    const assignments = [1, 1].map((nodeId) => [{ nodeId, incarnation: 1 }]);
    const topic = { name: "a", topicId: id(1), assignments, configs: {}, explicitFactor: true };
    do_(state, { kind: "createTopic", ...topic });
    const changes = [{ partition: 0, nodes: [2], expected: [1] }];
    do_(state, { kind: "assignReplicas", topicId: id(1), changes });
    do_(state, { kind: "markNode", nodeId: 2, absent: true });
    if (fate === "removed") do_(state, { kind: "removeNode", nodeId: 2 });
    expect(reassignments(state, 1, { silent: new Set([2]) })).toMatchObject([
      { changes: [{ partition: 0, nodes: [1] }] },
    ]);
  },
);
