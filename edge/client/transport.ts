// One request, however many attempts it takes: which node, how long, what an answer or a failure means.
//
//   ask -> attempt at the nearest node -> answer             -> the caller
//                                      -> failure -> retry.ts -> wait -> the next node, the same bytes
//
// Promise: an attempt ends after attemptMsMax (one with a long body after twice as long as the last that was cut off),
// all of them after retryMsMax or as soon as the signal aborts; an error says `sideEffects: unknown` when any attempt
// may have had an effect; an answer has at least what this client has seen before, whichever node gives it. Left to
// others: what is asked.

import { clientHeaders } from "../contract/names.ts";
import { Attempt, connectionFailed, isUntrusted, LinkedSignal } from "./attempt.ts";
import type { ClusterView } from "./cluster-view.ts";
import { pause, type Environment } from "./environment.ts";
import { afterUnknown, badAnswer, errorOfAnswer, RivuletError } from "./errors.ts";
import { hedged } from "./hedging.ts";
import { jsonText } from "./json-text.ts";
import { Nodes, type Node } from "./nodes.ts";
import { refuseOption } from "./options.ts";
import { Sessions } from "./sessions.ts";
import { retryDelay, type Failure } from "./retry.ts";
import { fetchAtLeader } from "./redirect.ts";
import type { TokenSource } from "./tokens.ts";

export interface TransportOptions {
  readonly urls: readonly string[];
  readonly discover?: boolean;
  readonly token?: string | TokenSource;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Time for one attempt, ms, beside what the node was asked to wait. */
  readonly attemptMsMax: number;
  /** Time for all attempts of one request, ms. */
  readonly retryMsMax: number;
  readonly onRetry?: (error: RivuletError, delayMs: number) => void;
  readonly onExpired: (count: number, topics: readonly string[]) => void;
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
  /** Twice at the same time does no more than once either. */
  readonly hedgeable?: boolean;
  /** One that is a deadline may hear of the failures that it will cut short. */
  readonly signal?:
    (AbortSignal & { readonly onRetry?: (error: RivuletError) => void }) | undefined;
  /** Those that its body writes to, in order of first appearance. */
  readonly topics?: readonly string[];
  /** How long the node may wait before it answers, ms. */
  readonly waitMs?: number;
  /** Its answer is bytes, not JSON. */
  readonly raw?: boolean;
  /** An answer below 400 that is a failure all the same. */
  readonly judge?: (answer: Answer) => RivuletError | null;
}

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly json: unknown;
  /** Only of a raw ask. */
  readonly bytes?: Uint8Array;
}

/** An answer whose body is read piece by piece; close() ends it. */
export interface OpenAnswer {
  readonly response: Response;
  close(): void;
}

/** From when on an answer is overdue, and the node is probed. A long body may fill the uplink, so that probes fail. */
const overdueMs = 400;
const longOverdueMs = 5_000;
const probeMsMax = 1_000;
const discoverEveryMs = 300_000;
/** No hedge with so many attempts under way: a Worker has six connections. */
const busyFrom = 4;

export class Transport {
  readonly environment: Environment;
  readonly sessions: Sessions;
  readonly #options: TransportOptions;
  readonly #nodes: Nodes;
  #underWay = 0;
  #discoverAt = 0;
  #wasAnswered = false;

  constructor(environment: Environment, options: TransportOptions) {
    this.environment = environment;
    this.#options = options;
    this.#nodes = new Nodes(environment, (node) => this.#probe(node));
    this.#nodes.use(options.urls);
    this.sessions = new Sessions(this.#nodes.all[0].online);
  }

  /** The whole answer. Rejects with RivuletError, or with the reason of an abort. */
  async request(ask: Ask): Promise<Answer> {
    const until = this.environment.monotonic() + this.#options.retryMsMax;
    const link = this.linked(ask.signal);
    let unknown = false;
    // A long body may need more time on a slow uplink: sent again as before it would be cut off again.
    let patience = 1;
    try {
      for (let before = 0; ; before++) {
        try {
          const answer = await this.#hedged(ask, patience);
          const expired = Number(answer.headers.get(clientHeaders.recordsExpired));
          if (expired > 0) this.#tellExpired(expired, ask);
          return answer;
        } catch (thrown) {
          if (!(thrown instanceof RivuletError)) throw thrown;
          if (thrown.code === "attempt_timed_out" && isLong(ask)) patience *= 2;
          const error: RivuletError = unknown ? afterUnknown(thrown) : thrown;
          unknown = error.sideEffects === "unknown";
          const delayMs = this.delayAfter(error, { before, repeatable: ask.repeatable });
          if (delayMs === null || this.environment.monotonic() + delayMs > until) throw error;
          ask.signal?.onRetry?.(error);
          await pause(this.environment, delayMs, link.signal);
        }
      }
    } finally {
      link.release();
    }
  }

  /** As request(), with JSON both ways. `T` is the caller's word. */
  async json<T>(ask: Ask, body?: object): Promise<T> {
    const headers = { "content-type": "application/json" };
    // JSON.stringify would turn a config of Infinity into null, which resets it, and a Map of configs into none.
    const text = body && jsonText(body, "options", refuseOption);
    return (await this.request(text ? { ...ask, headers, body: text } : ask)).json as T;
  }

  /** Never throws: the records are written, and a caller who heard otherwise would send them again. */
  #tellExpired(count: number, { topics = [] }: Ask): void {
    try {
      this.#options.onExpired(count, topics);
    } catch (thrown) {
      console.error(thrown);
    }
  }

