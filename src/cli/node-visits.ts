// Asks every node of a cluster what it knows by itself: for commands that must work while the cluster does not.
//
// Promise: a node that does not answer costs seconds, and is told of with the reason.

import { messageOf } from "../errors.ts";
import { abortAfter, systemWorld } from "../world.ts";
import { isObject, jsonOrNull } from "../parsed-json.ts";
import { Client, describeProblem, type Target } from "./client.ts";
import { isLocalKey } from "./credential.ts";
import { Failure } from "./failure.ts";

/** Of GET /v1/cluster. */
export interface VisitedNode {
  readonly nodeId: number;
  readonly state: "up" | "down";
  readonly version: string;
  readonly http: string | null;
  readonly kafka: string | null;
  readonly peer: string | null;
}

export interface VisitedCluster {
  /** The node that was asked. */
  readonly nodeId: number;
  readonly nodes: readonly VisitedNode[];
}

/** What a node answered, or why it did not. */
export type Told =
  | { readonly ok: true; readonly text: string }
  | { readonly ok: false; readonly why: string; readonly status?: number };

const patienceMs = 8_000;
const local = { "rivulet-consistency": "local" };

/** Throws Failure when the node does not tell. */
export async function askCluster(target: Target): Promise<VisitedCluster> {
  const told = await askAt(target, "/v1/cluster");
  if (!told.ok) throw new Failure(told.why);
  return JSON.parse(told.text) as VisitedCluster;
}

/** The node that was named is asked where it was found: what it advertises may not be reached from here. Its local.key goes to
 *  no other, and no key from https to http. null: the node advertises no URL. */
export function targetOf(
  target: Target,
  cluster: VisitedCluster,
  node: VisitedNode,
): Target | null {
  const isNamed = node.nodeId === cluster.nodeId;
  if (isNamed && (node.http === null || !target.url.includes(","))) return target;
  if (node.http === null) return null;
  const isWithheld =
    losesTls({ from: target.url, to: node.http }) || (!isNamed && isLocalKey(target.token));
  return { ...target, url: node.http, token: isWithheld ? undefined : target.token };
}

/** Then a key that was given for `from` must not go to `to`. */
export const losesTls = ({ from, to }: Readonly<Record<"from" | "to", string>>): boolean =>
  isHttps(from) && !to.split(",").every(isHttps);

const isHttps = (url: string): boolean => /^https:/i.test(url);

/** What is told is a JSON object, except at /metrics. Never rejects. */
export async function askAt(target: Target | null, path: string): Promise<Told> {
  if (target === null) return { ok: false, why: "It advertises no URL" };
  using late = abortAfter(systemWorld, patienceMs);
  try {
    const headers = path.startsWith("/v1/cluster") ? local : {};
    const response = await new Client(target).send(path, { headers, signal: late.signal });
    const [{ status }, text] = [response, await response.text()];
    const json = jsonOrNull(text);
    const isAnswer = response.ok || (path === "/readyz" && status === 503);
    if (isAnswer && (path === "/metrics" || isObject(json))) return { ok: true, text };
    return { ok: false, why: describeProblem(status, json, target.url), status };
  } catch (thrown) {
    const silence = `No answer from ${target.url} within ${patienceMs / 1000} s`;
    return { ok: false, why: late.signal.aborted ? silence : messageOf(thrown) };
  }
}
