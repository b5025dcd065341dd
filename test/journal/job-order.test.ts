// The compactor's jobs in an unlucky order: beside each other, before the segments are open, before a start has looked.

import { expect, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { Fault } from "../../src/errors.ts";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import type { LogRow } from "../../src/journal/frame.ts";
import { flatFile as flatOn } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { Unreadable } from "../../src/journal/segment-file.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { SegmentReading } from "../../src/journal/segment-reading.ts";
import { SegmentStore } from "../../src/journal/segments.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { walName } from "../../src/journal/wal.ts";
import { localPort, type Port } from "../../src/journal/worker-port.ts";
import { logIndex, term } from "../../src/quantities.ts";
import { sleep } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entriesFrom, flatFile, flatOf, oneEntry, partRow, rowsOf } from "./flat-file.ts";
import { MemoryFiles } from "./memory-files.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { SimulatedStore } from "./simulated-store.ts";

const [kept, gone] = [
  { log: 3, logId: "orders/0" },
  { log: 4, logId: "clicks/0" },
];

/** The first segment has part 0 of a state that was given up, and is due for a merge. */
function withAbandonedPart() {
  const files = new MemoryFiles();
  const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
  let flat = flatOf(new Uint8Array(0));
  const parts = { files, catalogue, openFlat: () => flat };
  const keeper = new SegmentKeeper(parts);
  /** Part 0 of the state, and one entry of this or another log. */
  const seal = (fill: number, beside: { log: number; logId: string; bytes: number }) => {
    const first = partRow(kept.log, {
      index: 1,
      number: 0,
      last: false,
      bytes: Uint8Array.of(fill),
    });
    const rows: LogRow[] = [first, ...rowsOf(beside.log, entriesFrom(1, 1, beside.bytes))];
    flat = flatOf(flatFile([rows]));
    const logs = [
      { ...kept, firstIndex: 1, lastIndex: 0, states: [1] },
      { ...beside, firstIndex: 1, lastIndex: 1, states: [] },
    ];
    return keeper.write({ files: [{ name: "wal", endNumber: 2 }], logs });
  };
  keeper.open([]);
  Array.from(seal(1, { ...gone, bytes: 400_000 }));
  keeper.drop([{ log: gone.log, firstIndex: Infinity, stateIndex: 0 }]);
  const reading = new SegmentReading(files, catalogue);
  return {
    parts,
    keeper,
    sealAnew: (bytes = 100) => seal(2, { log: 5, logId: "views/0", bytes }),
    merge: () => keeper.step("merge", Infinity).value,
    firstByte: () => reading.part(kept, { index: 1, part: 0 })?.bytes[0],
  };
}

test("a merge does not put an abandoned part of a state ahead of its successor", () => {
  const { keeper, sealAnew, merge, firstByte } = withAbandonedPart();
  Array.from(sealAnew());
  keeper.drop([{ log: kept.log, firstIndex: 1, stateIndex: 1 }]);
  expect(merge()).toBe(true);
  expect(firstByte()).toBe(2);
  expect(keeper.deadFiles()).toEqual(["0000000001-0"]);
});

test("no merge begins between two steps of a seal, whose parts it would not see", () => {
  const { sealAnew, merge, firstByte } = withAbandonedPart();
  const sealing = sealAnew(5_000_000);
  expect(sealing.next().done).toBe(false);
  merge();
  Array.from(sealing);
  expect(firstByte()).toBe(2);
  expect(merge()).toBe(true);
});

test("a merge is not tried for ever when the successor of a part cannot be read", () => {
  const { parts, sealAnew, merge } = withAbandonedPart();
  Array.from(sealAnew());
  const open = parts.files.open.bind(parts.files);
  parts.files.open = (file) => {
    if (file !== "0000000002-0") return open(file);
    throw new Unreadable("storage_failed", "the device answers EIO", { members: { file } });
  };
  expect([merge(), merge()]).toEqual([expect.stringContaining("EIO"), false]);
});

test("a keeper that was not opened overwrites no segment", () => {
  const { parts, firstByte } = withAbandonedPart();
  const successor = new SegmentKeeper(parts);
  const create = spyOn(parts.files, "create");
  expect(() => successor.step("merge", Infinity)).toThrow("not open");
  expect(() => successor.adopt(kept, [])).toThrow("not open");
  expect(create).not.toHaveBeenCalled();
  expect(firstByte()).toBe(1);
});

test("the catalogue is checked once for a hole, wherever it is read", () => {
  const { files, catalogue } = withAbandonedPart().parts;
  const reading = new SegmentReading(files, catalogue);
  const check = spyOn(catalogue, "check");
  const bounds = { ...kept, endIndex: 10, maxBytes: 1, dataOnly: false };
  for (const index of [1, 2, 3])
    expect(reading.read({ ...bounds, from: { index } }).damage?.firstIndex).toBe(index);
  expect(check).toHaveBeenCalledTimes(1);
});

