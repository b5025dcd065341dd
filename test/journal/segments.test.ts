// The contract of sealed data (segments.ts) over both forms: libSQL files in Workers, and arrays in memory.

import { afterEach, describe, expect, setDefaultTimeout, test } from "bun:test";
import type { LogEntry } from "../../src/journal/journal.ts";
import type { LogRow } from "../../src/journal/frame.ts";
import type { LivingLog, SealRange, Segments } from "../../src/journal/segments.ts";
import { bytesIn, entriesFrom, flatFile, oneEntry, partRow, rowsOf } from "./flat-file.ts";
import { libsqlBench, simulatedBench, type SegmentsBench } from "./segments-bench.ts";

// Real files and Workers on a machine that others use too.
setDefaultTimeout(30_000);

const orders = { log: 3, logId: "orders/0" };
const clicks = { log: 4, logId: "clicks/0" };
const go = (): Promise<void> => Promise.resolve();
const MB = 1024 * 1024;

const living = (name: typeof orders, sealedIndex: number, firstIndex = 1): LivingLog => ({
  ...name,
  firstIndex,
  sealedIndex,
  stateIndex: 0,
});

const range = (name: typeof orders, firstIndex: number, lastIndex: number): SealRange => ({
  ...name,
  firstIndex,
  lastIndex,
  states: [],
});

const place = (index: number) => ({ index, offset: index - 1 });
const bytes = (n: number) => new Uint8Array(5_000).fill(n);

/** An entry as plain data. */
function plain({ batch, meta, ...rest }: LogEntry): object {
  const hash = batch === null ? null : Bun.hash(batch.bytes);
  return { ...rest, hash, meta: meta === null ? null : [...meta] };
}

/** All entries of the log from an index on, page by page. */
async function readAll(
  segments: Segments,
  name: typeof orders,
  { from = 1, end, maxBytes = MB }: { from?: number; end: number; maxBytes?: number },
): Promise<LogEntry[]> {
  const entries: LogEntry[] = [];
  for (let index = from; index < end;) {
    const bounds = { endIndex: end, maxBytes, dataOnly: false };
    const page = await segments.read({ ...name, from: { index }, ...bounds });
    expect(page.damage).toBeNull();
    expect(page.nextIndex).toBeGreaterThan(index);
    entries.push(...page.entries);
    index = page.nextIndex;
  }
  return entries;
}

let made: SegmentsBench | null = null;
afterEach(async () => {
  await made?.sweep();
  made = null;
});

