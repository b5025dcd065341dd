// Files that a killed process or a failed job leaves behind.

import { expect, spyOn, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import { neverCleaned } from "../../src/journal/cleaning/cleaned.ts";
import type { SegmentFiles } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { SegmentReading } from "../../src/journal/segment-reading.ts";
import { SegmentStore } from "../../src/journal/segments.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { walName } from "../../src/journal/wal.ts";
import { localPort } from "../../src/journal/worker-port.ts";
import { logIndex, term } from "../../src/quantities.ts";
import { KeyedLog } from "../compaction/keyed-log.ts";
import { entriesFrom, flatFile, flatOf, rowsOf } from "./flat-file.ts";
import { MemoryFiles } from "./memory-files.ts";
import { readState, writeState } from "./states.ts";

const canTrace = spawnSync("strace", ["true"]).status === 0;
if (!canTrace) console.log("syncs of a start: skipped, strace does not run here");

function keeperOf(files: SegmentFiles, entries = entriesFrom(1, 9)) {
  const db = openSqlite(":memory:", "rw");
  const flat = flatOf(flatFile([rowsOf(3, entries)]));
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

test("a pass that fails between two steps leaves no half-made file", async () => {
  const files = new MemoryFiles();
  const { keeper, seal } = keeperOf(files, entriesFrom(1, 1, 5_000_000));
  const store = new SegmentStore({
    keeper: () => localPort(keeper),
    reader: () => expect.unreachable(),
  });
  await store.open([]);
  seal(1, 1);
  const before = files.list();
  spyOn(keeper, "deadFiles").mockImplementation(() => {
    if (files.list().length > before.length) throw new Error("the catalogue is busy");
    return [];
  });
  const log = { log: 3, logId: "orders/0", start: { index: 1, offset: 0 }, cleaned: neverCleaned };
  const ends = { endIndex: 2, markersEndIndex: 2, expiredOffset: 0 };
  const job = { ...log, ...ends, keys: { bytesMax: 1e5, seed: 1 }, fileBytes: 1e7 };
  const fault = await store.clean(job, () => Promise.resolve()).catch((thrown: unknown) => thrown);
  expect(fault).toMatchObject({ message: "the catalogue is busy" });
  expect(files.list()).toEqual(before);
}, 30_000);

test("a merge goes on when other files have taken its handle between two steps", () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-left-"));
  const files = new LibsqlFiles(dir);
  const { keeper, seal } = keeperOf(files, entriesFrom(1, 7, 1_000_000));
  seal(1, 6);
  seal(7, 7);
  const sources = files.list();
  const merging = keeper.merge(Infinity);
  expect(merging.next().done).toBe(false);
  files.forget(sources);
  Array.from(merging);
  const dead = keeper.deadFiles();
  files.forget(files.list());
  rmSync(dir, { recursive: true });
  expect(dead).toEqual(sources);
}, 30_000);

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
    mkdirSync(join(dir, "segments"));
    keeperOf(new LibsqlFiles(join(dir, "segments"))).seal(1, 9);
    const child = [process.execPath, join(import.meta.dir, "start-sync-child.ts"), dir];
    const { stderr } = spawnSync("strace", ["-fqy", "-e", "trace=fsync,fdatasync", ...child]);
    rmSync(dir, { recursive: true });
    const wanted = ["flat", "0000000001-0.db", "segments"];
    expect(wanted.filter((name) => stderr.includes(`/${name}>`))).toEqual(wanted);
  },
  60_000,
);

test("a deleted flat file that a power cut brings back gives no part to a state that was begun anew", () => {
  const log = new KeyedLog();
  const [{ replica }, index] = [log, logIndex(1)];
  const givenUp = { index, number: 0, last: false, bytes: Uint8Array.of(9) };
  log.wait(log.journal.enqueue({ replica, state: givenUp }));
  const first = log.store.disk.files.get(walName(1))!;
  log.crash();
  const state = { index, bytes: Buffer.of(1, 2) };
  log.wait(writeState(log.journal, state, { replica }, 1));
  // A start writes the last flush again.
  log.wait(log.journal.enqueue({ replica, hardState: { ...log.state.hardState, vote: 1 } }));
  log.crash();
  log.time.run(3_000);
  log.crash(async ({ disk }) => {
    disk.files.set(walName(1), first);
    await disk.remove([walName(2)]);
  });
  expect(log.wait(readState(log.journal, log.state))).toEqual(state);
  log.time.run(3_000);
  expect(log.store.disk.files.has(walName(1))).toBe(false);
  expect(log.wait(readState(log.journal, log.state))).toEqual(state);
});

test("a flat file is sealed though it has lost the first part of a state that was begun anew in it", () => {
  const log = new KeyedLog();
  const [{ replica, journal }, index] = [log, logIndex(1)];
  for (const number of [0, 1, 0, 1, 2]) {
    const state = { index, number, last: number === 2, bytes: Uint8Array.of(number) };
    log.wait(journal.enqueue({ replica, state }));
  }
  log.store.flushes().at(-3)!.garble();
  for (let next = 2; journal.metrics()["files"] === 1; next++)
    log.wait(journal.enqueue({ replica, hardState: { ...log.state.hardState, term: term(next) } }));
  log.time.run(3_000);
  expect(journal.health().detail).toBe("");
  expect(log.store.disk.files.has(walName(1))).toBe(false);
  expect(() => log.wait(readState(journal, log.state))).toThrow("part 0 is damaged");
});
