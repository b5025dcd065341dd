// libSQL's own reads fail, at the system call: no spy reaches them.

import { afterAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openCatalogue } from "../../src/journal/catalogue.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";

setDefaultTimeout(60_000);

const canTrace = spawnSync("strace", ["true"]).status === 0;
if (!canTrace) console.log("failed reads of libSQL: skipped, strace does not run here");

const root = mkdtempSync(join(tmpdir(), "rivulet-sqlite-eio-"));
afterAll(() => rmSync(root, { recursive: true }));

/** A database whose table is in the file, and whose one row is in the WAL. */
function crashed(name: string): string {
  const path = join(root, name);
  const db = openSqlite(`${path}.first`, "rw");
  db.exec("CREATE TABLE t (a); PRAGMA journal_mode=WAL; INSERT INTO t VALUES (7)");
  for (const suffix of ["", "-wal"]) copyFileSync(`${path}.first${suffix}`, path + suffix);
  db.close();
  return path;
}

/** The value of the expression or the code of its fault, in a process whose `nth` read of the file fails. */
function outcome(
  expression: string,
  { file, nth }: { file: string; nth: number | string },
): string {
  const script = `
    import { openSqlite } from "./sqlite.ts";
    import { openCatalogue, readCatalogue } from "./catalogue.ts";
    import { LibsqlFiles } from "./segment-folder.ts";
    import { writeSegments } from "./segment-job.ts";
    try {
      console.log(String(${expression}));
    } catch ({ code, members }) {
      console.log(members.catalogue ? "made again" : code);
    }`;
  const inject = ["-P", file, "-e", `inject=pread64:error=EIO:when=${nth}`];
  const { stdout, stderr } = spawnSync("strace", [...inject, process.execPath, "-e", script], {
    cwd: join(import.meta.dir, "../../src/journal"),
    encoding: "utf8",
  });
  expect(stderr).toContain("INJECTED");
  return stdout.trim();
}

describe.skipIf(!canTrace)("one read that fails", () => {
  test.each([
    ["the file's header", "", 1],
    ["the WAL's header", "-wal", 1],
    ["a commit in the WAL", "-wal", 2],
    ["a page for the checkpoint", "-wal", 3],
  ])("of %s is told, and costs no row", (_, suffix, nth) => {
    const path = crashed(`${nth}${suffix}.db`);
    const checkpoint = `openSqlite("${path}", "rw").exec("PRAGMA wal_checkpoint(TRUNCATE)")`;
    const told = outcome(checkpoint, { file: path + suffix, nth });
    expect(openSqlite(path, "rw").all("SELECT a FROM t")).toEqual([[7]]);
    expect(told).toBe("storage_damaged");
  });

  test("of the catalogue's header is not taken for damage to records", () => {
    const file = crashed("catalogue.db");
    expect(outcome(`readCatalogue("${file}")`, { file, nth: 1 })).toBe("made again");
  });

  test.each([1, 2, 3, 8])("does not cost the catalogue what it knows: read %d", (nth) => {
    const file = join(root, `known-${nth}.db`);
    openCatalogue(`${file}.first`).enter([{ name: "a", merges: 0, spans: [], states: [] }]);
    openSqlite(`${file}.first`, "rw").exec("PRAGMA wal_checkpoint(TRUNCATE)");
    copyFileSync(`${file}.first`, file);
    expect(outcome(`openCatalogue("${file}").files().length`, { file, nth })).toBe("1");
  });
});

describe.skipIf(!canTrace)("a failed read of a file that is being made is no damage", () => {
  test("the catalogue", () => {
    const file = crashed("anew.db");
    expect(outcome(`openCatalogue("${file}")`, { file, nth: "1+" })).toBe("storage_failed");
  });

  test.each([1, 2])("a segment, read %d", (nth) => {
    const log = `{ log: 1, logId: "a", bytes: 0, blocks: () => [], parts: () => [] }`;
    const job = `writeSegments(new LibsqlFiles("${root}"), { number: 1, merges: 0, logs: [${log}] })`;
    const file = join(root, "0000000001-0.db");
    expect(outcome(`${job}.next()`, { file, nth })).toBe("storage_failed");
    expect(existsSync(file)).toBe(false);
  });
});
