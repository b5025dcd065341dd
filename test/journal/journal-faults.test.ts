// The journal on a disk that fails: what callers hear, what stays readable, what health() says, how it goes on.

import { describe, expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { Fault } from "../../src/errors.ts";
import { entryKinds, type Journal } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import type { JournalSettings } from "../../src/journal/settings.ts";
import { walName } from "../../src/journal/wal.ts";
import { logIndex, offset, term, type LocalReplicaId } from "../../src/quantities.ts";
import { sleep } from "../../src/world.ts";
import { settle } from "../world/real-time.ts";
import { StillWorld, VirtualWorld } from "../world/virtual-world.ts";
import { contentOf, entryOf, releaseAll, type EntryPlan } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";
import { Unreadable } from "../../src/journal/segment-file.ts";

interface Rig {
  readonly world: VirtualWorld;
  readonly store: SimulatedStore;
  readonly slabs: ReturnType<typeof createSlabPool>;
  readonly journal: Journal;
}

async function rig(
  store: SimulatedStore | null = null,
  settings: Partial<JournalSettings> = {},
): Promise<Rig> {
  const world = new StillWorld(7);
  const on = store ?? new SimulatedStore({ random: () => world.random() });
  const slabs = createSlabPool({ slabBytes: 16 * 1024 });
  const journal = await openJournal({ world, store: on, slabs, freeBytesMin: 0, ...settings });
  return { world, store: on, slabs, journal };
}

const planAt = (index: number, more: Partial<EntryPlan> = {}): EntryPlan => ({
  index,
  term: 1,
  baseOffset: index - 1,
  ...more,
});

function write(rig: Rig, replica: LocalReplicaId, plans: readonly EntryPlan[]): Promise<unknown> {
  const entries = plans.map((plan) => entryOf(rig.slabs, plan));
  try {
    return rig.journal.enqueue({ replica, entries });
  } finally {
    releaseAll(entries);
  }
}

const command = (index: number): EntryPlan =>
  planAt(index, { kind: entryKinds.command, baseOffset: 0 });

async function faultOf(failing: Promise<unknown>): Promise<Fault> {
  const thrown = await failing.then(
    () => null,
    (error: unknown) => error,
  );
  if (!(thrown instanceof Fault)) throw new Error(`A Fault was expected, got ${String(thrown)}`);
  return thrown;
}

async function read(
  rig: Rig,
  replica: LocalReplicaId,
  index: number,
  endIndex = index + 1,
): Promise<number[]> {
  const result = await rig.journal.read({
    replica,
    from: { index: logIndex(index) },
    endIndex: logIndex(endIndex),
    maxBytes: 1e6,
    dataOnly: false,
  });
  for (const entry of result.entries)
    expect(Buffer.compare(entry.batch!.bytes, contentOf(planAt(entry.index)))).toBe(0);
  result.release();
  return result.entries.map((entry) => entry.index);
}

describe("no space left", () => {
  test("callers hear unknown, what follows fails, housekeeping waits, and it goes on when there is room", async () => {
    // A flush of one write each: the second stands behind the first.
    const one = await rig(null, { flushBytesMax: 50 });
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    const b = one.journal.createReplica({ logId: "b/0", incarnation: 1 });
    await write(one, a, [planAt(1)]);
    one.store.disk.failNext("append", "storage_full");
    const first = faultOf(write(one, a, [planAt(2)]));
    const second = faultOf(write(one, a, [planAt(3)]));
    const third = planAt(4, { kind: entryKinds.command });
    const behind = faultOf(write(one, a, [third]));
    expect((await behind).code).toBe("storage_full");
    expect([(await first).code, (await first).sideEffects]).toEqual(["storage_full", "unknown"]);
    expect([(await second).code, (await second).sideEffects]).toEqual(["storage_full", "none"]);
    expect(one.journal.health().state).toBe("full");
    expect(() => write(one, a, [planAt(2)])).toThrow(Fault);
    // A vote waits for room instead of failing.
    const hardState = { term: term(2), vote: 3, commit: logIndex(0) };
    const vote = one.journal.enqueue({ replica: b, hardState });
    expect(await read(one, a, 1)).toEqual([1]);
    one.world.advance(1_000);
    await vote;
    expect(one.journal.health().state).toBe("ok");
    await write(one, a, [planAt(2)]);
    await one.journal.close();
    const again = await rig(one.store);
    for (const index of [1, 2]) expect(await read(again, a, index)).toEqual([index]);
    expect(again.journal.state(b).hardState).toEqual(hardState);
    await again.journal.close();
  });

  test("housekeeping behind a failed write of the same replica fails too: its index would leave a hole", async () => {
    const one = await rig(null, { flushBytesMax: 50 });
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    one.store.disk.failNext("append", "storage_full");
    const first = faultOf(write(one, a, [command(1)]));
    const second = faultOf(write(one, a, [command(2)]));
    expect([(await first).sideEffects, (await second).sideEffects]).toEqual(["unknown", "none"]);
    const again = write(one, a, [command(1)]);
    one.world.advance(1_000);
    await again;
    expect(one.journal.state(a).lastIndex as number).toBe(1);
    await one.journal.close();
  });

  test("a drop whose own flush finds no room waits for some: nobody asks for it again", async () => {
    const one = await rig();
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    await write(one, a, [planAt(1)]);
    one.store.disk.failNext("append", "storage_full");
    const dropped = one.journal.drop(a).catch((fault: unknown) => fault);
    while (one.journal.health().state !== "full") await settle();
    one.world.advance(1_000);
    expect(await dropped).toBeUndefined();
    const again = await rig(one.store.crash("power"));
    expect([...again.journal.replicas()]).toEqual([]);
    await again.journal.close();
  });

  test("a failed write ends the state that is being saved: its next part is refused, and a start finds no piece of it", async () => {
    const one = await rig();
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    await write(one, a, [command(1)]);
    const part = { index: logIndex(1), last: false, bytes: new Uint8Array(10) };
    const save = (number: number, last = false) =>
      one.journal.enqueue({ replica: a, state: { ...part, number, last } });
    await save(0);
    one.store.disk.failNext("append", "storage_full");
    expect((await faultOf(write(one, a, [command(2)]))).code).toBe("storage_full");
    one.world.advance(1_000);
    await write(one, a, [command(2)]);
    expect(() => void save(1, true)).toThrow(expect.objectContaining({ code: "overloaded" }));
    const again = await rig(one.store.crash("process"));
    expect(again.journal.state(a).snapshotIndex as number).toBe(0);
    await again.journal.close();
  });

  test("below the mark client data is refused before it is queued; commands go on", async () => {
    const one = await rig(null, { freeBytesMin: 40_000 });
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    await write(one, a, [planAt(1)]);
    one.store.disk.capacityBytes = 40_000;
    one.world.advance(5_000);
    await settle();
    expect(one.journal.health().state).toBe("full");
    expect(() => write(one, a, [planAt(2)])).toThrow("wanted 40000");
    await write(one, a, [planAt(2, { kind: entryKinds.command, baseOffset: 1 })]);
    one.store.disk.capacityBytes = 1_000_000;
    one.world.advance(1_000);
    await settle();
    await write(one, a, [planAt(3, { baseOffset: 1 })]);
    await one.journal.close();
  });

  test("retention frees a full disk", async () => {
    const settings = {
      fileBytesMax: 40_000,
      freeBytesMin: 60_000,
      cacheBytesMax: 0,
    };
    const one = await rig(null, settings);
    one.store.disk.capacityBytes = 300_000;
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    let index = 0;
    const commit = () =>
      one.journal.enqueue({
        replica: a,
        hardState: { term: term(1), vote: 1, commit: logIndex(index) },
      });
    for (; one.journal.health().state !== "full" && index < 1_000; index++) {
      await commit();
      await write(one, a, [planAt(index + 1, { bytes: 400 })]);
      one.world.advance(5_000);
      await settle(2);
    }
    expect(() => write(one, a, [planAt(index + 1)])).toThrow(Fault);
    await commit();
    const start = await one.journal.retentionPoint(
      a,
      { timestampMin: null, bytesMax: 800 },
      logIndex(index + 1),
    );
    expect(start!.index).toBeGreaterThan(index - 100);
    await one.journal.trim(a, start!);
    for (let i = 0; i < 10; i++) {
      one.world.advance(5_000);
      await settle();
    }
    expect(one.journal.health().state).not.toBe("full");
    expect((await one.store.disk.space()).usedBytes).toBeLessThan(80_000);
    await write(one, a, [planAt(index + 1)]);
    await one.journal.close();
  });
});

describe("a failing disk", () => {
  test("EIO stops the writer until restart; what was acknowledged stays readable", async () => {
    const one = await rig();
    const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    await write(one, a, [planAt(1)]);
    one.store.disk.failNext("append", "storage_failed");
    const fault = await faultOf(write(one, a, [planAt(2)]));
    expect([fault.code, fault.sideEffects]).toEqual(["storage_failed", "unknown"]);
    expect(one.journal.health().state).toBe("failed");
    expect(() => write(one, a, [planAt(2)])).toThrow(Fault);
    await faultOf(one.journal.drop(a));
    expect(await read(one, a, 1)).toEqual([1]);
    await one.journal.close();
    const again = await rig(one.store.crash("power"));
    expect(await read(again, a, 1)).toEqual([1]);
    await again.journal.close();
  });

  test("a hung flush shows its age", async () => {
    const world = new StillWorld(1);
    let hang: Promise<void> = Promise.resolve();
    const store = new SimulatedStore({ random: () => world.random(), delay: () => hang });
    const slabs = createSlabPool();
    const journal = await openJournal({ world, store, slabs, freeBytesMin: 0 });
    const a = journal.createReplica({ logId: "a/0", incarnation: 1 });
    const { promise, resolve: release } = Promise.withResolvers<void>();
    hang = promise;
    const done = write({ world, store, slabs, journal }, a, [planAt(1)]);
    await settle();
    world.advance(6_000);
    expect(journal.health().oldestFlushMs).toBe(6_000);
    hang = Promise.resolve();
    release();
    await done;
    expect(journal.health().oldestFlushMs).toBe(0);
    await journal.close();
  });
});

test("damage that a read meets: what comes before and behind is served, the entry is named, the replica knows", async () => {
  const one = await rig(null, { cacheBytesMax: 0 });
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  for (let i = 1; i <= 5; i++) await write(one, a, [planAt(i)]);
  one.store.flip({ log: a, index: 3 });
  expect(await read(one, a, 1, 6)).toEqual([1, 2]);
  const fault = await faultOf(read(one, a, 3));
  expect(fault.code).toBe("storage_damaged");
  expect(fault.members).toEqual({ log: "a/0", index: 3, offset: 2, nextOffset: 3 });
  expect(one.journal.state(a).damage.length).toBe(1);
  expect(await read(one, a, 4, 6)).toEqual([4, 5]);
  await one.journal.close();
  const again = await rig(one.store);
  expect(again.journal.state(a).damage.length).toBe(1);
  await again.journal.close();
});

test("a cold read that a new leader's tail overtakes begins anew", async () => {
  const world = new StillWorld(1);
  let hang: Promise<void> = Promise.resolve();
  const store = new SimulatedStore({
    random: () => world.random(),
    delay: (verb) => (verb === "read" ? hang : Promise.resolve()),
  });
  const one = await rig(store, { cacheBytesMax: 0 });
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  await write(one, a, [planAt(1), planAt(2), planAt(3)]);
  const { promise, resolve: release } = Promise.withResolvers<void>();
  hang = promise;
  const reading = one.journal.read({
    replica: a,
    from: { index: logIndex(1) },
    endIndex: logIndex(9),
    maxBytes: 1e5,
    dataOnly: false,
  });
  await write(one, a, [planAt(2, { term: 2 })]);
  hang = Promise.resolve();
  release();
  const { entries } = await reading;
  expect(entries.map((entry) => [entry.index, entry.term] as number[])).toEqual([
    [1, 1],
    [2, 2],
  ]);
  releaseAll(entries);
  await one.journal.close();
});

test("enqueue() refuses when the queue is full, and queues nothing", async () => {
  const one = await rig(null, { queueBytesMax: 3_000 });
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  const first = write(one, a, [planAt(1, { bytes: 2_500 })]);
  const thrown = () => write(one, a, [planAt(2, { bytes: 2_500 })]);
  expect(thrown).toThrow("wait for the disk");
  await first;
  expect(one.journal.state(a).lastIndex as number).toBe(1);
  await write(one, a, [planAt(2, { bytes: 2_500 })]);
  expect(one.journal.state(a).nextOffset).toBe(offset(2));
  await one.journal.close();
});

test("a vote alone is on the platter when it is answered", async () => {
  const one = await rig(null, { fileRowsMax: 4 });
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  // They fill a file: until a checkpoint has the log, each of its writes brings a row that declares it.
  await write(one, a, [planAt(1), planAt(2), planAt(3), planAt(4)]);
  await settle();
  const hardState = { term: term(2), vote: 3, commit: logIndex(0) };
  await one.journal.enqueue({ replica: a, hardState });
  const again = await rig(one.store.crash("power"));
  expect(again.journal.state(a).hardState).toEqual(hardState);
  await again.journal.close();
});

test("a full flat file stays until the row that says where its entries went is durable", async () => {
  const world = new StillWorld(1);
  let held: Promise<void> = Promise.resolve();
  const delay = (verb: string) => (verb === "append" ? held : Promise.resolve());
  const store = new SimulatedStore({ random: () => world.random(), delay });
  const one = await rig(store, { fileRowsMax: 4, cacheBytesMax: 0 });
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  const hardState = { term: term(1), vote: 1, commit: logIndex(3) };
  await write(one, a, [planAt(1), planAt(2), planAt(3)]);
  await one.journal.enqueue({ replica: a, hardState });
  await settle();
  const [full] = [...store.disk.files.keys()].filter((name) => name.startsWith("wal-")).sort();
  const { promise, resolve: release } = Promise.withResolvers<void>();
  held = promise;
  world.advance(10_000);
  one.world.advance(10_000);
  await settle(50);
  expect(store.segments.files.list().length).toBe(1);
  expect(store.disk.files.has(full)).toBe(true);
  held = Promise.resolve();
  release();
  await settle(50);
  expect(store.disk.files.has(full)).toBe(false);
  expect(await read(one, a, 1, 4)).toEqual([1, 2, 3]);
  await one.journal.close();
});

test("retention by size leaves at least what was promised", async () => {
  const one = await rig();
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  for (let index = 1; index <= 10; index++) await write(one, a, [planAt(index, { bytes: 100 })]);
  const startFor = async (bytesMax: number) =>
    (await one.journal.retentionPoint(a, { timestampMin: null, bytesMax }, logIndex(11)))?.index;
  expect(await startFor(250)).toBe(logIndex(8));
  expect(await startFor(1_000)).toBeUndefined();
  expect(await startFor(0)).toBe(logIndex(11));
  await one.journal.close();
});

test("retention by size leaves what was promised while the compactor has not let go of what went before", async () => {
  const one = await rig(null, { fileRowsMax: 4, cacheBytesMax: 0 });
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  for (let index = 1; index <= 14; index++) {
    await write(one, a, [planAt(index, { bytes: 1_000 })]);
    const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
    await one.journal.enqueue({ replica: a, hardState });
    one.world.advance(2_000);
    await settle(50);
  }
  const keep = { timestampMin: null, bytesMax: 5_000 };
  const start = (await one.journal.retentionPoint(a, keep, logIndex(15)))!;
  expect(start.index).toBeLessThan(11);
  const trimmed = one.journal.trim(a, start);
  expect(await one.journal.retentionPoint(a, keep, logIndex(15))).toBeNull();
  await trimmed;
  await one.journal.close();
});

test("entries that are sealed while segments are asked for an age are not passed over", async () => {
  let held: Promise<void> = Promise.resolve();
  const one = await rig(null, { fileRowsMax: 4, cacheBytesMax: 0 });
  const { segments } = one.store;
  const find = segments.find.bind(segments);
  segments.find = async (name, wanted) => {
    const answer = await find(name, wanted);
    await held;
    return answer;
  };
  const a = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  const fill = async (from: number, maxTimestamp: number) => {
    const plans = [0, 1, 2].map((i) => planAt(from + i, { maxTimestamp }));
    await write(one, a, plans);
    const commit = logIndex(from + 2);
    await one.journal.enqueue({ replica: a, hardState: { term: term(1), vote: 1, commit } });
  };
  const seal = async () => {
    const { files_sealed: before } = one.journal.metrics();
    while (one.journal.metrics()["files_sealed"] === before) {
      one.world.advance(1_000);
      await settle();
    }
  };
  await fill(1, 10);
  await seal();
  await fill(4, 1_000);
  const { promise, resolve: release } = Promise.withResolvers<void>();
  held = promise;
  const keep = { timestampMin: 500, bytesMax: null };
  const asked = one.journal.retentionPoint(a, keep, logIndex(7));
  await seal();
  await fill(7, 1_000);
  held = Promise.resolve();
  release();
  expect((await asked)?.index).toBe(logIndex(4));
  await one.journal.close();
});

test("segments of a deleted log go, also when the first try finds the disk full", async () => {
  const { journal, store, world, replica } = await withFullFile();
  const segmentsLater = async (): Promise<number> => {
    await settle();
    world.advance(5_000);
    await settle();
    return store.segments.files.list().length;
  };
  expect(await segmentsLater()).toBe(1);
  store.segments.failNext("drop", "storage_full");
  await journal.drop(replica);
  expect(await segmentsLater()).toBe(0);
  await journal.close();
});

test("a flat file stays until the log start that lets it go is durable", async () => {
  const { journal, store, world, replica } = await withFullFile();
  await settle();
  store.disk.append = () => new Promise(() => undefined);
  void journal.trim(replica, { index: logIndex(4), prevTerm: term(1), offset: offset(3) });
  world.advance(5_000);
  await settle();
  const again = await rig(store.crash("process"));
  expect(await read(again, replica, 1, 4)).toEqual([1, 2, 3]);
  await again.journal.close();
});

/** Three committed entries in a flat file that is full, and not sealed yet. */
async function withFullFile(): Promise<Rig & { readonly replica: LocalReplicaId }> {
  const one = await rig(null, { fileRowsMax: 3, cacheBytesMax: 0 });
  const replica = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  await write(one, replica, [planAt(1), planAt(2), planAt(3)]);
  await one.journal.enqueue({
    replica,
    hardState: { term: term(1), vote: 1, commit: logIndex(3) },
  });
  return { ...one, replica };
}

test("sealing leaves out the damaged entry alone; a segment that cannot be opened adds no damage", async () => {
  const one = await withFullFile();
  const { journal, store, world, replica } = one;
  store.flip({ log: replica, index: 1 });
  world.advance(5_000);
  await settle();
  expect(await read(one, replica, 2, 4)).toEqual([2, 3]);
  store.segments.files.open = () => {
    throw new Unreadable("storage_failed", "No descriptor is left");
  };
  expect((await faultOf(read(one, replica, 2))).code).toBe("storage_failed");
  expect(journal.state(replica).damage).toMatchObject([{ index: 1, lastIndex: 1 }]);
  await journal.close();
});

test("a disk that is full while the next file begins stops the journal until there is room", async () => {
  const one = await rig(null, { fileRowsMax: 3 });
  const { journal, store, world } = one;
  const replica = journal.createReplica({ logId: "a/0", incarnation: 1 });
  store.disk.failNext("create", "storage_full");
  await write(one, replica, [planAt(1), planAt(2), planAt(3)]);
  await settle();
  expect(journal.healthState).toBe("full");
  world.advance(1_000);
  await settle();
  expect(journal.healthState).toBe("ok");
  await journal.close();
});

test("a file whose first frame found no room does not hinder the next start", async () => {
  const one = await rig(null, { fileRowsMax: 3 });
  const replica = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
  const { disk } = one.store;
  const append = disk.append.bind(disk);
  disk.append = (given) => {
    if (given.position === 0) disk.failNext("append", "storage_full");
    return append(given);
  };
  await write(one, replica, [planAt(1), planAt(2), planAt(3)]);
  await settle();
  expect(one.journal.healthState).toBe("full");
  const started = await rig(one.store.crash("process"));
  for (const index of [1, 2, 3]) expect(await read(started, replica, index)).toEqual([index]);
});

test("a flush that a start has found, though it was never synced, survives a power cut", async () => {
  for (let seed = 0; seed < 8; seed++) {
    const world = new StillWorld(seed);
    const one = await rig(new SimulatedStore({ random: () => world.random() }));
    const replica = one.journal.createReplica({ logId: "a/0", incarnation: 1 });
    await write(one, replica, [planAt(1)]);
    // The process is killed between the write and its sync.
    const { disk } = one.store;
    const append = disk.append.bind(disk);
    disk.append = (given) => append({ ...given, sync: false });
    await write(one, replica, [planAt(2)]);
    const started = await rig(one.store.crash("process"));
    expect(await read(started, replica, 2)).toEqual([2]);
    expect(await read(await rig(started.store.crash("power")), replica, 2)).toEqual([2]);
  }
});

test("a kill during a start and a power cut during the next one leave a journal that opens", async () => {
  const first = await rig();
  const replica = first.journal.createReplica({ logId: "a/0", incarnation: 1 });
  await write(first, replica, [planAt(1)]);
  // The first frame of wal-2 is in the page cache alone when the process is killed.
  const killed = await rig(first.store.crash("process"));
  const store = killed.store.crash("process");
  const { disk } = store;
  const append = disk.append.bind(disk);
  const cutOff = Promise.withResolvers<void>();
  let isSynced = false;
  disk.append = async (given) => {
    isSynced ||= given.file === walName(2) && given.sync;
    await append(given);
    if (given.file !== walName(3)) return;
    cutOff.resolve();
    await new Promise(() => undefined);
  };
  void rig(store);
  await cutOff.promise;
  disk.files.get(walName(3))!.length = 32;
  if (!isSynced) disk.files.get(walName(2))!.length = 0;
  expect(await read(await rig(store.crash("power")), replica, 1)).toEqual([1]);
});

test("a dead segment that cannot be read is not merged again and again, which would hold up compaction", async () => {
  const world = new VirtualWorld(1);
  const store = new SimulatedStore({ random: () => world.random(), delay: () => sleep(world, 5) });
  const slabs = createSlabPool();
  const settings = { freeBytesMin: 0, fileBytesMax: 300_000 };
  const journal = await world.until(openJournal({ world, store, slabs, ...settings }));
  const [dead, other] = ["a/0", "b/0"].map((logId) =>
    journal.createReplica({ logId, incarnation: 1 }),
  );
  const entries = [entryOf(slabs, planAt(1, { bytes: 400_000 }))];
  const hardState = { term: term(1), vote: 1, commit: logIndex(1) };
  await world.until(journal.enqueue({ replica: dead, entries, hardState }));
  await world.run(2_000);
  const { files } = store.segments;
  const open = files.open.bind(files);
  files.open = () => {
    throw new Unreadable("storage_failed", "the device answers EIO");
  };
  await world.until(journal.drop(dead));
  await world.run(1_000);
  expect(files.list()).toHaveLength(1);
  const times = { now: 0, lagMsMin: 0, lagMsMax: 0, tombstoneMs: 0, fewBytesWaitMs: 0 };
  const policy = { ...times, stableOffset: 0, endIndex: 1, dirtyRatioMin: 0, keyBytesMax: 1_000 };
  await world.until(journal.cleaner.clean(other, policy), 2_000);
  files.open = open;
  await world.until(journal.drop(other));
  await world.run(1_000);
  expect(files.list()).toEqual([]);
});
