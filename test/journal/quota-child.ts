// A journal under a quota: a small file system of which statfs says that it has ample room. Prints what it went through.

import { mock } from "bun:test";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import * as files from "node:fs/promises";
import { join } from "node:path";

const ample = { ...files, statfs: () => Promise.resolve({ bavail: 1e8, bsize: 4_096 }) };
await mock.module("node:fs/promises", () => ample);
const { FolderJournal, until } = await import("./folder-journal.ts");

const root = process.argv.at(-1)!;
const [others, ballast] = [join(root, "others"), join(root, "journal/ballast")];
writeFileSync(others, new Uint8Array(28 * 2 ** 20));
const rig = new FolderJournal({ freeBytesMin: 192 * 2 ** 20 }, join(root, "journal"));
await rig.open();
const [log, other] = [rig.create("t/0"), rig.create("u/0")];
await rig.append(other, { count: 1, bytes: 10 });

async function fill(): Promise<string> {
  let taken = 0;
  try {
    for (; ; taken++) await rig.append(log, { count: 1, bytes: 50_000 });
  } catch (error) {
    return `${String(error).includes("bytes are free") ? "refused" : "failed"} after ${taken}`;
  }
}

await fill();
await rig.journal.drop(other);
const told = [await fill()];
await rig.restart();
told.push(await fill());
rmSync(others);
await until(() => rig.journal.health().state === "ok");
console.log(JSON.stringify([...told, existsSync(ballast) ? "ballast" : "no ballast"]));
await rig.journal.close();
process.exit(0);
