import { expect, test } from "bun:test";

import { SnapshotSchedule } from "../../src/consensus/snapshot-schedule.ts";
import { localReplicaId, type LocalReplicaId } from "../../src/quantities.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { entryOf } from "../journal/entries.ts";

const MiB = 1024 * 1024;
const [small, large, busy] = [0, 1, 2].map(localReplicaId);
const entry = entryOf(createSlabPool(), { index: 1, term: 1, baseOffset: 0, bytes: MiB });

/** Writes so many MiB to the log, saving what is due; the replicas that were, in order. */
function write(schedule: SnapshotSchedule, replica: LocalReplicaId, count: number): number[] {
  const saved: number[] = [];
  for (let i = 0; i < count; i += 1) {
    schedule.wrote(replica, [entry]);
    for (let due = schedule.due(); due !== null; due = schedule.due()) {
      saved.push(due);
      schedule.saving(due);
      schedule.saved(due, due === large ? 100 * MiB : 1_000);
    }
  }
  return saved;
}

test("a replica is saved for its own replay, or when its first unsaved entry lies far back", () => {
  const schedule = new SnapshotSchedule();
  expect(write(schedule, small, 1)).toEqual([]);
  const saved = write(schedule, busy, 100);
  expect(saved.filter((replica) => replica === small)).toEqual([small]);
  expect(saved.length).toBeGreaterThan(10);
});

test("a large state is written once for four times its bytes of log, and holds up no other", () => {
  const schedule = new SnapshotSchedule();
  schedule.saved(large, 100 * MiB);
  write(schedule, large, 1);
  write(schedule, small, 1);
  const saved = write(schedule, busy, 900);
  expect(saved.filter((replica) => replica === large).length).toBe(1);
  expect(saved.indexOf(small)).toBeLessThan(saved.indexOf(large));
});

/** Writes small entries at a steady pace for an hour; the seconds at which the state was due. */
function trickle(of: { readonly pauseMs: number; readonly stateBytes: number }): number[] {
  const schedule = new SnapshotSchedule();
  const seconds: number[] = [];
  for (let time = 0; time < 3_600_000; time += of.pauseMs) {
    schedule.wrote(small, [{ ...entry, batch: null, time }]);
    if (schedule.due() === null) continue;
    seconds.push(time / 1_000);
    schedule.saving(small);
    schedule.saved(small, of.stateBytes);
  }
  return seconds;
}

test("a trickle is saved each minute, unless its entries are few or its state is large", () => {
  expect(trickle({ pauseMs: 100, stateBytes: 1_000 })).toHaveLength(59);
  expect(trickle({ pauseMs: 60_000, stateBytes: 1_000 })).toEqual([]);
  expect(trickle({ pauseMs: 100, stateBytes: 100 * MiB })).toEqual([60]);
});

test("what a crash left unsaved counts, so that replays do not grow from crash to crash", () => {
  const schedule = new SnapshotSchedule();
  schedule.recovered(small, 10);
  schedule.recovered(busy, 16_000);
  expect(schedule.due()).toBeNull();
  expect(write(schedule, small, 1)).toEqual([]);
  expect(write(schedule, busy, 1)).toEqual([busy]);
});

test("trickles wait for longer replays, for they may be more than a disk saves in a minute", () => {
  const schedule = new SnapshotSchedule();
  schedule.wrote(large, [entry]);
  for (const time of [0, 60_000]) schedule.wrote(small, [{ ...entry, time }]);
  for (let n = 0; n < 100; n += 1) schedule.wrote(busy, [entry]);
  expect(write(schedule, busy, 1)).toEqual([busy, large, small]);
});
