// What any journal promises on real files that were damaged: seen through its contract alone (journal.ts).

import { describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Fault } from "../../src/errors.ts";
import { FileDisk } from "../../src/journal/file-disk.ts";
import { emptyEntry } from "../../src/journal/lost-entries.ts";
import {
  logIndex,
  offset,
  offsetsSkipped,
  term,
  type LocalReplicaId,
} from "../../src/quantities.ts";
import { FolderJournal, until } from "./folder-journal.ts";
import { readState, writeState, type SavedState } from "./states.ts";

// Real files and Workers on a machine that others use too.
setDefaultTimeout(30_000);

const all = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i);

const stateOf = (index: number): SavedState => ({
  index: logIndex(index),
  bytes: Buffer.alloc(30_000, index),
});

/** Where retention would let the log begin; null: it stays. */
async function startAfter(
  { journal }: FolderJournal,
  replica: LocalReplicaId,
  keep: { readonly timestampMin?: number; readonly bytesMax?: number },
): Promise<number | null> {
  const { timestampMin = null, bytesMax = null } = keep;
  const endIndex = logIndex(journal.state(replica).lastIndex + 1);
  const start = await journal.retentionPoint(replica, { timestampMin, bytesMax }, endIndex);
  return start?.index ?? null;
}

test("one damaged entry harms itself alone, whatever was written and sealed behind it", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 200 });
  await rig.open();
  const [a, b] = [rig.create("a/0"), rig.create("b/0")];
  for (const log of [a, b]) await rig.append(log, { count: 10 });
  await rig.damage("a/0", 5);
  for (let i = 0; i < 10; i++) for (const log of [a, b]) await rig.append(log, { count: 40 });
  for (let start = 0; start < 2; start++) {
    await rig.restart();
    expect(rig.journal.state(b).damage).toEqual([]);
    expect(await rig.read(b, 1)).toEqual(all(1, 410));
    expect(await rig.read(a, 1)).toEqual([1, 2, 3, 4, "storage_damaged"]);
    expect(await rig.read(a, 6)).toEqual(all(6, 410));
    expect(rig.journal.state(a).damage.map(({ index }) => index)).toEqual([logIndex(5)]);
  }
});

test("files beside a damaged entry are cleaned of what is dead", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 150, fileBytesMax: 8_000_000 });
  await rig.open();
  const a = rig.create("a/0");
  for (const count of [150, 1]) await rig.append(a, { count });
  await rig.sealed();
  await rig.damage("a/0", 3);
  // The journal knows of it only once it was read.
  expect(await rig.read(a, 3)).toEqual(["storage_damaged"]);
  const b = rig.create("b/0");
  for (let i = 0; i < 5; i++) {
    await rig.append(a, { count: 5 });
    await rig.append(b, { count: 130, bytes: 10_000 });
    await rig.sealed();
  }
  expect(rig.usedBytes()).toBeGreaterThan(5_000_000);
  const { lastIndex, lastTerm, nextOffset } = rig.journal.state(b);
  const start = { index: logIndex(lastIndex + 1), prevTerm: lastTerm, offset: nextOffset };
  await rig.journal.trim(b, start);
  await until(() => rig.usedBytes() < 3_000_000);
  expect(await rig.read(a, 4)).toEqual(all(4, 176));
});

test("damage ends when the log's start has passed it", async () => {
  await using rig = new FolderJournal();
  await rig.open();
  const log = rig.create("a/0");
  for (const count of [10, 1]) await rig.append(log, { count });
  for (const index of [3, 6]) await rig.damage("a/0", index);
  for (const index of [3, 6]) expect(await rig.read(log, index)).toEqual(["storage_damaged"]);
  await rig.journal.trim(log, { index: logIndex(6), prevTerm: term(1), offset: offset(5) });
  for (let start = 0; start < 2; start++) {
    expect(rig.journal.state(log).damage.map(({ index }) => index)).toEqual([logIndex(6)]);
    await rig.restart();
  }
});

