// A full disk takes no new file: what the one before says of votes and log starts stands nowhere else.

import { expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { batchOf } from "../partition/batches.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";
import { readState, writeState } from "./states.ts";

const hardState = { term: term(1), vote: 1, commit: logIndex(0) };

/** A journal that holds one vote. `random` decides what a failed write leaves: 0.3 nothing, 0.6 more than half of it.
 *  */
async function voted(random: number) {
  const world = new VirtualWorld(1);
  const store = new SimulatedStore({ random: () => random });
  const open = (of: SimulatedStore) =>
    world.until(openJournal({ world, store: of, slabs: createSlabPool(), freeBytesMin: 0 }));
  const journal = await open(store);
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  await world.until(journal.enqueue({ replica, hardState }));
  return { world, store, open, journal, replica };
}

test("a vote outlives a full disk, though no entry lives in its file", async () => {
  const { world, store, open, journal, replica } = await voted(0.3);
  store.disk.capacityBytes = 0;
  const next = journal.enqueue({ replica, hardState: { ...hardState, term: term(2) } });
  const fault = await world.until(next.catch((error: unknown) => error));
  expect(fault).toMatchObject({ code: "storage_full" });
  await world.run(10_000);
  const after = store.crash("process");
  after.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  const found = await open(after);
  expect([...found.replicas()].map((one) => one.hardState.term >= 1)).toEqual([true]);
});

test("what was answered last outlives a start that found no room to write it again", async () => {
  const { world, store, open, journal, replica } = await voted(0.6);
  const batch = batchOf({ values: ["x".repeat(20_000)], timestamp: 1 });
  const entry = entryOf(createSlabPool(), { index: 1, term: 1, baseOffset: 0 });
  await world.until(journal.enqueue({ replica, entries: [{ ...entry, batch }] }));
  const full = store.crash("process");
  full.disk.capacityBytes = 0;
  const fault = await open(full).catch((error: unknown) => error);
  expect(fault).toMatchObject({ code: "storage_full" });
  const wantedBytes = /Nothing is lost. Free (\d+) bytes/.exec(String(fault))?.[1];
  const after = full.crash("process");
  after.disk.capacityBytes = after.disk.usedBytes() + Number(wantedBytes ?? 0);
  const found = await open(after);
  expect([...found.replicas()].map((one) => Number(one.lastIndex))).toEqual([1]);
});

test("a start that finds no room finds what the disk has kept for it", async () => {
  const { store, open } = await voted(0.6);
  const full = store.crash("process");
  full.disk.failNext("append", "storage_full");
  const journal = await open(full);
  expect([...journal.replicas()].map((one) => Number(one.hardState.term))).toEqual([1]);
  expect(journal.healthState).toBe("ok");
});

test("a topic can be deleted though full files cannot be sealed", async () => {
  const world = new VirtualWorld(1);
  const store = new SimulatedStore({ random: () => 0.3 });
  const slabs = createSlabPool();
  const options = { world, store, slabs, freeBytesMin: 0, fileMsMax: 10_000 };
  const journal = await world.until(openJournal(options));
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  for (let i = 0; i < 100; i++) store.segments.failNext("write", "storage_full");
  // Each ends the life of a file.
  for (let index = 1; index <= 5; index++) {
    const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0, kind: entryKinds.noop })];
    const commit = logIndex(index);
    await world.until(journal.enqueue({ replica, entries, hardState: { ...hardState, commit } }));
    await world.run(11_000);
  }
  expect(journal.healthState).toBe("full");
  await world.until(journal.drop(replica));
  await world.run(6_000);
  expect([journal.healthState, journal.metrics()["files"]]).toEqual(["ok", 1]);
});

