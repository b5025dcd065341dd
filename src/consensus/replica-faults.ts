// What a replica answers when it is not the one that is wanted, or is not whole.

import { Fault, refuse, type Refusal } from "../errors.ts";
import type { Journal, ReplicaDamage, ReplicaState } from "../journal/journal.ts";
import { logIndex, type LocalReplicaId, type Term } from "../quantities.ts";
import { committedIn, endsBeforeCommit } from "./committed-index.ts";
import { decodeConfiguration } from "./configuration.ts";
import { raftIdOf, type ReplicaIdentity } from "./identity.ts";
import { hasLostVote } from "./recollection.ts";
import type { DamagedReplica, Replica, Role } from "./replica.ts";

/** Nothing was done. Members: {leader: node id, 0 when unknown} where another leads. */
export function notLeader(
  logId: string,
  expected: Term,
  { leader, term, leaderId }: Role,
): Refusal {
  const found = leader ? `leader of term ${term}` : "no leader";
  const why =
    leader && term === expected
      ? `its leader of term ${term} takes no write just now, as during a handover`
      : `leader of term ${expected} is wanted, this replica is ${found}`;
  const detail = `Cannot append to ${logId}: ${why}`;
  return refuse("not_leader_or_follower", detail, leader ? {} : { members: { leader: leaderId } });
}

/** The term is over: a new leader may have what was proposed here, or not. */
export function deposed(logId: string): Refusal {
  const detail = `Another replica of ${logId} leads, or none; what this one had proposed may still commit`;
  return refuse("not_leader_or_follower", detail, { sideEffects: "unknown" });
}

/** A failed disk is final only at a sole voter. Otherwise another replica is about to lead, and callers must try there. */
export function failover(refusal: Refusal, log: { readonly isSoleVoter: boolean }): Refusal {
  if (refusal.code !== "storage_failed" || log.isSoleVoter) return refusal;
  return { ...refusal, code: "not_leader_or_follower" };
}

export function ledElsewhere(logId: string, nodeId: number): Fault {
  const detail = `Cannot lead ${logId}: node ${nodeId} leads it`;
  return new Fault("not_leader_or_follower", detail, { members: { leader: nodeId } });
}

/** Null: no other node is known to lead the log. */
export function otherLeader({
  logId,
  identity,
  role,
}: Pick<Replica, "logId" | "identity" | "role">): Fault | null {
  const isElsewhere = role.leaderId !== 0 && role.leaderId !== identity.nodeId;
  return isElsewhere ? ledElsewhere(logId, role.leaderId) : null;
}

/** Why a replica with peers must be replaced. */
export interface FoundDamage {
  readonly fault: Fault;
  /** What some entries hold is lost, and nothing else: where the log ends, the terms in it and the own vote are known.
   *  It votes and acknowledges until it is replaced, but never leads. False: it takes no part. */
  readonly votes: boolean;
}

/** Null: the replica is whole. */
export function damageOf(
  { journal, nodeId }: { readonly journal: Journal; readonly nodeId: number },
  replica: LocalReplicaId,
): FoundDamage | null {
  const state = journal.state(replica);
  const { logId, lastIndex } = state;
  const damage = harmIn(state, nodeId);
  const commit = committedIn(state);
  if (damage.length === 0 && commit <= lastIndex) return null;
  const ends = `entry ${commit} was committed, the log ends at ${lastIndex}`;
  const voteLost = damage.find(({ index }) => index === null);
  const votes = voteLost === undefined && commit <= lastIndex;
  const why = (voteLost ?? damage[0])?.detail ?? ends;
  const detail = `Replica ${logId} is damaged and ${votes ? "cannot lead" : "takes no part"}: ${why}`;
  return { fault: new Fault("storage_damaged", detail, { members: { logId } }), votes };
}

/** Its damage, without the mark of a lost vote where that does no harm. */
export const harmIn = (state: ReplicaState, nodeId: number): readonly ReplicaDamage[] =>
  state.damage.filter(({ index }) => index !== null || isSilenced(state, nodeId));

/** The mark of a lost vote keeps it from taking part. */
export const isSilenced = (state: ReplicaState, nodeId: number): boolean =>
  hasLostVote(state) && state.voteFloor === null && !isOneOfTwoAtMost(state, nodeId);

/** Committed entries behind the log's end, until they are fetched or given up when it is opened (lost-tail.ts). */
export function missingTailOf(
  state: ReplicaState,
): Pick<ReplicaDamage, "logId" | "index" | "baseOffset" | "detail">[] {
  const { logId, lastIndex, nextOffset: baseOffset } = state;
  const detail = `the disk has lost its last writes, from offset ${baseOffset} on`;
  const index = logIndex(lastIndex + 1);
  return endsBeforeCommit(state) ? [{ logId, index, baseOffset, detail }] : [];
}

/** Then a lost vote does no harm: nobody is elected without the other, who knows his own and has every committed entry. The
 *  replica may have lost it when it was alone, and nobody could replace it where it takes no part. (What the disk has of the
 *  configuration may be a change behind.) */
function isOneOfTwoAtMost(
  { configuration, incarnation, lastIndex }: ReplicaState,
  nodeId: number,
): boolean {
  if (configuration === null) return false;
  const { state, index } = decodeConfiguration(configuration);
  const { voters, votersOutgoing } = state;
  // It was only told so (cluster/quarantine.ts): with this log it would elect a former voter that has missed its removal.
  if (voters.length === 2 && index > lastIndex) return false;
  const isVoter = voters.includes(raftIdOf({ nodeId, incarnation }));
  return isVoter && voters.length <= 2 && votersOutgoing.length === 0;
}

/** A member whose leader says so. */
export function accusedReplica(
  logId: string,
  identity: ReplicaIdentity,
  why: string,
): DamagedReplica {
  const detail = `Replica ${logId} on node ${identity.nodeId} must be replaced: ${why}`;
  return {
    logId,
    identity,
    fault: new Fault("storage_damaged", detail, { members: { logId } }),
  };
}

/** For a person: what ends the wait for a learner on that node (learner-entries.ts). */
export const learnerAdvice = (nodeId: number): string =>
  `Start node ${nodeId}, or see to its disk. To go on without what it has: cancel the reassignment and begin another, or rivulet cluster remove ${nodeId}`;

/** For a person: what helps where a sole voter's state is lost with its copy. */
export const lostStateAdvice =
  "Restore the folder, delete the topic, or go on without that state: rivulet cluster recover --accept-loss; on a node without --peer, one start with --accept-loss";

/** Acknowledged entries of a sole voter's log are gone: halt, never clamp (a clamped log would give their offsets to
 *  others). */
export function lostTail(state: ReplicaState): Fault {
  const commit = committedIn(state);
  const { logId, lastIndex, replica } = state;
  const detail = `Cannot open ${logId}: entry ${commit} was committed, the log ends at ${lastIndex}`;
  return new Fault("storage_damaged", detail, { members: { logId, replica, commit, lastIndex } });
}