test("what was deleted before a lost entry is not named as lost with it", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 20 });
  await rig.open();
  const replica = rig.create("a/0");
  for (const count of [10, 1]) await rig.append(replica, { count });
  await rig.damage("a/0", 6);
  await rig.journal.trim(replica, { index: logIndex(6), prevTerm: term(1), offset: offset(5) });
  for (const count of [20, 1]) await rig.append(replica, { count });
  await rig.sealed();
  const bounds = { endIndex: logIndex(12), maxBytes: 1, dataOnly: true };
  const read = rig.journal.read({ replica, from: { offset: offset(5) }, ...bounds });
  const refusal = await Promise.resolve(read).catch((error: unknown) => error);
  expect(refusal).toMatchObject({ members: { index: 6, offset: 5, nextOffset: 6 } });
  expect(rig.journal.state(replica).damage).toMatchObject([{ index: 6, lastIndex: 6 }]);
});

test("lost segments are named by the offsets that the log had in them", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 20 });
  await rig.open();
  const replica = rig.create("a/0");
  for (const count of [30, 1]) await rig.append(replica, { count });
  await rig.sealed();
  await rig.journal.trim(replica, { index: logIndex(6), prevTerm: term(1), offset: offset(5) });
  await rig.journal.close();
  for (const name of readdirSync(join(rig.dir, "segments")))
    if (/^\d.*\.db$/.test(name)) rmSync(join(rig.dir, "segments", name));
  const state = (await rig.open()).state(replica);
  await until(() => state.damage.length > 0);
  expect(state.damage).toMatchObject([{ index: 6, lastIndex: 30, baseOffset: 5, offsetCount: 25 }]);
  const bounds = { endIndex: logIndex(32), maxBytes: 1, dataOnly: true };
  const read = rig.journal.read({ replica, from: { offset: offset(5) }, ...bounds });
  const refusal = await Promise.resolve(read).catch((error: unknown) => error);
  expect(refusal).toMatchObject({ members: { offset: 5, nextOffset: 30 } });
});

test("segments without any flat file are not taken for an empty journal", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 20 });
  await rig.open();
  await rig.append(rig.create("a/0"), { count: 30 });
  await rig.sealed();
  await rig.journal.close();
  for (const name of readdirSync(rig.dir)) if (name !== "segments") rmSync(join(rig.dir, name));
  expect(
    await rig.open().then(
      () => "opens",
      (error: unknown) => error,
    ),
  ).toMatchObject({ code: "storage_damaged" });
});

test("a catalogue that cannot be opened for want of descriptors keeps what it alone knows", async () => {
  const child = join(import.meta.dir, "no-descriptors-catalogue-child.ts");
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$1"', process.execPath, child]);
  expect(await new Response(run.stdout).json()).toEqual({
    without: "storage_failed",
    afterwards: ["0000000001-0"],
  });
});

test("a segment that cannot be opened for want of descriptors is not damaged", async () => {
  const child = join(import.meta.dir, "no-descriptors-child.ts");
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$1"', process.execPath, child]);
  expect(await new Response(run.stdout).json()).toEqual({
    without: ["storage_failed"],
    afterwards: 30,
    damage: [],
  });
});

test("a file that cannot be begun for want of descriptors is begun when there are some", async () => {
  const child = join(import.meta.dir, "no-descriptors-roll-child.ts");
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$1"', process.execPath, child]);
  expect(await new Response(run.stdout).json()).toEqual({
    detail: expect.stringContaining("EMFILE"),
    afterwards: 30,
  });
});

test("a sealed file that cannot be deleted goes with the next one", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 20 });
  await rig.open();
  const log = rig.create("a/0");
  const remove = spyOn(FileDisk.prototype, "remove");
  remove.mockRejectedValueOnce(new Fault("storage_failed", "Cannot delete: EIO"));
  await rig.append(log, { count: 20 });
  await until(() => remove.mock.calls.length > 0).finally(() => remove.mockRestore());
  await rig.append(log, { count: 20 });
  await until(() => rig.journal.metrics()["files_sealed"] > 0);
  expect(readdirSync(rig.dir)).not.toContain("wal-0000000001");
});

