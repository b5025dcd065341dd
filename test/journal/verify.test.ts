import { expect, test } from "bun:test";
import { mkdtempDisposableSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { verifyFolder } from "../../src/journal/verify.ts";
import { logIndex } from "../../src/quantities.ts";
import { runArgs } from "../cli/memory-terminal.ts";
import { FolderJournal } from "./folder-journal.ts";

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