for (const [form, make] of [
  ["in memory", simulatedBench],
  ["on libSQL", libsqlBench],
] as const)
  describe(`segments ${form}`, () => {
    let job = 0;

    /** A bench whose segments are open and know the two logs. */
    async function opened(): Promise<SegmentsBench> {
      const bench = make();
      made = bench;
      job = 0;
      await bench.segments.open([living(orders, 0), living(clicks, 0)]);
      return bench;
    }

    /** Seals one flat file of these flushes. */
    async function seal(
      bench: SegmentsBench,
      flushes: readonly (readonly LogRow[])[],
      logs: readonly SealRange[],
    ): ReturnType<Segments["write"]> {
      const name = `wal-${++job}`;
      bench.putFlat(name, flatFile(flushes));
      return bench.segments.write({ files: [{ name, endNumber: flushes.length + 1 }], logs }, go);
    }

    test("entries come back as they were written, whatever the pages", async () => {
      const bench = await opened();
      const small = entriesFrom(1, 400, 700);
      const kinds = [
        oneEntry({ index: 401, kind: 1, baseOffset: 400, term: 3 }),
        { ...oneEntry({ index: 402, kind: 2, baseOffset: 400 }), meta: new Uint8Array([1, 2]) },
        oneEntry({ index: 403, baseOffset: 400, offsetCount: 5, bytes: 200_000 }),
        oneEntry({ index: 404, baseOffset: 405, term: 4 }),
      ];
      const all = [...small, ...kinds];
      const other = entriesFrom(1, 50);
      const flushes = [[...rowsOf(3, small), ...rowsOf(4, other)], rowsOf(3, kinds)];
      const sealed = await seal(bench, flushes, [range(orders, 1, 404), range(clicks, 1, 50)]);
      expect(sealed.damage).toEqual([]);
      expect(sealed.logs).toEqual([
        { log: 3, bytes: bytesIn(all) },
        { log: 4, bytes: bytesIn(other) },
      ]);
      for (const maxBytes of [1, 1_000, 100_000, MB]) {
        const read = await readAll(bench.segments, orders, { end: 405, maxBytes });
        expect(read.map(plain)).toEqual(all.map(plain));
      }
      const byOffset = { from: { offset: 402 }, endIndex: 500, maxBytes: MB, dataOnly: true };
      const page = await bench.segments.read({ ...orders, ...byOffset });
      expect(page.entries.map(({ index }) => index)).toEqual([403, 404] as LogEntry["index"][]);
      const read = await readAll(bench.segments, clicks, { end: 51 });
      expect(read.map(plain)).toEqual(other.map(plain));
    });

    test("of two rows with one index the later one is sealed, and only what the range names", async () => {
      const bench = await opened();
      const replaced = oneEntry({ index: 3, term: 2, stamp: 9 });
      const flushes = [
        rowsOf(3, entriesFrom(1, 4)),
        rowsOf(3, [replaced]),
        rowsOf(3, entriesFrom(4, 9)),
      ];
      await seal(bench, flushes, [range(orders, 2, 5)]);
      const read = await readAll(bench.segments, orders, { from: 2, end: 6 });
      const wanted = [...entriesFrom(2, 2), replaced, ...entriesFrom(4, 5)];
      expect(read.map(plain)).toEqual(wanted.map(plain));
      const below = { from: { index: 1 }, endIndex: 6, maxBytes: MB, dataOnly: false };
      const { damage } = await bench.segments.read({ ...orders, ...below });
      expect(damage).toMatchObject({ firstIndex: 1, lastIndex: 1 });
    });

    test("find() tells places by offset, time, age and size", async () => {
      const bench = await opened();
      for (let file = 0; file < 3; file++) {
        const [first, last] = [file * 100 + 1, file * 100 + 100];
        await seal(
          bench,
          [rowsOf(3, entriesFrom(first, last, 1_000))],
          [range(orders, first, last)],
        );
      }
      const { segments } = bench;
      const find = (wanted: Parameters<Segments["find"]>[1]) => segments.find(orders, wanted);
      const all = { fromIndex: 1, endIndex: 301 };
      expect(await find({ timestamp: 1_995, ...all })).toEqual(place(200));
      expect(await find({ timestamp: 1_995, fromIndex: 1, endIndex: 200 })).toBeNull();
      expect(await find({ timestamp: 5, fromIndex: 250, endIndex: 301 })).toEqual(place(250));
      expect(await find({ timestamp: 3_001, ...all })).toBeNull();
      expect(await find({ keptBytes: 200_001, fromIndex: 1, endIndex: 301 })).toEqual(place(1));
      expect(await find({ keptBytes: 200_000, fromIndex: 1, endIndex: 301 })).toEqual(place(101));
      expect(await find({ keptBytes: 200_000, fromIndex: 1, endIndex: 201 })).toEqual(place(1));
      // The caller has counted the second run's end as rows.
      expect(await find({ keptBytes: 100_000, fromIndex: 1, endIndex: 151 })).toEqual(place(1));
      expect(await find({ keptBytes: 0, fromIndex: 1, endIndex: 301 })).toBeNull();
      expect(await find({ youngerThan: 1_500, ...all })).toEqual(place(150));
      expect(await find({ youngerThan: 3_001, ...all })).toBeNull();
    });

    test("parts of a living state go along, and die with a newer one", async () => {
      const bench = await opened();
      const parts = [0, 1, 2].map((number) =>
        partRow(3, { index: 7, number, last: number === 2, bytes: bytes(number) }),
      );
      const old = partRow(3, { index: 2, number: 0, last: true, bytes: bytes(9) });
      const states = [7];
      await seal(bench, [[old, ...parts.slice(0, 2)]], [{ ...range(orders, 8, 7), states }]);
      await seal(bench, [parts.slice(2)], [{ ...range(orders, 8, 7), states }]);
      const read = (part: number) => bench.segments.readPart(orders, { index: 7, part });
      for (const part of [0, 1, 2])
        expect(await read(part)).toEqual({ bytes: bytes(part), last: part === 2 });
      expect(await read(3)).toBeNull();
      expect(await bench.segments.readPart(orders, { index: 2, part: 0 })).toBeNull();
      expect(bench.files()).toHaveLength(2);
      await bench.segments.drop([{ log: 3, firstIndex: 8, stateIndex: 8 }]);
      expect(await read(0)).toBeNull();
      expect(bench.files()).toEqual([]);
    });

    test("a state that begins anew leaves the whole one that came between its tries", async () => {
      const bench = await opened();
      const first = (index: number, n: number) =>
        partRow(3, { index, number: 0, last: index === 5, bytes: bytes(n) });
      const flushes = [[first(7, 1)], [first(5, 2)], [first(7, 3)]];
      await seal(bench, flushes, [{ ...range(orders, 8, 7), states: [5, 7] }]);
      const read = (index: number) => bench.segments.readPart(orders, { index, part: 0 });
      expect(await read(5)).toEqual({ bytes: bytes(2), last: true });
      expect(await read(7)).toEqual({ bytes: bytes(3), last: false });
    });

    test("dead runs free their files, and a log with much data has one of its own", async () => {
      const bench = await opened();
      const large = entriesFrom(1, 9, MB);
      const flushes = [rowsOf(3, large), rowsOf(4, entriesFrom(1, 10))];
      await seal(bench, flushes, [range(orders, 1, 9), range(clicks, 1, 10)]);
      expect(bench.files()).toEqual(["0000000001-0", "0000000001-1"]);
      const left = await bench.segments.drop([{ log: 3, firstIndex: 5, stateIndex: 0 }]);
      expect(left).toEqual([{ log: 3, bytes: bytesIn(large) }]);
      await bench.segments.drop([{ log: 3, firstIndex: 10, stateIndex: 0 }]);
      expect(bench.files()).toEqual(["0000000001-0"]);
      await bench.segments.drop([{ log: 4, firstIndex: Infinity, stateIndex: 0 }]);
      expect(bench.files()).toEqual([]);
    });

    test("16 shared files become one, with the same entries", async () => {
      const bench = await opened();
      for (let file = 0; file < 16; file++) {
        const [first, last] = [file * 10 + 1, file * 10 + 10];
        const rows = [
          ...rowsOf(3, entriesFrom(first, last, 3_000)),
          ...rowsOf(4, entriesFrom(first, last)),
        ];
        // Twice, as where a node stopped between a segment and the deletion of its flat file. The later one counts.
        if (file === 2 || file === 3)
          rows.push(partRow(3, { index: 7, number: 0, last: true, bytes: bytes(file - 2) }));
        const logs = [{ ...range(orders, first, last), states: [7] }, range(clicks, first, last)];
        await seal(bench, [rows], logs);
        expect(await bench.segments.merge(MB, go)).toBe(file === 15);
      }
      expect(bench.files()).toEqual(["0000000017-0"]);
      const state = await bench.segments.readPart(orders, { index: 7, part: 0 });
      expect(state).toEqual({ bytes: bytes(1), last: true });
      const read = await readAll(bench.segments, orders, { end: 161 });
      expect(read.map(plain)).toEqual(entriesFrom(1, 160, 3_000).map(plain));
      expect(await bench.segments.merge(MB, go)).toBe(false);
    });

    test("a file that is mostly dead is written anew", async () => {
      const bench = await opened();
      const rows = [
        ...rowsOf(3, entriesFrom(1, 200, 10_000)),
        ...rowsOf(4, entriesFrom(1, 100, 5_000)),
      ];
      await seal(bench, [rows], [range(orders, 1, 200), range(clicks, 1, 100)]);
      expect(await bench.segments.merge(MB, go)).toBe(false);
      await bench.segments.drop([{ log: 3, firstIndex: Infinity, stateIndex: 0 }]);
      expect(await bench.segments.merge(MB, go)).toBe(true);
      expect(bench.files()).toEqual(["0000000002-0"]);
      const read = await readAll(bench.segments, clicks, { end: 101 });
      expect(read.map(plain)).toEqual(entriesFrom(1, 100, 5_000).map(plain));
    });

    test("a mostly dead file that has no room holds up no later one", async () => {
      const bench = await opened();
      for (const [i, size] of [100_000, 1_000].entries()) {
        const index = i + 1;
        const rows = [
          ...rowsOf(3, entriesFrom(index, index, 300_000)),
          ...rowsOf(4, entriesFrom(index, index, size)),
        ];
        await seal(bench, [rows], [range(orders, index, index), range(clicks, index, index)]);
      }
      await bench.segments.drop([{ log: 3, firstIndex: Infinity, stateIndex: 0 }]);
      expect(await bench.segments.merge(50_000, go)).toBe(true);
      expect(bench.files()).toEqual(["0000000001-0", "0000000003-0"]);
      expect(await readAll(bench.segments, clicks, { end: 3 })).toHaveLength(2);
    });

    test("a start finds what was sealed, with the catalogue or without", async () => {
      const bench = await opened();
      await seal(bench, [rowsOf(3, entriesFrom(1, 50))], [range(orders, 1, 50)]);
      await seal(bench, [rowsOf(3, entriesFrom(51, 60))], [range(orders, 51, 60)]);
      for (const broken of [undefined, "catalogue"]) {
        await bench.restart((folder) => broken !== undefined && folder.loseCatalogue());
        const found = await bench.segments.open([living(orders, 60)]);
        expect(found).toEqual({
          bytes: [{ log: 3, bytes: bytesIn(entriesFrom(1, 60)) }],
          lastIndexes: new Map([[3, 60]]),
          damage: [],
          setAside: [],
        });
        const read = await readAll(bench.segments, orders, { end: 61 });
        expect(read.map(plain)).toEqual(entriesFrom(1, 60).map(plain));
      }
    });

    test("a file that was never finished goes at a start, and its range may be sealed again", async () => {
      const bench = await opened();
      await seal(bench, [rowsOf(3, entriesFrom(1, 50))], [range(orders, 1, 50)]);
      const again = [rowsOf(3, entriesFrom(51, 60))];
      await seal(bench, again, [range(orders, 51, 60)]);
      await bench.restart((folder) => {
        folder.tear("0000000002-0");
        folder.loseCatalogue();
      });
      expect((await bench.segments.open([living(orders, 50)])).damage).toEqual([]);
      expect(bench.files()).toEqual(["0000000001-0"]);
      await seal(bench, again, [range(orders, 51, 60)]);
      expect(await readAll(bench.segments, orders, { end: 61 })).toHaveLength(60);
    });

    test("where two files hold the same entries, the later job counts", async () => {
      const bench = await opened();
      const flushes = [rowsOf(3, entriesFrom(1, 100))];
      for (const [first, last] of [
        [1, 100],
        [1, 70],
        [60, 80],
      ] as const)
        await seal(bench, flushes, [range(orders, first, last)]);
      const read = await readAll(bench.segments, orders, { end: 101, maxBytes: 500 });
      expect(read.map(plain)).toEqual(entriesFrom(1, 100).map(plain));
      await bench.segments.drop([{ log: 3, firstIndex: 81, stateIndex: 0 }]);
      expect(bench.files()).toEqual(["0000000001-0"]);
    });

    test("retention by size counts the true bytes of a span that a later job has divided", async () => {
      const bench = await opened();
      const flushes = [rowsOf(3, [...entriesFrom(1, 10, 10_000), ...entriesFrom(11, 100, 100)])];
      await seal(bench, flushes, [range(orders, 1, 100)]);
      await seal(bench, flushes, [range(orders, 20, 20)]);
      const wanted = { keptBytes: 20_000, fromIndex: 1, endIndex: 101 };
      expect((await bench.segments.find(orders, wanted))!.index).toBeLessThan(10);
    });

    test("a missing file is named with what it held; nothing is deleted for it", async () => {
      const bench = await opened();
      for (const [first, last] of [
        [1, 10],
        [11, 20],
        [21, 30],
      ] as const)
        await seal(bench, [rowsOf(3, entriesFrom(first, last))], [range(orders, first, last)]);
      await bench.restart((folder) => {
        folder.lose("0000000002-0");
        folder.tear("0000000003-0");
        folder.loseCatalogue();
      });
      const { damage } = await bench.segments.open([living(orders, 30)]);
      const file = "0000000003-0";
      const hole = { ...orders, file, firstIndex: 11, lastIndex: 30, firstOffset: 10 };
      expect(damage).toMatchObject([hole]);
      expect(bench.files()).toEqual(["0000000001-0", file]);
      const bounds = { endIndex: 31, maxBytes: MB, dataOnly: false };
      const page = await bench.segments.read({ ...orders, from: { index: 5 }, ...bounds });
      expect(page).toMatchObject({ nextIndex: 11, damage: null });
      const missing = await bench.segments.read({ ...orders, from: { index: 11 }, ...bounds });
      expect(missing).toMatchObject({ entries: [], damage: { firstIndex: 11, lastIndex: 30 } });
    });

    test("a flipped bit costs one entry; all others are served", async () => {
      const bench = await opened();
      const all = entriesFrom(1, 300, 1_000);
      await seal(bench, [rowsOf(3, all)], [range(orders, 1, 300)]);
      await bench.restart((folder) => folder.flip("0000000001-0", 3));
      await bench.segments.open([living(orders, 300)]);
      const bounds = { endIndex: 301, maxBytes: MB, dataOnly: false };
      const before = await bench.segments.read({ ...orders, from: { index: 1 }, ...bounds });
      const lost = before.nextIndex;
      expect(before.damage).toMatchObject({
        ...orders,
        file: "0000000001-0",
        firstIndex: lost,
        lastIndex: lost,
        firstOffset: lost - 1,
        nextOffset: lost,
      });
      expect(before.entries.map(plain)).toEqual(all.slice(0, lost - 1).map(plain));
      const behind = await readAll(bench.segments, orders, { from: lost + 1, end: 301 });
      expect(behind.map(plain)).toEqual(all.slice(lost).map(plain));
    });
  });
