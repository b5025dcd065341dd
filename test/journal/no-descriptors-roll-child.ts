// Begins the next file while the process has no file descriptor left, and writes again afterwards. Prints what came of it.

import { closeSync, openSync } from "node:fs";
import { FolderJournal, until } from "./folder-journal.ts";

const rig = new FolderJournal({ fileRowsMax: 20 });
await rig.open();
const log = rig.create("a/0");
await rig.append(log, { count: 5 });
const taken: number[] = [];
const takeAll = (): void => {
  try {
    for (;;) taken.push(openSync("/dev/null", "r"));
  } catch {
    // None is left.
  }
};
// Others give some back: the ballast is being written.
const taking = setInterval(takeAll, 1);
takeAll();
await rig.append(log, { count: 15 });
await until(() => rig.journal.healthState !== "ok");
const { detail } = rig.journal.health();
clearInterval(taking);
for (const fd of taken) closeSync(fd);
await until(() => rig.journal.healthState === "ok");
await rig.append(log, { count: 10 });
await rig.restart();
console.log(JSON.stringify({ detail, afterwards: (await rig.read(log, 1)).length }));
await rig[Symbol.asyncDispose]();
process.exit(0);
