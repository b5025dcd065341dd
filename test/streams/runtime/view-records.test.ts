import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { pack } from "msgpackr";
import { openSqlite } from "../../../src/journal/sqlite.ts";
import { viewRecord } from "../../../src/streams/runtime/view-row.ts";
import { changesIn } from "../../../src/views/changes.ts";
import { Copy, readViewRecord } from "../../../src/views/copy.ts";
import { membersOf } from "../../../src/views/row-members.ts";
import { columnsMax, ViewRows } from "../../../src/views/rows.ts";
import { RowTail } from "../../../src/views/tail.ts";
import type { HeldView } from "../../../src/views/views.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";

test("a row's members are those that JSON.parse() finds", () => {
  const key = fc.string({ unit: fc.constantFrom(...'"\\{}[],: 7é\n'.split("")) });
  const values = fc.anything({ key, values: [key, fc.double(), fc.boolean()], maxDepth: 3 });
  fc.assert(
    fc.property(fc.dictionary(key, values), fc.nat(1), (row, indent) => {
      const json = JSON.stringify(row, null, indent);
      const found = [...membersOf(json)].map(([name, text]) => [name, JSON.parse(text) as unknown]);
      expect(found).toEqual(Object.entries(JSON.parse(json) as object));
    }),
    { numRuns: 500, seed: 1 },
  );
});

test("a forged record of very many values is not built", () => {
  const many = Array.from({ length: 100_000 }, () => []);
  expect(() => readViewRecord({ key: Buffer.from("va\0"), value: pack(["{}", many]) })).toThrow(
    "Cannot read a row",
  );
  const db = openSqlite(":memory:", "rw");
  Copy.prepare(db);
  const copy = new Copy(db, "a");
  copy.begin({ shards: 1, now: 0 });
  const value = Buffer.from(JSON.stringify(many));
  for (const tag of "de")
    expect(() => copy.apply(0, [{ key: Buffer.from(tag), value, offset: 0 }], 1)).toThrow(
      "too large",
    );
  db.close();
});

test("definitions make a bounded number of indexes and columns", () => {
  const db = openSqlite(":memory:", "rw");
  Copy.prepare(db);
  const copy = new Copy(db, "a");
  copy.begin({ shards: 1, now: 0 });
  const names = Array.from({ length: 40 }, (_, at) => `c${at}`);
  const view = {
    columns: names.map((name) => ({ name })),
    indexes: names.map((_, at) => names.slice(at)),
  };
  const define = (count: number) => {
    const value = Buffer.from(
      JSON.stringify(names.slice(0, count).map((name) => ({ name, ...view }))),
    );
    copy.apply(0, [{ key: Buffer.from("d"), value, offset: count }], count + 1);
  };
  define(20);
  const indexes = [...copy.views.values()].flatMap(({ shape }) => shape.indexes.slice(1));
  expect([indexes.length, indexes[0].length]).toEqual([200, 16]);
  expect(() => define(40)).toThrow("1000 columns");
  db.close();
});

test("a row's members are read up to a bound", () => {
  expect([...membersOf(`{${'"a":1,'.repeat(60_000)}"b":1}`)].length).toBe(50_000);
});

test("members with numbers for names do not take the key's column", () => {
  const value = Object.fromEntries(Array.from({ length: columnsMax }, (_, at) => [at, 1]));
  const record = viewRecord({ view: "v", id: "a", row: { key: "a", value, time: 0 } }, undefined);
  const { row } = readViewRecord({ key: Buffer.from(record.key), value: record.value });
  const db = openSqlite(":memory:", "rw");
  const columns = ViewRows.create(db, "v", { name: "v", indexes: [] }).lacking(row!);
  db.close();
  expect(columns.filter(({ key }) => key)).toMatchObject([{ name: "key" }]);
  expect(JSON.parse(row!.json)).toEqual({ key: "a", ...value });
});

test.each([
  ["large rows", { chars: 200_000, rowMs: 0 }, [6, 3]],
  ["a slow condition", { chars: 1, rowMs: 20 }, [2, 2, 2, 2, 1]],
])("a tail of several shards takes several turns for %s", (_name, { chars, rowMs }, counts) => {
  const db = openSqlite(":memory:", "rw");
  const table = ViewRows.create(db, "v", { name: "v", indexes: [], columns: [] });
  const row = { json: "1".repeat(chars) };
  for (let at = 0; at < 9; at++)
    table.apply({ key: Uint8Array.of(at), row, shard: at % 3, offset: at });
  const view = { ...table.shape, db, build: "1", follower: { copy: { offsets: [9, 9, 9] } } };
  const world = new VirtualWorld();
  const tail = new RowTail({ world, filter: () => () => (world.advance(rowMs), true) });
  const events = [];
  do events.push(tail.next(view as unknown as HeldView, 0)!.rows.map(({ id }) => id));
  while (tail.hasMore);
  db.close();
  expect(events.map(({ length }) => length)).toEqual([...counts]);
  expect(new Set(events.flat()).size).toBe(9);
});

