// Asks every node of a cluster what it knows by itself: for commands that must work while the cluster does not.
//
// Promise: a node that does not answer costs seconds, and is told of with the reason.

import { systemWorld } from "../world.ts";
import { Client, describeProblem, type Target } from "./client.ts";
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

/** What a node answered, or why it did not. `status`: 0 without an answer. */
export type Told =
  | { readonly ok: true; readonly text: string }
  | { readonly ok: false; readonly status: number; readonly why: string };

const patienceMs = 8_000;
const local = { "rivulet-consistency": "local" };

/** Throws Failure when the node does not tell. */
export async function askCluster(target: Target): Promise<VisitedCluster> {
  const told = await askAt(target, "/v1/cluster");
  if (!told.ok) throw new Failure(told.why);
  return JSON.parse(told.text) as VisitedCluster;
}

/** The node that was named is asked where it was found: what it advertises may not be reached from here. */
export function targetOf(target: Target, cluster: VisitedCluster, node: VisitedNode): Target {
  const isNamed = node.nodeId === cluster.nodeId && !target.url.includes(",");
  return isNamed || node.http === null ? target : { ...target, url: node.http };
}

export async function askAt(target: Target, path: string): Promise<Told> {
  const late = new AbortController();
  const timer = systemWorld.setTimer(patienceMs, () => late.abort());
  try {
    const headers = path.startsWith("/v1/cluster") ? local : {};
    const response = await new Client(target).send(path, { headers, signal: late.signal });
    const [{ status }, text] = [response, await response.text()];
    if (response.ok || (path === "/readyz" && status === 503)) return { ok: true, text };
    const problem: unknown = text.startsWith("{") ? JSON.parse(text) : null;
    return { ok: false, status, why: describeProblem(status, problem, target.url) };
  } catch (thrown) {
    return { ok: false, status: 0, why: (thrown as Error).message };
  } finally {
    timer.cancel();
  }
}
