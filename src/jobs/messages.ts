// What a node, its child process and the Workers in it tell each other. All of it is JSON.
//
//   node (child.ts) <-- the process's channel --> job-process.ts <-- postMessage --> task-worker.ts, one a run

import { Fault, type Code, type SideEffects } from "../errors.ts";
import type { JobSpec, LogLine } from "./job.ts";
import type { JobKind } from "./kinds.ts";
import type { Permissions } from "./task.ts";

/** Of calls between nodes. */
export const jobVerb = "job";

/** How often a Worker and the process say that they live, ms. */
export const beatMs = 2_000;
/** From the wish to stop until a Worker is ended by force, ms. */
export const stopMs = 5_000;
export const lateTrace = "It did not stop in time";
/** Of a question or an answer as JSON. */
export const messageCharsMax = 4 * 1024 * 1024;

export interface WorkerSetup {
  readonly kind: JobKind;
  readonly url: string;
  readonly key: string;
  readonly permissions: Permissions;
  /** null: it answers one question, and is no task. */
  readonly task: {
    readonly spec: JobSpec;
    readonly index: number;
    readonly stateFolder: string;
  } | null;
}

export type ToWorker =
  | { readonly type: "start"; readonly setup: WorkerSetup; readonly time: number | null }
  /** At each beat: the node's time; null: it is that of the machine's clock. */
  | { readonly type: "time"; readonly time: number | null }
  | { readonly type: "stop" }
  /** Asks for the next answer; the first of its id has the question. */
  | { readonly type: "next"; readonly id: number; readonly question?: unknown }
  | { readonly type: "leave"; readonly id: number }
  | { readonly type: "owns"; readonly id: number; readonly owns: boolean | null };

/** An answer as JSON text, the end of them, or what was thrown. */
export type Step =
  | { readonly text: string }
  | { readonly done: true }
  | { readonly code: Code; readonly detail: string; readonly sideEffects?: SideEffects };

export type FromWorker =
  | { readonly type: "beat" }
  | { readonly type: "log"; readonly line: LogLine }
  | { readonly type: "report"; readonly report: Readonly<Record<string, unknown>> }
  | { readonly type: "warnings"; readonly warnings: readonly string[] }
  | { readonly type: "step"; readonly id: number; readonly step: Step }
  | { readonly type: "owns"; readonly id: number }
  | { readonly type: "ended"; readonly trace: string };

export interface ToProcess {
  readonly run: number;
  readonly message: ToWorker;
}

export type FromProcess =
  | { readonly run: number; readonly message: FromWorker }
  /** Its Worker cannot be ended, so the process must be. */
  | { readonly stuckRun: number; readonly trace: string }
  /** The process's own beat. */
  | { readonly memoryBytes: number };

/** The message, then the stack and the causes. A Fault says all in its words; any other stack may be in the user's own code. */
export function traceOf(thrown: unknown, depth = 0): string {
  if (!(thrown instanceof Error)) return String(thrown);
  const frames = (thrown.stack ?? "").split("\n").filter((line) => /^\s+at /.test(line));
  const inner = innerOf(thrown);
  const cause = inner === undefined || depth > 3 ? [] : [`Caused by: ${traceOf(inner, depth + 1)}`];
  const own =
    thrown instanceof Fault ? [thrown.message] : [`${thrown.name}: ${thrown.message}`, ...frames];
  return [...own, ...cause].join("\n").slice(0, 16_384);
}

/** The cause that a trace shows. */
export const innerOf = (error: Error): unknown =>
  error instanceof AggregateError ? error.errors[0] : error.cause;
