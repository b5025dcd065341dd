import { describe, expect, test } from "bun:test";

import { bestOf, isLost, keptCopyOf, type Candidate } from "../../src/cluster/lost-majority.ts";
import { noopsOf } from "../../src/cluster/standing.ts";
import type { ReplicaState } from "../../src/journal/journal.ts";

const replica = (nodeId: number) => ({ nodeId, incarnation: 1 });
const voters = [[1, 2, 3].map(replica)];

/** "1:5" node 1 has entries up to 5; "1:5~" with a damaged record; "1:5!" and its vote is lost. */
function copy(text: string): Candidate {
  const [, nodeId, lastIndex, mark] = /^(\d):(\d+)(.?)$/.exec(text)!;
  const part = mark === "!" ? "none" : mark === "~" ? "votes" : "leads";
  return {
    replica: replica(Number(nodeId)),
    lastTerm: 1,
    lastIndex: Number(lastIndex),
    part,
    voters,
  };
}
const copies = (text: string) => text.split(" ").map(copy);

describe("a partition of nodes 1, 2 and 3", () => {
  const table: readonly [what: string, copies: string, silent: number[], lost: boolean][] = [
    ["with three whole copies", "1:5 2:5 3:5", [], false],
    ["with one damaged record on two of them", "1:5 2:5~ 3:5~", [], false],
    ["whose only whole copy is behind the damaged ones", "1:4 2:5~ 3:5~", [], true],
    ["with one vote lost", "1:5 2:5 3:5!", [], false],
    ["with two votes lost", "1:5 2:5! 3:5!", [], true],
    ["with one copy left, and two nodes removed", "1:5", [], true],
    ["with one copy left, and two nodes that are down", "1:5", [2, 3], false],
    ["with one vote lost, and a node that is down", "1:5 2:5!", [3], false],
    ["with one vote lost, and a node removed", "1:5 2:5!", [], true],
  ];
  test.each(table)("%s", (_, left, silent, lost) => {
    expect(isLost(copies(left), new Set(silent))).toBe(lost);
  });

  test.each([
    ["the same voters", [1, 2, 3], false],
    ["voters that have left since", [1, 4, 5], true],
    ["voters among which it is not yet", [2, 3], true],
  ])("whose only whole copy is restored, and knows %s", (_, known, lost) => {
    const restored = { ...copy("1:4"), voters: [known.map(replica)] };
    expect(isLost([restored, ...copies("2:4~ 3:5~")], new Set())).toBe(lost);
  });

  test("has as its best copy the furthest one, and a whole one of two that are equal", () => {
    expect(bestOf(copies("1:4 2:5~ 3:3"))).toEqual(copy("2:5~"));
    expect(bestOf(copies("1:5! 2:5~ 3:5"))).toEqual(copy("3:5"));
    expect(bestOf([])).toBeNull();
  });
});

/** A digit is an entry of that term; with "r" it has a record. */
function ended(text: string, part: Candidate["part"]): Candidate {
  const epochs: { term: number; index: number; offset: number }[] = [];
  const end = { lastTerm: 0, lastIndex: 0, nextOffset: 0 };
  for (const entry of text.split(" ")) {
    const [term, index] = [Number(entry[0]), ++end.lastIndex];
    if (term > end.lastTerm) epochs.push({ term, index, offset: end.nextOffset });
    end.lastTerm = term;
    end.nextOffset += Number(entry.endsWith("r"));
  }
  const log = { ...end, epochs, logStart: { prevTerm: 0 }, damage: [] } as unknown as ReplicaState;
  return { ...copy("1:0"), ...end, ...noopsOf(log), part };
}

test.each([
  ["no-ops", "1 1r 2 3", "1 1r", "leads"],
  ["other no-ops", "1 1r 3 4", "1 1r 2", "leads"],
  ["a record", "1 1r 1r 2", "1 1r", "votes"],
  ["a command", "1 1r 2 2 3", "1 1r 2", "votes"],
  ["a jump", "1 1r 2r 3", "1 1r", "votes"],
  ["a record that a later no-op has committed", "1 1r 3", "1 2 2r", "votes"],
] as const)("beside a whole copy that lacks %s (%s, %s), one that %s is kept", (_, a, b, part) => {
  expect(keptCopyOf([ended(a, "votes"), ended(b, "leads")])?.part).toBe(part);
});

test.each([
  [true, true, 2],
  [true, false, 3],
  [false, true, 3],
])("a shorter copy with a hole is kept only if both can trade: %p, %p", (a, b, lastIndex) => {
  const longer = { ...ended("1 1r 2", "votes"), hasLostState: true, canTrade: a } as const;
  const shorter = { ...ended("1 1r", "votes"), holes: [{ index: 2, endIndex: 3 }], canTrade: b };
  expect(keptCopyOf<Candidate>([longer, shorter])?.lastIndex).toBe(lastIndex);
});
