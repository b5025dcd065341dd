// The node's end of a child process (job-process.ts), and of each run in it.
//
// Promise: every run ends, with a reason: a process that is silent is killed, and one without runs is ended after a while.
// Left to others: its memory (children.ts), starting anew (supervisor.ts).

import { spawn, type ChildProcess } from "node:child_process";
import process from "node:process";
import { Fault } from "../errors.ts";
import { noProxyVariables } from "../no-proxy.ts";
import { childCommand } from "../program-files.ts";
import { systemWorld, type Timer, type World } from "../world.ts";
import { beatMs } from "./messages.ts";
import type { FromProcess, FromWorker, Step, ToWorker, WorkerSetup } from "./messages.ts";

export interface Ending {
  /** Why, for a person. */
  readonly trace: string;
  /** The whole process died, which may have been another run's fault. */
  readonly withProcess: boolean;
  /** It is known to have been this run's. */
  readonly isToBlame?: boolean;
}

export interface RunEvents {
  told(message: FromWorker & { type: "log" | "report" | "warnings" }): void;
  owns(): Promise<boolean>;
}

/** Counted in beats, not by the clock: the node itself may have stood still. */
const silentBeatsMax = 30_000 / beatMs;
const idleBeatsMax = 20_000 / beatMs;

export class Child {
  /** Resident, as it last told; 0 before that. */
  memoryBytes = 0;
  readonly #world: World;
  readonly #process: ChildProcess;
  readonly #runs = new Map<number, Run>();
  #lastRun = 0;
  #silentBeats = 0;
  #idleBeats = 0;
  #watch: Timer | null = null;
  /** The end of what it wrote to its standard error. */
  #lastWords = "";
  #isDead = false;

  constructor(world: World, measured: () => void) {
    this.#world = world;
    this.#process = spawnProcess();
    this.#process.stderr?.on("data", (bytes) => {
      this.#lastWords = (this.#lastWords + String(bytes)).slice(-2_000);
    });
    this.#process.on("message", (told: FromProcess) => {
      this.#silentBeats = 0;
      if ("run" in told) this.#runs.get(told.run)?.hear(told.message);
      else if ("stuckRun" in told) this.#giveUp(told);
      else {
        this.memoryBytes = told.memoryBytes;
        measured();
      }
    });
    this.#process.on("error", ({ message }) => this.kill(`failed: ${message}`));
    this.#process.on("exit", (code, signal) => {
      // After several runs they may be another's, with its records. A task that keeps dying gets a process of its own.
      const words = this.#lastRun === 1 ? this.#lastWords : "";
      this.kill(`ended with ${signal ?? `code ${code}`}\n${words}`.trim());
    });
    this.#look();
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  get runs(): number {
    return this.#runs.size;
  }

  start(setup: WorkerSetup, events: RunEvents): Run {
    const number = ++this.#lastRun;
    const send = (message: ToWorker): void => {
      // A process that could not be started has no channel, and tells why in its "error".
      if (this.#runs.has(number)) this.#process.send?.({ run: number, message }, () => undefined);
    };
    const run = new Run(send, events);
    this.#runs.set(number, run);
    void run.ended.then(() => this.#runs.delete(number));
    this.#idleBeats = 0;
    send({ type: "start", setup, time: this.#time() });
    return run;
  }

  /** `why` follows "Its process". Idempotent. */
  kill(why: string): void {
    this.#isDead = true;
    this.#watch?.cancel();
    this.#process.kill("SIGKILL");
    for (const run of this.#runs.values())
      run.end({ trace: `Its process ${why}`, withProcess: true });
    this.#runs.clear();
  }

  #giveUp({ stuckRun, trace }: { readonly stuckRun: number; readonly trace: string }): void {
    this.#runs.get(stuckRun)?.end({ trace, withProcess: true, isToBlame: true });
    const others = "Its process was ended, for another task in it could not be stopped";
    for (const run of this.#runs.values()) run.end({ trace: others, withProcess: false });
    this.kill("held a Worker that could not be ended");
  }

  /** null: it is the machine's. Two readings of one clock may differ too. */
  #time(): number | null {
    const time = this.#world.now();
    return Math.abs(time - systemWorld.now()) < 1_000 ? null : time;
  }

  #look(): void {
    for (const run of this.#runs.values()) run.tellTime(this.#time());
    this.#idleBeats = this.#runs.size === 0 ? this.#idleBeats + 1 : 0;
    if (this.#idleBeats > idleBeatsMax) this.kill("was idle");
    else if (++this.#silentBeats > silentBeatsMax) this.kill("was silent for 30 s");
    else this.#watch = this.#world.setTimer(beatMs, () => this.#look());
  }
}

function spawnProcess(): ChildProcess {
  return spawn(...childCommand("job-process", []), {
    stdio: ["ignore", "ignore", "pipe", "ipc"],
    // Bun lets a process have 256 requests open. Long polls would take them all, and every commit would wait.
    env: {
      ...process.env,
      ...noProxyVariables(process.env),
      BUN_CONFIG_MAX_HTTP_REQUESTS: "65535",
    },
  });
}

/** One life of a Worker. */
export class Run {
  readonly #send: (message: ToWorker) => void;
  readonly #events: RunEvents;
  readonly #ended = Promise.withResolvers<Ending>();
  readonly #waiting = new Map<number, (step: Step) => void>();
  #lastTalk = 0;
  #lastStep: Step | null = null;

  constructor(send: (message: ToWorker) => void, events: RunEvents) {
    this.#send = send;
    this.#events = events;
  }

  get ended(): Promise<Ending> {
    return this.#ended.promise;
  }

  tellTime(time: number | null): void {
    this.#send({ type: "time", time });
  }

  async stop(): Promise<void> {
    this.#send({ type: "stop" });
    await this.ended;
  }

  /** The answers as JSON texts. An abort ends them quietly. Throws Fault. */
  async *ask(question: unknown, signal: AbortSignal): AsyncGenerator<string, void> {
    const id = ++this.#lastTalk;
    const leave = (): void => this.#waiting.get(id)?.({ done: true });
    signal.addEventListener("abort", leave);
    try {
      for (let first = true; !signal.aborted; first = false) {
        const step = await this.#next({ type: "next", id, question: first ? question : null });
        if ("done" in step) return;
        if ("code" in step)
          throw new Fault(step.code, step.detail, { sideEffects: step.sideEffects ?? "none" });
        yield step.text;
      }
    } finally {
      signal.removeEventListener("abort", leave);
      this.#waiting.delete(id);
      this.#send({ type: "leave", id });
    }
  }

  hear(message: FromWorker): void {
    if (message.type === "ended") this.end({ trace: message.trace, withProcess: false });
    else if (message.type === "step") this.#waiting.get(message.id)?.(message.step);
    else if (message.type === "owns") void this.#tellOwner(message.id);
    else if (message.type !== "beat") this.#events.told(message);
  }

  end(ending: Ending): void {
    const detail = `The task has ended: ${ending.trace.split("\n")[0]}`;
    this.#lastStep ??= { code: "task_unavailable", detail };
    for (const resolve of this.#waiting.values()) resolve(this.#lastStep);
    this.#ended.resolve(ending);
  }

  #next(message: ToWorker & { type: "next" }): Promise<Step> {
    if (this.#lastStep !== null) return Promise.resolve(this.#lastStep);
    this.#send(message);
    return new Promise((resolve) => this.#waiting.set(message.id, resolve));
  }

  async #tellOwner(id: number): Promise<void> {
    this.#send({ type: "owns", id, owns: await this.#events.owns().catch(() => null) });
  }
}
