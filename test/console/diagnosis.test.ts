import { expect, test } from "bun:test";
import { diagnose, progressOf, trendOf } from "../../edge/console/diagnosis.ts";
import type { Group, LagHistory } from "../../edge/console/shapes.ts";

/** A partition: who reads it, seconds behind, and its committed offset every ten seconds. Ten records a second are written. */
type Row = readonly [member: string | null, behind: number, committed: readonly (number | null)[]];

function findings(
  rows: readonly Row[],
  keys: readonly string[] = [],
  lastStableOffset?: number,
): string {
  const ids = [...new Set(rows.flatMap(([member]) => member ?? []))];
  const partitions = rows.map(([memberId, behind, committed], partition) => {
    const offset = committed.at(-1) ?? null;
    return { topic: "t", partition, memberId, offset, lag: behind * 10, lagMs: behind * 1_000 };
  });
  const group = {
    name: "billing",
    state: "Stable",
    rebalance: null,
    members: ids.map((id) => ({ id, client: `app-${id}` })),
    partitions,
    lag: partitions.reduce((all, { lag }) => all + lag, 0),
    lagMs: Math.max(...partitions.map(({ lagMs }) => lagMs)),
  } as unknown as Group;
  const samples = rows[0][2].map((_, i) => ({
    at: i * 10_000,
    lag: 0,
    lagMs: 0,
    committed: rows.map((row) => row[2][i]),
    highWatermarks: rows.map(() => i * 100),
  }));
  const last = {
    records: keys.map((key, offset) => ({ key, offset, partition: 0, timestamp: 0, headers: [] })),
    partitions: [
      { partition: 0, nextOffset: 0, logStartOffset: 0, highWatermark: 999, lastStableOffset },
    ],
  };
  return diagnose(group, progressOf(group, { stepMs: 10_000, partitions, samples }), last)
    .map(({ title, measured, advice }) => `${title}. ${measured} ${advice}`)
    .join("\n");
}

const cases: readonly (readonly [string, readonly Row[], RegExp])[] = [
  ["keeps up between two commits", [["a", 5, [0, 100]]], /^$/],
  ["has no member", [[null, 90, [5, 5]]], /^Nobody reads.*900 records.*1 min 30 s/],
  ["commits without members", [[null, 90, [5, 50]]], /offsets moved lately/],
  [
    "leaves a partition out",
    [
      ["a", 0, [0, 100]],
      [null, 90, [5, 5]],
    ],
    /^No member has partition 1/,
  ],
  [
    "has stopped at a record",
    [["a", 90, [0, 100, 150, 150, 150, 150]]],
    /stands still at offset 150/,
  ],
  ["has never committed", [["a", 90, [null, null]]], /stands still at its start/],
  ["commits every twenty seconds", [["a", 90, [0, 0, 90, 90]]], /too slow/],
  [
    "is slow on one partition",
    [["a", 90, [0, 60]]],
    /^app-a is too slow.*10 records\/s.*handles 6.0.*do not help/,
  ],
  [
    "is slow on two",
    [
      ["a", 90, [0, 60]],
      ["a", 80, [0, 60]],
    ],
    /partitions 0 and 1, it handles 12.*Add members/,
  ],
  [
    "is too slow even for one of two",
    [
      ["a", 90, [0, 40]],
      ["a", 80, [0, 40]],
    ],
    /do not help/,
  ],
  ["catches up", [["a", 90, [0, 400]]], /backlog.*done in 30 s/],
  ["was moved back", [["a", 90, [9_000, 0, 400]]], /backlog.*handles 40\./],
  ["began far into the log", [["a", 90, [null, 9_000, 9_060]]], /too slow.*handles 6.0/],
  ["is new", [["a", 90, [0]]], /not measured yet/],
];

test.each(cases)("a group that %s", (_, rows, wanted) => {
  expect(findings(rows)).toMatch(wanted);
});

test("the key that makes a partition hot is named, and no other", () => {
  const rows: readonly Row[] = [
    ["a", 90, [0, 60]],
    ["b", 0, [0, 100]],
    ["c", 0, [0, 100]],
  ];
  const even = Array.from({ length: 50 }, (_, i) => `k${i}`);
  expect(findings(rows, even)).not.toContain("Key");
  expect(findings(rows, even.fill("hot", 20))).toContain(
    "holds 100% of what waits. Key hot alone makes 60%",
  );
});

test.each([
  [50_000, 3_000, "Keeps up"],
  [50_000, 60_000, "Falls behind, 10 s more each minute"],
  [90_000, 60_000, "Catches up, 30 s less each minute"],
  [60_100, 60_000, "Neither catches up nor falls behind"],
  [null, 60_000, "Not measured yet"],
])("from %p to %p ms behind in a minute: %s", (before, now, trend) => {
  const samples = [
    { at: 0, lagMs: before },
    { at: 60_000, lagMs: now },
  ];
  expect(trendOf(now, { samples } as unknown as LagHistory)).toBe(trend);
});

test("an open transaction is blamed only by a group that waits at it", () => {
  const blaming = [1, 2, 3, 4].filter((offset) =>
    findings([["a", 90, [offset, offset]]], ["k0", "k1"], 3).includes("open transaction"),
  );
  expect(blaming).toEqual([2, 3]);
});

test("a sink's group has no members, which does not mean that nobody reads", () => {
  const behind = { lag: 2, lagMs: 9_000 };
  const group = {
    name: "connect-s3",
    members: [],
    partitions: [behind],
    ...behind,
  } as unknown as Group;
  expect(diagnose(group, progressOf(group, null), null)).toMatchObject([
    { title: "The connector s3 is behind" },
  ]);
});

test("a group that retention has passed is not told that it goes on where it stopped", () => {
  const row = { topic: "t", partition: 0, offset: 10, logStartOffset: 250, lag: 50, lagMs: 9_000 };
  const partitions = [row, { ...row, partition: 1 }, { ...row, topic: "u" }];
  const group = { name: "g", members: [], partitions, ...row } as unknown as Group;
  const [{ advice }] = diagnose(group, progressOf(group, null), null);
  expect(advice).toMatch(/^In t, u .*auto.offset.reset.*--topic TOPIC --to \+0$/);
});
