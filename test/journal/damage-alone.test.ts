// A flipped bit in a flat file costs the entry that it hit, whatever happens around it: no other, and it is never served.

import { describe, expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import type { JournalSettings } from "../../src/journal/settings.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { batchOf } from "../partition/batches.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore, type StoreVerb } from "./simulated-store.ts";
import { readState, writeState } from "./states.ts";

/** A log with three entries that are not committed, each of a flush of its own. */
async function threeEntries(settings: Partial<JournalSettings>) {
  const world = new VirtualWorld(1);
  const reads = { held: Promise.resolve(), begun: 0 };
  const delay = async (verb: StoreVerb) => {
    if (verb !== "read") return;
    reads.begun += 1;
    await reads.held;
  };
  const store = new SimulatedStore({ random: () => 0.6, delay });
  const slabs = createSlabPool();
  const open = (of: SimulatedStore) =>
    world.until(openJournal({ world, store: of, slabs, freeBytesMin: 0, ...settings }));
  const journal = await open(store);
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  const append = (index: number, inTerm = 1) => {
    const entry = entryOf(slabs, { index, term: inTerm, baseOffset: index - 1 });
    const batch = batchOf({ values: ["x".repeat(2_000)], timestamp: 1 });
    return world.until(journal.enqueue({ replica, entries: [{ ...entry, batch }] }));
  };
  for (const index of [1, 2, 3]) await append(index);
  const damaged = (of: Journal) => of.state(replica).damage.map(({ index }) => Number(index));
  return { world, store, reads, open, journal, replica, append, damaged };
}

test("an entry that replaces a damaged one while their file is left stays whole", async () => {
  const { world, store, reads, journal, replica, append, damaged } = await threeEntries({
    fileRowsMax: 4,
  });
  store.flip({ log: replica, index: 3 });
  const { promise, resolve } = Promise.withResolvers<void>();
  Object.assign(reads, { held: promise, begun: 0 });
  await world.run(2_000);
  expect(reads.begun).toBe(1);
  await append(3, 2);
  resolve();
  await world.run(2_000);
  expect(journal.metrics()["files_sealed"]).toBe(1);
  expect(damaged(journal)).toEqual([]);
});

test("durability os: after a clean stop damage does not pass for a torn end", async () => {
  const { world, store, open, journal, replica } = await threeEntries({ durability: "os" });
  await world.until(journal.close());
  const after = store.crash("power");
  after.flip({ log: replica, index: 2 });
  const found = await open(after);
  expect(Number(found.state(replica).lastIndex)).toBe(3);
});

test("the last answered flush gets no new sums when a torn one lies behind it", async () => {
  const { world, store, open, journal, replica, append } = await threeEntries({});
  const hardState = { term: term(1), vote: 1, commit: logIndex(3) };
  const state = { index: logIndex(3), bytes: new Uint8Array(100).fill(7) };
  await world.until(writeState(journal, state, { replica, hardState }));
  const file = store.disk.files.get("wal-0000000001")!;
  const answered = file.length;
  await append(4);
  file.length = answered + 32;
  const after = store.crash("process");
  after.flipStates();
  const found = await open(after);
  expect(await world.until(readState(found, found.state(replica)))).toBeNull();
});

// The entries before the hole are written again, sealed, or sealed with it.
describe.each(["a start", "sealing"])("a lost flush that %s has found", (finder) => {
  test.each([0, 1, 2, 3])("keeps its offsets at a restart, with %d committed", async (commit) => {
    const { world, store, open, journal, replica, append } = await threeEntries({
      fileRowsMax: 12,
    });
    const hardState = { term: term(1), vote: 1, commit: logIndex(commit) };
    await world.until(journal.enqueue({ replica, hardState }));
    await append(4);
    store.loseFlush({ log: replica, index: 3 });
    const running = finder === "sealing" ? store : store.crash("power");
    const first = finder === "sealing" ? journal : await open(running);
    if (finder === "sealing") for (let index = 5; index < 14; index += 1) await append(index);
    await world.run(3_000);
    expect(first.metrics()["files_sealed"]).toBeGreaterThan(0);
    const found = await open(running.crash("power"));
    const holes = found.state(replica).damage.filter(({ index }) => index !== null);
    const range = { from: { offset: offset(1) }, endIndex: logIndex(3) };
    const reading = found.read({ replica, ...range, maxBytes: 1, dataOnly: true });
    const page = await world.until(Promise.resolve(reading));
    expect(page.entries).toMatchObject([{ index: 2 }]);
    expect(holes).toMatchObject([{ index: 3, baseOffset: 2, offsetCount: 1 }]);
  });
});