test("it is told once that the disk is below its mark, and once that it has room again", async () => {
  const world = new VirtualWorld(1);
  const store = new SimulatedStore({ random: () => 0.3 });
  const told: (string | null)[] = [];
  const options = { world, store, slabs: createSlabPool(), freeBytesMin: 1_000_000 };
  store.disk.capacityBytes = 1_900_000;
  const onSpace = (refusal: { code: string } | null) => void told.push(refusal?.code ?? null);
  await world.until(openJournal({ ...options, onSpace }));
  for (const capacityBytes of [900_000, 1_900_000]) {
    store.disk.capacityBytes = capacityBytes;
    await world.run(5_000);
  }
  expect(told).toEqual(["storage_full", null]);
});

test("sealing that fails again and again is told once", async () => {
  const world = new VirtualWorld(1);
  const store = new SimulatedStore({ random: () => 0.3 });
  const slabs = createSlabPool();
  const told: string[] = [];
  const onTrouble = ({ code }: { code: string }) => void told.push(code);
  const options = { world, store, slabs, freeBytesMin: 0, fileMsMax: 10_000, onTrouble };
  const journal = await world.until(openJournal(options));
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  for (let i = 0; i < 100; i++) store.segments.failNext("write", "storage_failed");
  for (let index = 1; index <= 5; index++) {
    const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0, kind: entryKinds.noop })];
    const commit = logIndex(index);
    await world.until(journal.enqueue({ replica, entries, hardState: { ...hardState, commit } }));
    await world.run(11_000);
  }
  expect(told).toEqual(["storage_failed"]);
});

/** The same with one committed entry. */
async function committed() {
  const made = await voted(0.3);
  const { world, journal, replica } = made;
  const entries = [entryOf(createSlabPool(), { index: 1, term: 1, baseOffset: 0 })];
  const write = { replica, entries, hardState: { ...hardState, commit: logIndex(1) } };
  await world.until(journal.enqueue(write));
  return made;
}

test("close() ends though sealing waits for room for its row", async () => {
  const { world, store, open } = await committed();
  const after = store.crash("process");
  const journal = await open(after);
  // The last frame is written again by each start: another one leaves the entry in a full file.
  const [{ replica }] = journal.replicas();
  await world.until(journal.enqueue({ replica, configuration: new Uint8Array(1) }));
  const full = after.crash("process");
  const last = await open(full);
  for (let i = 0; i < 100; i++) full.disk.failNext("append", "storage_full");
  await world.run(3_000);
  expect(last.healthState).toBe("full");
  let isClosed = false;
  void last.close().then(() => (isClosed = true));
  await world.run(3_000);
  expect(isClosed).toBe(true);
});

test("a log start is written once", async () => {
  const { world, journal, replica } = await committed();
  const start = { index: logIndex(2), prevTerm: term(1), offset: offset(1) };
  await world.until(journal.trim(replica, start));
  const before = journal.metrics()["rows_written"];
  await world.until(journal.enqueue({ replica, configuration: new Uint8Array(1) }));
  expect(journal.metrics()["rows_written"] - before).toBe(1);
});

test("durability os: a state is on the platter before the one that it replaces is deleted", async () => {
  const world = new VirtualWorld(1);
  const store = new SimulatedStore({ random: () => 0.6 });
  const slabs = createSlabPool();
  const options = { world, slabs, freeBytesMin: 0, fileMsMax: 10_000, durability: "os" } as const;
  const journal = await world.until(openJournal({ ...options, store }));
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  const save = (index: number) => {
    const entries = [entryOf(slabs, { index, term: 1, baseOffset: index - 1 })];
    const write = { replica, entries, hardState: { ...hardState, commit: logIndex(index) } };
    const state = { index: logIndex(index), bytes: new Uint8Array(20_000).fill(index) };
    return world.until(writeState(journal, state, write, 20_000));
  };
  await save(1);
  const start = { index: logIndex(2), prevTerm: term(1), offset: offset(1) };
  await world.until(journal.trim(replica, start));
  await world.run(11_000);
  await save(2);
  await world.run(3_000);
  expect(journal.metrics()["files"]).toBe(1);
  const found = await world.until(openJournal({ ...options, store: store.crash("power") }));
  const state = await world.until(readState(found, found.state(replica)));
  expect(state?.bytes).toHaveLength(20_000);
});
