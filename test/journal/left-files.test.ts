// Files that a killed process or a failed job leaves behind.

import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import { LibsqlFiles, type SegmentFiles } from "../../src/journal/segment-file.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { entriesFrom, flatFile, flatOf, rowsOf } from "./flat-file.ts";
import { MemoryFiles } from "./memory-files.ts";

const canTrace = spawnSync("strace", ["true"]).status === 0;
if (!canTrace) console.log("syncs of a start: skipped, strace does not run here");

function keeperOf(files: SegmentFiles) {
  const db = openSqlite(":memory:", "rw");
  const flat = flatOf(flatFile([rowsOf(3, entriesFrom(1, 9))]));
  const catalogue = catalogueOf(db);
  const keeper = new SegmentKeeper({ files, catalogue, openFlat: () => flat, filesPerMerge: 2 });
  const seal = (firstIndex: number, lastIndex: number): void => {
    const logs = [{ log: 3, logId: "orders/0", firstIndex, lastIndex, states: [] }];
    Array.from(keeper.write({ files: [{ name: "wal", endNumber: 2 }], logs }));
  };
  return { db, keeper, seal };
}

test("a seal or a merge that the catalogue cannot take leaves no file", () => {
  const files = new MemoryFiles();
  const { db, keeper, seal } = keeperOf(files);
  seal(1, 3);
  seal(4, 6);
  const before = files.list();
  db.exec("PRAGMA query_only=ON");
  expect(() => seal(7, 9)).toThrow("readonly");
  expect(() => Array.from(keeper.merge(Infinity))).toThrow("readonly");
  expect(files.list()).toEqual(before);
});

test.skipIf(!canTrace)(
  "a start syncs what may lie in the page cache alone",
  () => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-left-"));
    writeFileSync(join(dir, "flat"), "frames");
    keeperOf(new LibsqlFiles(join(dir, "segments"))).seal(1, 9);
    const child = [process.execPath, join(import.meta.dir, "start-sync-child.ts"), dir];
    const { stderr } = spawnSync("strace", ["-fqy", "-e", "trace=fsync,fdatasync", ...child]);
    rmSync(dir, { recursive: true });
    const wanted = ["flat", "0000000001-0.db", "segments"];
    expect(wanted.filter((name) => stderr.includes(`/${name}>`))).toEqual(wanted);
  },
  60_000,
);
