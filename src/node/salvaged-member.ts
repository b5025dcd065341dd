// A member that has lost its newest flat file and has nobody to copy from goes on with what is left (accept-loss.ts).
//
//   its metadata names no other node     it becomes the only voter of its logs again
//   it names others, and none answers    a recovery of the cluster with this one survivor (cluster/recovery.ts), under a new name
//
// Promise: what is left may have forgotten votes and acknowledged entries, so it never votes beside another replica that has a
// past. Left to others: having the order on the disk before the journal is usable, obeying it (cluster/recovery-order.ts).

import { decodeState } from "../cluster/cluster-snapshot.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import { decodeCommand } from "../cluster/commands.ts";
import { initialMembersOf } from "../cluster/initial-members.ts";
import type { RecoveryOrder } from "../cluster/recovery-order.ts";
import { logIdsOf, numberAbove } from "../cluster/recovery-plan.ts";
import { removedFault } from "../cluster/register-node.ts";
import { controllerLogId } from "../consensus/identity.ts";
import { openFirst } from "../consensus/state-parts.ts";
import { entryKinds } from "../journal/journal.ts";
import type { LogRemains } from "../journal/salvage.ts";
import type { Levels } from "../levels.ts";
import type { Identity } from "./data-folder.ts";

/** The metadata if all that is left of its log counts, as it will at the start. */
export function replayRemains(remains: LogRemains, levels: Levels): ClusterState {
  const parts = remains.state?.();
  const state =
    parts === undefined
      ? new ClusterState()
      : decodeState(openFirst(Buffer.concat(parts)).rest, levels.program);
  for (const { kind, index, meta, time } of remains.entries())
    if (kind === entryKinds.command && index > remains.replayAfter)
      state.apply(decodeCommand(meta!, levels), time);
  return state;
}

export interface SalvagedMember {
  readonly identity: Identity;
  readonly state: ClusterState;
  /** Of which the journal has something. */
  readonly logIds: readonly string[];
}

/** For a cluster of one. Throws Fault policy_violation for a node that was removed. */
export function orderOfSoleMember({ identity, state, logIds }: SalvagedMember): RecoveryOrder {
  const { nodeId, recovery = 0 } = identity;
  if (state.removedNodes.has(nodeId)) throw removedFault(nodeId);
  // Under another name than the metadata knows, a replica would count as gone, and be deleted.
  const incarnationOf = (logId: string): number | undefined =>
    logId === controllerLogId
      ? state.nodes.get(nodeId)?.controllerIncarnation
      : initialMembersOf(state, logId, nodeId)?.incarnation;
  const all = [...new Set([...logIds, ...logIdsOf(state)])];
  const alone = all.map((logId) => [logId, incarnationOf(logId) ?? 1] as const);
  return { recovery, alone, stay: null, othersStay: true, used: 0 };
}

/** Gives all other nodes up. `above`: the time, or a higher recovery number that is known here. Throws as orderOfSoleMember(). */
export function orderOfSoleSurvivor(member: SalvagedMember, above: number): RecoveryOrder {
  const { nodeId } = member.identity;
  const { alone } = orderOfSoleMember(member);
  const stay = Object.fromEntries(alone.map(([id, incarnation]) => [id, { nodeId, incarnation }]));
  const recovery = numberAbove(above, nodeId);
  return { recovery, survivors: [nodeId], alone, stay, used: 0, salvaged: true };
}
