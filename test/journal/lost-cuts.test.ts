// A follower gives up a deposed leader's entries, and the disk loses flushes from around that time: each one, and each pair.
// What it gave up never comes back beside later entries or under a later commit index, and nothing else is lost.

import { expect, test } from "bun:test";

import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { isMoved, rowKinds } from "../../src/journal/control-rows.ts";
import type { Journal, LogEntry } from "../../src/journal/journal.ts";
import { damageAt } from "../../src/journal/lost-entries.ts";
import { flatFile } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { salvage } from "../../src/journal/salvage.ts";
import { localReplicaId, logIndex, offset, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";

/** One flush. An entry at an index that the log has cuts it; a commit index rides along with another log's entry. */
type Step =
  | readonly [verb: "put", index: number, term: number, records?: number]
  | readonly [verb: "reset", index: number, prevTerm: number]
  | readonly [verb: "commit", index: number]
  | readonly [verb: "trim", index: number];

/** Of entries from index 2 on; 1 is committed. */
const tails: Record<string, readonly Step[]> = {
  "one entry": [["put", 2, 1]],
  "two entries": [
    ["put", 2, 1],
    ["put", 3, 1],
  ],
  "many records": [
    ["put", 2, 1],
    ["put", 3, 1, 5],
    ["put", 4, 1],
  ],
};

const sequels: Record<string, readonly Step[]> = {
  "one leader": [
    ["put", 2, 2],
    ["put", 3, 2],
    ["put", 4, 2],
    ["commit", 4],
  ],
  "a commit alone": [
    ["put", 2, 2],
    ["commit", 2],
  ],
  "two leaders": [
    ["put", 2, 2],
    ["put", 3, 3],
    ["put", 4, 3],
    ["commit", 4],
  ],
  "two cuts": [
    ["put", 2, 2],
    ["put", 3, 2],
    ["put", 3, 3],
    ["put", 4, 3],
    ["commit", 4],
  ],
  "a cut back to the first term": [
    ["put", 2, 2],
    ["put", 2, 1],
    ["put", 3, 3],
    ["commit", 3],
  ],
  "two leaders and a deletion": [
    ["put", 2, 2],
    ["put", 3, 3],
    ["put", 4, 3],
    ["commit", 4],
    ["trim", 4],
    ["put", 5, 3],
  ],
  "a snapshot": [
    ["reset", 4, 2],
    ["put", 4, 2],
    ["put", 5, 2],
    ["commit", 5],
  ],
};

interface Stored {
  readonly index: number;
  readonly text: string;
  /** Which wrote it. */
  readonly step: number;
}

const replica = localReplicaId(0);
const slabs = createSlabPool();
const open = (world: VirtualWorld, store: SimulatedStore): Promise<Journal> =>
  world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));

test.each(Object.keys(tails).flatMap((tail) => Object.keys(sequels).map((then) => [tail, then])))(
  "a tail of %s that gives way to %s stays gone whichever flushes are lost",
  async (tail, then) => {
    const world = new VirtualWorld(1);
    const steps = [...tails[tail], ...sequels[then]];
    const { store, logs } = await written(world, steps);
    const all = [...steps.keys()];
    for (const lost of all.flatMap((one) => all.slice(one).map((two) => [one, two]))) {
      let harmed = store.copy();
      const flushes = harmed.flushes().slice(-steps.length - 1);
      for (const step of lost) flushes[step].garble();
      const last = all.findLast((step) => !lost.includes(step))!;
      const allowed = logs[last].map(({ text }) => text);
      const wanted = logs[last].filter(({ step }) => !lost.includes(step)).map(({ text }) => text);
      // The second start searches the older file, the third finds it sealed.
      for (const runMs of [0, 5_000, 0]) {
        const journal = await open(world, harmed);
        const found = await world.until(wholeEntries(journal, logs[last][0]?.index ?? 1));
        const stale = found.filter((text) => !allowed.includes(text));
        const missing = wanted.filter((text) => !found.includes(text));
        expect({ lost, stale, missing }).toEqual({ lost, stale: [], missing: [] });
        // Else a hole at the end that a peer fills would be followed by an earlier time.
        const { lastTime, lastIndex } = journal.state(replica);
        if (lastIndex > 1) expect(lastTime).toBeGreaterThanOrEqual(logs[last].at(-1)?.index ?? 0);
        await world.run(runMs);
        harmed = harmed.crash("power");
      }
    }
  },
  60_000,
);

