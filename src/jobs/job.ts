// What a job is, and what the doors can do with jobs: connectors, deployed Streams apps and SQL queries alike.
//
//   spec in __jobs --> the leader of that topic places its tasks --> a node runs each in a Worker of its child process
//
// Promise: any node answers for any job. Left to others: what a task does (its kind's module, see kinds.ts and task.ts),
// and who may (the door has asked authorize()).

import type { Right } from "../authorize.ts";
import type { Refusal } from "../errors.ts";
import type { JobKind } from "./kinds.ts";

export interface JobName {
  readonly kind: JobKind;
  /** Unique within the kind: 1 to 200 characters, no control characters. */
  readonly name: string;
}

export interface TaskName extends JobName {
  /** From 0. */
  readonly task: number;
}

/** "paused" and "stopped" both end the tasks; what else they mean is the kind's to say. */
export type Target = "running" | "paused" | "stopped";

export interface NewJob<Config = unknown> extends JobName {
  /** The kind's own: a JSON value of at most 600 KiB. */
  readonly config: Config;
  /** How many tasks: 0 to 256. With none the spec is only stored. */
  readonly tasks: number;
  readonly target: Target;
  /** Whose rights the tasks have, as ACLs name it: the caller's principal. */
  readonly principal: string;
  /** The caller's `narrowed`: the part of these rights that its token carries. Left out or null: all. */
  readonly narrowed?: readonly Right[] | null;
  /** Its tasks run in this region while a node lives there. */
  readonly region?: string;
}

export interface JobSpec<Config = unknown> extends NewJob<Config> {
  /** Rises with each put(), and is never used twice in a cluster. Tasks start anew when it changes. */
  readonly revision: number;
  /** Its first revision: another one for a job that was deleted and made anew. */
  readonly firstRevision: number;
}

/** With `firstRevision`, no later job of that name: it may be somebody else's. */
export type MeantJob = JobName & Partial<Pick<JobSpec, "firstRevision">>;

/** "restarting": it failed and waits for its next try. "failed": so it did five times in a row; it is still tried. */
export type TaskState = "unassigned" | "running" | "restarting" | "failed" | Target;

export interface TaskStatus {
  readonly task: number;
  readonly state: TaskState;
  readonly nodeId: number | null;
  /** Why it failed last, with the stack; null while it is well. */
  readonly trace: string | null;
  /** What somebody should look after, though it runs. */
  readonly warnings: readonly string[];
  /** What the task has told by report(). */
  readonly report: Readonly<Record<string, unknown>>;
}

/** For a caller who may not read the task's records, which a trace or a warning may quote. `who` may hear them. */
export function withoutQuotes<T extends Pick<TaskStatus, "trace" | "warnings">>(
  status: T,
  who: string,
): T {
  const hidden = `hidden: only ${who} hears why`;
  return { ...status, trace: status.trace && hidden, warnings: status.warnings.map(() => hidden) };
}

export interface LogLine {
  /** ms since the Unix epoch. */
  readonly time: number;
  readonly level: "info" | "warn" | "error";
  readonly message: string;
}

/** All of one kind, by name. */
export interface Specs<Config = unknown> {
  readonly specs: readonly JobSpec<Config>[];
  /** Where the log ended: it rises with each change. */
  readonly offset: number;
}

/** Of what list() gave: another after each change of them. */
export const versionOf = (specs: readonly JobSpec[]): string =>
  specs.map(({ name, revision }) => `${name}\n${revision}`).join("\n");

/** Of several jobs of one kind. */
export interface JobsChange {
  /** What list() gave. */
  readonly basis: readonly JobSpec[];
  /** Created or replaced. */
  readonly put: readonly NewJob[];
  readonly remove: readonly string[];
}

/** For whom a Worker is started that answers one question. */
export interface Transient extends Pick<NewJob, "kind" | "principal" | "narrowed"> {
  /** The caller's, for ACLs by host. Left out: loopback, where the Worker is. */
  readonly host?: string;
  /** Of the caller's token, for the audit log. */
  readonly subject?: string | null;
  /** It goes on until its caller leaves. */
  readonly isLasting?: boolean;
}

type Done<Members = unknown> = ({ readonly ok: true } & Members) | Refusal;

/** Nothing here rejects; the iteration of answers throws Fault. */
export interface Jobs {
  /** By name, with all that was put before the call, at whichever node. */
  list<Config>(kind: JobKind): Promise<Done<Specs<Config>>>;
  /** Refuses job_not_found. */
  get<Config>(job: JobName): Promise<Done<{ readonly spec: JobSpec<Config> }>>;
  /** `ifRevision`: null creates, else job_already_exists; a number replaces that revision, else precondition_failed or
   *  job_not_found. Resolves when it is committed, not when the tasks run. */
  put<Config>(
    job: NewJob<Config>,
    condition: { readonly ifRevision: number | null },
  ): Promise<Done<{ readonly spec: JobSpec<Config> }>>;
  /** All or nothing. Refuses precondition_failed when any job of the kind has changed since the basis. Removes as delete() does. */
  change(kind: JobKind, change: JobsChange): Promise<Done<Specs>>;
  /** Its tasks are ended and their state folders removed. Resolves when they have ended, or after 8 s; a node that cannot be
   *  reached is not waited for. Refuses job_not_found. */
  delete(job: JobName): Promise<Done>;

  /** One a task, as its node tells now. Refuses job_not_found. */
  status(job: MeantJob): Promise<Done<{ readonly tasks: readonly TaskStatus[] }>>;
  /** The last 200 lines that it wrote on the node where it is now. */
  logs(task: TaskName): Promise<Done<{ readonly lines: readonly LogLine[] }>>;
  /** Now, without a back-off. */
  restart(task: TaskName): Promise<Done>;

  /** What the task's answer() yields to the question, wherever it runs; one that is just starting is waited for, up to
   *  10 s. The task is asked for more only as they are taken; break or abort to end it. Question and answers are JSON
   *  values of at most 4 MiB each. Throws Fault: job_not_found, task_unavailable (also when the task ends or moves in
   *  between), and what the task throws as a Fault. */
  ask<Answer>(task: TaskName, question: unknown, signal?: AbortSignal): AsyncIterable<Answer>;
  /** The same, of a Worker that is started on this node for this question alone and ends with it: it runs the kind's
   *  `transient` export. Also throws overloaded (transient-places.ts). */
  transient<Answer>(of: Transient, question: unknown, signal?: AbortSignal): AsyncIterable<Answer>;
}

/** Of a question that has one answer. */
export async function firstOf<Answer>(answers: AsyncIterable<Answer>): Promise<Answer> {
  for await (const answer of answers) return answer;
  throw new Error("The task gave no answer");
}
