// One task on this node, through all of its runs: started, stopped, and started anew after a back-off, for ever.
//
// Promise: at most one run at a time. A task that was in two processes when they died gets one of its own, so that it takes
// nobody along a third time. Left to others: which tasks belong here (local-tasks.ts), whether there is room for that (children.ts).

import { mkdirSync } from "node:fs";
import { Fault } from "../errors.ts";
import { within, type World } from "../world.ts";
import type { Ending, Run, RunEvents } from "./child.ts";
import { fenceIdOf } from "./fence.ts";
import type { JobSpec, LogLine, TaskState, TaskStatus } from "./job.ts";
import type { Launcher } from "./launcher.ts";
import { traceOf } from "./messages.ts";

export interface SupervisorParts {
  readonly world: World;
  readonly launcher: Launcher;
  readonly index: number;
  readonly stateFolder: string;
  /** Settles when the former owner has let go, or has had its time. */
  readonly released: () => Promise<void>;
  readonly owns: (spec: JobSpec) => Promise<boolean>;
  readonly failed: (trace: string) => void;
  /** It was wanted no more, and its last run is over. */
  readonly gone: () => void;
}

const backOffMs = { first: 1_000, max: 300_000 } as const;
/** From so many failures in a row on, its state is "failed": alerts watch for that word. */
const failuresToFail = 5;
/** A run that has lived so long has ended the row of failures, ms. */
const healedMs = 60_000;
/** After a failure a run counts as running only from this age on, or a task that fails at once would often look well; ms. */
const trialMs = 5_000;
const linesMax = 200;

/** From then on it has a process of its own. */
const processDeathsMax = 2;

export class Supervisor {
  readonly lines: LogLine[] = [];
  /** Settles with gone(). */
  readonly done: Promise<void>;
  readonly #parts: SupervisorParts;
  readonly #clientId: string;
  #wanted: JobSpec | null;
  #changed = Promise.withResolvers<null>();
  #started = Promise.withResolvers<null>();
  #run: { readonly run: Run; readonly spec: JobSpec; readonly since: number } | null = null;
  #failures = 0;
  #processDeaths = 0;
  #trace: string | null = null;
  #told: Pick<TaskStatus, "report" | "warnings"> = { report: {}, warnings: [] };

  constructor(parts: SupervisorParts, spec: JobSpec) {
    this.#parts = parts;
    this.#clientId = fenceIdOf({ ...spec, task: parts.index });
    this.#wanted = spec;
    this.done = this.#supervise();
  }

  /** null: it is to leave this node. */
  want(spec: JobSpec | null): void {
    if (spec?.revision === this.#wanted?.revision) return;
    this.#wanted = spec;
    this.restart();
  }

  restart(): void {
    this.#failures = 0;
    this.#trace = null;
    this.#changed.resolve(null);
  }

  status(): Omit<TaskStatus, "nodeId"> {
    const state = this.#state();
    const trace = state === "restarting" || state === "failed" ? this.#trace : null;
    const report = state === "running" ? this.#told.report : withoutLag(this.#told.report);
    return { task: this.#parts.index, state, trace, ...this.#told, report };
  }

  /** It has failed, and no run has lasted since. Unlike its state, this does not flicker with each try. */
  get isFailing(): boolean {
    return this.#trace !== null && this.#livedMs <= healedMs;
  }

  /** The run of the newest spec, which may be just starting. Throws the Fault task_unavailable. */
  async running(): Promise<Run> {
    const isDue = this.#wanted?.target === "running" && this.#trace === null;
    if (isDue && this.#run?.spec !== this.#wanted)
      await within(this.#parts.world, 10_000, this.#started.promise);
    if (this.#run !== null) return this.#run.run;
    const why = this.#trace === null ? "" : `: ${this.#trace.split("\n")[0]}`;
    throw new Fault("task_unavailable", `The task is ${this.#state()}${why}`);
  }

  #state(): TaskState {
    const [spec, run] = [this.#wanted, this.#run];
    if (spec === null) return "unassigned";
    if (spec.target !== "running") return run === null ? spec.target : "running";
    if (this.#trace === null) return run?.spec === spec ? "running" : "unassigned";
    if (this.#failures >= failuresToFail) return this.isFailing ? "failed" : "running";
    return this.#livedMs > trialMs ? "running" : "restarting";
  }

  get #livedMs(): number {
    return this.#run === null ? 0 : this.#parts.world.monotonic() - this.#run.since;
  }

  async #supervise(): Promise<void> {
    await this.#parts.released();
    for (let spec = this.#wanted; spec !== null; spec = this.#wanted) {
      const { promise: changed } = (this.#changed = Promise.withResolvers());
      if (spec.target !== "running") {
        await changed;
        continue;
      }
      const ending = await this.#runOnce(spec, changed).catch((thrown: unknown) => ({
        trace: traceOf(thrown),
        withProcess: false,
      }));
      if (ending !== null) await within(this.#parts.world, this.#noteFailure(ending), changed);
    }
    this.#parts.launcher.forget(this.#clientId);
    this.#parts.gone();
  }

  /** null: it was stopped. */
  async #runOnce(spec: JobSpec, changed: Promise<null>): Promise<Ending | null> {
    const { world, launcher, index, stateFolder, owns } = this.#parts;
    mkdirSync(stateFolder, { recursive: true });
    const run = await launcher.start({
      ...spec,
      clientId: this.#clientId,
      task: { spec, index, stateFolder },
      processName: this.#processDeaths < processDeathsMax ? "tasks" : null,
      told: (message) => this.#hear(message),
      owns: () => owns(spec),
    });
    const since = world.monotonic();
    this.#run = { run, spec, since };
    this.#started.resolve(null);
    this.#started = Promise.withResolvers();
    const ending = await Promise.race([changed, run.ended]);
    if (ending === null) await run.stop();
    if ((await run.ended).isToBlame === true) this.#processDeaths = processDeathsMax;
    this.#run = null;
    this.#told = { report: withoutLag(this.#told.report), warnings: [] };
    if (world.monotonic() - since > healedMs) this.#failures = 0;
    return ending;
  }

  #hear(message: Parameters<RunEvents["told"]>[0]): void {
    if (message.type === "log") return this.#log(message.line);
    const { report, warnings } = this.#told;
    this.#told =
      message.type === "report"
        ? { warnings, report: { ...report, ...message.report } }
        : { report, warnings: message.warnings };
  }

  /** The ms until the next try. */
  #noteFailure({ trace, withProcess }: Ending): number {
    const { world, failed } = this.#parts;
    this.#trace = trace;
    this.#processDeaths += Number(withProcess);
    const ceilingMs = Math.min(backOffMs.first * 2 ** this.#failures++, backOffMs.max);
    const waitMs = ceilingMs * (0.75 + world.random() / 4);
    const message = `${trace.split("\n")[0]}. Next try in ${Math.round(waitMs / 1_000)} s`;
    this.#log({ time: world.now(), level: "error", message });
    failed(message);
    return waitMs;
  }

  #log(line: LogLine): void {
    if (this.lines.push(line) > linesMax) this.lines.shift();
  }
}

/** Counts stay true when a run ends, but the input goes on growing. */
function withoutLag(report: TaskStatus["report"]): TaskStatus["report"] {
  const { lag: _, ...counts } = report;
  return counts;
}