test("a lost cut of entries in an older file leaves the log's end behind its last record", async () => {
  const world = new VirtualWorld(1);
  const { store } = await written(world, tails["many records"]);
  const journal = await open(world, store);
  const entries = [entryOf(slabs, { index: 4, term: 2, baseOffset: 7 })];
  await world.until(journal.enqueue({ replica, entries }));
  const hardState = { ...journal.state(replica).hardState, term: term(3) };
  await world.until(journal.enqueue({ replica, hardState }));
  const harmed = store.crash("power");
  harmed.flushes().at(-2)!.garble();
  expect((await open(world, harmed)).state(replica)).toMatchObject({ lastIndex: 3, nextOffset: 7 });
});

test.each(Object.keys(sequels))(
  "an accepted loss keeps all of %s and none of the tail that gave way, whichever flush is lost",
  async (then) => {
    const world = new VirtualWorld(1);
    const steps = [...tails["many records"], ...sequels[then]];
    const { store, logs } = await written(world, steps);
    const finals = logs.at(-1)!.map(({ text }) => text);
    for (const lost of [-1, ...steps.keys()]) {
      const harmed = store.copy();
      if (lost >= 0)
        harmed
          .flushes()
          .at(lost - steps.length - 1)!
          .garble();
      const found = await salvaged(world, harmed, 1);
      const wanted = logs.at(-1)!.filter(({ step }) => lost < 0 || step !== lost);
      const missing = wanted.filter(({ text }) => !found.includes(text));
      const isReplaced = (text: string) => logs[2].slice(1).some((one) => one.text === text);
      const stale = found.filter(isReplaced).filter((text) => !finals.includes(text));
      expect({ lost, stale, missing }).toEqual({ lost, stale: [], missing: [] });
      const offsets = found.map((text) => Number(text.split(" ").at(-1)));
      expect(offsets).toEqual([...new Set(offsets)].sort((a, b) => a - b));
    }
  },
  60_000,
);

test("an accepted loss leaves out a tail that was cut while it was being moved", async () => {
  const world = new VirtualWorld(1);
  const { store } = await written(world, tails["many records"]);
  const journal = await open(world, store);
  const entries = [entryOf(slabs, { index: 3, term: 2, baseOffset: 2 })];
  const read = store.disk.read.bind(store.disk);
  store.disk.read = async (...range) => {
    store.disk.read = read;
    await journal.enqueue({ replica, entries });
    return read(...range);
  };
  await world.run(5_000);
  expect(await salvaged(world, store.crash("power"), 3)).toEqual(entries.map(textOf));
});

test("a state whose first part is lost does not continue one that a crash left unfinished", async () => {
  const world = new VirtualWorld(1);
  let { store } = await written(world, [...tails["two entries"], ["commit", 3]]);
  let journal = await open(world, store);
  const save = (index: number, number: number) => {
    const state = { index: logIndex(index), number, last: number === 1, bytes: Uint8Array.of(7) };
    return world.until(journal.enqueue({ replica, state }));
  };
  for (const number of [0, 1]) await save(1, number);
  await save(2, 0);
  journal = await open(world, (store = store.crash("power")));
  for (const number of [0, 1]) await save(3, number);
  const harmed = store.crash("power");
  harmed.flushes().at(-2)!.garble();
  const found = (await open(world, harmed)).state(replica);
  expect(found).toMatchObject({ lastIndex: 3, snapshotIndex: 1 });
});

test("where the note of a seal is lost, what segments have behind a hole is not called lost", async () => {
  const world = new VirtualWorld(1);
  const { store, logs } = await written(world, [...tails["many records"], ["commit", 4]]);
  store.flip({ log: replica, index: 2 });
  await open(world, store);
  await world.run(2_000);
  const harmed = store.crash("power");
  for (const { heads, garble } of harmed.flushes())
    if (heads.some(({ kind }) => kind === rowKinds.sealed)) garble();
  const journal = await open(world, harmed);
  const whole = logs.at(-1)!.flatMap(({ index, text }) => (index === 2 ? [] : text));
  expect(await world.until(wholeEntries(journal, 1))).toEqual(whole);
  expect(damageAt(journal.state(replica), 2)).toMatchObject({ baseOffset: 1, offsetCount: 1 });
});

test.each(["a lost note", "no harm", "a damaged entry"])(
  "a hole behind a seal with %s keeps its offsets",
  async (harm) => {
    const world = new VirtualWorld(1);
    let { store } = await written(world, tails["one entry"]);
    const journal = await open(world, store);
    await world.run(2_000);
    const entries = [entryOf(slabs, { index: 3, term: 1, baseOffset: 2 })];
    await world.until(journal.enqueue({ replica, entries }));
    store = store.crash("power");
    if (harm === "a damaged entry") store.flip({ log: replica, index: 1 });
    const lostKind = harm === "a lost note" ? rowKinds.sealed : null;
    for (const { heads, garble } of store.flushes())
      if (heads.some(({ kind }) => isMoved(kind) || kind === lostKind)) garble();
    for (let starts = 0; starts < 3; starts++, store = store.crash("power")) {
      const found = (await open(world, store)).state(replica);
      expect(damageAt(found, 2)).toMatchObject({ index: 2, baseOffset: 1, offsetCount: 1 });
    }
  },
);

