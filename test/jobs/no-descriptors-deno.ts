// Run on Deno by no-descriptors.test.ts under a low limit of open files: a run has ended, and then too few are left for the next.

import { openSync } from "node:fs";
import { devNull } from "node:os";
import process from "node:process";

const order = (run: number, message: object) =>
  process.emit("message", { run, message }, undefined);
const setup = { kind: "none", url: "http://127.0.0.1:1", key: "", permissions: {}, task: null };

process.send = (told: { run?: number }, sent?: unknown): boolean => {
  if (told.run === 1) {
    try {
      for (;;) openSync(devNull, "r");
    } catch {
      order(2, { type: "start" });
    }
  } else if (told.run === 2) {
    console.log(JSON.stringify(told));
    (sent as (() => void) | undefined)?.();
    process.exit(0);
  }
  return true;
};
await import("../../src/jobs/job-process.ts");
order(1, { type: "start", setup, time: null });
