// The applier of a replica that is removed while its state is being read, and of a machine that is slow.

import { expect, test } from "bun:test";

import { assert } from "../../src/assert.ts";
import { Applier, type ApplierParts } from "../../src/consensus/applier.ts";
import { Fault } from "../../src/errors.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";

test("load() ends with the reason of the stop, and asks the journal nothing more", async () => {
  const removed = new Fault("shutting_down", "The replica was removed");
  const journal = {
    state() {
      assert(applier.stopped === null, "The replica is not in the journal");
      return { snapshotIndex: 5, logStart: { index: 1 }, cleaned: { index: 0 } };
    },
    readState: () => Promise.resolve(null),
  };
  const parts = { journal, machine: { restore: () => null } };
  const applier: Applier = new Applier(parts as unknown as ApplierParts);

  const loading = applier.load().catch((error: unknown) => error);
  applier.stop(removed);

  expect(await loading).toBe(removed);
});

test("nothing is looked for in place of the damaged state of a replica that is removed", async () => {
  const damage = new Fault("storage_damaged", "The state is damaged");
  const journal = {
    state: () => ({ snapshotIndex: 5, logStart: { index: 1 }, cleaned: { index: 0 } }),
    readState: () => Promise.reject(damage),
  };
  const parts = { journal, machine: { restore: () => null } };
  const applier = new Applier(parts as unknown as ApplierParts);

  const loading = applier.load().catch((error: unknown) => error);
  applier.stop(new Fault("shutting_down", "The replica was removed"));

  expect(await loading).toBe(damage);
});

/** 100 entries, each of which takes its machine 1 ms. `turns`: how many it applied in each turn of the event loop. */
function slowMachine(role: "leader" | "follower") {
  const entries = Array.from({ length: 100 }, (_, i) => ({
    index: i + 1,
    kind: entryKinds.noop,
  })) as LogEntry[];
  const seen: LogEntry[] = [];
  const turns = [0];
  const log = { committed: 0 };
  const parts = {
    world: {
      monotonic: () => seen.length,
      defer(next: () => void) {
        turns.push(0);
        next();
      },
    },
    journal: {
      state: () => ({ snapshotIndex: 0, logStart: { index: 1 }, cleaned: { index: 0 } }),
      stateCopies: { noteRestored: () => undefined },
      read: () =>
        Promise.resolve({ entries: entries.slice(seen.length), release: () => undefined }),
    },
    machine: {
      apply(some: readonly LogEntry[]) {
        seen.push(...some);
        turns[turns.length - 1] += some.length;
      },
    },
    committed: () => log.committed,
    leads: () => role === "leader",
  };
  return { applier: new Applier(parts as unknown as ApplierParts), entries, seen, turns, log };
}

test("a replay of dear entries yields by the clock, not by the page", async () => {
  const { applier, entries, seen, turns, log } = slowMachine("leader");
  log.committed = 100;
  await applier.load();
  expect([seen, Math.max(...turns)]).toEqual([entries, 16]);
});

test.each([
  ["leader", 100],
  ["follower", 16],
] as const)("a %s applies %d of what commits at once, and load() the rest", async (role, count) => {
  const { applier, entries, seen, log } = slowMachine(role);
  await applier.load();
  log.committed = 100;
  applier.feed(entries);
  expect(seen).toHaveLength(count);
  await applier.load();
  expect(seen).toEqual(entries);
});
