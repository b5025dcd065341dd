// Files and folders that are taken away under a running journal, or put there by somebody else.

import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync } from "node:fs";
import { renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { readCatalogue } from "../../src/journal/catalogue.ts";
import { FileDisk } from "../../src/journal/file-disk.ts";
import { recover } from "../../src/journal/recovery.ts";
import { Unreadable } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { closeStore } from "../../src/journal/store.ts";
import { walName } from "../../src/journal/wal.ts";
import { openStorage } from "../../src/node/storage.ts";
import type { LocalReplicaId } from "../../src/quantities.ts";
import { systemWorld } from "../../src/world.ts";
import { FolderJournal, until } from "./folder-journal.ts";

const root = mkdtempSync(join(tmpdir(), "rivulet-missing-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function diskIn(name: string) {
  const dir = join(root, name);
  const disk = new FileDisk({ dir, slabs: createSlabPool() });
  await disk.list();
  return { dir, disk, [Symbol.asyncDispose]: () => disk.close() };
}

test("appends to a file that was deleted fail within a second", async () => {
  await using own = await diskIn("deleted");
  const append = { file: "wal", position: 0, pieces: [new Uint8Array(1)], sync: true };
  await own.disk.create("wal");
  await own.disk.append(append);
  rmSync(join(own.dir, "wal"));
  const [end, fault] = [performance.now() + 1_000, { code: "storage_failed" }];
  while (performance.now() <= end) await own.disk.append(append).catch(() => undefined);
  expect(await own.disk.append(append).catch((thrown: unknown) => thrown)).toMatchObject(fault);
}, 30_000);

async function storageIn(dir: string) {
  const opened = await openStorage({ dir }, createSlabPool(), systemWorld);
  if ("heldBy" in opened) throw new Error("expected a lock");
  const { store, lock } = opened;
  await store.disk.list();
  const close = () => closeStore(store).then(() => lock?.release());
  return { disk: store.disk, [Symbol.asyncDispose]: close };
}

test("a node whose lock was deleted writes until another one takes the folder, and no longer", async () => {
  const dir = join(root, "unlocked");
  await using first = await storageIn(dir);
  const append = (position: number) =>
    first.disk.append({ file: "wal", position, pieces: [Uint8Array.of(7)], sync: true });
  await first.disk.create("wal");
  rmSync(join(dir, "lock.db"));
  await append(0);
  await using second = await storageIn(dir);
  for (const write of await Promise.allSettled([append(1), first.disk.create("wal")]))
    expect(write).toMatchObject({ reason: { code: "storage_failed" } });
  expect(await second.disk.read("wal", 0, 2)).toEqual(Uint8Array.of(7));
}, 30_000);

test.each([[["", "-wal", "-shm"]], [[""]]])(
  "a running journal makes its deleted catalogue again: %j",
  async (suffixes) => {
    await using bench = new FolderJournal({ fileRowsMax: 20 });
    const journal = await bench.open();
    const replica = bench.create("a/0");
    await bench.append(replica, { count: 40 });
    await bench.sealed();
    for (const suffix of suffixes) rmSync(join(bench.dir, `catalogue.db${suffix}`));
    expect(await bench.read(replica, 1)).toEqual(["storage_failed"]);
    await until(() => journal.metrics()["compactor_deaths"] === 1);
    const sealedBefore = journal.metrics()["files_sealed"];
    await bench.append(replica, { count: 40 });
    await until(() => journal.metrics()["files_sealed"] > sealedBefore);
    expect(await bench.read(replica, 1)).toEqual(Array.from({ length: 80 }, (_, i) => i + 1));
  },
  30_000,
);

test("a catalogue counts as deleted only where its folder is in sight", () => {
  expect(() => readCatalogue(join(root, "catalogue.db"))).toThrow("it was deleted");
  expect(() => readCatalogue(join(root, "away", "catalogue.db"))).toThrow("Cannot open");
});

test("a file is not gone while its folder is out of sight", async () => {
  await using own = await diskIn("renamed");
  mkdirSync(join(own.dir, "segments"));
  const segments = new LibsqlFiles(join(own.dir, "segments"));
  const read = () => own.disk.read("wal", 0, 1).catch((thrown: unknown) => thrown);
  expect([segments.open("a"), await read()]).toEqual([null, new Uint8Array(0)]);
  renameSync(own.dir, `${own.dir}.away`);
  expect(() => segments.open("a")).toThrow(Unreadable);
  expect(await read()).toMatchObject({ code: "storage_failed" });
}, 30_000);

test("a reader that begins while the segments' folder is out of sight finds no damage", async () => {
  await using bench = new FolderJournal({ fileRowsMax: 20 });
  const journal = await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 40 });
  await bench.sealed();
  const folder = join(bench.dir, "segments");
  renameSync(folder, `${folder}.away`);
  expect(await bench.read(replica, 1)).toEqual(["storage_failed"]);
  renameSync(`${folder}.away`, folder);
  expect(await bench.read(replica, 1)).toHaveLength(40);
  expect(journal.state(replica).damage).toEqual([]);
}, 30_000);

