// A bit flips in an index of the catalogue while the node runs: no log gets another's run, and nothing that lives is forgotten.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Catalogue, catalogueOf, openCatalogue } from "../../src/journal/catalogue.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-indexes-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

// Three logs of one length, as the partitions of a topic may be.
const run = { firstIndex: 1, lastIndex: 51, firstOffset: 0, nextOffset: 40, maxTimestamp: 9 };
const spans = [1, 2, 3].map((id) => ({
  ...run,
  id,
  log: 10 + id,
  logId: `a/${id}`,
  lastTerm: 1,
  bytes: 9,
}));
const head = { name: "0000000001-0", merges: 0, spans, states: [{ span: 2, index: 31, bytes: 9 }] };
const db = openSqlite(join(dir, "whole"), "rw");
catalogueOf(db).enter([head]);
db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
const whole = readFileSync(join(dir, "whole"));
const damaged = "Cannot use catalogue.db";

/** With the lowest bit flipped in the last of these values, as they stand in the index. */
function flipped(index: string, values: readonly number[]): Catalogue {
  const page = Number(db.scalar("SELECT rootpage FROM sqlite_schema WHERE name = ?", [index]));
  const bytes = Buffer.from(whole);
  const at = bytes.indexOf(Buffer.from(values), (page - 1) * Number(db.scalar("PRAGMA page_size")));
  bytes[at + values.length - 1] ^= 1;
  const path = join(dir, values.join());
  writeFileSync(path, bytes);
  return new Catalogue(openSqlite(path, "rw"));
}

test("a look-up by index that leads to another log's run is found out", () => {
  const catalogue = flipped("sqlite_autoindex_segment_1", [12, 51, 2]);
  expect(() => catalogue.checkSpan(catalogue.spanAt(12, 1)!)).toThrow(damaged);
});

test("a look-up by offset that leads to another log's run is found out", () => {
  const catalogue = flipped("segment_by_offset", [12, 40, 2]);
  expect(() => catalogue.checkSpan(catalogue.spanWith(12, 0)!)).toThrow(damaged);
});

test("a state that is old by the index alone is not dropped", () => {
  const catalogue = flipped("sqlite_autoindex_state_1", [12, 31]);
  expect(() => catalogue.drop([{ log: 12, firstIndex: 1, stateIndex: 31 }])).toThrow(damaged);
});

test("a key that is there twice counts as the catalogue's damage, so that it is made again", () => {
  const other = openSqlite(":memory:", "rw");
  const catalogue = catalogueOf(other);
  // Fails as an index does whose flipped key is that of the new row.
  other.exec("CREATE UNIQUE INDEX flipped ON segment (last_idx)");
  expect(() => catalogue.enter([head])).toThrow(damaged);
});

test("a start replaces a catalogue whose header forbids writing", () => {
  const [path, writeVersionAt] = [join(dir, "header"), 18];
  writeFileSync(path, Buffer.from(whole).fill(3, writeVersionAt, writeVersionAt + 1));
  expect(() => openCatalogue(path).enter([head])).not.toThrow();
});

test.each([
  ["keeps", "CREATE INDEX later ON segment (bytes)"],
  ["keeps", "CREATE TABLE later (name text PRIMARY KEY)"],
  ["replaces", "CREATE UNIQUE INDEX later ON file (bytes)"],
  ["replaces", "DROP INDEX log_checked; CREATE INDEX log_checked ON log (number)"],
])("a start %s a catalogue after %s", (outcome, sql) => {
  const other = openSqlite(join(dir, sql), "rw");
  catalogueOf(other).enter([head]);
  other.exec(sql);
  other.close();
  expect(openCatalogue(other.path).files().length).toBe(outcome === "keeps" ? 1 : 0);
});

test("a catalogue that somebody else holds locked is not deleted", () => {
  const path = join(dir, "held");
  writeFileSync(path, whole);
  const other = openSqlite(path, "rw");
  other.exec("BEGIN IMMEDIATE");
  expect(() => openCatalogue(path)).toThrow(expect.objectContaining({ code: "overloaded" }));
  other.exec("ROLLBACK");
  expect(openCatalogue(path).names()).toEqual([head.name]);
}, 60_000);
