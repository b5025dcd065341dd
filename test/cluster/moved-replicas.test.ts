import { expect, spyOn, test } from "bun:test";
import { initialMembersOf, isGone } from "../../src/cluster/initial-members.ts";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import type { Assignment, Command } from "../../src/cluster/commands.ts";
import { firstLevel } from "../../src/levels.ts";
import { clusterOf, do_, id } from "./states.ts";

const create = (assignment: Assignment): Command => ({
  kind: "createTopic",
  name: "a",
  topicId: id(1),
  assignments: [assignment],
  configs: {},
});
const two = [
  { nodeId: 1, incarnation: 1 },
  { nodeId: 2, incarnation: 1 },
];
function moved(level = 2): ClusterState {
  const data = clusterOf([null, null, null]).data();
  const state = ClusterState.of({ ...data, level: { ...firstLevel, level, held: false } });
  do_(state, create(two));
  const changes = [{ partition: 0, nodes: [1, 3], expected: [1, 2] }];
  do_(state, { kind: "assignReplicas", topicId: id(1), changes });
  return state;
}
const confirm = (revision: number, voters: Assignment): Command => ({
  kind: "confirmReplicas",
  topicId: id(1),
  partition: 0,
  revision,
  voters,
  learners: [],
});
const three = { nodeId: 3, incarnation: 4 };
const logId = `${id(1)}/0`;

test("a node that hears late of a topic begins with the voters that the others began with", () => {
  const state = moved();
  expect(initialMembersOf(state, logId, 1)).toEqual({ incarnation: 1, voters: two });
  expect(initialMembersOf(state, logId, 2)).toEqual({ incarnation: 1, voters: two });
  expect(initialMembersOf(state, logId, 3)).toEqual({ incarnation: 4, voters: [] });
  expect(initialMembersOf(state, logId, 4)).toBeNull();
  expect(initialMembersOf(state, `${id(1)}/1`, 1)).toBeNull();
  expect(initialMembersOf(state, "controller", 1)).toBeNull();
});

test("a replica is gone when the leader has told so, and not before", () => {
  const state = moved();
  const second = { nodeId: 2, incarnation: 1 };
  do_(state, confirm(1, two));
  expect(isGone(state, logId, second)).toBe(false);
  do_(state, confirm(1, [two[0], three]));
  expect(isGone(state, logId, second)).toBe(true);
  expect(initialMembersOf(state, logId, 2)).toBeNull();
  expect(isGone(state, logId, two[0])).toBe(false);
  // From this fold's future, or of a group that it does not know: it may be behind.
  expect(isGone(state, logId, { nodeId: 9, incarnation: 99 })).toBe(false);
  expect(isGone(state, `${id(7)}/0`, second)).toBe(false);
  expect(state.unsettled).toBe(0);
});

test("a leader that looked before the assignment changed again is not believed", () => {
  const state = moved();
  const changes = [{ partition: 0, nodes: [1, 2], expected: [1, 3] }];
  do_(state, { kind: "assignReplicas", topicId: id(1), changes });
  expect(state.apply(confirm(1, [two[0]]), 0)).toMatchObject({ code: "precondition_failed" });
  expect(state.topic("a")?.moves.get(0)?.removing).toEqual([two[1], three]);
  // The first election may still need the replica that is leaving, unless its disk was lost.
  expect(initialMembersOf(state, logId, 2)).toEqual({ incarnation: 1, voters: two });
  do_(state, { kind: "replaceReplica", topicId: id(1), partition: 0, replica: two[1], lost: true });
  expect(initialMembersOf(state, logId, 2)).toEqual({ incarnation: 5, voters: [] });
});

test("a damaged replica comes back under a fresh incarnation, and only once", () => {
  const state = moved();
  const damaged: Command = {
    kind: "replaceReplica",
    topicId: id(1),
    partition: 0,
    replica: two[0],
  };
  do_(state, damaged);
  expect(do_(state, damaged).change).toEqual({ kind: "none" });
  expect(state.topic("a")?.assignments[0]).toEqual([{ nodeId: 1, incarnation: 5 }, three]);
  expect(initialMembersOf(state, logId, 1)).toEqual({ incarnation: 5, voters: [] });
});

test("another order alone moves nothing", () => {
  const state = clusterOf([null, null]);
  do_(state, create(two));
  const changes = [{ partition: 0, nodes: [2, 1], expected: [1, 2] }];
  do_(state, { kind: "assignReplicas", topicId: id(1), changes });
  expect(state.topic("a")?.assignments[0]).toEqual([two[1], two[0]]);
  expect(state.unsettled).toBe(0);
});

