// The SQL of docs/storage.md answers on a real data folder.

import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { migrate } from "../../src/journal/schema.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { eachBatch } from "../../src/records/batch-layout.ts";
import { FolderJournal } from "./folder-journal.ts";

const page = readFileSync(join(import.meta.dir, "../../docs/storage.md"), "utf8");
const [whichSegments, whatSegment] = [...page.matchAll(/```sql\n([\s\S]*?)```/g)].map(
  ([, sql]) => sql,
);

/** The page's first question, which a node answers that has sealed nothing. */
const [, firstQuery] = /sqlite3 data\/state.db "(SELECT.*)"/.exec(page)!;

test("the SQL of docs/storage.md answers on a real data folder", async () => {
  const data = mkdtempSync(join(tmpdir(), "rivulet-sql-"));
  await using rig = new FolderJournal({ fileRowsMax: 50 }, join(data, "journal"));
  await rig.open();
  const orders = rig.create("8f14/0");
  await rig.append(orders, { count: 200 });
  await rig.sealed();
  const state = openSqlite(join(data, "state.db"), "rw");
  migrate(state, "state");
  state.exec("INSERT INTO topics VALUES ('8f14', 'orders', 1, 1, 0, 0)");

  expect(state.all(firstQuery)).toEqual([["orders", 1]]);

  const [attach, select] = whichSegments.replace("data/", `${data}/`).split(";\n");
  state.exec(attach);
  const found = state.all(select);
  expect(found[0].slice(0, 2)).toEqual(["orders", "8f14/0"]);
  expect(found[0][3]).toBe(0);

  const [file] = readdirSync(join(data, "journal", "segments")).sort();
  const segment = openSqlite(join(data, "journal", "segments", file), "immutable");
  const [[logId, , firstOffset, nextOffset]] = segment.all(whatSegment);
  expect([logId, firstOffset]).toEqual(["8f14/0", 0]);
  const blobs = segment.all("SELECT batches FROM block WHERE span = 1 ORDER BY id");
  const log = Buffer.concat(blobs.map(([batches]) => batches as Uint8Array));
  const batches = [...eachBatch(log)];
  expect(batches.every(({ ok }) => ok)).toBe(true);
  expect(batches).toHaveLength(Number(nextOffset));
  segment.close();
  state.close();
  rmSync(data, { recursive: true, force: true });
});
