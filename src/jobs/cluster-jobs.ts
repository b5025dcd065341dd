// The jobs of a cluster as one node serves them (job.ts), put together from its parts:
//
//   jobs-log.ts      specs and places; the leader plans (placement.ts)
//   local-tasks.ts   what is placed here, each under a supervisor.ts
//   launcher.ts      runs, in a child.ts
//
// A question about a task goes to the node where it is placed, which first reads the log to its end. So there is no status
// to keep up to date, and none that is stale.

import { parseAnyNames } from "../bytes/numeric-names.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { decodeUtf8, encodeUtf8 } from "../bytes/unicode.ts";
import { Fault, refusalOf, type Refusal } from "../errors.ts";
import type { CallResult, IncomingCall } from "../transport/calls.ts";
import { sleep, within } from "../world.ts";
import type {
  JobName,
  Jobs,
  JobsChange,
  JobSpec,
  LogLine,
  MeantJob,
  NewJob,
  Specs,
  TaskName,
  TaskStatus,
  Transient,
} from "./job.ts";
import type { JobTable } from "./job-table.ts";
import { JobsLog, specOf, type RemovedTask } from "./jobs-log.ts";
import type { JobKind } from "./kinds.ts";
import { Launcher, type LauncherParts } from "./launcher.ts";
import { LocalTasks, type LocalTasksParts } from "./local-tasks.ts";
import { jobVerb, messageCharsMax, stopMs } from "./messages.ts";
import { readersOf } from "./readers.ts";
import type { PieceWanted } from "./state-transfer.ts";
import { Talks, talkWaitMs, type Fetched } from "./talks.ts";
import { TransientPlaces } from "./transient-places.ts";

export interface JobsParts extends LauncherParts, Pick<LocalTasksParts, "dir" | "warn"> {
  readonly broker: LocalBroker;
}

/** To the node of a task. It travels as JSON, and so does its answer. */
type Request =
  | { readonly verb: "status" | "release"; readonly task: TaskName & MeantJob }
  | { readonly verb: "logs" | "restart"; readonly task: TaskName }
  | {
      readonly verb: "ask";
      readonly task: TaskName;
      readonly id: string;
      readonly question: unknown;
    }
  | { readonly verb: "piece"; readonly task: TaskName; readonly wanted: PieceWanted | null }
  | { readonly verb: "next" | "leave"; readonly id: string };

const callMs = 3_000;
const never = new AbortController().signal;

export class ClusterJobs implements Jobs {
  readonly #parts: JobsParts;
  readonly #nodeId: number;
  readonly #log: JobsLog;
  readonly #launcher: Launcher;
  readonly #local: LocalTasks;
  readonly #talks: Talks;
  readonly #closing = new AbortController();
  readonly #places = new TransientPlaces();

