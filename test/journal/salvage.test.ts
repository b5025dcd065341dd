// What an accepted loss makes of a state that lies in two segments, as after a seal or a merge that was done again;
// how it names its own segments, and where a replica that it empties goes on.

import { expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import { flatFile } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { salvage, type StateCopy } from "../../src/journal/salvage.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { walName } from "../../src/journal/wal.ts";
import { logIndex, offset, offsetsSkipped, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";
import { readState } from "./states.ts";

test("salvage() keeps a whole state whose copy in an older segment is damaged", async () => {
  const [world, slabs, index] = [new VirtualWorld(1), createSlabPool(), logIndex(1)];
  const store = new SimulatedStore({ random: () => 0.5 });
  const [{ disk }, { files }] = [store, store.segments];
  const openFlat = (name: string) => flatFile(disk, name);
  const parts = { world, disk, files, openFlat, metadataLogId: "controller", logIds: [] };
  const accept = (metadataCopy: StateCopy | null) =>
    world.until(salvage({ ...parts, metadataCopy }));
  const open = () => world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const part = () => ({ index, number: 0, last: true, bytes: Buffer.from("topics") });

  const first = await open();
  const replica = first.createReplica({ logId: "controller", incarnation: 1 });
  const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0 })];
  const hardState = { term: term(1), vote: 1, commit: index };
  await world.until(first.enqueue({ replica, entries, hardState, state: part() }));
  await world.until(first.close());
  await accept(null);
  const older = files.open(files.list()[0])!;
  older.part(older.head().states[0].span, index, 0)!.bytes[0] ^= 1;
  const start = { index: logIndex(2), prevTerm: term(1), offset: offset(1) };
  await accept({ index, start, parts: [part()] });

  await accept(null);
  const journal = await open();
  const state = await world.until(readState(journal, journal.state(replica)));
  expect(state).toEqual({ index, bytes: part().bytes });
});

test("salvage() gives no segment the name of one that is missing", async () => {
  const [world, store] = [new VirtualWorld(1), new SimulatedStore({ random: () => 0.5 })];
  const [{ disk }, { files }] = [store, store.segments];
  const lastCatalogue = catalogueOf(openSqlite(":memory:", "rw"));
  lastCatalogue.miss(["0000000001-0"]);
  const start = { index: logIndex(2), prevTerm: term(1), offset: offset(1) };
  const parts = [{ number: 0, last: true, bytes: Buffer.from("topics") }];
  const known = {
    metadataCopy: { index: 1, start, parts },
    metadataLogId: "controller",
    logIds: [],
  };
  const openFlat = (name: string) => flatFile(disk, name);
  await world.until(salvage({ world, disk, files, openFlat, lastCatalogue, ...known }));
  expect(files.list()).toEqual(["0000000002-0"]);
});

test("a replica that salvage() empties goes on behind the offsets that it had", async () => {
  const [world, slabs, index] = [new VirtualWorld(1), createSlabPool(), logIndex(1)];
  const store = new SimulatedStore({ random: () => 0.5 });
  const [{ disk }, { files }] = [store, store.segments];
  const open = () => world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const first = await open();
  const replica = first.createReplica({ logId: "t/0", incarnation: 1 });
  const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0 })];
  const hardState = { term: term(1), vote: 1, commit: index };
  await world.until(first.enqueue({ replica, entries, hardState }));
  const { nextOffset } = first.state(replica);
  await world.until(first.close());

  const only = {
    incarnations: new Map([["t/0", 2]]),
    emptied: new Set(["t/0"]),
    configurationAt: () => new Uint8Array(1),
  };
  const openFlat = (name: string) => flatFile(disk, name);
  const parts = { world, disk, files, openFlat, metadataLogId: "controller", logIds: ["t/0"] };
  await world.until(salvage({ ...parts, only }));
  expect(nextOffset).toBeGreaterThan(0);
  expect([...(await open()).replicas()]).toMatchObject([
    { nextOffset: nextOffset + offsetsSkipped },
  ]);
});

test("salvage() keeps the last flush where it stood, when a start was cut off in writing it again", async () => {
  const [world, slabs, index] = [new VirtualWorld(1), createSlabPool(), logIndex(1)];
  const store = new SimulatedStore({ random: () => 0.5 });
  const [{ disk }, { files }] = [store, store.segments];
  const open = () => world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const first = await open();
  for (const logId of ["controller", "t/0"]) {
    const replica = first.createReplica({ logId, incarnation: 1 });
    const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0, bytes: 8_000 })];
    const hardState = { term: term(1), vote: 1, commit: index };
    await world.until(first.enqueue({ replica, entries, hardState }));
  }
  await world.until(first.close());
  await world.until((await open()).close());
  disk.files.get(walName(2))!.length = 4_096;
  disk.files.delete(walName(3));
  expect(await open().catch(String)).toContain("--accept-loss");

  const openFlat = (name: string) => flatFile(disk, name);
  const parts = { world, disk, files, openFlat, metadataLogId: "controller", logIds: ["t/0"] };
  expect(await world.until(salvage(parts))).toEqual(new Map([["t/0", 1]]));
});

test.each([1, 2])(
  "salvage() joins no parts across a flat file that is gone, with %d of an earlier attempt before it",
  async (count) => {
    const [world, slabs, index] = [new VirtualWorld(1), createSlabPool(), logIndex(1)];
    const store = new SimulatedStore({ random: () => 0.5 });
    const [{ disk }, { files }] = [store, store.segments];
    const open = () =>
      world.until(openJournal({ world, store, slabs, freeBytesMin: 0, fileRowsMax: 20 }));
    const first = await open();
    const replica = first.createReplica({ logId: "controller", incarnation: 1 });
    const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0 })];
    const hardState = { term: term(1), vote: 1, commit: index };
    const save = (number: number, byte: number) => {
      const state = { index, number, last: byte === 2, bytes: Uint8Array.of(byte) };
      return world.until(first.enqueue({ replica, state }));
    };
    const fill = async (number: number) => {
      while (disk.files.has(walName(number))) {
        hardState.term = term(hardState.term + 1);
        await world.until(first.enqueue({ replica, hardState: { ...hardState } }));
      }
    };
    await world.until(first.enqueue({ replica, entries, hardState: { ...hardState } }));
    for (let number = 0; number < count; number++) await save(number, 9);
    const comesBack = disk.files.get(walName(1))!;
    await fill(1);
    await save(0, 1);
    await fill(first.metrics()["rolls"]);
    await save(1, 2);
    await world.until(first.close());
    disk.files.set(walName(1), comesBack);

    const openFlat = (name: string) => flatFile(disk, name);
    const parts = { world, disk, files, openFlat, metadataLogId: "controller", logIds: [] };
    await world.until(salvage(parts));
    const journal = await open();
    const state = await world.until(readState(journal, journal.state(replica)));
    expect(state).toEqual({ index, bytes: Buffer.of(1, 2) });
  },
);
