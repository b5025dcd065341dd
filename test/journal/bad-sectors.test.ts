// Files with sectors that answer EIO, for a while or for good, or that have lost their bytes.

import { describe, expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { Fault } from "../../src/errors.ts";
import { flatSources } from "../../src/journal/flat-source.ts";
import type { FlatFile } from "../../src/journal/flat-file.ts";
import { MemoryDisk } from "../../src/journal/memory-disk.ts";
import { flatFile as memoryFlat } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { walName } from "../../src/journal/wal.ts";
import { logIndex, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { flatFile, flatOf, oneEntry, rowsOf } from "./flat-file.ts";
import { SimulatedSegments } from "./simulated-segments.ts";

const sector = 4096;
const eio = Object.assign(new Error("EIO: i/o error, read"), { code: "EIO" });

/** Bytes `from` to `end` of the first file fail. `isShort`: a read gives what lies before them, as on Linux. */
function failingStore(isShort: boolean) {
  const state = { from: 0, end: 0, open: 0 };
  const readable = (name: string, position: number, length: number): number => {
    if (name !== walName(1) || position >= state.end || position + length <= state.from)
      return length;
    if (isShort && position < state.from) return state.from - position;
    throw new Fault("storage_failed", eio.message, { cause: eio });
  };
  const disk = new MemoryDisk();
  const read = disk.read.bind(disk);
  disk.read = async (name, at, length) => await read(name, at, readable(name, at, length));
  const openFlat = (name: string): FlatFile => {
    const file = memoryFlat(disk, name);
    state.open += 1;
    return {
      bytes: file.bytes,
      read: (into, at) => file.read(into.subarray(0, readable(name, at, into.length)), at),
      close: () => void (state.open -= 1),
    };
  };
  return { state, store: { disk, segments: new SimulatedSegments({ openFlat }) } };
}

describe.each([
  { isShort: true, commit: 5 },
  { isShort: true, commit: 0 },
  { isShort: false, commit: 5 },
  { isShort: false, commit: 0 },
])("five entries of 100 KB, %j", ({ isShort, commit }) => {
  test.each([
    ["a sector that fails for good costs one entry", 1, 600_000, [2]],
    ["one that fails for a while costs none", 1, 50_000, []],
    ["nor does a long outage of the device", 70, 600_000, []],
  ])("%s", async (_, sectors, forMs, lost) => {
    const world = new VirtualWorld(1);
    const { state, store } = failingStore(isShort);
    const settings = { freeBytesMin: 0, cacheBytesMax: 0, fileBytesMax: 480_000 };
    const journal = await world.until(
      openJournal({ world, store, slabs: createSlabPool(), ...settings }),
    );
    const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
    Object.assign(state, { from: 40 * sector, end: (40 + sectors) * sector });
    for (let index = 1; index <= 6; index++) {
      const hardState = { term: term(1), vote: 1, commit: logIndex(Math.min(index, commit)) };
      const entries = [oneEntry({ index, bytes: 100_000 })];
      await world.until(journal.enqueue({ replica, entries, hardState }));
    }
    await world.run(forMs);
    expect(store.disk.files.has(walName(1))).toBe(lost.length === 0);
    state.end = 0;
    await world.run(10_000);
    expect([store.disk.files.has(walName(1)), state.open]).toEqual([false, 0]);
    const failed: number[] = [];
    for (let index = 1; index <= 6; index++) {
      const range = { from: { index: logIndex(index) }, endIndex: logIndex(index + 1) };
      const read = journal.read({ replica, ...range, maxBytes: 1, dataOnly: false });
      await world.until(Promise.resolve(read).catch(() => failed.push(index)));
    }
    expect(failed).toEqual([...lost]);
  });
});

test("an overwritten entry does not take the place of a lost one", () => {
  const file = flatOf(flatFile([rowsOf(3, [oneEntry({ index: 1, term: 1 })])]));
  const range = { log: 3, logId: "topic/0", firstIndex: 1, lastIndex: 1, states: [], terms: [2] };
  const { logs, damage } = flatSources(
    { files: [{ name: "wal", endNumber: 3 }], logs: [range] },
    () => file,
  );
  expect([...logs[0].blocks()]).toEqual([]);
  expect(damage).toMatchObject([{ firstIndex: 1, lastIndex: 1 }]);
});

/** A log whose first file is full after 150 KB. */
async function smallLog() {
  const world = new VirtualWorld(1);
  const { store } = failingStore(false);
  const settings = { freeBytesMin: 0, cacheBytesMax: 0, fileBytesMax: 150_000 };
  const journal = await world.until(
    openJournal({ world, store, slabs: createSlabPool(), ...settings }),
  );
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  const seal = async (): Promise<void> => {
    for (const index of [2, 3]) {
      const hardState = { term: term(2), vote: 1, commit: logIndex(index) };
      const entries = [oneEntry({ index, term: 2, bytes: 150_000 })];
      await world.until(journal.enqueue({ replica, entries, hardState }));
    }
    await world.run(10_000);
    expect(store.disk.files.has(walName(1))).toBe(false);
  };
  const writeFirst = (inTerm: number) => {
    const hardState = { term: term(inTerm), vote: 1, commit: logIndex(0) };
    const entries = [oneEntry({ index: 1, term: inTerm })];
    return world.until(journal.enqueue({ replica, entries, hardState }));
  };
  /** The term of entry 1, or the code of the fault. */
  const readFirst = () => {
    const range = { from: { index: logIndex(1) }, endIndex: logIndex(2) };
    const read = Promise.resolve(journal.read({ replica, ...range, maxBytes: 1, dataOnly: false }));
    return world.until<number | string>(
      read.then(
        ({ entries }) => entries[0].term,
        (fault: Fault) => fault.code,
      ),
    );
  };
  return { ...store, writeFirst, seal, readFirst };
}

test("nor is an overwritten entry sealed where its successor's frame is lost without an EIO", async () => {
  const log = await smallLog();
  await log.writeFirst(1);
  const file = log.disk.files.get(walName(1))!;
  const position = file.length;
  await log.writeFirst(2);
  file.write(position, [new Uint8Array(file.length - position)]);
  await log.seal();
  expect(await log.readFirst()).toBe("storage_damaged");
});
