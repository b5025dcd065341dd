// Requests to the node: the same /v1 that everybody uses, so that each can be shown as a curl command.
//
// Promise: a request is sent once and settles within its time; what a stranger wrote cannot leave the quotes of a command.

import { signal } from "@preact/signals";
import { invisible } from "./visible-text.ts";
import { defaultEnvironment } from "../client/environment.ts";
import { keyForWrite } from "../client/placement.ts";
import { climbingFault } from "../contract/climbing-path.ts";
import { clientHeaders } from "../contract/names.ts";
import { reasonsIn } from "../contract/schema-text.ts";
import { prefix } from "./prefix.ts";

export interface ApiRequest {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** With its query. */
  readonly path: string;
  readonly body?: unknown;
  /** Of the login, which has no body. All else goes by the cookie. */
  readonly bearer?: string;
}

/** The node's refusal in its own words, or `unreachable`. */
export class Problem extends Error {
  readonly code: string;
  readonly retryable: boolean;
  /** The change that was asked for may have been made. */
  readonly isOutcomeUnknown: boolean;

  constructor(json: { code: string; detail: string; retryable: boolean; sideEffects: string }) {
    super(json.detail);
    this.code = json.code;
    this.retryable = json.retryable;
    this.isOutcomeUnknown = json.sideEffects === "unknown";
  }
}

type Value = string | number | boolean;
export type Query = Readonly<Record<string, Value | readonly Value[] | null>>;

/** v1(["topics", name], { limit: 5 }); parameters that are null or "" are left out. */
export function v1(parts: readonly (string | number)[], query: Query = {}): string {
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values ?? []]
      .flat()
      .filter((value) => value !== "")
      .map((value) => `${name}=${encodeURIComponent(value)}`),
  );
  const path = `/v1/${parts.map((part) => encodeURIComponent(part)).join("/")}`;
  return pairs.length === 0 ? path : `${path}?${pairs.join("&")}`;
}

/** The same in Confluent's API. */
export const registryPath: typeof v1 = (parts, query) =>
  v1(parts, query).replace("/v1", "/compat/registry");

/** The same in Kafka Connect's. */
export const connectPath: typeof v1 = (parts) => v1(parts).replace("/v1", "/compat/connect");

/** A little longer than the node gives a write. */
const timeoutMs = 35_000;

/** The answer's JSON. Rejects with Problem and nothing else. */
export async function send<T>(
  { method, path, body, bearer }: ApiRequest,
  signal?: AbortSignal,
): Promise<T> {
  const unsafe = climbingFault(method, path);
  if (unsafe !== null)
    throw new Problem({
      code: "invalid_request",
      detail: unsafe,
      retryable: false,
      sideEffects: "none",
    });
  const timeout = AbortSignal.timeout(timeoutMs);
  const init: RequestInit = { method, cache: "no-store" };
  init.signal = signal === undefined ? timeout : AbortSignal.any([signal, timeout]);
  if (bearer !== undefined) init.headers = { authorization: `Bearer ${bearer}` };
  if (body !== undefined) {
    init.headers = { "content-type": "application/json" };
    // A browser sends a request again, unasked, when a kept connection ends.
    if (method === "POST" && /^\/v1\/topics\/[^/]+\/records$/.test(path))
      init.headers["idempotency-key"] = await keyFor(path, init.signal);
    init.body = JSON.stringify(body);
  }
  try {
    const answer = await fetch(prefix + path, init);
    if (answer.ok) return JSON.parse((await answer.text()) || "null") as T;
    // Anything else is a proxy's answer for a node that is gone.
    if (answer.headers.get("content-type")?.includes("problem+json"))
      throw new Problem(await answer.json());
    if (path.startsWith("/compat/")) throw registryProblem(answer.status, await answer.json());
  } catch (thrown) {
    if (thrown instanceof Problem) throw thrown;
  }
  const detail = "The node does not answer";
  throw new Problem({ code: "unreachable", detail, retryable: true, sideEffects: "unknown" });
}

/** It also places a record without a key, so the topic is asked which partitions are online. */
async function keyFor(path: string, signal: AbortSignal): Promise<string> {
  const url = prefix + path.replace(/\/records$/, "");
  const topic = await fetch(url, { cache: "no-store", signal }).catch(() => null);
  return keyForWrite(defaultEnvironment, topic?.headers.get(clientHeaders.online));
}

function registryProblem(status: number, json: { error_code: number; message: string }): Problem {
  const retryable = status >= 500;
  const detail = reasonsIn(json.message).join(". ").replaceAll(":\n", ": ").replaceAll("\n", "; ");
  return new Problem({
    code: String(json.error_code),
    detail,
    retryable,
    sideEffects: retryable ? "unknown" : "none",
  });
}

export const get = <T>(path: string, signal?: AbortSignal): Promise<T> =>
  send({ method: "GET", path }, signal);

/** The cluster checks who calls. */
export const wantsCredential = signal(false);

/** One line for a POSIX shell, without a quote or a control character inside its quotes. */
export function curlOf({ method, path, body }: ApiRequest, origin: string): string {
  const words = ["curl", `'${origin}${prefix}${path.replaceAll("'", "%27")}'`];
  if (wantsCredential.value) words.push("-H", '"Authorization: Bearer $RIVULET_TOKEN"');
  if (method !== (body === undefined ? "GET" : "POST")) words.push("-X", method);
  if (body !== undefined) {
    const json = JSON.stringify(body).replaceAll("'", escaped).replaceAll(invisible, escaped);
    words.push("--json", `'${json}'`);
  }
  return words.join(" ");
}

const escaped = (text: string): string =>
  text.replaceAll(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
