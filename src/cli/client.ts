// A node as the commands see it: plain HTTP to the contract that every client has, nothing private.
//
// Promise: a refusal or an unreachable node becomes a Failure in words that name what to do; an answer's JSON is
// checked only as far as the commands use it.

import { isUntrusted, neverConnected, reasonOf } from "../../edge/client/attempt.ts";
import { connect, RivuletError, type Client as Nodes } from "../../edge/client/client.ts";
import { defaultEnvironment, type Fetch } from "../../edge/client/environment.ts";
import { climbingFault } from "../../edge/contract/climbing-path.ts";
import { Fault } from "../errors.ts";
import type { Options } from "../options/table.ts";
import { systemWorld, within, type World } from "../world.ts";
import { isObject, jsonOrNull } from "../parsed-json.ts";
import { Failure } from "./failure.ts";

/** With this header a node advises commands, and no curl lines. */
export const asCommand = { "user-agent": "rivulet" } as const;

/** One answer; `json` is null when the body is none. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly json: unknown;
}

export interface Ask {
  readonly method?: "GET" | "POST" | "PATCH" | "DELETE" | "PUT";
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON; a string is sent as it is. */
  readonly body?: unknown;
  /** Statuses that are no failure; 2xx never is. */
  readonly accept?: readonly number[];
  /** Cuts the request off, and the reading of its answer; then it is Unreachable. */
  readonly signal?: AbortSignal;
}

/** For `accept`, where the caller judges the answer. */
export const everyRefusal = Array.from({ length: 200 }, (_, i) => 400 + i);

/** Whom a command asks, and with which credential. */
export type Target = Pick<Options, "url" | "token" | "fetch">;

export class Client {
  /** Of the node that was asked last. */
  url = "";
  readonly #asked = new Set<string>();
  readonly #nodes: Nodes;

  /** `url` is the node's address, or those of several, parted by commas. Throws Failure when it is none. */
  constructor(
    { url, token, fetch = defaultEnvironment.fetch }: Target,
    world: World = systemWorld,
  ) {
    const urls = urlsOf(url);
    const watched = unlessSilent(unlessLeaving(fetch, urls), urls, world);
    const noted: Fetch = (asked, init) => {
      this.url = baseOf(asked, urls);
      this.#asked.add(this.url);
      return watched(asked, init);
    };
    this.#nodes = connect(urls, { token, fetch: noted });
  }

  /** For messages. Not all that were given: a write that may have arrived goes to no second node. */
  get #base(): string {
    return [...this.#asked].join(", ") || "the node";
  }

