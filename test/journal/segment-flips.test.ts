// One flipped bit anywhere in a segment: what is read is what was written, or is named as damage. SEEDS=n flips n bits.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { LogEntry } from "../../src/journal/journal.ts";
import { openCatalogue } from "../../src/journal/catalogue.ts";
import { wholeHead } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { pageOf, SegmentReading } from "../../src/journal/segment-reading.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { entriesFrom, flatFile, flatOf, oneEntry, rowsOf } from "./flat-file.ts";

// Real files and Workers on a machine that others use too.
const flips = Number(process.env["SEEDS"] ?? 150);
setDefaultTimeout(Math.max(flips, 150) * 2_000);
const name = { log: 3, logId: "orders/0" };
const other = { log: 4, logId: "clicks/0" };
const dir = mkdtempSync(join(tmpdir(), "rivulet-flips-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const plain = ({ batch, ...rest }: LogEntry): object => ({ ...rest, hash: Bun.hash(batch!.bytes) });

/** One segment in the folder, with these entries and those of another log. */
function sealed(folder: string, all: readonly LogEntry[]) {
  mkdirSync(join(folder, "segments"), { recursive: true });
  const files = new LibsqlFiles(join(folder, "segments"));
  const catalogue = openCatalogue(join(folder, "catalogue.db"));
  const file = flatOf(flatFile([[...rowsOf(4, entriesFrom(1, 40, 900)), ...rowsOf(3, all)]]));
  const keeper = new SegmentKeeper({ files, catalogue, openFlat: () => file });
  keeper.open(
    [name, other].map((log) => ({ ...log, firstIndex: 1, sealedIndex: 0, stateIndex: 0 })),
  );
  const ranges = [
    { ...name, firstIndex: 1, lastIndex: 300, states: [] },
    { ...other, firstIndex: 1, lastIndex: 40, states: [] },
  ];
  for (const _ of keeper.write({ files: [{ name: "wal", endNumber: 2 }], logs: ranges }));
  const path = join(folder, "segments", "0000000001-0.db");
  const whole = readFileSync(path);
  const flipped = (at: number, bit: number): SegmentReading => {
    files.forget(files.list());
    writeFileSync(path, Uint8Array.from(whole).fill(whole[at] ^ (1 << bit), at, at + 1));
    return new SegmentReading(files, catalogue);
  };
  return { path, whole, flipped };
}

test(`${flips} flipped bits are found or harmless`, () => {
  const all = entriesFrom(1, 300, 1_500);
  const { whole, flipped } = sealed(join(dir, "reads"), all);
  const lost: number[] = [];
  for (let flip = 1; flip <= flips; flip++) {
    const at = Math.floor(whole.length * ((flip * 0.618_033_988_7) % 1));
    lost.push(readAround(flipped(at, flip % 8), all, at));
  }
  // Most bits are a record's, and cost that one alone.
  expect(lost.filter((count) => count <= 1).length).toBeGreaterThan(0.9 * flips);
});

/** The last bytes of the first page of a table or an index: there its rows stand. */
function rowBytesOf(path: string, table: string, count: number): number[] {
  const db = openSqlite(path, "immutable");
  const page = db.scalar("SELECT rootpage FROM attached.sqlite_schema WHERE name = ?", [table]);
  const end = Number(page) * Number(db.scalar("PRAGMA attached.page_size"));
  db.close();
  return Array.from({ length: count }, (_, i) => end - count + i);
}

const whole300 = { fromIndex: 1, endIndex: 301 };

test("a flipped bit in the index of times does not mislead a search by time", () => {
  const { path, flipped } = sealed(join(dir, "times"), entriesFrom(1, 300, 1_500));
  for (const at of rowBytesOf(path, "block_by_offset", 100)) {
    const found = flipped(at, 2).find(name, { timestamp: 1_100, ...whole300 });
    expect([at, found!.index <= 110]).toEqual([at, true]);
  }
});

test("no read or search passes over a block whose numbers have a flipped bit", () => {
  const { whole, flipped } = sealed(join(dir, "numbers"), outOfOrder());
  const bounds = { ...name, endIndex: 301, maxBytes: 1, dataOnly: false };
  const [block] = flipped(99, 0).read({ ...bounds, from: { index: 50 } }).blocks;
  const { firstIndex, firstOffset } = block;
  // The row's numbers, and their types, stand before its entries.
  const end = whole.indexOf(block.entries);
  expect(end).toBeGreaterThan(0);
  for (let at = end - 30; at < end; at++) {
    const reading = flipped(at, 7);
    for (const from of [{ index: firstIndex }, { offset: firstOffset }]) {
      const { blocks, damage } = reading.read({ ...bounds, from });
      expect([at, (blocks.at(0) ?? damage!).firstIndex <= firstIndex]).toEqual([at, true]);
    }
    const found = reading.find(name, { timestamp: 10_000, ...whole300 });
    expect([at, found!.index <= 50]).toEqual([at, true]);
  }
});

/** Entries 50 and 250 are young among old ones. */
const outOfOrder = (): LogEntry[] =>
  entriesFrom(1, 300, 1_500).map((entry) =>
    entry.index % 200 === 50
      ? oneEntry({ index: entry.index, bytes: 1_500, maxTimestamp: 0x4a4b })
      : entry,
  );

test("a flipped bit in a block's time, or in its index, lets neither retention nor a search pass a young record", () => {
  const { whole, flipped } = sealed(join(dir, "unordered"), outOfOrder());
  const times = [...whole.keys()].filter((at) => whole[at] === 0x4a && whole[at + 1] === 0x4b);
  expect(times.length).toBeGreaterThanOrEqual(4);
  for (const by of [{ youngerThan: 10_000 }, { timestamp: 10_000 }]) {
    const passed = times.filter(
      (at) => flipped(at, 6).find(name, { ...by, ...whole300 })!.index > 50,
    );
    expect(passed).toEqual([]);
  }
});

test("retention passes no young record though all copies of its time agree on an old one", () => {
  const all = outOfOrder().with(249, oneEntry({ index: 250, bytes: 1_500, maxTimestamp: 30_000 }));
  const { path, whole, flipped } = sealed(join(dir, "all-times"), all);
  const reading = flipped(99, 0);
  const aged = whole.map((byte, at) => (byte === 0x4a && whole[at + 1] === 0x4b ? 0x0a : byte));
  writeFileSync(path, aged);
  expect(reading.find(name, { youngerThan: 10_000, ...whole300 })!.index).toBeLessThanOrEqual(50);
});

test("a young record below the log's start does not hold retention up", () => {
  const { flipped } = sealed(join(dir, "deleted"), outOfOrder());
  for (const fromIndex of [251, 295]) {
    const wanted = { youngerThan: 10_000, fromIndex, endIndex: 301 };
    expect(flipped(99, 0).find(name, wanted)).toBeNull();
  }
});

test("a bit that makes text of no UTF-8 is damage, and does not end the process", () => {
  const folder = join(dir, "text");
  const { whole, flipped } = sealed(folder, entriesFrom(1, 300));
  flipped(whole.indexOf(name.logId), 7);
  expect(wholeHead(new LibsqlFiles(join(folder, "segments")), "0000000001-0")).toBeNull();
});

test("a declared type that is no UTF-8 does not end the process", () => {
  const all = entriesFrom(1, 300);
  const folder = join(dir, "types");
  const { whole, flipped } = sealed(folder, all);
  const files = new LibsqlFiles(join(folder, "segments"));
  const types = [...whole.toString("latin1").matchAll(/(?<=` )(?:integer|text|blob)/g)];
  expect(types.length).toBeGreaterThan(20);
  for (const { index } of types) {
    readAround(flipped(index, 7), all, index);
    wholeHead(files, "0000000001-0");
    files.forget(files.list());
  }
});

test("a part of a state whose type has flipped to text is read", () => {
  const folder = join(dir, "part");
  const part = { span: 1, index: 7, part: 0, last: true, bytes: new Uint8Array(20).fill(0xff) };
  mkdirSync(folder);
  const writer = new LibsqlFiles(folder).create("one");
  writer.part(part, 5);
  writer.finish({ merges: 0, spans: [] });
  const bytes = readFileSync(join(folder, "one.db"));
  // The last of the row's header: before the index and the sum, for 0 and 1 take no room.
  const type = bytes.indexOf(part.bytes) - 3;
  expect(bytes[type]++).toBe(12 + 2 * part.bytes.length);
  writeFileSync(join(folder, "one.db"), bytes);
  expect(new LibsqlFiles(folder).open("one")!.part(1, 7, 0)).toEqual({ ...part, sum: 5 });
});

test("a segment's descriptors are closed at once: verify reads all files in one turn", () => {
  const all = entriesFrom(1, 300);
  const { flipped } = sealed(join(dir, "descriptors"), all);
  readAround(flipped(99, 0), all, 99);
  const before = readdirSync("/dev/fd").length;
  for (let i = 0; i < 20; i++) readAround(flipped(99, 0), all, 99);
  expect(readdirSync("/dev/fd").length).toBeLessThanOrEqual(before);
});

/** Reads all; returns how many entries were named as damage. */
function readAround(reading: SegmentReading, all: readonly LogEntry[], at: number): number {
  let lost = 0;
  for (let index = 1; index <= all.length;) {
    const read = {
      ...name,
      from: { index },
      endIndex: all.length + 1,
      maxBytes: 1e5,
      dataOnly: false,
    };
    const page = pageOf(read, reading.read(read));
    const wanted = all.slice(index - 1, index - 1 + page.entries.length);
    expect([at, page.entries.map(plain)]).toEqual([at, wanted.map(plain)]);
    const next = page.damage === null ? page.nextIndex : page.damage.lastIndex + 1;
    expect(next).toBeGreaterThan(index);
    lost += next - index - page.entries.length;
    index = next;
  }
  return lost;
}
