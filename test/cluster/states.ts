// Cluster states for tests, made by commands as the log makes them.

import { ClusterState } from "../../src/cluster/cluster-state.ts";
import type { Applied } from "../../src/cluster/cluster-state.ts";
import type { Command } from "../../src/cluster/commands.ts";
import { assert } from "../../src/assert.ts";
import { votersAllowed, type NodeData } from "../../src/cluster/node-registry.ts";

export const id = (n: number): string => `00000000-0000-4000-8000-${String(n).padStart(12, "0")}`;

/** Applies a command that must be taken. */
export function do_(state: ClusterState, command: Command, time = 0): Applied & { ok: true } {
  const applied = state.apply(command, time);
  if (!applied.ok) throw new Error(`${command.kind}: ${applied.detail}`);
  return applied;
}

/** "eu/a@m1": region, zone and machine, each optional. */
export function standing(place: string | null) {
  const [region, machine = null] = (place ?? "").split("@");
  return { region: region || null, machine };
}

/** Joins a node by a request of its own. */
export function join(state: ClusterState, n: number, region: string | null = null): number {
  const peer = { host: "127.0.0.1", port: 7_000 + n };
  const requestId = `request-${state.nextIncarnation}-${n}`;
  do_(state, { kind: "joinNode", requestId, version: "0.1.0", peer, ...standing(region) });
  return state.nodeOfRequest(requestId)!.nodeId;
}

/** A cluster with one node a region, ids from 1; node 1 alone votes. */
export function clusterOf(regions: readonly (string | null)[]): ClusterState {
  const state = new ClusterState();
  do_(state, { kind: "formatCluster", clusterId: "c" });
  do_(state, { kind: "registerNode", nodeId: 1, version: "0.1.0", ...standing(regions[0]) });
  regions.slice(1).forEach((region, i) => join(state, i + 2, region));
  return state;
}

/** Checks what the state promises of the nodes; throws Bug. */
export function assertNodes({ nodes, controllerVoters, nextNodeId }: NodeData): void {
  const members = nodes.filter((node) => node.removedAt === null);
  assert(
    members.length === 0
      ? controllerVoters.length === 0
      : votersAllowed.includes(controllerVoters.length),
    () => `The controller has ${controllerVoters.length} wanted voters of ${members.length} nodes`,
  );
  for (const nodeId of controllerVoters)
    assert(
      members.some((n) => n.nodeId === nodeId),
      () => `Voter ${nodeId} is no member`,
    );
  for (const { nodeId } of nodes)
    assert(
      nodeId < nextNodeId,
      () => `Node id ${nodeId} may be given again: next is ${nextNodeId}`,
    );
}
