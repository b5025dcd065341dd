// Run by ended-runs.test.ts: the process of jobs with one run of the app module in argv[2]. Prints how that ends, and the open files.

import { mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { gzipSync } from "node:zlib";
import type { FromProcess } from "../../src/jobs/messages.ts";
import { systemWorld } from "../../src/world.ts";

const [module, ...steps] = process.argv.slice(2);
const stateFolder = mkdtempSync(join(tmpdir(), "rivulet-ended-"));
const order = (message: object) => process.emit("message", { run: 1, message }, undefined);

/** Time passes only by the further arguments, when the run has logged: so many turns of all timers, or "stop". */
const due = new Set<() => void>();
systemWorld.setTimer = (_, fn) => (due.add(fn), { cancel: () => void due.delete(fn) });
function pass(turns: number): void {
  for (let turn = 0; turn < turns; turn++)
    for (const fn of Array.from(due)) if (due.delete(fn)) fn();
}

function openFiles(): string[] {
  if (process.platform !== "linux") return [];
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)].filter((path) => path.includes(stateFolder));
    } catch {
      return [];
    }
  });
}

process.send = (told: FromProcess): boolean => {
  const type = "run" in told ? told.message.type : "stuckRun" in told ? "stuck" : null;
  if (type === "owns") order({ type, id: 1, owns: false });
  else if (type === "log") {
    for (const step of steps) {
      if (step === "stop") order({ type: "stop" });
      else pass(Number(step));
    }
  } else if (type === "ended" || type === "stuck") {
    const { trace } = ("run" in told ? told.message : told) as { trace: string };
    console.log(JSON.stringify({ type, trace, open: openFiles() }));
    rmSync(stateFolder, { recursive: true });
    process.kill(process.pid, "SIGKILL");
  }
  return true;
};
await import("../../src/jobs/job-process.ts");
const spec = { name: "a", tasks: 1, config: { code: gzipSync(module).toString("base64") } };
const setup = {
  kind: "app",
  url: "http://127.0.0.1:1",
  key: "",
  permissions: { allowDeploy: true },
  task: { spec, index: 0, stateFolder },
};
order({ type: "start", setup, time: null });
