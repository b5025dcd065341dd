// Blocks read out of a segment's pages are those that SQL gives, whatever their size.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { pageBytes, PageReader } from "../../src/journal/page-reader.ts";
import { storedBlock } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-pages-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test("a block from the pages equals the row of SQL", () => {
  const files = new LibsqlFiles(dir);
  const writer = files.create("a");
  // Around every bound: what fits into a leaf, what goes to one overflow page, to two, to many.
  const around = [0, 2_000, pageBytes, 2 * pageBytes, 3 * pageBytes, 66_000, 500_000];
  const sizes = around.flatMap((size) => Array.from({ length: 45 }, (_, i) => size + 2 * i - 70));
  const numbers = [0, 1, 127, 128, 40_000, 8_000_000, 2 ** 31, 2 ** 40, 2 ** 52, -1];
  for (const [i, size] of sizes.entries()) {
    const n = (k: number): number => numbers[(i + k) % numbers.length];
    const run = { firstIndex: n(0), lastIndex: n(1), firstOffset: n(2), nextOffset: n(3) };
    const entries = new Uint8Array(i % 60).fill(i);
    const batches = new Uint8Array(Math.max(0, size)).fill(i + 1);
    writer.block(
      { ...run, maxTimestamp: n(4), entries, batches },
      { span: n(5), sum: i * 7_919 },
      entries,
    );
  }
  writer.finish({ merges: 0, spans: [] });
  const path = join(dir, "a.db");
  const db = openSqlite(path, "immutable");
  const pages = new PageReader(
    path,
    Number(db.scalar("SELECT rootpage FROM attached.sqlite_schema WHERE name = 'block'")),
  );
  const columns =
    "span, first_idx, last_idx, first_offset, next_offset, max_timestamp, sum, entries, batches";
  for (let id = 1; id <= sizes.length; id++) {
    const wanted = db.get(`SELECT ${columns} FROM block WHERE id = ?`, [id])!;
    const found = storedBlock(id, pages.block(id)!);
    expect(pages.hasOwnPages(id)).toBe(true);
    const { span, firstIndex, lastIndex, firstOffset, nextOffset, maxTimestamp, sum } = found;
    const fields = [span, firstIndex, lastIndex, firstOffset, nextOffset, maxTimestamp, sum];
    expect(fields).toEqual(wanted.slice(0, 7).map(Number));
    expect(Buffer.compare(found.entries, wanted[7] as Uint8Array)).toBe(0);
    expect(Buffer.compare(found.batches, wanted[8] as Uint8Array)).toBe(0);
  }
  expect(pages.block(0)).toBeNull();
  expect(pages.block(sizes.length + 1)).toBeNull();
  pages.close();
  db.close();
});

test("a segment is whole under its second name when the first is removed", () => {
  const files = new LibsqlFiles(dir);
  files.create("first").finish({ merges: 7, spans: [] });
  expect(files.link({ from: "first", to: "second" })).toBe(true);
  files.remove(["first"]);
  expect(files.open("second")!.head().merges).toBe(7);
  files.remove(["second"]);
});
