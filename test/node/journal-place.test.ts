// journal/ and its segments/ on disks of their own.

import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { journalFolder, metadataCopyFile } from "../../src/node/data-folder.ts";
import { setFormerAside } from "../../src/node/former-data.ts";
import { silentLog } from "../../src/node/logs.ts";
import { startNode, type RunningNode } from "../../src/node/node.ts";

let [root, dir] = ["", ""];
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), "rivulet-place-"));
  dir = join(root, "data");
});
afterEach(() => fs.rmSync(root, { recursive: true }));

const folders = ["journal", "journal/segments"];

/** Resolves with its warnings. */
async function startAndStop(): Promise<string> {
  const [http, write] = [{ host: "127.0.0.1", port: 0, loopback: true }, mock()];
  const log = { ...silentLog, write };
  const node = (await startNode({ storage: { dir }, http, log, version: "0.1.0" })) as RunningNode;
  await node.stop({ graceMs: 0 });
  return write.mock.calls.filter(([level]) => level === "warn").join("\n");
}

function moveAndLink(name: string): void {
  fs.mkdirSync(join(dir, name), { recursive: true });
  fs.renameSync(join(dir, name), join(root, "other"));
  fs.symlinkSync(name.replace(/\w+/g, "..") + "/other", join(dir, name));
}

/** As Linux answers. */
function mount(name: string) {
  const rename = fs.renameSync;
  fs.mkdirSync(join(dir, name), { recursive: true });
  return spyOn(fs, "renameSync").mockImplementation((from, to) => {
    if (dirname(String(from)) !== join(dir, name)) return rename(from, to);
    throw Object.assign(new Error("cross-device link"), { code: "EXDEV" });
  });
}

test.each(folders)("a new folder whose %s is a link is refused", async (name) => {
  moveAndLink(name);
  expect(await startAndStop().catch(String)).toContain(`${name} is a symbolic link. Mount or link`);
  expect(fs.readdirSync(dir)).toEqual(["journal"]);
});

test.each(folders)("a new folder whose %s is a mount point is refused", async (name) => {
  using _ = mount(name);
  fs.mkdirSync(join(dir, name, "lost+found"));
  expect(await startAndStop().catch(String)).toContain(`${name} is a mount point. Mount or link`);
});

test.each(folders)(
  "a used folder whose %s is a link starts with a warning, unless that leads nowhere",
  async (name) => {
    expect(await startAndStop()).not.toContain("link");
    moveAndLink(name);
    expect(await startAndStop()).toContain(`${name} is a symbolic link`);
    fs.renameSync(join(root, "other"), join(root, "away"));
    expect(await startAndStop().catch(String)).toContain("is a symbolic link to nothing");
  },
  60_000,
);

test.each(folders)("nothing is set aside where %s is a mount point", (name) => {
  using _ = mount(name);
  for (const file of [metadataCopyFile(dir), join(journalFolder(dir), "wal-0000000001")])
    fs.writeFileSync(file, "");
  expect(() => setFormerAside(dir, 0)).toThrow(`${name} is a mount point. Unmount it`);
  expect(fs.readdirSync(dir).sort()).toEqual(["journal", "metadata-copy"]);
});