describe("retention", () => {
  const old = 10;
  const young = 1_000;

  test("by age drops what expired, and nothing from a damaged entry on", async () => {
    await using rig = new FolderJournal({ fileRowsMax: 300 });
    await rig.open();
    const logs = [rig.create("a/0"), rig.create("b/0")];
    for (const log of logs) {
      await rig.append(log, { count: 50, timestamp: old });
      await rig.append(log, { count: 50, timestamp: young });
    }
    const [damaged, whole] = logs;
    await rig.damage("a/0", 40);
    for (const log of logs) await rig.append(log, { count: 300, timestamp: young });
    await rig.restart();
    expect(await rig.read(damaged, 39)).toEqual([39, "storage_damaged"]);
    const keep = { timestampMin: 500 };
    expect(await startAfter(rig, whole, keep)).toBe(51);
    expect(await startAfter(rig, damaged, keep)).toBe(40);
    expect(await startAfter(rig, damaged, { timestampMin: 2_000 })).toBe(40);
  });

  test.each(["flat", "sealed"])(
    "keeps jumps of offsets until a record behind them goes: %s",
    async (where) => {
      await using rig = new FolderJournal({ fileRowsMax: 100 });
      await rig.open();
      const [log, other] = [rig.create("a/0"), rig.create("b/0")];
      await rig.append(log, { count: 5 });
      for (const index of [logIndex(6), logIndex(7)]) {
        const { nextOffset: baseOffset } = rig.journal.state(log);
        const jump = { index, term: term(1), baseOffset, offsetCount: offsetsSkipped, time: 0 };
        await rig.journal.enqueue({ replica: log, entries: [emptyEntry(jump)] });
      }
      expect(await startAfter(rig, log, { timestampMin: 500 })).toBe(6);
      await rig.append(log, { count: 2, timestamp: 1_000 });
      if (where === "sealed") {
        for (const count of [99, 1]) await rig.append(other, { count });
        await rig.sealed();
      }
      expect(await startAfter(rig, log, { timestampMin: 500 })).toBe(6);
      expect(await startAfter(rig, log, { timestampMin: 2_000 })).toBe(10);
    },
  );

  test("keeps a jump also behind short holes, as a mirror writes for its rest and for markers", async () => {
    await using rig = new FolderJournal();
    await rig.open();
    const log = rig.create("a/0");
    await rig.append(log, { count: 5 });
    for (const [at, offsetCount] of [2 ** 31 - 1, 1_000, 1].entries()) {
      const { nextOffset: baseOffset } = rig.journal.state(log);
      const hole = { index: logIndex(6 + at), term: term(1), baseOffset, offsetCount, time: 0 };
      await rig.journal.enqueue({ replica: log, entries: [emptyEntry(hole)] });
    }
    await rig.append(log, { count: 1, timestamp: 1_000 });
    expect(await startAfter(rig, log, { timestampMin: 500 })).toBe(6);
    expect(await startAfter(rig, log, { timestampMin: 2_000 })).toBe(10);
  });

  test("gives back the room of records that were sealed with a jump behind them", async () => {
    await using rig = new FolderJournal({ fileRowsMax: 100 });
    await rig.open();
    const [log, other] = [rig.create("a/0"), rig.create("b/0")];
    await rig.append(log, { count: 50, bytes: 100_000 });
    const [index, baseOffset] = [logIndex(51), offset(50)];
    const jump = { index, term: term(1), baseOffset, offsetCount: offsetsSkipped, time: 0 };
    const hardState = { term: term(1), vote: 1, commit: index };
    await rig.journal.enqueue({ replica: log, entries: [emptyEntry(jump)], hardState });
    for (const count of [99, 1]) await rig.append(other, { count });
    await rig.sealed();
    const keep = { timestampMin: young, bytesMax: null };
    await rig.journal.trim(log, (await rig.journal.retentionPoint(log, keep, logIndex(52)))!);
    await until(() => rig.usedBytes() < 1_000_000);
    await rig.restart();
    expect(await rig.read(log, 51)).toEqual([51]);
  });

  test("by size keeps what was promised, however the bytes are spread", async () => {
    await using rig = new FolderJournal({ fileRowsMax: 300 });
    await rig.open();
    const log = rig.create("a/0");
    await rig.append(log, { count: 100, bytes: 10_000 });
    for (const count of [249, 1]) await rig.append(log, { count, bytes: 100 });
    await rig.sealed();
    const bytesFrom = async (first: number) => {
      const range = { from: { index: logIndex(first) }, endIndex: logIndex(351) };
      const page = await rig.journal.read({
        replica: log,
        ...range,
        maxBytes: 1e9,
        dataOnly: true,
      });
      page.release();
      return page.entries.reduce((sum, { batch }) => sum + (batch?.bytes.length ?? 0), 0);
    };
    for (const bytesMax of [500_000, 30_000, 0]) {
      const start = (await startAfter(rig, log, { bytesMax })) ?? 1;
      expect(await bytesFrom(start)).toBeGreaterThanOrEqual(bytesMax);
    }
    expect(await startAfter(rig, log, { bytesMax: 1 })).toBe(350);
  });
});

