// The child process of a node: it starts a Worker for each run, passes messages on, and ends Workers that hang.
//
// A Worker alone contains only JavaScript: a native crash ends the whole process, and its memory has no limit. That is why
// this is not the node's process. Promise: it ends with its node, after kill -9 too, for no task's code runs in this thread.

import process from "node:process";
import { Worker } from "node:worker_threads";
import { canEndBusyWorkers, endedWorkersLeak } from "../ended-workers.ts";
import { lacksDescriptors } from "../late-load.ts";
import { workerUrl } from "../program-files.ts";
import { systemWorld as world } from "../world.ts";
import { beatMs, lateTrace, stopMs, traceOf } from "./messages.ts";
import type { FromProcess, FromWorker, ToProcess } from "./messages.ts";

/** Counted in beats, not by the clock: a machine that slept has no hanging Workers. */
const silentBeatsMax = 30_000 / beatMs;

const busyTrace =
  "It has kept its thread busy for 30 s without a pause, and was ended. See to its regular expressions, its query or its own code";
const shortageTrace = "Its process has no file descriptors left";

const runs = new Map<number, { readonly worker: Worker; silentBeats: number }>();
let endedRuns = 0;

/** Not exit(), which waits for a Worker in a native call. */
const die = (): void => void process.kill(process.pid, "SIGKILL");
const tell = (message: FromProcess): void => void process.send?.(message);

process.on("disconnect", die);
// These come to the whole process group. The node wants last commits first.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
process.on("message", ({ run, message }: ToProcess) => {
  if (message.type === "start") start(run);
  // Elsewhere one that is late to stop says so itself, which shows that it is not busy.
  if (message.type === "stop" && canEndBusyWorkers)
    world.setTimer(stopMs, () => end(run, lateTrace));
  runs.get(run)?.worker.postMessage(message, []);
});
beat();

function start(run: number): void {
  // A package that one Worker could not find is missing for all later ones too.
  if (lacksDescriptors()) return refuse(run);
  const worker = new Worker(workerUrl("task-worker"));
  const state = { worker, silentBeats: 0 };
  runs.set(run, state);
  worker.on("message", (message: FromWorker) => {
    state.silentBeats = 0;
    if (message.type === "ended") end(run, message.trace);
    else if (message.type !== "beat") tell({ run, message });
  });
  worker.on("error", (error) => end(run, traceOf(error)));
  worker.on("exit", (code) => end(run, `Its Worker has exited with code ${code}`));
}

function refuse(run: number): void {
  const told: FromProcess = { run, message: { type: "ended", trace: shortageTrace } };
  // Only a new process has what ended Workers keep. Where those that run have used it up, that would not help.
  if (endedWorkersLeak && endedRuns > runs.size) process.send?.(told, die);
  else tell(told);
}

function giveUp(run: number, trace: string): void {
  tell({ stuckRun: run, trace });
  world.setTimer(beatMs, die);
}

function end(run: number, trace: string): void {
  const worker = runs.get(run)?.worker;
  if (worker === undefined) return;
  runs.delete(run);
  endedRuns += 1;
  const lastResort = world.setTimer(stopMs, () => giveUp(run, trace));
  void worker.terminate().finally(() => {
    lastResort.cancel();
    tell({ run, message: { type: "ended", trace } });
  });
}

function beat(): void {
  tell({ memoryBytes: process.memoryUsage.rss() });
  for (const [run, state] of runs) {
    if (++state.silentBeats > silentBeatsMax) (canEndBusyWorkers ? end : giveUp)(run, busyTrace);
  }
  world.setTimer(beatMs, beat);
}
