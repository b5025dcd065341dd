import { describe, expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import type { Fault } from "../../src/errors.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import type { Store } from "../../src/journal/store.ts";
import { entryKinds, type Journal } from "../../src/journal/journal.ts";
import { logIndex, offset, term, type LocalReplicaId } from "../../src/quantities.ts";
import { nextTurn, systemWorld, type World } from "../../src/world.ts";
import { contentOf, entryOf, releaseAll, type EntryPlan } from "./entries.ts";

interface Bench {
  readonly store: Store;
  readonly slabs: ReturnType<typeof createSlabPool>;
  readonly journal: Journal;
}

async function open(
  store: Store,
  more: Partial<Parameters<typeof openJournal>[0]> = {},
): Promise<Bench> {
  const slabs = createSlabPool({ slabBytes: 64 * 1024 });
  const journal = await openJournal({ world: systemWorld, store, slabs, ...more });
  return { store, slabs, journal };
}

async function append(
  { journal, slabs }: Bench,
  replica: LocalReplicaId,
  plans: readonly EntryPlan[],
): Promise<void> {
  const entries = plans.map((plan) => entryOf(slabs, plan));
  const write = journal.enqueue({ replica, entries });
  releaseAll(entries);
  await write;
}

const plans = (from: number, count: number, more: Partial<EntryPlan> = {}): EntryPlan[] =>
  Array.from({ length: count }, (_, i) => ({
    index: from + i,
    term: 1,
    baseOffset: from + i - 1,
    ...more,
  }));

async function bytesOf(
  journal: Journal,
  replica: LocalReplicaId,
  index: number,
): Promise<Uint8Array> {
  const result = await journal.read({
    replica,
    from: { index: logIndex(index) },
    endIndex: logIndex(index + 1),
    maxBytes: 0,
    dataOnly: false,
  });
  const bytes = new Uint8Array(result.entries[0].batch!.bytes);
  result.release();
  return bytes;
}

describe("openJournal()", () => {
  test("a written entry is read from the cache at once, and after a reopen from the disk", async () => {
    const store = createMemoryStore();
    const first = await open(store);
    const replica = first.journal.createReplica({ logId: "controller", incarnation: 1 });
    expect(replica).toBe(0 as LocalReplicaId);
    await append(first, replica, plans(1, 3));
    const cached = first.journal.read({
      replica,
      from: { offset: offset(1) },
      endIndex: logIndex(9),
      maxBytes: 1e3,
      dataOnly: true,
    });
    if (cached instanceof Promise) throw new Error("Read at the tail must not wait");
    expect(cached.entries.map((entry) => entry.index as number)).toEqual([2, 3]);
    cached.release();
    await first.journal.enqueue({
      replica,
      hardState: {
        term: term(1),
        vote: 1,
        commit: logIndex(3),
      },
    });
    await first.journal.close();
    expect(first.slabs.bytesInUse).toBe(0);

    const second = await open(store);
    expect(second.journal.state(replica)).toMatchObject({
      logId: "controller",
      hardState: { term: 1, vote: 1, commit: 3 },
      lastIndex: 3,
      nextOffset: 3,
      epochs: [{ term: 1, index: 1, offset: 0 }],
    });
    expect(await bytesOf(second.journal, replica, 2)).toEqual(contentOf(plans(2, 1)[0]));
    expect(second.journal.createReplica({ logId: "t/0", incarnation: 1 }) as number).toBe(1);
    await second.journal.close();
  });

  test("files roll, are sealed and removed; every entry stays readable", async () => {
    const store = createMemoryStore();
    const tiny = { fileBytesMax: 40_000, cacheBytesMax: 0 };
    const first = await open(store, tiny);
    const replica = first.journal.createReplica({ logId: "t/0", incarnation: 1 });
    for (let i = 1; i <= 200; i++) await append(first, replica, plans(i, 1));
    expect(first.journal.metrics()["files_sealed"]).toBeGreaterThan(1);
    for (let i = 1; i <= 200; i++)
      expect(await bytesOf(first.journal, replica, i)).toEqual(contentOf(plans(i, 1)[0]));
    await first.journal.close();
    const second = await open(store, tiny);
    for (let i = 1; i <= 200; i++)
      expect(await bytesOf(second.journal, replica, i)).toEqual(contentOf(plans(i, 1)[0]));
    await second.journal.close();
  });

  test("a tail is replaced, epochs follow, before and after a reopen", async () => {
    const store = createMemoryStore();
    const first = await open(store);
    const replica = first.journal.createReplica({ logId: "t/0", incarnation: 1 });
    await append(first, replica, plans(1, 5));
    await append(first, replica, [
      { index: 3, term: 2, baseOffset: 2, kind: entryKinds.noop },
      { index: 4, term: 2, baseOffset: 2 },
    ]);
    const check = async (journal: Journal) => {
      expect(journal.state(replica)).toMatchObject({ lastIndex: 4, lastTerm: 2, nextOffset: 3 });
      expect(journal.term(replica, logIndex(2)) as number).toBe(1);
      expect(journal.term(replica, logIndex(3)) as number).toBe(2);
      expect(journal.term(replica, logIndex(5))).toBeNull();
      const plan = { index: 4, term: 2, baseOffset: 2 };
      expect(await bytesOf(journal, replica, 4)).toEqual(contentOf(plan));
    };
    await check(first.journal);
    await first.journal.close();
    const second = await open(store);
    await check(second.journal);
    await second.journal.close();
  });

  test("what one start told as durable the next one finds, also when nothing was written between them", async () => {
    const store = createMemoryStore();
    let told = 0;
    for (let start = 0; start < 4; start++) {
      const { journal } = await open(store);
      expect(journal.reach.found).toBe(told);
      told = journal.reach.durable;
      await journal.close();
    }
  });

  test("a folder of an earlier version is refused, not taken for an empty one", async () => {
    const store = createMemoryStore();
    await store.disk.create("journal-0000000000000001.db");
    const refused = await open(store).catch((error: unknown) => error);
    expect(refused).toMatchObject({ code: "storage_failed" });
  });
});

test("while memory is short the cache shrinks, and reads from the disk rest by their size", async () => {
  let shortage = 0;
  const rests: number[] = [];
  const world: World = {
    ...systemWorld,
    memoryShortage: () => shortage,
    setTimer: (ms, fn) => (rests.push(Math.round(ms)), systemWorld.setTimer(ms, fn)),
  };
  const bench = await open(createMemoryStore(), { world, cacheBytesMax: 1_000_000 });
  const replica = bench.journal.createReplica({ logId: "a", incarnation: 1 });
  for (const plan of plans(1, 3, { bytes: 200_000 })) await append(bench, replica, [plan]);
  expect(bench.slabs.bytesInUse).toBe(600_000);
  shortage = 3;
  await append(bench, replica, plans(4, 1));
  expect(bench.slabs.bytesInUse).toBeLessThan(300_000);
  rests.length = 0;
  await bytesOf(bench.journal, replica, 1);
  await nextTurn(systemWorld);
  expect(rests).toContain(9);
  shortage = 4;
  await bytesOf(bench.journal, replica, 1);
  await nextTurn(systemWorld);
  expect(rests).toContain(49);
  await bench.journal.close();
});

test("who asks for the state or the retention of a dropped log is refused as a reader is", async () => {
  const { journal } = await open(createMemoryStore());
  const replica = journal.createReplica({ logId: "t/0", incarnation: 1 });
  await journal.drop(replica);
  const answers = await Promise.allSettled([
    journal.readState(replica, { index: logIndex(1), number: 0 }),
    journal.retentionPoint(replica, { timestampMin: 1, bytesMax: 1 }, logIndex(1)),
  ]);
  const refused = { reason: { code: "unknown_topic_or_partition" } };
  expect(answers).toMatchObject([refused, refused]);
  await journal.close();
});

test("a start writes the last flush again whole, though reads come back short", async () => {
  const store = createMemoryStore();
  const first = await open(store);
  const replica = first.journal.createReplica({ logId: "t/0", incarnation: 1 });
  const [plan] = plans(1, 1, { bytes: 6_000 });
  await append(first, replica, [plan]);
  await first.journal.close();
  const read = store.disk.read.bind(store.disk);
  store.disk.read = (name, position, length) => read(name, position, Math.min(length, 4_096));
  const { journal } = await open(store);
  expect(Buffer.compare(await bytesOf(journal, replica, 1), contentOf(plan))).toBe(0);
  await journal.close();
});

test.each(["drop", "sync"] as const)(
  "%s() settles in the last flush of a close, and after it",
  async (verb) => {
    const { journal, store } = await open(createMemoryStore(), { durability: "os" });
    const replicas = Array.from({ length: 3 }, (_, i) =>
      journal.createReplica({ logId: `t/${i}`, incarnation: 1 }),
    );
    const calls: Promise<unknown>[] = [];
    const call = () =>
      calls.push(journal[verb](replicas.pop()!).catch((fault: Fault) => fault.code));
    const write = store.disk.append.bind(store.disk);
    store.disk.append = (flush) => (call(), write(flush));
    await journal.close();
    call();
    expect(await Promise.all(calls)).toEqual([undefined, "shutting_down", "shutting_down"]);
  },
);
