// The tier may have records that a state has missed. Whether they were aborted it must not claim to know.

import { expect, test } from "bun:test";
import { entryKinds } from "../../src/journal/journal.ts";
import { emptyEntry } from "../../src/journal/lost-entries.ts";
import { encodeCommand } from "../../src/partition/entry-meta.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import type { ManifestChange } from "../../src/partition/tier-manifest.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";

type Step = (state: PartitionState) => void;

const placeOf = (baseOffset: number, offsetCount: number) => ({
  index: logIndex(1),
  term: term(1),
  baseOffset: offset(baseOffset),
  offsetCount,
  time: 1,
});

function changing(change: ManifestChange): Step {
  const meta = encodeCommand({ kind: "tier", change });
  return (state) => state.apply({ ...emptyEntry(placeOf(5, 0)), kind: entryKinds.command, meta });
}

const sizes = { maxTimestamp: 1, bytes: 1, indexBytes: 1, indexSum: 1 };
const object = { name: "a", region: "", firstOffset: 0, nextOffset: 5, ...sizes };
const upload = [
  changing({ kind: "open", offset: 0, upload: { writer: "w", serial: 1 } }),
  changing({ kind: "add", object }),
];
const begin: Step = (state) => state.apply(emptyEntry(placeOf(0, 0)));

const histories: [string, number, Step[]][] = [
  ["nothing", 0, [begin, (state) => state.apply(emptyEntry(placeOf(0, 5)))]],
  ["damaged records", 5, [begin, (state) => state.passOver(5)]],
  ["those of a loss batch", 5, [(state) => state.apply(emptyEntry(placeOf(0, 5), new Map()))]],
  ["all before its first entry", 5, []],
];

test.each(histories)("a state has missed %s, wherever it was saved", (_, completeFrom, before) => {
  const steps = [...before, ...upload];
  for (let saved = 0; saved <= steps.length; saved++) {
    const [first, second] = [new PartitionState(), new PartitionState()];
    for (const step of steps.slice(0, saved)) step(first);
    second.restore(first.snapshot());
    for (const step of steps.slice(saved)) step(second);
    expect([saved, second.aborted.completeFrom]).toEqual([saved, completeFrom]);
  }
});

test("a state that began behind a cleaned batch knows no abort of it, if its marker may be among damaged records", () => {
  const state = new PartitionState();
  state.apply(emptyEntry(placeOf(3, 0)));
  state.passOver(5);
  expect(state.aborted.completeFrom).toBe(3);
});
