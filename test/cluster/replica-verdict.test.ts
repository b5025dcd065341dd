// Which replica that may have forgotten goes on; which one with a lost vote gets a floor, and which floor.

import { expect, test } from "bun:test";

import { floorFor, verdictOn } from "../../src/cluster/replica-verdict.ts";
import { nobody } from "../../src/consensus/configuration.ts";

/** Replicas 1 to 3 in term 5, each with a longer log than the one before. */
function copiesIn(voters: number[], votersOutgoing: number[]) {
  const configuration = { state: { ...nobody, voters, votersOutgoing }, index: 1, changes: [] };
  return [1, 2, 3].map((raftId) => {
    const end = { lastTerm: 4, lastIndex: raftId };
    return {
      raftId,
      ...end,
      configuration,
      reach: { ...end, term: 5 },
      isEndUnsure: false,
      remembers: true,
    };
  });
}

const longest = { term: 5, lastTerm: 4, lastIndex: 3 };

test.each([
  ["one of two that come", [1, 2], [2, 3], longest],
  ["one of two that go", [2, 3], [1, 2], longest],
  ["one of three", [1, 2, 3], [2, 3], null],
  ["one of two, where a third that cannot vote has most", [1, 2], [], null],
  ["no voter", [2, 3], [], null],
  ["one that may have committed alone", [1], [1, 2, 3], null],
])("floorFor() %s", (_, voters, outgoing, floor) => {
  const [own, ...others] = copiesIn(voters, outgoing);
  expect(floorFor(own, others)).toEqual(floor);
});

test("floorFor() gives none where a peer does not tell its term", () => {
  const [own, second, { reach: _, ...older }] = copiesIn([1, 2], [2, 3]);
  expect(floorFor(own, [second, older])).toBeNull();
});

test("floorFor() gives none where a learner without a copy may have been promoted", () => {
  const [own, other] = copiesIn([1, 2], []);
  const state = { ...own.configuration.state, learners: [3] };
  const floorWith = (changes: number[]) =>
    floorFor(own, [{ ...other, configuration: { state, index: 2, changes } }]);
  expect(floorWith([])).not.toBeNull();
  expect(floorWith([3])).toBeNull();
});

test.each([
  ["nobody has the entries before the configuration", { index: 4, changes: [] }],
  ["two further changes may be in effect", { index: 1, changes: [2, 3] }],
])("floorFor() gives none where %s", (_, known) => {
  const [own, , other] = copiesIn([1, 3], []);
  const configuration = { ...other.configuration, ...known };
  expect(floorFor(own, [{ ...other, configuration }])).toBeNull();
});

test.each([
  ["goes on without a learner that is ahead", [1], { kind: "admit", ahead: [3] }],
  ["does not while it knows a former voter, which it could elect", [1, 2], null],
])("verdictOn() a replica that has become the only voter %s", (_, voters, verdict) => {
  const [own, , learner] = copiesIn(voters, []);
  const configuration = { state: { ...nobody, voters: [1], learners: [3] }, index: 3, changes: [] };
  expect(verdictOn(own, [{ ...learner, configuration }], false) as unknown).toEqual(verdict);
});