test("a keeper that begins again while the segments' folder is out of sight finds no damage", async () => {
  await using bench = new FolderJournal({ fileRowsMax: 20 });
  const journal = await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 40 });
  await bench.sealed();
  const folder = join(bench.dir, "segments");
  renameSync(folder, `${folder}.away`);
  rmSync(join(bench.dir, "catalogue.db"));
  expect(await bench.read(replica, 1)).toEqual(["storage_failed"]);
  await until(() => existsSync(join(bench.dir, "catalogue.db")));
  expect(existsSync(folder)).toBe(false);
  renameSync(`${folder}.away`, folder);
  const sealedBefore = journal.metrics()["files_sealed"];
  await bench.append(replica, { count: 40 });
  await until(() => journal.metrics()["files_sealed"] > sealedBefore);
  expect(await bench.read(replica, 1)).toHaveLength(80);
  expect(journal.state(replica).damage).toEqual([]);
}, 30_000);

test("the name of a segment that was missing at a start is not given again: it can be put back", async () => {
  await using bench = new FolderJournal({ fileRowsMax: 20 });
  await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 40 });
  await bench.sealed();
  await bench.journal.close();
  const folder = join(bench.dir, "segments");
  renameSync(folder, `${folder}.away`);
  await bench.open();
  await until(() => bench.journal.state(replica).damage.length > 0);
  await bench.restart();
  const other = bench.create("b/0");
  await bench.append(other, { count: 40 });
  await bench.sealed();
  await bench.journal.close();
  for (const name of readdirSync(`${folder}.away`).filter((one) => one.endsWith(".db")))
    renameSync(join(`${folder}.away`, name), join(folder, name));
  await bench.open();
  for (const log of [replica, other]) expect(await bench.read(log, 1)).toHaveLength(40);
}, 30_000);

// `sqlite3 catalogue.db` in the wrong folder makes the first one.
test.each(["catalogue.db", "0000000001-0 copy.db", "._0000000001-0.db"])(
  "%s among the segments costs no record, and stays",
  async (name) => {
    await using bench = new FolderJournal({ fileRowsMax: 20 });
    await bench.open();
    const replica = bench.create("a/0");
    const appendAndSeal = async (): Promise<void> => {
      const before = bench.journal.metrics()["files_sealed"];
      await bench.append(replica, { count: 40 });
      await until(() => bench.journal.metrics()["files_sealed"] > before);
    };
    await appendAndSeal();
    writeFileSync(join(bench.dir, "segments", name), "");
    await bench.restart();
    for (let round = 0; round < 3; round++) await appendAndSeal();
    await bench.restart();
    expect(await bench.read(replica, 1)).toEqual(Array.from({ length: 160 }, (_, i) => i + 1));
    expect(readdirSync(join(bench.dir, "segments"))).toContain(name);
  },
  30_000,
);

test.each(["backup", "202701041200", "0000000NaN-0"])(
  "a segment that an earlier version knew as %s does not spoil the names of later ones",
  async (name) => {
    await using bench = new FolderJournal({ fileRowsMax: 20 });
    await bench.open();
    const appendAndSeal = async (replica: LocalReplicaId): Promise<void> => {
      const before = bench.journal.metrics()["files_sealed"];
      await bench.append(replica, { count: 40 });
      await until(() => bench.journal.metrics()["files_sealed"] > before);
    };
    await appendAndSeal(bench.create("a/0"));
    await bench.journal.close();
    const folder = join(bench.dir, "segments");
    const [first] = new LibsqlFiles(folder).list();
    renameSync(join(folder, `${first}.db`), join(folder, `${name}.db`));
    const db = openSqlite(join(bench.dir, "catalogue.db"), "rw");
    db.run("INSERT INTO missing_file VALUES (?)", [name]);
    db.close();
    await bench.open();
    await bench.restart();
    const replica = bench.create("b/0");
    for (let round = 0; round < 3; round++) await appendAndSeal(replica);
    await bench.restart();
    expect(await bench.read(replica, 1)).toHaveLength(120);
    expect(new LibsqlFiles(folder).list()).not.toContain(first);
  },
  30_000,
);

test.each([
  ["one that waits to be sealed", 1],
  ["the newest", 2],
])("a start deletes nothing where it is not told the size of a file: %s", async (_, number) => {
  await using own = await diskIn(`unmeasured-${number}`);
  const names = [1, 2, 3].map(walName);
  for (const name of names) {
    const path = join(own.dir, name);
    // A link to itself fails as a bad inode does, with ELOOP for EIO.
    if (name === walName(number)) symlinkSync(name, path);
    else writeFileSync(path, name === names[2] ? "" : "frames");
  }
  const fault = await recover(own.disk, 0).catch((thrown: unknown) => thrown);
  expect(readdirSync(own.dir).sort()).toEqual(names);
  expect(fault).toMatchObject({
    code: "storage_failed",
    message: expect.stringContaining(walName(number)),
  });
});