test.each([
  ["keys", 200_000, { json: "{}" }],
  ["deleted keys", 200_000, null],
  ["cells", 1, { json: "{}", cells: Array<string>(columnsMax).fill("a".repeat(400)) }],
])("a piece of changes is bounded by its %s too", (_name, keyBytes, row) => {
  const db = openSqlite(":memory:", "rw");
  const columns = Array.from({ length: columnsMax }, (_, at) => ({
    name: `C${at}`,
    type: "text" as const,
    key: false,
  }));
  const table = ViewRows.create(db, "v", { name: "v", indexes: [], columns });
  for (let offset = 0; offset < 5; offset++)
    table.apply({ key: new Uint8Array(keyBytes).fill(offset), row, shard: 0, offset });
  const pieces = [0, 3].map((from) =>
    changesIn(db, table.shape as HeldView, { shard: 0, from, goneFrom: 0, end: 5 }),
  );
  db.close();
  expect(pieces.map(({ changes, next }) => `${changes.length} to ${next}`)).toEqual([
    "3 to 3",
    "2 to 5",
  ]);
});

test("a shard that fills each event of a tail does not keep the others out", () => {
  const db = openSqlite(":memory:", "rw");
  const table = ViewRows.create(db, "v", { name: "v", indexes: [], columns: [] });
  const world = new VirtualWorld();
  const tail = new RowTail({ world, filter: () => () => (world.advance(30), true) });
  const shown = [0, 1, 2, 3].flatMap((offset) => {
    for (const shard of [0, 1])
      table.apply({ key: Uint8Array.of(shard), row: { json: `${shard}` }, shard, offset });
    const copy = { offsets: [offset + 1, offset + 1] };
    const view = { ...table.shape, db, build: "1", follower: { copy } };
    return tail.next(view as unknown as HeldView, 0)!.rows.map(({ json }) => json);
  });
  db.close();
  expect(shown).toEqual(["0", "1", "0", "1"]);
});

test("the ends of all shards are bounded together", () => {
  const db = openSqlite(":memory:", "rw");
  Copy.prepare(db);
  const copy = new Copy(db, "a");
  copy.begin({ shards: 256, now: 0 });
  const end = (length: number) => {
    const offsets = Array.from({ length }, (_, at) => (at % 256 === 0 ? 1e12 : -1));
    const value = Buffer.from(
      JSON.stringify({ time: 1, inputs: { t: { offsets, times: offsets } } }),
    );
    return copy.apply(0, [{ key: Buffer.from("e"), value, offset: 0 }], 1);
  };
  expect(end(10_000)).toBe(true);
  expect(() => end(20_000)).toThrow("too large");
  db.close();
});

test("a tail keeps a row that every shard has deleted and set again, as that of a global table", () => {
  const db = openSqlite(":memory:", "rw");
  const table = ViewRows.create(db, "v", { name: "v", indexes: [], columns: [] });
  const tail = new RowTail({ world: new VirtualWorld(), filter: null });
  const copy = { offsets: [0, 0] };
  const view = { ...table.shape, db, build: "1", follower: { copy } } as unknown as HeldView;
  tail.next(view, 0);
  for (const shard of [1, 0])
    for (const [offset, row] of [null, { json: "1" }].entries())
      table.apply({ key: Uint8Array.of(7), row, shard, offset });
  copy.offsets = [2, 2];
  expect(tail.next(view, 0)!.rows.at(-1)!.json).toBe("1");
  db.close();
});

test("the rows of a global table reach only as far as its slowest shard, which may have written last", () => {
  const db = openSqlite(":memory:", "rw");
  Copy.prepare(db);
  const copy = new Copy(db, "a");
  copy.begin({ shards: 3, now: 0 });
  const ends = [
    { global: { offsets: [7, 0] }, own: { offsets: [4, -1, -1] } },
    { global: { offsets: [5, 2] }, own: { offsets: [-1, 9, -1] } },
  ];
  for (const [shard, inputs] of ends.entries()) {
    const value = Buffer.from(JSON.stringify({ time: 1, inputs }));
    copy.apply(shard, [{ key: Buffer.from("e"), value, offset: 0 }], 1);
  }
  db.close();
  expect(copy.asOf.offsets).toEqual({ global: [5, 0], own: [4, 9, 0] });
});