test("a start with two full files finds what was sealed before it seals more", async () => {
  const world = new VirtualWorld(1);
  const delaysMs: Record<string, number> = { write: 10_000, read: 1 };
  const delay = (verb: string) => sleep(world, delaysMs[verb] ?? 1);
  const store = new SimulatedStore({ random: () => world.random(), delay });
  const settings = { world, slabs: createSlabPool(), freeBytesMin: 0, fileBytesMax: 300_000 };
  const journal = await world.until(openJournal({ ...settings, store }));
  const replica = journal.createReplica({ logId: "a/0", incarnation: 1 });
  for (const index of [1, 2]) {
    const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
    const entries = [oneEntry({ index, bytes: 400_000 })];
    await world.until(journal.enqueue({ replica, entries, hardState }), 5_000);
  }
  await world.run(2_000);
  const { length } = store.disk.files.get(walName(3))!;
  await world.run(10_000);
  expect(journal.metrics()["files_sealed"]).toBe(1);
  // The row `sealed` is lost with the end of the newest file, and segments are slow to answer.
  const left = store.crash("process");
  left.disk.files.get(walName(3))!.length = length;
  Object.assign(delaysMs, { write: 1, read: 500 });
  const again = await world.until(openJournal({ ...settings, store: left }), 10_000);
  await world.run(5_000);
  expect(again.metrics()["files"]).toBe(1);
  expect(again.state(replica).damage).toEqual([]);
});

/** Unlike SimulatedStore it keeps a keeper that is opened again, as a real node does. A step of a merge takes 4 s. */
function storeWithSlowMerges(world: VirtualWorld) {
  const disk = new SimulatedDisk({ random: () => world.random() });
  const [files, catalogue] = [new MemoryFiles(), catalogueOf(openSqlite(":memory:", "rw"))];
  const faults = { deaths: 0, removals: 0, ofMerges: null as "open" | "create" | null };
  const openFlat = (name: string) => flatOn(disk, name);
  const keeper = (): Port<SegmentKeeper> => {
    const port = localPort(new SegmentKeeper({ files, catalogue, openFlat, filesPerMerge: 3 }));
    const { deaths } = faults;
    const call: typeof port.call = async (verb, ...args) => {
      if (faults.deaths > deaths || (verb === "deadFiles" && faults.removals-- > 0))
        throw new Fault("storage_failed", `Cannot call ${verb}: the test says so`);
      const failing = args[0] === "merge" ? faults.ofMerges : null;
      const spy =
        failing &&
        spyOn(files, failing).mockImplementation((file: unknown) => {
          const members = failing === "open" ? { file } : {};
          throw new Unreadable("storage_failed", "the device answers EIO", { members });
        });
      const answer = await port.call(verb, ...args).finally(() => spy?.mockRestore());
      if (args[0] === "merge" && (answer as { done?: boolean }).done === false)
        await sleep(world, 4_000);
      return answer;
    };
    return {
      ...port,
      call,
      get dead() {
        return faults.deaths > deaths;
      },
    };
  };
  const reader = () => localPort(new SegmentReading(files, catalogue));
  return { disk, segments: new SegmentStore({ keeper, reader }), files, catalogue, faults };
}

test("no merge begins before an opening that failed is repeated, which would delete its file", async () => {
  const world = new VirtualWorld(1);
  const store = storeWithSlowMerges(world);
  const settings = { world, slabs: createSlabPool(), freeBytesMin: 0, fileBytesMax: 300_000 };
  const journal = await world.until(openJournal({ ...settings, store }));
  const replica = journal.createReplica({ logId: "a/0", incarnation: 1 });
  for (const index of [1, 2, 3, 4, 5]) {
    // One merge is under way, and the next is queued.
    if (index === 5) Object.assign(store.faults, { deaths: 1, removals: 2 });
    const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
    const entries = [oneEntry({ index, bytes: 2_200_000 })];
    await world.until(journal.enqueue({ replica, entries, hardState }));
    await world.run(500);
  }
  await world.run(60_000);
  const known = store.catalogue.files();
  expect(known.map(({ name }) => name)).toEqual(store.files.list());
  expect(known.some(({ merges }) => merges > 0)).toBe(true);
});

test.each(["open", "create"] as const)(
  "merges that cannot %s a segment are told once, and again after one has succeeded",
  async (verb) => {
    const world = new VirtualWorld(1);
    const store = storeWithSlowMerges(world);
    const told: string[] = [];
    const onMergeFailed = (detail: string) => void told.push(detail);
    const settings = { world, slabs: createSlabPool(), freeBytesMin: 0, fileBytesMax: 300_000 };
    const journal = await world.until(openJournal({ ...settings, store, onMergeFailed }));
    const replica = journal.createReplica({ logId: "a/0", incarnation: 1 });
    let index = 0;
    const sealFiles = async (count: number, failing: typeof verb | null) => {
      store.faults.ofMerges = failing;
      for (const end = index + count; index < end; await world.run(10_000)) {
        const hardState = { term: term(1), vote: 1, commit: logIndex(++index) };
        const entries = [oneEntry({ index, bytes: 400_000 })];
        await world.until(journal.enqueue({ replica, entries, hardState }));
      }
    };
    await sealFiles(5, verb);
    expect(told).toEqual(["the device answers EIO"]);
    await sealFiles(3, null);
    await sealFiles(3, verb);
    expect(told).toHaveLength(2);
  },
);

test("a segment that could not be read is tried ever more rarely, and merged once it can be", () => {
  const { parts, keeper, merge } = withAbandonedPart();
  const open = spyOn(parts.files, "open").mockImplementation((file) => {
    throw new Unreadable("storage_failed", "the device answers EIO", { members: { file } });
  });
  const tries = () => Array.from({ length: 100 }, merge).filter(Boolean).length;
  expect(tries()).toBeLessThan(8);
  open.mockRestore();
  expect(tries()).toBe(1);
  expect(keeper.deadFiles()).toEqual(["0000000001-0"]);
});