test("a hole keeps its offsets when what was sealed before it is deleted", async () => {
  const world = new VirtualWorld(1);
  const { store } = await written(world, tails["two entries"]);
  store.loseFlush({ log: replica, index: 2 });
  const journal = await open(world, store);
  await world.run(2_000);
  const start = { index: logIndex(2), prevTerm: term(1), offset: offset(1) };
  await world.until(journal.trim(replica, start));
  const found = (await open(world, store.crash("power"))).state(replica);
  expect(damageAt(found, 2)).toMatchObject({ index: 2, baseOffset: 1, offsetCount: 1 });
});

test("a tail that gave way to a lost second snapshot stays gone", async () => {
  const world = new VirtualWorld(1);
  let { store } = await written(world, [
    ["reset", 4, 2],
    ["put", 4, 2, 9],
    ["reset", 7, 3],
    ["put", 7, 3],
  ]);
  store.flushes().at(-3)!.garble();
  for (let starts = 0; starts < 2; starts++, store = store.crash("power")) {
    const found = await world.until(wholeEntries(await open(world, store), 1));
    expect(found).toEqual(["7 of term 3 at offset 6"]);
  }
});

/** As wholeEntries() after an accepted loss, without the jump of offsets. */
async function salvaged(world: VirtualWorld, store: SimulatedStore, first: number) {
  const { disk, segments } = store;
  const readers = { files: segments.files, openFlat: (name: string) => flatFile(disk, name) };
  await world.until(salvage({ world, disk, ...readers, metadataLogId: "t/1", logIds: [] }));
  const journal = await open(world, store);
  await world.run(1_000);
  return (await world.until(wholeEntries(journal, first))).slice(0, -1);
}

/** A crashed store that ends with a flush for each step and one more, and the log's entries after each. */
async function written(world: VirtualWorld, steps: readonly Step[]) {
  const store = new SimulatedStore({ random: () => 0.6 });
  const journal = await open(world, store);
  const [, other] = ["t/0", "t/1"].map((logId) => journal.createReplica({ logId, incarnation: 1 }));
  const state = journal.state(replica);
  const beside = () => {
    const { lastIndex, nextOffset: baseOffset } = journal.state(other);
    const entries = [entryOf(slabs, { index: lastIndex + 1, term: 1, baseOffset })];
    return world.until(journal.enqueue({ replica: other, entries }));
  };
  let log: readonly Stored[] = [];
  const take = async (one: Step, step: number): Promise<void> => {
    const index = logIndex(one[1]);
    if (one[0] === "commit") {
      const hardState = { ...state.hardState, commit: index };
      await world.until(journal.enqueue({ replica, hardState }));
      await beside();
    } else if (one[0] === "trim") {
      const prevTerm = journal.term(replica, logIndex(index - 1))!;
      const start = { index, prevTerm, offset: journal.offsetOf(replica, index) };
      await world.until(journal.trim(replica, start));
      log = log.filter((kept) => kept.index >= index);
    } else if (one[0] === "reset") {
      const reset = { index, prevTerm: term(one[2]), offset: offset(index - 1) };
      await world.until(journal.enqueue({ replica, reset }));
      log = [];
    } else {
      const baseOffset = journal.offsetOf(replica, index);
      const entry = entryOf(slabs, { index, term: one[2], baseOffset, offsetCount: one[3] ?? 1 });
      await world.until(journal.enqueue({ replica, entries: [entry] }));
      const stored = { index, text: textOf(entry), step };
      log = [...log.filter((kept) => kept.index < index), stored];
    }
  };
  await take(["put", 1, 1], -1);
  await take(["commit", 1], -1);
  const logs: (readonly Stored[])[] = [];
  for (const [i, step] of steps.entries()) logs.push(await take(step, i).then(() => log));
  await beside();
  return { store: store.crash("power"), logs };
}

/** Those from an index on that are not named as lost. */
async function wholeEntries(journal: Journal, first: number): Promise<string[]> {
  const state = journal.state(replica);
  const entries: string[] = [];
  for (let index = Math.max(first, state.logStart.index); index <= state.lastIndex; index++) {
    if (damageAt(state, index) !== undefined) continue;
    const range = { from: { index: logIndex(index) }, endIndex: logIndex(index + 1) };
    const page = await journal.read({ replica, ...range, maxBytes: 1, dataOnly: false });
    entries.push(...page.entries.map(textOf));
    page.release();
  }
  return entries;
}

const textOf = (entry: LogEntry): string =>
  `${entry.index} of term ${entry.term} at offset ${entry.baseOffset}`;
