import { expect, test } from "bun:test";
import { decodeState, encodeState } from "../../src/cluster/cluster-snapshot.ts";
import type { Command } from "../../src/cluster/commands.ts";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { clusterOf, do_, id } from "./states.ts";

const topicId = id(1);
const creation = (n: number, places: readonly (readonly number[])[]): Command => ({
  kind: "createTopic",
  name: "t",
  topicId: id(n),
  assignments: places.map((nodes) => nodes.map((nodeId) => ({ nodeId, incarnation: 1 }))),
  configs: {},
});
const move = (expected: number[], nodes: number[]): Command => ({
  kind: "assignReplicas",
  topicId,
  changes: [{ partition: 0, expected, nodes }],
});

function deleted(
  places: number[][],
  more: { before?: Command; level?: number } = {},
): ClusterState {
  const level = { level: more.level ?? 4, version: "", held: false };
  const state = ClusterState.of({ ...clusterOf([null, null, null, null, null]).data(), level });
  do_(state, creation(1, places));
  if (more.before) do_(state, more.before);
  do_(state, { kind: "deleteTopic", topicId });
  return decodeState(encodeState(state));
}

const replacement: Command = {
  kind: "replaceReplica",
  topicId,
  partition: 0,
  replica: { nodeId: 2, incarnation: 1 },
};

test.each<[string, number[][], Command | undefined, number]>([
  ["one replica", [[1]], undefined, 1],
  ["two", [[1, 2]], undefined, 1],
  ["three", [[1, 2, 3]], undefined, 2],
  ["five", [[1, 2, 3, 4, 5]], undefined, 3],
  [
    "each partition by itself",
    [
      [1, 2, 3],
      [3, 4, 5],
    ],
    undefined,
    4,
  ],
  ["a move", [[1, 2, 3]], move([1, 2, 3], [1, 2, 4]), 3],
  ["a move from one voter", [[3]], move([3], [1, 2, 3]), 3],
  ["a move to one voter", [[1, 2, 3]], move([1, 2, 3], [3]), 3],
  ["a voter that makes room", [[1, 2, 3]], replacement, 3],
])("the name is free when no quorum is left: %s", (_, places, before, needed) => {
  const state = deleted(places, before && { before });
  for (let nodeId = 1; nodeId <= needed; nodeId += 1) {
    expect(state.apply(creation(2, [[1]]), 0)).toMatchObject({ code: "topic_being_deleted" });
    do_(state, { kind: "confirmDeletions", topicIds: [topicId], nodeId });
  }
  do_(state, creation(2, [[1]]));
});

test("the note ends when the data is dropped and the deletion confirmed, in any order", () => {
  const state = deleted([[2]]);
  do_(state, { kind: "forgetTopics", topicIds: [topicId], nodeId: 2 });
  expect(state.nameHeld("t")).toMatchObject({ members: { waitingFor: [2] } });
  do_(state, { kind: "confirmDeletions", topicIds: [topicId], nodeId: 2 });
  expect(state.deleted.size).toBe(0);
});

test("in level 3 the name is free at once", () => {
  do_(deleted([[1, 2, 3]], { level: 3 }), creation(2, [[1]]));
});
