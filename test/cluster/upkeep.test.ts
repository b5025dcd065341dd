// The pure parts of a cluster's upkeep; test/simulation/upkeep.test.ts has whole nodes.

import { expect, test } from "bun:test";

import { Absences } from "../../src/cluster/absences.ts";
import { balancePlan } from "../../src/cluster/balance.ts";
import { settingsOrFault } from "../../src/cluster/broker-settings.ts";
import { decodeState, encodeState } from "../../src/cluster/cluster-snapshot.ts";
import type { ClusterState } from "../../src/cluster/cluster-state.ts";
import { initialMembersOf, logIdOf } from "../../src/cluster/initial-members.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import type { LoadReport } from "../../src/cluster/load-reports.ts";
import { reassignments } from "../../src/cluster/placement.ts";
import { CopyThrottle } from "../../src/consensus/copy-throttle.ts";
import { addressChangeFault } from "../../src/node/address-change.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { clusterOf, do_, id } from "./states.ts";

/** `places`: of the nodes, as "eu/a@m1", or "-". `voters`: of each partition, as "123". */
function stateOf(places: string, voters: string): ClusterState {
  const state = clusterOf(places.split(" ").map((place) => (place === "-" ? null : place)));
  const assignments = voters
    .split(" ")
    .map((ids) => Array.from(ids, (n) => ({ nodeId: Number(n), incarnation: 1 })));
  do_(state, {
    kind: "createTopic",
    name: "t",
    topicId: id(1),
    assignments,
    configs: {},
    explicitFactor: true,
  });
  return state;
}

test("a node is absent after 15 minutes, a region after 6 hours, and a region's straggler gets its 15 minutes", () => {
  const nodes = [...clusterOf(["eu", "us/a", "us/b"]).nodes.values()];
  const absences = new Absences(settingsOrFault().absentMs);
  const isDue = (minute: number, ...silent: number[]) =>
    absences.observe(nodes, new Set(silent), minute * 60_000) !== null;
  expect([isDue(0, 2, 3), isDue(359, 2, 3), isDue(360, 2, 3)]).toEqual([false, false, true]);
  expect([isDue(361, 3), isDue(375, 3), isDue(376, 3)]).toEqual([false, false, true]);
  expect([isDue(377), isDue(378, 3)]).toEqual([false, false]);
});

test.each([
  ["another machine takes it", "- - - -", "123", "124"],
  ["its own region first", "eu us ap eu ap", "123", "125"],
  ["then another region", "eu us ap eu", "123", "124"],
  ["no replica is dropped for want of a machine", "@a @b @c @a", "123", undefined],
  ["a sole replica stays", "- - - -", "3", undefined],
  ["one of two stays", "- - - -", "13", undefined],
])("node 3 is absent: %s", (_, places, voters, wanted) => {
  const state = stateOf(places, voters);
  do_(state, { kind: "markNode", nodeId: 3, absent: true });
  const moves = reassignments(state, 10, { silent: new Set([3]), down: new Set([3]) });
  expect(
    moves
      .at(0)
      ?.changes[0].nodes.toSorted((a, b) => a - b)
      .join(""),
  ).toBe(wanted);
});

test("a full disk stands in for an absent node only at an operator's word", () => {
  const state = stateOf("- - - -", "123");
  const plan = () => reassignments(state, 10, { silent: new Set([3]), full: new Set([4]) });
  do_(state, { kind: "markNode", nodeId: 3, absent: true });
  expect(plan()).toEqual([]);
  do_(state, { kind: "markNode", nodeId: 3, maintenance: "drain" });
  expect(plan()).toHaveLength(1);
});

test("a move to a node that has become absent goes elsewhere", () => {
  const state = stateOf("- - - -", "124");
  do_(state, {
    kind: "assignReplicas",
    topicId: id(1),
    changes: [{ partition: 0, nodes: [1, 2, 3], expected: [1, 2, 4] }],
  });
  do_(state, { kind: "markNode", nodeId: 3, absent: true });
  expect(reassignments(state, 10, { silent: new Set([3]) })[0].changes[0].nodes).toContain(4);
});

test("a lost replica that is leaving is not created again, for as long as the log counts on it", () => {
  const state = stateOf("- - - -", "123");
  const place = { topicId: id(1), partition: 0 };
  const [voters] = state.topic("t")!.assignments;
  const changes = [{ partition: 0, nodes: [1, 2, 4], expected: [1, 2, 3] }];
  do_(state, { kind: "assignReplicas", topicId: id(1), changes });
  do_(state, { kind: "replaceReplica", ...place, replica: voters[2], lost: true });
  const created = [voters, state.topic("t")!.assignments[0]].map((told) => {
    do_(state, { kind: "confirmReplicas", ...place, revision: 1, voters: told, learners: [] });
    return initialMembersOf(state, logIdOf(place), 3);
  });
  expect(created).toEqual([{ incarnation: state.nextIncarnation - 1, voters: [] }, null]);
});

test("a drain and a pause outlast a new registration and a snapshot", () => {
  const state = stateOf("- -", "1");
  do_(state, { kind: "markNode", nodeId: 2, maintenance: "drain" });
  do_(state, { kind: "markNode", nodeId: 2, absent: true });
  do_(state, { kind: "pauseRebalance", paused: true });
  do_(state, { kind: "registerNode", nodeId: 2, version: "0.2.0" });
  const { nodes, rebalancePaused } = decodeState(encodeState(state));
  expect({ ...nodes.get(2), rebalancePaused }).toMatchObject({
    maintenance: "drain",
    absent: true,
    rebalancePaused: true,
  });
});

