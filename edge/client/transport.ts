// One request, however many attempts it takes: which node, how long, what an answer or a failure means.
//
//   ask -> attempt at the current node -> answer             -> the caller
//                                      -> failure -> retry.ts -> wait -> the next node, the same bytes
//
// Promise: an attempt ends after attemptMsMax (one with a long body after twice as long as the last that was cut off),
// all of them after retryMsMax or as soon as the signal aborts; an error says `sideEffects: unknown` when any attempt
// may have had an effect; an answer has at least what this client has seen before, whichever node gives it. Left to
// others: what is asked.

import { Attempt, connectionFailed, isUntrusted, LinkedSignal } from "./attempt.ts";
import { pause, type Environment } from "./environment.ts";
import { afterUnknown, errorOfAnswer, RivuletError } from "./errors.ts";
import { Leaders } from "./leaders.ts";
import { Sessions } from "./sessions.ts";
import { retryDelay, type Failure } from "./retry.ts";
import { fetchAtLeader } from "./redirect.ts";
import type { TokenSource } from "./tokens.ts";

export interface TransportOptions {
  readonly urls: readonly string[];
  readonly token: string | TokenSource | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  /** Time for one attempt, ms, beside what the node was asked to wait. */
  readonly attemptMsMax: number;
  /** Time for all attempts of one request, ms. */
  readonly retryMsMax: number;
  readonly onRetry: ((error: RivuletError, delayMs: number) => void) | undefined;
}

export interface Ask {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly query?: URLSearchParams;
  readonly headers?: Readonly<Record<string, string>>;
  /** Borrowed until the answer; every attempt sends the same bytes. */
  readonly body?: Uint8Array | string | undefined;
  /** Twice does no more than once. */
  readonly repeatable: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Those that its body writes to, in order of first appearance. */
  readonly topics?: readonly string[];
  /** How long the node may wait before it answers, ms. */
  readonly waitMs?: number;
  /** An answer below 400 that is a failure all the same. */
  readonly judge?: (answer: Answer) => RivuletError | null;
}

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly json: unknown;
}

/** An answer whose body is read piece by piece; close() ends it. */
export interface OpenAnswer {
  readonly response: Response;
  close(): void;
}

export class Transport {
  readonly environment: Environment;
  readonly #options: TransportOptions;
  readonly #sessions = new Sessions();
  readonly #leaders = new Leaders();
  /** The node that is asked where no leader is known: the last one that answered. */
  #at = 0;
  #wasAnswered = false;

  constructor(environment: Environment, options: TransportOptions) {
    this.environment = environment;
    this.#options = options;
  }

  /** The whole answer. Rejects with RivuletError, or with the reason of an abort. */
  request(ask: Ask): Promise<Answer> {
    return this.#persist(ask, (url, patience) => this.#whole(ask, url, patience));
  }

  /** The answer as soon as its head is there. One attempt: who reads on decides when to come back. */
  async open(ask: Ask): Promise<OpenAnswer> {
    const at = this.#at;
    const url = this.#options.urls[at];
    const attempt = this.#begin(ask);
    try {
      const response = await this.#fetch(ask, url, attempt.signal);
      if (response.status >= 400) await answerOf(response); // it throws what the answer tells
      attempt.disarm();
      return { response, close: () => attempt.close() };
    } catch (thrown) {
      const failure = attempt.failure(thrown, { ask, url });
      attempt.close();
      if (failure instanceof RivuletError && failure.retryable) this.#leave(at);
      throw failure;
    }
  }

  /** The answer as it comes, whatever it says. A node that does not answer is passed over if nothing can have come of it. */
  async pass(ask: Ask): Promise<Response> {
    const { urls, signal: own } = this.#options;
    const signals = [own, ask.signal].filter((one) => one !== undefined);
    const signal = signals.length > 1 ? AbortSignal.any(signals) : signals[0];
    for (let others = urls.length - 1; ; others--) {
      const at = this.#at;
      try {
        return await this.#fetch(ask, urls[at], signal);
      } catch (thrown) {
        if (thrown instanceof RivuletError || isAborted(signal)) throw thrown;
        const failure = connectionFailed(thrown, `${ask.method} ${urls[at]}${ask.path}`);
        this.#leave(at);
        const isSafe = failure.sideEffects === "none" || ask.repeatable;
        if (others === 0 || !isSafe) throw failure;
      }
    }
  }

