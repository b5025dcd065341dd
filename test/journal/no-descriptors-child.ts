// Reads sealed entries while the process has no file descriptor left, and again afterwards. Prints what came of it.

import { closeSync, openSync } from "node:fs";
import { FolderJournal, until } from "./folder-journal.ts";

const rig = new FolderJournal({ fileRowsMax: 20 });
await rig.open();
const logs = [rig.create("a/0"), rig.create("b/0")];
for (const [i, log] of logs.entries()) {
  await rig.append(log, { count: 30 });
  await until(() => rig.journal.metrics()["files_sealed"] > i);
}
// The reader's thread is running, and has not opened the second segment.
await rig.read(logs[0], 1);
const taken: number[] = [];
try {
  for (;;) taken.push(openSync("/dev/null", "r"));
} catch {
  // None is left.
}
const without = await rig.read(logs[1], 1);
for (const fd of taken) closeSync(fd);
const afterwards = (await rig.read(logs[1], 1)).length;
console.log(JSON.stringify({ without, afterwards, damage: rig.journal.state(logs[1]).damage }));
await rig[Symbol.asyncDispose]();
process.exit(0);