  /** The answer as soon as its head is there. One attempt: who reads on decides when to come back. */
  async open(ask: Ask): Promise<OpenAnswer> {
    const node = this.#nodes.choose("");
    const attempt = this.#begin(ask, node);
    try {
      const response = await this.#fetch(ask, node, attempt.signal);
      if (response.status >= 400) await answerOf(response, ask); // it throws what the answer tells
      attempt.disarm();
      return { response, close: () => attempt.close() };
    } catch (thrown) {
      const failure = this.#failed(
        node,
        attempt.failure(thrown, `${ask.method} ${node.url}${ask.path}`),
      );
      attempt.close();
      throw failure;
    }
  }

  /** The answer as it comes, whatever it says. A node that does not answer is passed over if nothing can have come of it. */
  async pass(ask: Ask): Promise<Response> {
    const signals = [this.#options.signal, ask.signal].filter((one) => one !== undefined);
    const signal = signals.length > 1 ? AbortSignal.any(signals) : signals[0];
    for (let others = this.#nodes.all.length - 1; ; others--) {
      const node = this.#nodes.choose("");
      try {
        return await this.#fetch(ask, node, signal);
      } catch (thrown) {
        const failure =
          thrown instanceof RivuletError
            ? thrown
            : connectionFailed(thrown, `${ask.method} ${node.url}${ask.path}`);
        if (!failure.retryable || signal?.aborted) throw thrown;
        this.#failed(node, failure);
        if (others === 0 || (failure.sideEffects === "unknown" && !ask.repeatable)) throw failure;
      }
    }
  }

  /** The wait before another attempt, ms, or null; see retry.ts. Tells onRetry. */
  delayAfter(error: RivuletError, failed: Pick<Failure, "before" | "repeatable">): number | null {
    const urls = this.#nodes.all.length;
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

  /** One attempt, and perhaps a second beside it. */
  async #hedged(ask: Ask, patience: number): Promise<Answer> {
    const first = this.#nodes.choose(ask.path);
    const open = new Set<Attempt>();
    const attempt = (node: Node): Promise<Answer> => {
      const begun = this.#begin(ask, node, patience);
      open.add(begun);
      return this.#whole(ask, node, begun).finally(() => open.delete(begun));
    };
    if (!ask.hedgeable || isLong(ask) || this.#nodes.all.length === 1) return await attempt(first);
    const second = () => (this.#underWay < busyFrom ? this.#nodes.beside(first) : undefined);
    const answer = await hedged(this.environment, { first, second, attempt });
    for (const loser of open) loser.close();
    return answer;
  }

  async #whole(ask: Ask, node: Node, attempt: Attempt): Promise<Answer> {
    this.#underWay++;
    try {
      const answer = await answerOf(await this.#fetch(ask, node, attempt.signal), ask);
      const judged = ask.judge?.(answer);
      if (judged) throw judged;
      return answer;
    } catch (thrown) {
      throw this.#failed(node, attempt.failure(thrown, `${ask.method} ${node.url}${ask.path}`));
    } finally {
      this.#underWay--;
      attempt.end();
    }
  }

  #failed(node: Node, failure: unknown): unknown {
    if (failure instanceof RivuletError && failure.retryable)
      this.#nodes.failed(node, failure.code);
    return failure;
  }

  #begin(ask: Ask, node: Node, patience = 1): Attempt {
    const { attemptMsMax, discover } = this.#options;
    const msMax = attemptMsMax * patience + (ask.waitMs ?? 0);
    const attempt = new Attempt(this.environment, this.linked(ask.signal), msMax);
    if (ask.repeatable && (this.#nodes.all.length > 1 || discover))
      attempt.watch((isLong(ask) ? longOverdueMs : overdueMs) * patience, () =>
        this.#nodes.isLost(node, ask.waitMs || attempt.isDisarmed ? "long" : "overdue"),
      );
    return attempt;
  }

  async #probe(node: Node): Promise<boolean> {
    // Not under the client's signal: other clients share the verdict.
    const attempt = new Attempt(this.environment, new LinkedSignal([]), probeMsMax);
    try {
      const response = await this.#send(get("/readyz"), node, { signal: attempt.signal });
      await response.text();
      return response.status < 500;
    } finally {
      attempt.end();
    }
  }

  /** Adds the cluster's nodes to the given ones. The credential never goes from https to http. */
  async #discover(at: Node): Promise<void> {
    this.#discoverAt = this.environment.monotonic() + discoverEveryMs;
    // Else the node would ask leaders in every region.
    const ask = { ...get("/v1/cluster"), headers: { [clientHeaders.consistency]: "local" } };
    const { nodes } = (await this.#whole(ask, at, this.#begin(ask, at))).json as ClusterView;
    const scheme = new URL(at.url).protocol;
    const told = nodes.flatMap(({ http }) => (http?.startsWith(scheme) ? http : []));
    this.#nodes.use([...this.#options.urls, ...told]);
  }

  /** After a 401 nothing was done: it is sent once more if there is another token. */
  async #fetch(ask: Ask, node: Node, signal: AbortSignal | undefined): Promise<Response> {
    if (signal?.aborted) throw signal.reason;
    const { token } = this.#options;
    if (typeof token !== "function") return await this.#send(ask, node, { signal, bearer: token });
    const bearer = await unlessAborted(token(), signal);
    const response = await this.#send(ask, node, { signal, bearer });
    const renewed = response.status === 401 ? await unlessAborted(token(bearer), signal) : bearer;
    if (renewed === bearer) return response;
    await response.body?.cancel();
    return await this.#send(ask, node, { signal, bearer: renewed });
  }

  async #send(
    ask: Ask,
    node: Node,
    { signal, bearer }: { signal: AbortSignal | undefined; bearer?: string | undefined },
  ): Promise<Response> {
    const headers: Record<string, string> = {
      ...this.sessions.headers(ask.path),
      ...this.#options.headers,
    };
    // In another spelling, fetch would join the client's header with the request's.
    for (const name in headers) if (ask.headers?.[name.toLowerCase()]) delete headers[name];
    Object.assign(headers, ask.headers);
    if (bearer !== undefined) headers["authorization"] = `Bearer ${bearer}`;
    const query = ask.query === undefined || ask.query.size === 0 ? "" : `?${ask.query}`;
    const init = {
      method: ask.method,
      signal,
      headers,
      // Deno's fetch sends any other body again, unasked, when a kept connection ends.
      body:
        !ask.repeatable && "Deno" in globalThis
          ? new Blob([(ask.body ?? "") as BlobPart])
          : (ask.body as BodyInit),
      // Bun's fetch sends these two again, unasked, when a kept connection ends.
      keepalive: !ask.repeatable && /PUT|DELETE/.test(ask.method) ? false : undefined,
    };
    const sentAt = this.environment.monotonic();
    const response = await fetchAtLeader(
      this.environment.fetch,
      node.url + ask.path + query,
      init,
    ).catch((thrown: unknown) => {
      refuseUnsendable(headers);
      throw thrown;
    });
    this.#wasAnswered = true;
    this.sessions.heard(ask, response);
    this.#nodes.heard(node, { path: ask.path, sentAt }, response);
    if (this.#options.discover && response.ok && node.heardAt >= this.#discoverAt)
      this.#discover(node).catch(() => undefined);
    return response;
  }
}

