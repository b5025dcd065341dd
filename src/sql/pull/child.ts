// The node's end of a process that answers pull queries (pull-process.ts).
//
// Promise: every question is answered or refused, and a process that overran a limit is dead by then.

import { Buffer } from "node:buffer";
import { spawn, type ChildProcess } from "node:child_process";
import { unpack } from "msgpackr";
import { Fault, isOutOfDescriptors, type Code } from "../../errors.ts";
import { childCommand } from "../../program-files.ts";
import { SqlError, type SqlCode } from "../errors.ts";
import type { Answer, Question } from "./answer.ts";

export interface Request extends Question {
  readonly timeMs: number;
  /** More than the idle process has. */
  readonly memoryMb: number;
}

export interface Reply {
  /** The Answer as msgpack in base64; or an SqlError; or, without a code, a fault. */
  readonly outcome:
    { readonly packed: string } | { readonly message: string; readonly code?: SqlCode };
  /** A runtime seldom gives memory back, and the next query would have less. */
  readonly isSwollen: boolean;
}

export const tooSlow = (timeMs: number): SqlError =>
  new SqlError(
    "limit_exceeded",
    `The query was not done in ${timeMs} ms: narrow it by a key or an index, or keep its result as a table`,
  );

export class Child {
  readonly #process: ChildProcess;
  readonly #ready = Promise.withResolvers<void>();
  #pending: { readonly request: Request; readonly reply: PromiseWithResolvers<Reply> } | null =
    null;
  /** The end of what it wrote to its standard error. */
  #lastWords = "";
  #isDead = false;

  /** `plugins`: paths of modules that export functions. */
  constructor(plugins: readonly string[]) {
    this.#process = spawn(...childCommand("pull-process", plugins), {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#process.stderr?.on(
      "data",
      (bytes) => (this.#lastWords = (this.#lastWords + String(bytes)).slice(-1_000)),
    );
    this.#process.on("message", (told: Reply | "ready") =>
      told === "ready" ? this.#ready.resolve() : this.#pending?.reply.resolve(told),
    );
    this.#process.on("error", ({ message, code }: NodeJS.ErrnoException) =>
      this.kill(failure(message, isOutOfDescriptors(code) ? "overloaded" : undefined)),
    );
    this.#process.on("close", () => this.kill(this.#whyEnded()));
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  /** One at a time. Throws SqlError, Fault (overloaded, unknown_server_error), or what kill() was given. */
  async ask(request: Request): Promise<Answer> {
    const reply = Promise.withResolvers<Reply>();
    this.#pending = { request, reply };
    void this.#ready.promise.then(() => this.#process.send(request, () => undefined));
    const { outcome, isSwollen } = await reply.promise;
    this.#pending = null;
    if (isSwollen) this.kill(null);
    if ("packed" in outcome) return unpack(Buffer.from(outcome.packed, "base64")) as Answer;
    throw outcome.code === undefined
      ? failure(outcome.message)
      : new SqlError(outcome.code, outcome.message);
  }

  /** `reason` is thrown to whoever waits. Idempotent. */
  kill(reason: unknown): void {
    this.#isDead = true;
    this.#process.kill("SIGKILL");
    this.#pending?.reply.reject(reason);
  }

  #whyEnded(): Error {
    const { timeMs = 0, memoryMb } = this.#pending?.request ?? {};
    if (this.#lastWords.endsWith("[time]")) return tooSlow(timeMs);
    if (!this.#lastWords.endsWith("[memory]"))
      return failure(`its process has ended. ${this.#lastWords}`);
    return new SqlError(
      "limit_exceeded",
      `The query needs more than ${memoryMb} MB: join, group or sort fewer rows`,
    );
  }
}

const failure = (why: string, code: Code = "unknown_server_error"): Fault =>
  new Fault(code, `Cannot answer the query: ${why}`);
