// The Worker of one run: it makes what task.ts promises, and calls the module of the job's kind.

import { format } from "node:util";
import { parentPort } from "node:worker_threads";
import { connect, RivuletError } from "../../edge/client/client.ts";
import { collectGarbage } from "../collect-garbage.ts";
import { verifyChainsOnDeno } from "../deno-chains.ts";
import { codes, Fault, type Code } from "../errors.ts";
import { nextTurn, systemWorld, within, withWallClock } from "../world.ts";
import { fenceIdOf, ownerCheck, takeFence } from "./fence.ts";
import { kinds } from "./kinds.ts";
import { beatMs, lateTrace, messageCharsMax, stopMs, traceOf } from "./messages.ts";
import type { FromWorker, Step, ToWorker, WorkerSetup } from "./messages.ts";
import { NodeTime } from "./node-time.ts";
import type { Task, TaskContext } from "./task.ts";

type Answerer = Parameters<Task["answer"]>[0];

const reportMs = 1_000;
const lineCharsMax = 2_000;
const linesPerBeatMax = 200;

const nodeTime = new NodeTime(systemWorld);
/** With the node's time: what a clock that is behind has stamped, retention deletes at once. */
const world = withWallClock(systemWorld, () => nodeTime.now());
const stopping = new AbortController();
const answerer = Promise.withResolvers<Answerer>();
const talks = new Map<number, { left: AbortController; answers?: AsyncIterator<unknown> }>();
const ownerQuestions = new Map<number, PromiseWithResolvers<boolean>>();
let lastQuestion = 0;
let linesLeft = linesPerBeatMax;

const tell = (message: FromWorker): void => parentPort?.postMessage(message, []);

parentPort?.on("message", (message: ToWorker) => {
  switch (message.type) {
    case "start":
      nodeTime.hear(message.time);
      return void run(message.setup)
        .then(() => "It has ended by itself", traceOf)
        .then((trace) => tell({ type: "ended", trace }));
    case "time":
      return nodeTime.hear(message.time);
    case "stop":
      world.setTimer(stopMs, () => tell({ type: "ended", trace: lateTrace }));
      for (const id of talks.keys()) leave(id);
      return stopping.abort();
    case "next":
      return void next(message)
        .catch(stepOfThrown)
        .then((step) => tell({ type: "step", id: message.id, step }));
    case "leave":
      return leave(message.id);
    case "owns":
      return heardOwner(message);
  }
});
verifyChainsOnDeno();
beat();

function beat(): void {
  linesLeft = linesPerBeatMax;
  tell({ type: "beat" });
  world.setTimer(beatMs, beat);
}

async function run({ kind, url, key, permissions, task }: WorkerSetup): Promise<void> {
  const { signal } = stopping;
  const client = connect(url, { token: key });
  const context: TaskContext = { ...permissions, client, world, signal, log };
  const levels = { log: "info", info: "info", warn: "warn", error: "error" } as const;
  for (const [method, level] of Object.entries(levels))
    Reflect.set(console, method, (...parts: unknown[]) => log(level, format(...parts)));
  const module = await kinds[kind]?.();
  if (module === undefined) throw new Error(`This node's version cannot run a job of kind ${kind}`);
  if (signal.aborted) return;
  if (task !== null) {
    try {
      return await module.run(taskOf(context, task));
    } finally {
      await releaseFiles();
    }
  }
  answerer.resolve((question) => module.transient!(question, context));
  await new Promise((resolve) => signal.addEventListener("abort", resolve));
}

/** libSQL closes a file in a turn after its statements were collected, and never once their Worker has ended. */
async function releaseFiles(): Promise<void> {
  await nextTurn(world);
  collectGarbage();
  await nextTurn(world);
}

function taskOf(context: TaskContext, given: NonNullable<WorkerSetup["task"]>): Task {
  const fenceId = fenceIdOf({ ...given.spec, task: given.index });
  const warnings = new Map<string, string>();
  let unsent: Record<string, unknown> | null = null;
  const send = (): void => {
    tell({ type: "report", report: JSON.parse(JSON.stringify(unsent, withBigints)) as never });
    unsent = null;
  };
  return {
    ...context,
    ...given,
    owns,
    mayGoOn: ownerCheck({ ...context, owns }),
    raiseFence: () => takeFence({ owns, raise: () => context.client.raiseFence(fenceId) }),
    report(values) {
      if (unsent === null) world.setTimer(reportMs, send);
      Object.assign((unsent ??= {}), values);
    },
    warn(name, message) {
      if ((warnings.get(name) ?? null) === message) return;
      if (message === null) warnings.delete(name);
      else warnings.set(name, message);
      tell({ type: "warnings", warnings: [...warnings.values()] });
    },
    answer: answerer.resolve,
  };
}

const withBigints = (_: string, value: unknown) => (typeof value === "bigint" ? `${value}` : value);

function log(level: "info" | "warn" | "error", text: string): void {
  if (--linesLeft < 0) return;
  const message = linesLeft === 0 ? "Too many lines: some are left out" : text;
  tell({
    type: "log",
    line: { time: world.now(), level, message: message.slice(0, lineCharsMax) },
  });
}

function owns(): Promise<boolean> {
  const answer = Promise.withResolvers<boolean>();
  ownerQuestions.set(++lastQuestion, answer);
  tell({ type: "owns", id: lastQuestion });
  return answer.promise;
}

function heardOwner({ id, owns: isOwner }: ToWorker & { type: "owns" }): void {
  const answer = ownerQuestions.get(id);
  ownerQuestions.delete(id);
  if (isOwner !== null) answer?.resolve(isOwner);
  else answer?.reject(new Error("Cannot tell who owns the task: the topic __jobs has no leader"));
}

async function next({ id, question }: ToWorker & { type: "next" }): Promise<Step> {
  const talk = talks.get(id) ?? { left: new AbortController() };
  talks.set(id, talk);
  talk.answers ??= (await answering())(question, talk.left.signal)[Symbol.asyncIterator]();
  const { done, value } = (await talk.answers.next()) as IteratorResult<unknown, unknown>;
  // An answer that ends because the task does is not whole.
  if (stopping.signal.aborted) throw new Fault("task_unavailable", "The task is stopping");
  if (done === true) return { done };
  const text = JSON.stringify(value ?? null, withBigints);
  if (text.length <= messageCharsMax) return { text };
  throw new Fault("message_too_large", `An answer may have ${messageCharsMax} characters`);
}

/** A task that is just starting is waited for. */
async function answering(): Promise<Answerer> {
  const answer = await within(world, 10_000, answerer.promise);
  if (answer !== undefined) return answer;
  throw new Fault("task_unavailable", "The task is not ready for questions yet");
}

function leave(id: number): void {
  const talk = talks.get(id);
  talks.delete(id);
  talk?.left.abort();
  talk?.answers?.return?.().catch(() => undefined);
}

/** A Fault and the client's error keep their code and side effects. */
function stepOfThrown(thrown: unknown): Step {
  const { code, message = String(thrown) } = Object(thrown) as { code?: string; message?: string };
  // The message of the client's error would tell the code twice.
  const problem = thrown instanceof RivuletError ? thrown.problem : null;
  const { sideEffects = "none" } = Object(thrown) as Partial<Fault>;
  if (code !== undefined && Object.hasOwn(codes, code))
    return { code: code as Code, detail: problem?.detail ?? message, sideEffects };
  log("error", traceOf(thrown));
  return { code: "unknown_server_error", detail: message };
}