/** Throws for a header that no fetch sends: trying again would change nothing. */
function refuseUnsendable(headers: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(headers)) {
    try {
      new Headers().set(name, value);
    } catch {
      // The platform's error is left out: it quotes the value.
      const option = name === "authorization" ? "token" : `headers: "${name}"`;
      refuseOption(`Cannot send ${option}: a header holds no such characters`);
    }
  }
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

/** A GET, which may always be sent again. */
export function get(path: string, signal?: AbortSignal, query?: URLSearchParams): Ask {
  return { method: "GET", path, query, repeatable: true, signal };
}

const isLong = ({ body = "" }: Ask): boolean => body.length > 65_536;

/** Reads the body. Throws the error that it tells. */
async function answerOf(response: Response, { raw }: Ask): Promise<Answer> {
  const { status, headers } = response;
  if (raw && response.ok)
    return { status, headers, json: null, bytes: new Uint8Array(await response.arrayBuffer()) };
  const json = parsed(await response.text());
  if (status >= 400) throw errorOfAnswer({ status, headers, json });
  if (json !== undefined) return { status, headers, json };
  // A proxy that speaks HTTP/1.0 to the node ends a broken answer as a whole one. This counts as a lost connection.
  if (headers.get("content-type") === "application/json") throw new Error("broken off");
  throw badAnswer(status, "JSON of a Rivulet node", "unknown");
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A name as one segment of a path. A variable that is not set must not make a topic "undefined". */
export const segment = (name: string): string =>
  encodeURIComponent(typeof name === "string" ? name : refuseOption("The name must be text", name));

export const topicPath = (name: string): string => `/v1/topics/${segment(name)}`;
