import { expect, test } from "bun:test";
import { pack } from "msgpackr/pack";
import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync } from "node:fs";
import { existsSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32c } from "../../src/bytes/crc32c.ts";
import type { Fault } from "../../src/errors.ts";
import { controlRow } from "../../src/journal/control-rows.ts";
import { folderStore } from "../../src/journal/folder-store.ts";
import { headerBytes, type LogRow } from "../../src/journal/frame.ts";
import { recover } from "../../src/journal/recovery.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { verifyFolder } from "../../src/journal/verify.ts";
import { walName } from "../../src/journal/wal.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { runArgs } from "../cli/memory-terminal.ts";
import { entriesFrom, flatFile, rowsOf } from "./flat-file.ts";
import { FolderJournal, until } from "./folder-journal.ts";

test("verify names the saved state that a damaged or lost segment held", async () => {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  await using bench = new FolderJournal({ fileRowsMax: 20 }, join(data.path, "journal"));
  const journal = await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 2 });
  const state = { index: logIndex(2), number: 0, last: true, bytes: Uint8Array.of(7) };
  await journal.enqueue({ replica, state });
  await bench.append(replica, { count: 40 });
  await bench.sealed();
  await journal.close();
  expect(verifyFolder(data.path)).toMatchObject({ damage: [] });

  const segments = join(bench.dir, "segments");
  // As after a flipped bit: the head's sum does not cover it.
  const db = openSqlite(join(segments, readdirSync(segments).toSorted()[0]), "rw");
  db.exec("UPDATE state SET span = span + 64");
  db.close();
  expect(verifyFolder(data.path)).toMatchObject({
    damage: [{ detail: "its saved state at entry 2 is missing or incomplete" }],
  });

  for (const name of readdirSync(segments)) rmSync(join(segments, name));
  expect(verifyFolder(data.path)).toMatchObject({
    damage: [
      { logId: "a/0", detail: "no segment has them" },
      { logId: "a/0", detail: "its saved state at entry 2 is missing or incomplete" },
    ],
  });
  expect(await runArgs(["verify", data.path], { writesMax: 1 })).toMatchObject({
    code: 1,
    err: expect.stringContaining("2 damaged"),
  });
}, 60_000);

test("verify reads the copy of a state: a bad one is damage where the state is lost too", async () => {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  await using bench = new FolderJournal({}, join(data.path, "journal"));
  const journal = await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 2 });
  const bytes = Buffer.from("the state");
  await journal.enqueue({ replica, state: { index: logIndex(2), number: 0, last: true, bytes } });
  await journal.stateCopies.keep(replica, 2);
  await bench.append(replica, { count: 1 });
  await journal.close();
  expect(verifyFolder(data.path)).toMatchObject({ damage: [], harmless: [] });

  const flipIn = (file: string): void => {
    const content = readFileSync(join(bench.dir, file));
    content[content.indexOf(bytes)] ^= 1;
    writeFileSync(join(bench.dir, file), content);
  };
  const [copy, flat] = [`state-copy-${replica}-2`, "wal-0000000001"];
  flipIn(copy);
  const harmless = [expect.stringContaining(copy)];
  expect(verifyFolder(data.path)).toMatchObject({ damage: [], harmless });
  flipIn(flat);
  expect(verifyFolder(data.path)).toMatchObject({ damage: [{ file: flat }, { file: copy }] });
}, 60_000);

test("verify names a log that is cut beyond its state, unless it has a copy", async () => {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  await using bench = new FolderJournal({}, join(data.path, "journal"));
  const journal = await bench.open();
  // As a salvage leaves it that breaks off before it has given the state up.
  const reset = { index: logIndex(3), prevTerm: term(1), offset: offset(2) };
  const replica = bench.create("a/0");
  await journal.enqueue({ replica, reset });
  await journal.close();
  const detail = "its saved state at entry 2 or later is lost, and has no copy";
  expect(verifyFolder(data.path)).toMatchObject({ damage: [{ logId: "a/0", detail }] });

  const { stateCopies } = await bench.open();
  await stateCopies.noteLost(replica);
  await stateCopies.giveUp(replica);
  await bench.journal.close();
  expect(verifyFolder(data.path)).toMatchObject({ damage: [] });
});

test.each([
  ["is gone", (file: string) => rmSync(file)],
  ["is empty", (file: string) => writeFileSync(file, "")],
])("verify names the records that a start misses when an older flat file %s", async (_, lose) => {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  await using bench = new FolderJournal({}, join(data.path, "journal"));
  await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 5 });
  await bench.append(replica, { count: 5 });
  await bench.journal.close();
  const older = join(bench.dir, "wal-0000000001");
  await (await bench.open()).close();
  expect(verifyFolder(data.path)).toMatchObject({ damage: [] });

  lose(older);
  const missed = [{ logId: "a/0", index: 1, baseOffset: 0, offsetCount: 5 }];
  expect(verifyFolder(data.path)).toMatchObject({ damage: missed });
  expect((await bench.open()).state(replica).damage).toMatchObject(missed);
});

