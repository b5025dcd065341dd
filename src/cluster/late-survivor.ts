// A survivor that joined after the best copy of the metadata ends, and has no better one itself (recovery.ts).
//
// The recovered node would not know it: it takes such a caller for proof that its own folder is an older copy, and stops
// (node/refused-folder.ts). Promise: the recovery is refused before anything has changed, and only where that copy certainly does
// not name the survivor. A person gives it up, by stopping it: it may have records that nobody else has.

import { refuse, type Refusal } from "../errors.ts";
import type { ClusterState } from "./cluster-state.ts";

/** No node of a higher id is named there. */
export function lastNodeIdOf({ nodes, removedNodes }: ClusterState): number {
  return Math.max(0, ...nodes.keys(), ...removedNodes.keys());
}

/** Null: the copy may name all survivors. */
export function lateSurvivorRefusal(
  survivors: readonly number[],
  best: { readonly nodeId: number; readonly lastNodeId: number | null },
): Refusal | null {
  const late = survivors.filter(
    (one) => one !== best.nodeId && one > (best.lastNodeId ?? Infinity),
  );
  if (late.length === 0) return null;
  const nodes = `node ${late.join(" and ")}`;
  const detail =
    `Cannot recover while ${nodes} runs: the best copy of the metadata, on node ${best.nodeId}, is from before it joined. ` +
    `Stop ${nodes}, and run the command again. Start it when the cluster serves: it joins anew, and keeps what it had in set-aside/`;
  return refuse("policy_violation", detail, { members: { lateSurvivors: late } });
}