  /** An answer with its JSON read. */
  async ask(path: string, ask: Ask = {}): Promise<Answer> {
    const response = await this.send(path, ask);
    const text = await response.text().catch((fault: unknown) => {
      throw unreachable(this.#base, fault);
    });
    const json = jsonOrNull(text);
    const accepted = response.ok || ask.accept?.includes(response.status) === true;
    if (accepted) return { status: response.status, headers: response.headers, json };
    const problem = describeProblem(response.status, json, this.#base);
    if (response.status === 403) throw new Denied(problem);
    const isInDoubt = isObject(json) && json.sideEffects === "unknown";
    throw new Failure(isInDoubt ? problem + doubtHint(ask.method) : problem);
  }

  /** Of every page of a list. */
  async *items<T>(path: string, filter = {}): AsyncGenerator<T> {
    const query = new URLSearchParams({ ...filter, limit: "1000" });
    for (;;) {
      const { json } = await this.ask(`${path}?${query}`);
      const page = json as { readonly items: readonly T[]; readonly next: string | null };
      yield* page.items;
      if (page.next === null) return;
      query.set("after", page.next);
    }
  }

  /** The answer as it comes, its body unread. Throws Failure only when it is not sent, or there is no answer. */
  async send(path: string, { method = "GET", signal, body, ...ask }: Ask = {}): Promise<Response> {
    const unsafe = climbingFault(method, path);
    if (unsafe !== null) throw new Failure(unsafe);
    const headers: Record<string, string> = {
      accept: "application/json",
      ...asCommand,
      ...ask.headers,
    };
    if (body !== undefined) headers["content-type"] = "application/json";
    const text = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
    try {
      return await this.#nodes.fetch(path, { method, signal, headers, body: text });
    } catch (fault) {
      const failure = unreachable(this.#base, fault);
      const isInDoubt = fault instanceof RivuletError && fault.sideEffects === "unknown";
      if (isInDoubt && !isUntrusted(fault)) failure.message += doubtHint(method);
      throw failure;
    }
  }
}

/** What follows a refusal that does not rule the change out. */
export const doubtHint = (method = "GET"): string =>
  method === "GET" ? "" : "\nThe request may have taken effect: look before you repeat it";

const sendsAway = (code: unknown) => code === "shutting_down" || code === "security_metadata_stale";

/** A node that was removed, stops or is behind, and has done nothing, is passed over: its refusal is thrown, not answered. */
export function unlessLeaving(fetch: Fetch, urls: readonly string[]): Fetch {
  if (urls.length === 1) return fetch;
  return async (url, init) => {
    const response = await fetch(url, init);
    const problem = response.status === 503 ? jsonOrNull(await response.clone().text()) : null;
    if (isObject(problem) && sendsAway(problem.code) && problem.sideEffects === "none")
      throw new RivuletError(String(problem.detail), { code: problem.code, retryable: true });
    return response;
  };
}

const overdueMs = 5_000;
const probeMsMax = 15_000;
/** Such a body comes in the packet of its head. To watch it would slow `bench`. */
const withHeadBytesMax = 1_000;

/** Some requests take minutes, so none has a deadline. One fails when its node does not answer /livez either. */
function unlessSilent(fetch: Fetch, urls: readonly string[], world: World): Fetch {
  return async (url, init) => {
    const cut = new AbortController();
    const signal = init.signal ? AbortSignal.any([init.signal, cut.signal]) : cut.signal;
    const base = baseOf(url, urls);
    const watch = async <T extends object>(asked: Promise<T>): Promise<T> => {
      while (!(await within(world, overdueMs, asked))) {
        const over = new AbortController();
        // A node that is stopping refuses the probe, and still answers the request.
        const probe = fetch(`${base}/livez`, { signal: over.signal }).catch(() => "refused");
        const heard = within(world, probeMsMax, Promise.race([asked, probe]));
        if (await heard.finally(() => over.abort())) continue;
        cut.abort();
        throw unreachable(base, new Error(`silent for ${(overdueMs + probeMsMax) / 1_000} s`));
      }
      return await asked;
    };
    const response = await watch(fetch(url, { ...init, signal }));
    const bytes = Number(response.headers.get("content-length") ?? Infinity);
    if (bytes <= withHeadBytesMax || response.status === 204 || !response.body) return response;
    const reader = response.body.getReader();
    const pull = async (body: ReadableStreamDefaultController): Promise<void> => {
      const piece = await watch(reader.read());
      if (piece.done) body.close();
      else body.enqueue(piece.value);
    };
    const { status, headers } = response;
    const body = new ReadableStream({ pull, cancel: () => cut.abort() }, { highWaterMark: 0 });
    return new Response(body, { status, headers });
  };
}

const baseOf = (url: string, urls: readonly string[]): string =>
  urls.find((one) => url.startsWith(`${one}/`)) ?? new URL(url).origin;

/** Nodes' addresses as a person types them, parted by commas, made URLs. Throws Failure when one is none. */
export function urlsOf(text: string): readonly string[] {
  if (/(?:^|,|\/\/)[^/]*@/.test(text))
    throw new Failure(
      "The node's URL takes no user or password. Give a key by RIVULET_TOKEN or --token-file FILE",
    );
  return text.split(",").map((url) => {
    const withScheme = /^[a-z]+:\/\//i.test(url) ? url : `http://${url}`;
    if (/^https?:\/\//i.test(withScheme) && URL.canParse(withScheme))
      return withScheme.replace(/\/+$/, "");
    throw new Failure(`The node's URL must look like http://127.0.0.1:7480, got "${url}"`);
  });
}

/** There was no answer, or it broke off. A subclass, because produce tries again after it. */
export class Unreachable extends Failure {}

/** The caller lacks a right: waiting does not help. */
export class Denied extends Failure {}

/** A name as one segment of a path. */
export function segment(name: string): string {
  return encodeURIComponent(name);
}

/** A problem document (RFC 9457) in one line. */
export function describeProblem(status: number, json: unknown, base: string): string {
  const problem = isObject(json) ? json : {};
  const words = [problem.detail, problem.title].find((text) => typeof text === "string");
  const code = typeof problem.code === "string" ? ` (${problem.code})` : "";
  return words === undefined
    ? `${base} answered ${status}; is a Rivulet node there?`
    : `${words}${code}${status === 401 ? `\n${credentialHint}` : ""}`;
}

const credentialHint =
  "Give a key by RIVULET_TOKEN or --token-file FILE. On the node's machine: --token-file DIR/local.key, in its data folder";

const hints = {
  noNode:
    "Is it running? Start one with: rivulet start. Another node: --url URL or RIVULET_URL (https://... with --secure), or --data and its folder",
  noTls: "If the node runs with --secure, its URL begins with https://",
  noTrust:
    "Is it running, and is its certificate trusted? Name its authority by --ca or RIVULET_CA: a file, or the fingerprint that it printed.\n" +
    "Either goes before the ca.pem of --data, so unset one that is left from another cluster.\n" +
    "--url must have a name that is in its certificate (rivulet start --host NAME)",
  isDown: "Is it running? In a cluster any other node answers too: --url URL or RIVULET_URL",
} as const;

function hintFor(base: string, cause: unknown): string {
  const { code } = Object(cause) as { readonly code?: unknown };
  if (sendsAway(code)) return hints.isDown;
  if (base.startsWith("https:")) return neverConnected(cause) ? hints.isDown : hints.noTrust;
  return code === "ECONNRESET" ? `${hints.noTls}. ${hints.isDown}` : hints.noNode;
}

export function unreachable(base: string, fault: unknown): Unreachable {
  let cause = fault instanceof RivuletError ? (fault.cause ?? fault) : fault;
  if (cause instanceof Unreachable) return cause;
  // The authority of a fingerprint is asked for first, and that has said "No answer" already.
  if (cause instanceof Fault && cause.code === "node_unreachable") cause = cause.cause ?? cause;
  // Bun adds advice for whoever wrote the fetch() call.
  const [why] = reasonOf(cause).split(". For more information");
  const hint = hintFor(base, cause);
  return new Unreachable(`No answer from ${base} (${why}).\n${hint}`, { cause: fault });
}