test("verify reads the last flush where it stood, when a start was cut off in writing it again", async () => {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  await using bench = new FolderJournal({}, join(data.path, "journal"));
  await bench.open();
  await bench.append(bench.create("a/0"), { count: 1, bytes: 8_000 });
  await (await bench.restart()).close();
  truncateSync(join(bench.dir, "wal-0000000002"), 4_096);
  const harmless = ["wal-0000000002 ends in a write that was cut off"];
  expect(verifyFolder(data.path)).toMatchObject({ entries: 1, damage: [], harmless });
});

test.each([
  ["whole", 0],
  ["cut off", 6_000],
])(
  "verify takes a sealed file that is back without the next, its last write %s",
  async (_, cut) => {
    using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
    await using bench = new FolderJournal({ fileRowsMax: 20 }, join(data.path, "journal"));
    await bench.open();
    const replica = bench.create("a/0");
    for (const bytes of [200, 8_000]) await bench.append(replica, { count: 1, bytes });
    await bench.journal.close();
    const first = join(bench.dir, "wal-0000000001");
    truncateSync(first, statSync(first).size - cut);
    const comesBack = readFileSync(first);
    await bench.open();
    await bench.append(replica, { count: 40 });
    await until(() => !existsSync(join(bench.dir, "wal-0000000002")));
    await bench.journal.close();
    writeFileSync(first, comesBack);
    expect(verifyFolder(data.path)).toMatchObject({ damage: [] });
    const journal = await bench.open();
    expect(journal.state(replica).damage).toEqual([]);
    expect(journal.health().detail).not.toContain("are lost");
  },
);

test.each([
  ["its only file is empty", [0, 0]],
  ["its only file is cut off in the checkpoint", [100, 0]],
  ["the older file is gone, and the newest is cut off in the checkpoint", [null, 100, 0]],
  ["the file before a write that was cut off is gone", [Infinity, null, 100, 0]],
])("verify names the file for which a start refuses a journal when %s", async (_, bytesLeft) => {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  await using bench = new FolderJournal({}, join(data.path, "journal"));
  for (let life = 1; life < bytesLeft.length; life++) await (await bench.open()).close();
  mkdirSync(join(bench.dir, "segments"), { recursive: true });
  for (const [i, bytes] of bytesLeft.entries()) {
    const file = join(bench.dir, walName(i + 1));
    if (bytes === null) rmSync(file);
    else writeFileSync(file, readFileSync(file).subarray(0, bytes));
  }
  const report = verifyFolder(data.path);
  const { disk } = folderStore({ dir: bench.dir, slabs: bench.slabs });
  const refusal = await recover(disk, 0).catch((fault: unknown) => fault);
  await disk.close();
  expect(report).toMatchObject({ damage: [{ file: (refusal as Fault).members["file"] }] });
});

function verifyFlat(bytes: Uint8Array) {
  using data = mkdtempDisposableSync(join(tmpdir(), "rivulet-verify-"));
  mkdirSync(join(data.path, "journal"));
  writeFileSync(join(data.path, "journal", "wal-0000000001"), bytes);
  writeFileSync(join(data.path, "journal", "wal-0000000002"), "");
  return verifyFolder(data.path);
}

/** Of an empty log 1: its identity, hard state, start, end and what is sealed. */
function checkpointOf(): LogRow {
  const numbers = [
    [1, "a/0", 1],
    [1, 1, 0],
    [1, 0, 0],
    [0, 0, 0, 0],
    [0, 0, 0],
  ];
  return rowOf("checkpoint", [...numbers, null, [], null, null, []]);
}

function rowOf(kind: "checkpoint" | "log", meta: unknown): LogRow {
  return { log: 1, row: controlRow(kind, { meta: pack(meta) }) };
}

test("the checkpoint that the next tests change is whole", () => {
  const whole = flatFile([[checkpointOf()], rowsOf(1, entriesFrom(1, 2))]);
  expect(verifyFlat(whole)).toMatchObject({ damage: [], entries: 2 });
});

const namesFlatFile = { damage: [{ file: "wal-0000000001" }] };

test.each([
  ["a checkpoint without logs' fields", [rowOf("checkpoint", [1])]],
  ["a log without a name", [checkpointOf(), rowOf("log", [])]],
  ["an entry that does not continue its log", [checkpointOf(), ...rowsOf(1, entriesFrom(5, 5))]],
])("verify names the file with %s, though its sums hold", (_, rows) => {
  expect(verifyFlat(flatFile([rows]))).toMatchObject(namesFlatFile);
});

test("verify names the file with heads that cannot be read, though their sums hold", () => {
  const bytes = Buffer.from(flatFile([[checkpointOf()], rowsOf(1, entriesFrom(1, 1))]));
  const headsBytes = bytes.readUInt32LE(32);
  for (const a of [bytes.subarray(0, headsBytes), bytes.subarray(headsBytes, 2 * headsBytes)]) {
    a.writeUInt32LE(crc32c(a.subarray(headerBytes).fill(0xff)) >>> 0, 48);
    a.writeUInt32LE(crc32c(a.subarray(8, headerBytes)) >>> 0, 4);
  }
  expect(verifyFlat(bytes)).toMatchObject(namesFlatFile);
});
