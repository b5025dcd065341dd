// The job of a deployed app: a task a shard, in a Worker of the node where src/jobs has placed it.

import { join } from "node:path";
import process from "node:process";
import { Fault } from "../../errors.ts";
import type { Task } from "../../jobs/task.ts";
import { loadApp, type AppConfig } from "./deployed.ts";
import { checkRunnable } from "./run-options.ts";
import { runTask } from "./task.ts";

export async function run(task: Task): Promise<void> {
  const { spec, client, world, stateFolder } = task;
  if (!task.allowDeploy)
    throw new Fault(
      "policy_violation",
      `Cannot run ${spec.name} here: this node was started without --allow-deploy`,
    );
  const { app, settings } = await loadApp(spec.config as AppConfig, {
    path: join(stateFolder, "app.mjs"),
    world,
  });
  const shards = checkRunnable(app, settings);
  if (app.name !== spec.name || shards !== spec.tasks) {
    const detail = `The code was deployed as ${spec.name} with ${spec.tasks} shards, but here it runs ${app.name} with ${shards}`;
    throw new Fault("invalid_request", detail);
  }
  const uncaught = uncaughtSignal();
  await runTask({
    ...settings,
    app: app.name,
    graph: app.graph,
    shard: task.index,
    client,
    world,
    stateFolder,
    signal: AbortSignal.any([task.signal, uncaught]),
    owns: () => task.owns(),
    mayGoOn: async () => (await task.mayGoOn()) && !uncaught.aborted,
    log: (level, message) => task.log(level, message),
    warn: (name, message) => task.warn(name, message),
    report: (report) => task.report({ ...report, revision: spec.revision }),
  });
  uncaught.throwIfAborted();
}

/** Aborts with an error that the app's code has not caught. That would end the Worker at once, and leave the state's file open. */
function uncaughtSignal(): AbortSignal {
  const uncaught = new AbortController();
  // Deno tells `process` by a later listener of this event, also of an error that the app has dealt with there.
  addEventListener("error", (event) => {
    if (event.defaultPrevented && process.listenerCount("uncaughtException") === 1)
      event.stopImmediatePropagation();
  });
  unlessHandled("uncaughtException", (error) => uncaught.abort(error));
  // In a Worker, Bun does not do so by itself.
  unlessHandled("unhandledRejection", (error) => process.emit("uncaughtException", error));
  return uncaught.signal;
}

function unlessHandled(event: string, act: (error: Error) => void): void {
  // First in line: one that was set by once() is no longer counted when it has run.
  process.prependListener(event, (error: Error) => {
    if (process.listenerCount(event) === 1) act(error);
  });
}
