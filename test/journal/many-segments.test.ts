// Each saved state and each cut makes the keeper look for dead files and for a merge. A terabyte is up to 130,000 files.

import { expect, spyOn, test } from "bun:test";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { flatOf } from "./flat-file.ts";
import { MemoryFiles } from "./memory-files.ts";

const openFlat = () => flatOf(new Uint8Array(0));

test("a look for dead files and for a merge does not go through all files", () => {
  const db = openSqlite(":memory:", "rw");
  const parts = { files: new MemoryFiles(), catalogue: catalogueOf(db), openFlat };
  const keeper = new SegmentKeeper(parts);
  keeper.open([]);
  db.exec("INSERT INTO file VALUES ('0000000001-1', 0, 9000000, 9000000, 1)");
  const all = spyOn(db, "all");
  keeper.deadFiles();
  keeper.step("merge", Infinity);
  expect(all.mock.results.flatMap(({ value }) => value)).toEqual([]);
  const plans = all.mock.calls.map(([sql]) => db.get(`EXPLAIN QUERY PLAN ${sql}`)?.at(-1));
  expect(new Set(plans)).toEqual(new Set(["SCAN file USING INDEX file_candidates"]));
});