  /** The wait before another attempt, ms, or null; see retry.ts. Tells onRetry. */
  delayAfter(error: RivuletError, failed: Pick<Failure, "before" | "repeatable">): number | null {
    const urls = this.#options.urls.length;
    // At first contact it is a mistake of setup. Later it may be a proxy that restarts.
    if (!this.#wasAnswered && failed.before + 1 >= urls && isUntrusted(error)) return null;
    const random = this.environment.random();
    const delayMs = retryDelay({ error, ...failed, urls, random });
    if (delayMs !== null) this.#options.onRetry?.(error, delayMs);
    return delayMs;
  }

  /** The client's signal and the caller's in one. */
  linked(signal: AbortSignal | undefined): LinkedSignal {
    return new LinkedSignal([this.#options.signal, signal]);
  }

  async #persist(
    ask: Ask,
    attempt: (url: string, patience: number) => Promise<Answer>,
  ): Promise<Answer> {
    const until = this.environment.monotonic() + this.#options.retryMsMax;
    const link = this.linked(ask.signal);
    let unknown = false;
    // A long body may need more time on a slow uplink: sent again as before it would be cut off again.
    let patience = 1;
    try {
      for (let before = 0; ; before++) {
        const at = this.#leaders.urlFor(ask.path) ?? this.#at;
        try {
          const answer = await attempt(this.#options.urls[at], patience);
          this.#leaders.heard(ask.path, at, answer.headers);
          return answer;
        } catch (thrown) {
          if (!(thrown instanceof RivuletError)) throw thrown;
          if (thrown.code === "attempt_timed_out" && isLong(ask)) patience *= 2;
          unknown ||= thrown.sideEffects === "unknown";
          const error = unknown ? afterUnknown(thrown) : thrown;
          if (error.retryable) this.#leave(at);
          const delayMs = this.delayAfter(error, { before, repeatable: ask.repeatable });
          if (delayMs === null || this.environment.monotonic() + delayMs > until) throw error;
          await pause(this.environment, delayMs, link.signal);
        }
      }
    } finally {
      link.release();
    }
  }

  /** The next node is asked from now on, unless somebody else has turned already. */
  #leave(at: number): void {
    this.#leaders.failed(at);
    if (this.#at === at) this.#at = (at + 1) % this.#options.urls.length;
  }

  async #whole(ask: Ask, url: string, patience: number): Promise<Answer> {
    const attempt = this.#begin(ask, patience);
    try {
      const answer = await answerOf(await this.#fetch(ask, url, attempt.signal));
      const judged = ask.judge?.(answer) ?? null;
      if (judged !== null) throw judged;
      return answer;
    } catch (thrown) {
      throw attempt.failure(thrown, { ask, url });
    } finally {
      attempt.end();
    }
  }

  #begin(ask: Ask, patience = 1): Attempt {
    const msMax = this.#options.attemptMsMax * patience + (ask.waitMs ?? 0);
    return new Attempt(this.environment, this.linked(ask.signal), msMax);
  }

  /** After a 401 nothing was done: it is sent once more if there is another token. */
  async #fetch(ask: Ask, url: string, signal: AbortSignal | undefined): Promise<Response> {
    if (isAborted(signal)) throw signal?.reason;
    const { token } = this.#options;
    if (typeof token !== "function") return await this.#send(ask, url, { signal, bearer: token });
    const bearer = await unlessAborted(token(), signal);
    const response = await this.#send(ask, url, { signal, bearer });
    const renewed = response.status === 401 ? await unlessAborted(token(bearer), signal) : bearer;
    if (renewed === bearer) return response;
    await response.body?.cancel();
    return await this.#send(ask, url, { signal, bearer: renewed });
  }

  async #send(
    ask: Ask,
    url: string,
    { signal, bearer }: { signal: AbortSignal | undefined; bearer: string | undefined },
  ): Promise<Response> {
    const headers: Record<string, string> = {
      ...this.#sessions.headers(ask.path),
      ...this.#options.headers,
      ...ask.headers,
    };
    if (bearer !== undefined) headers["authorization"] = `Bearer ${bearer}`;
    const query = ask.query === undefined || ask.query.size === 0 ? "" : `?${ask.query}`;
    const init: RequestInit = { method: ask.method, signal: signal ?? null };
    if (ask.body !== undefined) init.body = ask.body as BodyInit;
    const response = await fetchAtLeader(this.environment.fetch, url + ask.path + query, {
      ...init,
      headers,
    }).catch((thrown: unknown) => {
      throw unsendable(headers) ?? thrown;
    });
    this.#wasAnswered = true;
    this.#sessions.heard(ask, response);
    return response;
  }
}

/** The header that no fetch sends: trying again would change nothing. null: it was something else. */
function unsendable(headers: Readonly<Record<string, string>>): RivuletError | null {
  for (const [name, value] of Object.entries(headers)) {
    try {
      new Headers().set(name, value);
    } catch {
      // The platform's error is left out: it quotes the value.
      const option = name === "authorization" ? "token" : `headers: "${name}"`;
      const message = `Cannot send ${option}: a header holds no such characters`;
      return new RivuletError(message, { code: "invalid_option" });
    }
  }
  return null;
}

/** A token source that hangs must not outlast the attempt. */
function unlessAborted(token: string | Promise<string>, signal?: AbortSignal): Promise<string> {
  const link = new LinkedSignal([signal]);
  return new Promise<string>((resolve, reject) => {
    Promise.resolve(token).then(resolve, reject);
    signal?.throwIfAborted();
    link.signal.addEventListener("abort", () => reject(link.signal.reason));
  }).finally(() => link.release());
}

const isAborted = (signal: AbortSignal | undefined): boolean => signal?.aborted === true;

const isLong = ({ body }: Ask): boolean => (body?.length ?? 0) > 65_536;

/** Reads the body. Throws the error that it tells. */
async function answerOf(response: Response): Promise<Answer> {
  const { status, headers } = response;
  const text = await response.text();
  const json = parsed(text);
  if (status >= 400) throw errorOfAnswer({ status, headers, json });
  if (json !== undefined) return { status, headers, json };
  throw new RivuletError(`Answered ${status} without JSON: is a Rivulet node there?`, {
    code: "bad_answer",
    status,
    sideEffects: "unknown",
  });
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A name as one segment of a path. */
export const segment = (name: string): string => encodeURIComponent(name);