test("a state counts with its last part, over files that are full and sealed, and over restarts", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 100 });
  await rig.open();
  const log = rig.create("a/0");
  await rig.append(log, { count: 50 });
  await writeState(rig.journal, stateOf(20), { replica: log }, 5_000);
  expect(await readState(rig.journal, rig.journal.state(log))).toEqual(stateOf(20));
  // The next one is begun; before it is whole, files come and go.
  const first = new Uint8Array(5_000);
  const part = { index: logIndex(40), last: false };
  await rig.journal.enqueue({ replica: log, state: { ...part, number: 0, bytes: first } });
  for (const count of [249, 1]) await rig.append(log, { count });
  await rig.sealed();
  expect((await readState(rig.journal, rig.journal.state(log)))?.index).toBe(logIndex(20));
  await rig.journal.enqueue({
    replica: log,
    state: { ...part, number: 1, last: true, bytes: first },
  });
  await rig.restart();
  expect((await readState(rig.journal, rig.journal.state(log)))?.bytes.length).toBe(10_000);
  // One that a crash or a restart cuts short is dead: the next begins anew.
  await rig.journal.enqueue({
    replica: log,
    state: { index: logIndex(60), number: 0, last: false, bytes: first },
  });
  await rig.restart();
  expect(rig.journal.state(log).snapshotIndex).toBe(logIndex(40));
  await writeState(rig.journal, stateOf(70), { replica: log }, 5_000);
  expect(await readState(rig.journal, rig.journal.state(log))).toEqual(stateOf(70));
  const gone = { index: logIndex(40), number: 0 };
  expect(await rig.journal.readState(log, gone)).toBeNull();
});

test.each([
  [
    "a disk that is full while a new file begins: it goes on with room, and after a restart",
    "small-disk-child.ts",
    { refused: true, lost: 0 },
  ],
  [
    "a quota that the volume does not show: records leave the ballast's room, also after a restart",
    "quota-child.ts",
    ["refused after 0", "refused after 0", "ballast"],
  ],
])(
  "%s",
  async (_, script, told) => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-small-disk-"));
    const child = `${process.execPath} ${join(import.meta.dir, script)} ${dir}`;
    const mounted = `mount -t tmpfs -o size=32m none ${dir} && exec ${child}`;
    const run = Bun.spawn(["unshare", "-rm", "sh", "-c", mounted], {
      stdout: "pipe",
      stderr: "pipe",
    });
    const [out, err] = await Promise.all([
      new Response(run.stdout).text(),
      new Response(run.stderr).text(),
    ]);
    rmSync(dir, { recursive: true, force: true });
    if (out === "" && /unshare|mount/.test(err)) {
      console.log("skipped: this system lets nobody mount a small file system");
      return;
    }
    expect({ err, told: JSON.parse(out) }).toEqual({ err: "", told });
  },
  30_000,
);

test("a log whose sealed entries were all deleted has no size after a restart", async () => {
  await using folder = new FolderJournal({ fileRowsMax: 50 });
  await folder.open();
  const replica = folder.create("a/0");
  await folder.append(replica, { count: 60 });
  await folder.sealed();
  await folder.journal.trim(replica, {
    index: logIndex(61),
    prevTerm: term(1),
    offset: offset(60),
  });
  await until(() => folder.journal.liveBytes(replica) === 0);
  await folder.restart();
  await until(() => folder.journal.liveBytes(replica) === 0);
});
