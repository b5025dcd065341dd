// Files that a killed process or a failed job leaves behind.

import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import type { SegmentFiles } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { SegmentReading } from "../../src/journal/segment-reading.ts";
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
  const read = (from: { index: number } | { offset: number }) =>
    new SegmentReading(files, catalogue).read({
      log: 3,
      logId: "orders/0",
      from,
      endIndex: 10,
      maxBytes: 1e6,
      dataOnly: false,
    });
  return { db, keeper, seal, read };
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

test.each(["file", "catalogue row"])(
  "a lost %s does not cost another segment whose head is damaged",
  (lost) => {
    const files = new MemoryFiles();
    const { db, keeper, seal, read } = keeperOf(files);
    seal(1, 3);
    seal(4, 9);
    const [first, second] = files.list();
    files.tear(second);
    if (lost === "file") files.remove([first]);
    else db.exec("DELETE FROM segment WHERE last_idx = 3");
    const { damage } = keeper.open([
      { log: 3, logId: "orders/0", firstIndex: 1, stateIndex: 0, sealedIndex: 9 },
    ]);
    expect(damage.map(({ lastIndex }) => lastIndex)).toEqual(lost === "file" ? [3] : []);
    expect(read({ index: 4 })).toMatchObject({ damage: null, nextIndex: 10 });
  },
);

test.each([2, 8])(
  "offset %d, which a damaged catalogue has lost, fails with a storage fault",
  (offset) => {
    const { db, seal, read } = keeperOf(new MemoryFiles());
    seal(1, 3);
    seal(4, 9);
    db.exec("UPDATE segment SET next_offset = next_offset - 1");
    expect(() => read({ offset })).toThrow(`no segment for offset ${offset}`);
  },
);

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
