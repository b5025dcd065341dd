import { expect, test } from "bun:test";
import type { Command } from "../../src/cluster/commands.ts";
import { sparesOf, SpareWatch, stalledMsMax } from "../../src/cluster/spare-replicas.ts";
import { isSame } from "../../src/cluster/topic-state.ts";
import type { MemberProgress, Role } from "../../src/consensus/replica.ts";
import { logIndex } from "../../src/quantities.ts";
import { clusterOf, do_, id } from "./states.ts";

const place = { topicId: id(1), partition: 0 };

/** After a move from node 2 to node 3, which is in another region, was cancelled: of each spare, whether the move began it. */
function sparesAfter(...commands: ((begun: MemberProgress["identity"]) => Command)[]) {
  const state = clusterOf(["eu", "eu", "us"]);
  const { topicId } = place;
  const assignments = [[1, 2].map((nodeId) => ({ nodeId, incarnation: 1 }))];
  do_(state, { kind: "createTopic", name: "a", topicId, assignments, configs: {} });
  const move = (expected: number[], nodes: number[]) =>
    do_(state, { kind: "assignReplicas", topicId, changes: [{ partition: 0, nodes, expected }] });
  move([1, 2], [1, 3]);
  const [, begun] = state.topic("a")!.assignments[0];
  move([1, 3], [1, 2]);
  for (const command of commands) do_(state, command(begun));
  return sparesOf(state, state.topic("a")!, 0).map((spare) => isSame(spare, begun));
}

test("the replica that a cancelled move had begun is a spare, the one that makes room is none", () =>
  expect(sparesAfter()).toEqual([true]));

test("a replica whose disk was lost is no spare: only its successor, which is no member", () =>
  expect(
    sparesAfter((replica) => ({ kind: "replaceReplica", ...place, replica, lost: true })),
  ).toEqual([false]));

test("no more records are copied to a region that is forbidden by now", () =>
  expect(
    sparesAfter(() => ({ kind: "alterPlacement", changes: { "placement.only": "eu" } })),
  ).toEqual([]));

const identity = { nodeId: 3, incarnation: 2 };

/** Tells whether the spare is fit, at that time and with the log committed so far. */
function watched() {
  const watch = new SpareWatch();
  let member: MemberProgress;
  const leader = { commitIndex: logIndex(0), role: { term: 1 } as Role, progress: () => [member] };
  return (now: number, [match, commit]: number[], rest: Partial<MemberProgress> = {}): boolean => {
    const well = { active: true, follows: true, damaged: false, full: false, voter: false };
    const matchIndex = logIndex(match);
    member = { identity, matchIndex, behindMs: 0, snapshotAgeMs: Infinity, ...well, ...rest };
    leader.commitIndex = logIndex(commit);
    return watch.fit(leader, [identity], { floor: commit, now }).length === 1;
  };
}

test.each([{ active: false }, { damaged: true }, { full: true }, { follows: false }])(
  "a spare that has everything is not fit with %j",
  (fault) => expect([watched()(0, [9, 9]), watched()(0, [9, 9], fault)]).toEqual([true, false]),
);

test.each([
  ["gains on the log's end", [0, 100], [50, 149], true],
  ["stays at the end", [100, 100], [200, 200], true],
  ["stands still", [0, 100], [0, 100], false],
  ["is slower than the writers", [0, 100], [50, 151], false],
])("a spare that %s: from %j to %j it stays fit: %p", (_, first, later, expected) => {
  const isFit = watched();
  expect([isFit(0, first), isFit(stalledMsMax, later)]).toEqual([true, expected]);
});
