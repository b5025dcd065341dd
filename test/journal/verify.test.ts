import { expect, test } from "bun:test";
import { mkdtempDisposableSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { verifyFolder } from "../../src/journal/verify.ts";
import { logIndex } from "../../src/quantities.ts";
import { FolderJournal } from "./folder-journal.ts";

test("verify names the saved state that a lost segment held", async () => {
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
  for (const name of readdirSync(segments)) rmSync(join(segments, name));
  expect(verifyFolder(data.path)).toMatchObject({
    damage: [
      { logId: "a/0", detail: "no segment has them" },
      { logId: "a/0", detail: "its saved state at entry 2 is missing or incomplete" },
    ],
  });
}, 60_000);
