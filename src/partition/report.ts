// What the leader of a replicated log tells of it: who takes part, and how far they are.
//
// Promise: members come by ascending node id; in sync is a voter that holds everything, or did within
// replica.lag.time.max.ms, unless it may have lost that since, or has never caught up with this leader.

import type { MemberProgress, Replica } from "../consensus/replica.ts";
import { limits } from "../limits.ts";
import type { PartitionBounds } from "./append.ts";

/** One replica, as its leader knows it. */
export interface ReplicaMember {
  readonly nodeId: number;
  readonly incarnation: number;
  readonly voter: boolean;
  /** A voter that holds everything, or did within replica.lag.time.max.ms. */
  readonly inSync: boolean;
  /** Log entries that it has not acknowledged yet. */
  readonly lagEntries: number;
  /** How long it has not held the leader's log end, ms; 0: it does. */
  readonly lagMs: number;
}

/** One replicated log: the controller, or a partition. */
export interface LogStatus {
  /** null: nobody leads, as far as the answering node could find out. */
  readonly leader: number | null;
  readonly term: number;
  /** A change of the configuration is under way (joint consensus). */
  readonly joint: boolean;
  /** By node id; empty when the leader did not tell. */
  readonly members: readonly ReplicaMember[];
}

export interface ControllerStatus extends LogStatus {
  /** Of its leader's last entry; left out by who did not tell. */
  readonly lastIndex?: number | undefined;
}

export interface PartitionReport extends LogStatus {
  readonly leader: number;
  readonly bounds: PartitionBounds;
  /** Live batch bytes. */
  readonly bytes: number;
}

/** Empty where the replica does not lead. */
export function membersOf(replica: Replica, lagMsMax: number): readonly ReplicaMember[] {
  const progress = replica.progress();
  // A sole voter leads before it has campaigned, which it does when it is first written to.
  if (progress.length === 0 && replica.role.leaderId === replica.identity.nodeId)
    return [{ ...replica.identity, voter: true, inSync: true, lagEntries: 0, lagMs: 0 }];
  const isPair = progress.filter(({ voter }) => voter).length === 2;
  return progress.map((member) => ({
    ...member.identity,
    voter: member.voter,
    inSync:
      isInSync(member, lagMsMax) &&
      !wasBehindBefore(member) &&
      !(isPair && mayHaveLost(member, replica)),
    lagEntries: Math.max(0, replica.lastIndex - member.matchIndex),
    lagMs: Math.round(member.behindMs),
  }));
}

/** Else each change of leader, as by a drain or a restart, would put a member in sync that is hours behind. */
const wasBehindBefore = ({ lacksInherited, behindMs }: MemberProgress): boolean =>
  lacksInherited && behindMs >= limits.newLeaderDoubtMs;

/** Each of two voters has had all that is committed. One that loses it is refilled, not replaced, so the metadata does not tell.
 *  Until one that is back has answered, its matchIndex is from before. */
function mayHaveLost(member: MemberProgress, leader: Replica): boolean {
  if (member.identity.nodeId === leader.identity.nodeId) return false;
  return member.matchIndex < leader.commitIndex || (member.active && !member.follows);
}

export function isInSync({ voter, behindMs }: MemberProgress, lagMsMax: number): boolean {
  return voter && behindMs <= lagMsMax;
}