test("a machine that was replaced cannot take its name back", () => {
  const state = stateOf("- -", "1");
  const successor = { nodeId: 2, version: "0.1.0", key: "new", peer: { host: "new", port: 1 } };
  do_(state, { kind: "registerNode", ...successor });
  do_(state, { kind: "replaceControllerReplica", nodeId: 2, incarnation: 2 });
  const fault = (key: string, host: string, incarnation: number) =>
    addressChangeFault(
      { incarnation, moved: { ...successor, clusterId: "c", key, peer: { host, port: 1 } } },
      state,
    );
  expect(fault("old", "old", 2)?.detail).toContain("has replaced it");
  expect([fault("new", "moved", 2), fault("lost", "new", 2), fault("lost", "moved", 3)]).toEqual([
    null,
    null,
    null,
  ]);
});

/** Disks hold 100. Each partition has the same bytes and load. */
function reportsOf(state: ClusterState, each: { bytes?: number; load?: number }): LoadReport[] {
  const { bytes = 0, load = 0 } = each;
  const logs = state
    .topic("t")!
    .assignments.map((voters, p) => ({ logId: `${id(1)}/${p}`, voters: idsOf(voters) }));
  return [...state.nodes.keys()].map((nodeId) => {
    const largest = logs
      .filter(({ voters }) => voters.includes(nodeId))
      .map(({ logId }) => [logId, bytes] as const);
    const busiest = logs
      .filter(({ voters }) => voters[0] === nodeId)
      .map(({ logId }) => [logId, load] as const);
    return {
      nodeId,
      largest,
      busiest,
      bytes: largest.length * bytes,
      load: busiest.length * load,
      capacityBytes: 100,
      transferable: 0,
    };
  });
}

test.each([
  ["leaders spread", "- - -", "123 123 123", { load: 1e6 }, "1>2 1>3"],
  ["a quiet cluster stays", "- - -", "123 123 123", { load: 1e3 }, ""],
  ["one hot partition is not passed round", "- - -", "123", { load: 9e6 }, ""],
  ["leaders stay in their region", "eu us ap", "123 123 123", { load: 1e6 }, ""],
  ["an empty disk fills", "- -", "1 1 1 1", { bytes: 15 }, "1>2 1>2"],
  ["8 points above the mean are borne", "- -", "1 1 1 1", { bytes: 4 }, ""],
  ["beyond 80% less is enough", "- -", "1 1 1 1 1 1 1 1 1 1 2 2 2 2 2 2 2 2", { bytes: 9 }, "1>2"],
  ["one large partition is not passed round", "- -", "1", { bytes: 90 }, ""],
  ["no machine gets two replicas", "@a @b @b", "12 12 12", { bytes: 20 }, ""],
  ["no zone is given up", "eu/a eu/b eu/b", "12 12", { bytes: 20 }, "2>3"],
])("balance: %s", (_, places, voters, each, wanted) => {
  const state = stateOf(places, voters);
  expect(
    balancePlan(state, reportsOf(state, each), [])
      .map(({ from, to }) => `${from}>${to}`)
      .join(" "),
  ).toBe(wanted);
});

test.each([
  [[50, 80, 10], "1>2 1>3"],
  [[50, 95, 10], "1>3"],
  [[50, 95, 95], ""],
  [[120, 95, 95], "1>2 1>3"],
])("balance: no leadership goes to a node that is short of CPU: %j", (percents, wanted) => {
  const state = stateOf("- - -", "123 123 123");
  const reports = reportsOf(state, { load: 1e6 });
  const measured = reports.map((one, at) => ({ ...one, cpuPercent: percents[at] }));
  const moves = balancePlan(state, measured, []).map(({ from, to }) => `${from}>${to}`);
  expect(moves.join(" ")).toBe(wanted);
});

test("balance: nothing moves that rests, for a gain under 5%, or to a node in maintenance", () => {
  const state = stateOf("- -", "1 1");
  const [full, empty] = reportsOf(state, { bytes: 2 });
  const plan = (bytes: number, resting: string[] = []) =>
    balancePlan(state, [{ ...full, bytes }, empty], resting);
  expect([plan(30), plan(30, [`${id(1)}/0`]), plan(90)].map(({ length }) => length)).toEqual([
    2, 1, 0,
  ]);
  do_(state, { kind: "markNode", nodeId: 2, maintenance: "restart" });
  expect(plan(30)).toEqual([]);
});

test("copies go at half the rate while flushes take twice as long as before", () => {
  const world = new VirtualWorld();
  const counters = { flushes: 0, flush_ms: 0 };
  const throttle = new CopyThrottle({
    world,
    journal: { metrics: () => counters },
    moveBytesPerSecond: 1e6,
  });
  const seconds = [2, 3, 5, 5, 2].map((flushMs) => {
    counters.flushes += 1;
    counters.flush_ms += flushMs;
    const waitMs = throttle.charge(2e6) - world.monotonic();
    world.advance(waitMs);
    return Math.round(waitMs / 1_000);
  });
  expect(seconds).toEqual([2, 2, 4, 4, 2]);
});