const place = { topicId: id(1), partition: 0 };
const release = { kind: "releaseReplicas", ...place, revision: 1, replicas: [two[1]] } as const;
const damage: Command = { kind: "replaceReplica", ...place, replica: two[1] };
const assign = (nodes: number[], expected: number[], readers: number[] = []): Command => ({
  kind: "assignReplicas",
  topicId: id(1),
  changes: [{ partition: 0, nodes, expected, readers }],
});

test.each<[string, number, Command[], number]>([
  ["takes the replica back that was to leave", 4, [], 1],
  ["does so after a report that still names it", 4, [confirm(1, two)], 1],
  ["does so after a detour", 4, [assign([3], [1, 3]), assign([1, 3], [3])], 1],
  ["makes a new replica after the release", 4, [release], 5],
  ["makes a new replica if the former is damaged", 4, [damage], 5],
  ["makes a new replica if the former is lost", 4, [{ ...damage, lost: true }], 6],
  ["makes a new replica if the former has left", 4, [confirm(1, [two[0], three])], 5],
  ["promotes a reader that its node was given", 4, [assign([1, 3], [1, 3], [2])], 5],
  ["makes a new replica in level 3, whose leaders ask for no release", 3, [], 5],
])("a cancel %s", (_, level, commands, incarnation) => {
  const state = moved(level);
  for (const command of commands) do_(state, command);
  do_(state, assign([1, 2], [1, 3]));
  const { assignments, moves } = state.topic("a")!;
  expect(assignments[0]).toEqual([two[0], { nodeId: 2, incarnation }]);
  expect(moves.get(0)!.removing).not.toContainEqual(assignments[0][1]);
  expect(moves.get(0)!.retained.filter(({ nodeId }) => nodeId !== 3)).toEqual([]);
});

test("a release that the cancel has overtaken is refused", () => {
  const state = moved(4);
  do_(state, assign([1, 2], [1, 3]));
  expect(state.apply(release, 0)).toMatchObject({ ok: false, code: "precondition_failed" });
});

test("a late release of an earlier move leaves the same replica retained in a later one", () => {
  const state = moved(4);
  do_(state, assign([1, 2], [1, 3]));
  do_(state, assign([1, 3], [1, 2]));
  expect(state.apply(release, 0)).toMatchObject({ ok: false, code: "precondition_failed" });
  expect(state.topic("a")!.moves.get(0)!.retained).toEqual([two[1]]);
});

test("a replica that began to leave in level 3 is not retained by a further move in level 4", () => {
  const data = moved(3).data();
  const state = ClusterState.of({ ...data, level: { ...data.level, level: 4 } });
  do_(state, assign([3], [1, 3]));
  do_(state, assign([1, 2], [3]));
  expect(state.topic("a")!.assignments[0]).toEqual([two[0], { nodeId: 2, incarnation: 5 }]);
});

test("a sole voter that was released and has not left stays when its move is cancelled", () => {
  const state = moved(4);
  do_(state, assign([3], [1, 3]));
  do_(state, { ...release, revision: 2, replicas: two });
  do_(state, assign([1], [3]));
  expect(state.topic("a")!.assignments[0]).not.toEqual([two[0]]);
  do_(state, confirm(3, [two[0]]));
  expect(state.topic("a")!.assignments[0]).toEqual([two[0]]);
});

test("a first voter whose node has been given a successor is still created, for the first election", () => {
  const state = moved();
  do_(state, assign([1, 2], [1, 3]));
  expect(initialMembersOf(state, logId, 2)).toEqual({ incarnation: 1, voters: two });
});

test("a change of one partition counts the load of no other again", () => {
  const state = clusterOf([null, null]);
  const [topicId, replica] = [id(1), { nodeId: 1, incarnation: 1 }];
  const assignments = Array.from({ length: 1_000 }, () => [replica]);
  do_(state, { kind: "createTopic", name: "wide", topicId, assignments, configs: {} });
  using counted = spyOn(state, "load");
  const changes = [{ partition: 7, nodes: [2], expected: [1] }];
  do_(state, { kind: "assignReplicas", topicId, changes });
  expect(counted).toHaveBeenCalledTimes(2);
  expect([state.load(1).replicas, state.load(2).replicas, state.unsettled]).toEqual([999, 1, 1]);
});
