// A power cut may take a new name that its folder has not synced, with all that was synced below it.

import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { readFileSync, realpathSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { scratchFolder } from "../connect/rest.ts";

const canTrace = spawnSync("strace", ["true"]).status === 0;
if (!canTrace) console.log("syncs of new folders: skipped, strace does not run here");

const source = (path: string): string => JSON.stringify(join(import.meta.dirname, "../..", path));

/** Runs the script in a new folder. Of each folder and `.out` file that it makes there: whether the name was synced "first", before
 *  anything at or below it, "later" or "never". */
function namesMadeBy(script: string): Record<string, string> {
  using folder = scratchFolder();
  const root = realpathSync(folder.path);
  const trace = join(root, "trace");
  const strace = ["-fyz", "-e", "trace=/^(mkdir|mkdirat|openat|fsync|fdatasync)$", "-o", trace];
  const program = `const root = ${JSON.stringify(root)}; ${script}; process.exit(0);`;
  const run = spawnSync("strace", [...strace, process.execPath, "-e", program]);
  expect(run.status, String(run.stderr)).toBe(0);
  const lines = readFileSync(trace, "utf8").split("\n");
  const synced = lines.map((line) => /sync\(\d+<(.*)>/.exec(line)?.[1] ?? "");
  return Object.fromEntries(
    lines.flatMap((line, at) => {
      const path = /mkdir|\.out".*O_CREAT/.test(line) ? /"(.*)"/.exec(line)![1] : "";
      if (!path.startsWith(root)) return [];
      const next = synced.slice(at).find((one) => one === dirname(path) || one.startsWith(path));
      const otherwise = synced.includes(dirname(path), at) ? "later" : "never";
      return [[relative(root, path), next === dirname(path) ? "first" : otherwise]];
    }),
  );
}

test.if(canTrace)("a first start syncs the name of each folder before what is in it", () => {
  const names = namesMadeBy(`
    const { startNodeProcess } = await import(${source("test/durability/node-process.ts")});
    await (await startNodeProcess({ data: root + "/a/data" })).stop()`);
  expect(names).toMatchObject({ a: "first", "a/data": "first", "a/data/journal": "first" });
  expect(new Set(Object.values(names))).toEqual(new Set(["first"]));
});

test.if(canTrace)("the file sink syncs the name of its file before the lines", () => {
  const names = namesMadeBy(`
    const { fileSink } = await import(${source("src/connect/connectors/file.ts")});
    const { writeSink } = await import(${source("src/connect/harness.ts")});
    await writeSink(fileSink, { file: root + "/a/lines.out" }, [{ topic: "t", value: "x" }])`);
  expect(names).toEqual({ a: "first", "a/lines.out": "first" });
});

test.if(canTrace)("a first backup syncs the name of its folder", () => {
  const names = namesMadeBy(`
    const { FolderStore } = await import(${source("src/backup/folder-store.ts")});
    await new FolderStore(root + "/a/backups").create("key", new Uint8Array(1))`);
  expect(names).toEqual({ a: "later", "a/backups": "later" });
});

test.if(canTrace)("the folder that a journal is set aside in has its name synced before", () => {
  const names = namesMadeBy(`
    const { setFormerAside } = await import(${source("src/node/former-data.ts")});
    await Bun.write(root + "/journal/wal-0000000001", "x");
    setFormerAside(root, 0)`);
  expect(names).toMatchObject({
    "set-aside": "first",
    "set-aside/1970-01-01T00-00-00-000Z": "first",
  });
});

test.if(canTrace)("and that of a folder which somebody has made for it", () => {
  const names = namesMadeBy(`
    const { FolderStore } = await import(${source("src/backup/folder-store.ts")});
    (await import("node:fs")).mkdirSync(root + "/backups");
    await new FolderStore(root + "/backups").create("key", new Uint8Array(1))`);
  expect(names).toEqual({ backups: "later" });
});