  constructor(parts: JobsParts) {
    const { world, broker } = parts;
    this.#parts = parts;
    this.#nodeId = broker.internals.nodeId;
    this.#talks = new Talks(world);
    this.#launcher = new Launcher(parts);
    this.#local = new LocalTasks({
      ...parts,
      launcher: this.#launcher,
      nodeId: this.#nodeId,
      current: () => this.#log.current(),
      askPiece: (task, from, wanted) => this.#call(from, { verb: "piece", task, wanted }, callMs),
      release: (task, from) => this.#awaitEnd(task, from),
    });
    this.#log = new JobsLog(world, broker, (table) => this.#local.follow(table));
    void this.#log.follow(this.#closing.signal);
  }

  list<Config>(kind: JobKind) {
    return done(() => this.#log.list(kind) as Promise<Specs<Config>>);
  }

  change(kind: JobKind, change: JobsChange) {
    return done(async () => {
      const { after, removed } = await this.#log.change(kind, change);
      await this.#awaitEnds(removed);
      return after;
    });
  }

  get<Config>(job: JobName) {
    return done(async () => ({ spec: specOf(await this.#log.current(), job) as JobSpec<Config> }));
  }

  put<Config>(job: NewJob<Config>, { ifRevision }: { readonly ifRevision: number | null }) {
    return done(async () => ({ spec: (await this.#log.put(job, ifRevision)) as JobSpec<Config> }));
  }

  delete(job: JobName) {
    return done(async () => await this.#awaitEnds(await this.#log.delete(job)));
  }

  status({ kind, name, firstRevision }: MeantJob) {
    return done(async () => {
      const table = await this.#log.current();
      const spec = meantSpec(table, { kind, name, firstRevision });
      const places = table.placesOf(spec);
      const each = Array.from({ length: spec.tasks }, async (_, task): Promise<TaskStatus> => {
        const nodeId = places.at(task)?.nodeId ?? null;
        const request = { verb: "status", task: { kind, name, task, firstRevision } } as const;
        const asked = nodeId === null ? null : this.#call<TaskStatus>(nodeId, request, callMs);
        const state = spec.target === "running" ? "unassigned" : spec.target;
        const unknown = { task, state, trace: null, warnings: [], report: {} } as const;
        return { ...((await asked?.catch(() => null)) ?? unknown), nodeId };
      });
      return { tasks: await Promise.all(each) };
    });
  }

  logs(task: TaskName) {
    return done(async () => {
      const nodeId = await this.#nodeOf(task);
      return { lines: await this.#call<LogLine[]>(nodeId, { verb: "logs", task }, callMs) };
    });
  }

  restart(task: TaskName) {
    return done(async () => {
      await this.#call(await this.#nodeOf(task), { verb: "restart", task }, callMs);
    });
  }

  async *ask<Answer>(task: TaskName, question: unknown, signal = never): AsyncGenerator<Answer> {
    checkSize(question);
    const nodeId = await this.#nodeOf(task);
    const answers =
      nodeId === this.#nodeId
        ? this.#askHere(task, question, signal)
        : this.#askThere(nodeId, { task, question }, signal);
    for await (const text of answers) yield parseAnyNames(text) as Answer;
  }

  async *transient<Answer>(
    of: Transient,
    question: unknown,
    signal = never,
  ): AsyncGenerator<Answer> {
    checkSize(question);
    const place = this.#places.take(of);
    const starting = this.#launcher.start({
      ...of,
      task: null,
      clientId: of.kind,
      // Anybody's query must not take the tasks' process down.
      processName: place.processName,
      told: () => undefined,
      owns: () => Promise.resolve(false),
    });
    try {
      for await (const text of (await starting).ask(question, signal))
        yield parseAnyNames(text) as Answer;
    } finally {
      const stopped = starting.then((run) => run.stop()).catch(() => undefined);
      void stopped.then(() => place.release());
    }
  }

  /** Of the connectors that have a task on this node. */
  samples() {
    const connectors = this.#local.specs.filter(({ kind }) => kind === "connector");
    return connectors.flatMap((spec) => {
      const here = Array.from({ length: spec.tasks }, (_, task) => this.#local.find(spec, task));
      if (!here.some(Boolean)) return [];
      const value = here.filter((one) => one?.isFailing).length;
      return { name: "rivulet_connector_tasks_failing", labels: { connector: spec.name }, value };
    });
  }

  /** Of the whole cluster; nobody is asked. */
  readers() {
    return this.#local.specs.flatMap(readersOf);
  }

  /** Another node's request. */
  async answer({ body }: IncomingCall): Promise<CallResult> {
    const answer = await this.#serve(parseAnyNames(decodeUtf8(body) ?? "") as Request);
    return { head: {}, body: [encodeUtf8(JSON.stringify(answer ?? null))] };
  }

  /** Tasks have up to `graceMs` for a last commit. */
  async close(graceMs: number): Promise<void> {
    this.#closing.abort();
    const ended = this.#local.close();
    if (graceMs > 0) await within(this.#parts.world, Math.min(graceMs, stopMs), ended);
    await this.#launcher.close();
  }

  /** Else their last commit would make again what the caller deletes next: a group, a topic. */
  async #awaitEnds(removed: readonly RemovedTask[]): Promise<void> {
    await Promise.all(removed.map(({ task, nodeId }) => this.#awaitEnd(task, nodeId)));
  }

  /** Of a task that is to leave that node. Never rejects: a node that does not answer holds nothing up for long. */
  async #awaitEnd(task: TaskName & MeantJob, nodeId: number): Promise<void> {
    const ended = this.#call(nodeId, { verb: "release", task }, stopMs + callMs);
    await within(this.#parts.world, stopMs + callMs, ended).catch(() => undefined);
  }

  /** A job that was just made is waited for. */
  async #nodeOf(task: TaskName): Promise<number> {
    for (let tries = 0; tries < 50; tries += 1) {
      const table = await this.#log.current();
      if (!(task.task >= 0 && task.task < specOf(table, task).tasks))
        throw new Fault("job_not_found", `The ${task.kind} ${task.name} has no task ${task.task}`);
      const place = table.placesOf(task).at(task.task);
      if (place !== undefined) return place.nodeId;
      await sleep(this.#parts.world, 100);
    }
    throw new Fault("task_unavailable", `Task ${task.task} of ${task.name} has no node yet`);
  }

  async #call<Answer>(to: number, request: Request, timeoutMs: number, signal = never) {
    if (to === this.#nodeId) return (await this.#serve(request)) as Answer;
    const { cluster, internals } = this.#parts.broker;
    if (!cluster.reaches(to))
      throw new Fault("task_unavailable", `The task is on node ${to}, which does not answer`);
    const body = [encodeUtf8(JSON.stringify(request))];
    const call = { to, verb: jobVerb, head: {}, body, timeoutMs };
    const answer = await internals.calls.call(signal === never ? call : { ...call, signal });
    return parseAnyNames(decodeUtf8(answer.body) ?? "") as Answer;
  }

  async #serve(request: Request): Promise<unknown> {
    if (request.verb === "ask")
      this.#talks.begin(request.id, (left) => this.#askHere(request.task, request.question, left));
    if ("id" in request)
      return request.verb === "leave" ? this.#talks.end(request.id) : this.#talks.next(request.id);
    const { verb, task } = request;
    const table = await this.#log.current();
    if (request.verb === "release") {
      // With a first revision, its job may be gone.
      const { firstRevision = specOf(table, task).firstRevision } = request.task;
      return await this.#local.find({ ...task, firstRevision }, task.task)?.done;
    }
    const spec = meantSpec(table, task);
    if (request.verb === "piece")
      return await this.#local.readPiece(spec, task.task, request.wanted);
    const supervisor = this.#local.get(spec, task.task);
    if (verb === "restart") return supervisor.restart();
    return verb === "logs" ? supervisor.lines : supervisor.status();
  }

  async *#askHere(task: TaskName, question: unknown, signal: AbortSignal) {
    const spec = specOf(await this.#log.current(), task);
    yield* (await this.#local.get(spec, task.task).running()).ask(question, signal);
  }

  async *#askThere(to: number, asked: { task: TaskName; question: unknown }, signal: AbortSignal) {
    const id = this.#parts.world.randomBytes(12).join();
    let request: Request = { verb: "ask", id, ...asked };
    let fetched: Fetched = "waiting";
    try {
      while (fetched !== "done" && !signal.aborted) {
        fetched = await this.#call<Fetched>(to, request, talkWaitMs + callMs, signal);
        if (typeof fetched === "object") yield fetched.text;
        request = { verb: "next", id };
      }
    } catch (thrown) {
      if (signal.aborted) return;
      const { code, detail } = refusalOf(thrown);
      const isLost = code === "node_unreachable" || code === "request_timed_out";
      throw isLost ? new Fault("task_unavailable", detail) : thrown;
    } finally {
      if (fetched !== "done") this.#call(to, { verb: "leave", id }, callMs).catch(() => undefined);
    }
  }
}

/** Throws the Fault job_not_found. */
function meantSpec(table: JobTable, job: MeantJob): JobSpec {
  const spec = specOf(table, job);
  if ((job.firstRevision ?? spec.firstRevision) === spec.firstRevision) return spec;
  throw new Fault("job_not_found", `The ${job.kind} ${job.name} was deleted`);
}

function done<Members>(work: () => Promise<Members>): Promise<({ ok: true } & Members) | Refusal> {
  return work().then((members) => ({ ...members, ok: true as const }), refusalOf);
}

function checkSize(question: unknown): void {
  if (JSON.stringify(question ?? null).length > messageCharsMax)
    throw new Fault("message_too_large", `A question may have ${messageCharsMax} characters`);
}
