// What the module of a kind of job exports, and what it is given in its Worker.

import type { Client, Fence } from "../../edge/client/client.ts";
import type { World } from "../world.ts";
import type { JobSpec, LogLine } from "./job.ts";

export interface TaskModule {
  /** Runs one task until `signal` is aborted; then it has 5 s for a last commit. When it rejects, or resolves earlier, it
   *  is started anew in a new Worker after a back-off. It must let its thread's timers run at least every 30 s. */
  run(task: Task): Promise<void>;
  /** Answers Jobs.transient(). */
  transient?(question: unknown, context: TaskContext): AsyncIterable<unknown>;
}

export interface TaskContext extends Permissions {
  /** Of this node's door, with the rights of the job's principal. It outlives `signal`, for the last commit. */
  readonly client: Client;
  readonly world: World;
  readonly signal: AbortSignal;
  log(level: LogLine["level"], message: string): void;
}

/** What the operator of this node allows. */
export interface Permissions {
  /** null: none was named. */
  readonly folders: Folders;
  /** --allow-private: names, addresses and networks that may be called though they are not public. */
  readonly allowPrivate: readonly string[];
  /** --allow-deploy: code that came in a spec may run here. */
  readonly allowDeploy: boolean;
}

export interface Folders {
  /** --plugins: code of one's own. */
  readonly plugins: string | null;
  /** --secrets */
  readonly secrets: string | null;
  /** --files: all that connectors may read and write. */
  readonly files: string | null;
}

export interface Task<Config = unknown> extends TaskContext {
  readonly spec: JobSpec<Config>;
  /** From 0, below spec.tasks. */
  readonly index: number;
  /** A folder on this node's disk, of this task alone. It is there, stays over restarts, and goes with the job. */
  readonly stateFolder: string;
  /** Whether the newest placement names this very task on this node; the leader is asked. A task that does not own
   *  itself is being stopped. */
  owns(): Promise<boolean>;
  /** Call it between reading records and using them. True: it owned itself a second before the call, or later. Waits
   *  while nobody can tell; false only once the signal has aborted. Cost: about two owns() a second. */
  mayGoOn(): Promise<boolean>;
  /** Shuts out every earlier owner. Call it before positions are read, and again after producer_fenced or a commit without
   *  an answer: a former owner that slept may have raised it. Rejects unless the task owns() itself. */
  raiseFence(): Promise<Fence>;
  /** Merged into what its status shows: counters, positions. JSON values; cheap, for it is sent once a second. */
  report(values: Readonly<Record<string, unknown>>): void;
  /** Shown in its status until it is taken back by null. */
  warn(name: string, message: string | null): void;
  /** From now on Jobs.ask() is answered so. `signal`: the asker has gone. */
  answer(to: (question: unknown, signal: AbortSignal) => AsyncIterable<unknown>): void;
}
