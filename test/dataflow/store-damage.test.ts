// A flipped bit in a row of a state file is reported, or changes no answer.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SqliteStore } from "../../src/dataflow/store/sqlite.ts";
import type { Rows } from "../../src/dataflow/store/store.ts";
import { Fault } from "../../src/errors.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import type { Changelog } from "../../src/streams/runtime/changelog.ts";
import { StateFile } from "../../src/streams/runtime/state-file.ts";
import { systemWorld } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const root = mkdtempSync(join(tmpdir(), "rivulet-flips-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const keys = ["k1", "k2", "k3", "k4", "k5", "k6", "k7"];
const reads = keys.flatMap((key) => [
  (rows: Rows<unknown>) => rows.get(key),
  (rows: Rows<unknown>) => rows.range(key, "l"),
]);

function answersOf(path: string): unknown[] {
  const db = openSqlite(path, "rw");
  const answers = reads.map((read) => {
    try {
      return read(new SqliteStore(db).rows("r"));
    } catch (error) {
      return error instanceof Fault ? error.code : error;
    }
  });
  db.close();
  return answers;
}

test("no flip in a row's types, key or value gives a wrong answer", () => {
  const db = openSqlite(join(root, "whole"), "rw");
  const store = new SqliteStore(db);
  for (const key of keys) store.rows("r").set(key, "text");
  store.commit();
  const [right, whole] = [answersOf(db.path), readFileSync(db.path)];
  expect(right).not.toContain("storage_damaged");
  // Every search looks at the middle row first. Rows lie in descending order, each behind two sizes and two types.
  const [first, end] = [whole.indexOf("r\0k4") - 4, whole.indexOf("r\0k3") - 4];
  expect(end).toBeGreaterThan(first);
  for (let at = first; at < end; at++)
    for (const mask of [1, 4, 128]) {
      const path = join(root, `${at}-${mask}`);
      writeFileSync(path, whole.with(at, whole[at] ^ mask));
      const answers = answersOf(path).map((one, n) => (one === "storage_damaged" ? right[n] : one));
      expect(answers, `byte ${at - first}, mask ${mask}`).toEqual(right);
    }
});

test("an older build's file counts as empty, and its rows are dropped", () => {
  const db = openSqlite(":memory:", "rw");
  db.exec("CREATE TABLE state AS SELECT x'72006b' AS key, x'01' AS value");
  expect(new SqliteStore(db).rows("r").get("k")).toBeUndefined();
  expect(db.all("SELECT name FROM sqlite_schema")).toEqual([["checked_state"]]);
});

function write(store: SqliteStore, written: string[]): void {
  for (const one of written) store.rows("r").set(one, "text");
  store.commit();
}

test.each([
  ["k45", "k49"],
  ["k45", "k41"],
  ["k45", "z45"],
])("writes that no read came before do not hide that %s has become %s", (key, damaged) => {
  const db = openSqlite(join(root, "before-" + damaged), "rw");
  write(new SqliteStore(db), ["k0", ...keys, key]);
  const bytes = readFileSync(db.path);
  bytes.write(damaged, bytes.indexOf(key));
  writeFileSync(join(root, damaged), bytes);
  const store = new SqliteStore(openSqlite(join(root, damaged), "rw"));
  store.rows("r");
  expect(() => write(store, ["k44", "k46"])).toThrow("fails its checksum");
});

test("a file whose counts or pointers leave rows out is begun anew when it is opened", () => {
  const db = openSqlite(join(root, "pages"), "rw");
  const all = Array.from({ length: 60 }, (_, n) => String(n).padEnd(200));
  write(new SqliteStore(db), all);
  const whole = readFileSync(db.path);
  const rowsAfterFlip = (at: number, mask: number): number => {
    const path = join(root, `pages-${at}-${mask}`);
    writeFileSync(path, whole.with(at, whole[at] ^ mask));
    const file = new StateFile(path, new VirtualWorld(1));
    file.open();
    const found = all.filter((key) => file.store.rows("r").get(key) !== undefined);
    file.close();
    return found.length;
  };
  expect(rowsAfterFlip(0, 0)).toBe(60);
  // The root's count of cells, its last child, and a leaf's count: each one less.
  const places = [4096 + 4, 4096 + 11, 3 * 4096 + 4];
  expect(places.map((at) => rowsAfterFlip(at, whole[at] ^ (whole[at] - 1)))).toEqual([0, 0, 0]);
});

test("so is a file too large for SQLite's own check, before it reads the changelog", async () => {
  const first = new StateFile(join(root, "large"), systemWorld);
  first.open();
  const all = Array.from({ length: 6_000 }, (_, n) => String(n).padStart(4, "0"));
  write(first.store, [...all, "gone"]);
  first.store.rows("r").set("gone", undefined);
  write(first.store, all);
  openSqlite(join(root, "large"), "ro").exec(`VACUUM INTO '${join(root, "copy")}'`);
  first.close();
  const whole = readFileSync(join(root, "copy"));
  const rowsWith = async (at: number, less: number): Promise<number> => {
    const path = join(root, `large-${at}`);
    writeFileSync(path, whole.with(at, whole[at] - less));
    truncateSync(path, 129 * 1024 * 1024);
    const file = new StateFile(path, systemWorld);
    file.open();
    const changelog = { topicId: "t", read: () => [] } as unknown as Changelog;
    await file.catchUp(changelog, new AbortController().signal);
    const { length } = file.store.rows("r").range("", "z");
    file.close();
    return length;
  };
  expect(await rowsWith(0, 0)).toBe(6_000);
  // As above, and a child that becomes its neighbour, which has as many rows.
  const child = 4096 + whole.readUInt16BE(4096 + 12 + 2 * 5) + 3;
  for (const at of [4096 + 4, 4096 + 11, 5 * 4096 + 4, child])
    expect(await rowsWith(at, 1), `byte ${at}`).toBe(0);
});
