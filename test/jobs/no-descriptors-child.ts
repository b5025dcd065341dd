// Run by no-descriptors.test.ts under a low limit of open files: the process of jobs is told to start a task, and has too few left.

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";

process.send = (told: object): boolean => {
  if (!("run" in told)) return true;
  console.log(JSON.stringify(told));
  return process.exit(0);
};
await import("../../src/jobs/job-process.ts");

const taken: number[] = [];
try {
  for (;;) taken.push(openSync(devNull, "r"));
} catch {
  // Enough for a thread, but not for what it loads.
  for (const fd of taken.slice(0, 3)) closeSync(fd);
}
process.emit("message", { run: 1, message: { type: "start" } }, undefined);
