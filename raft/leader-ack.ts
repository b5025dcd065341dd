// A follower that commits by itself: where it and the leader are a majority, the leader's acknowledgement is all that it lacks.
//
//      leader     appends i, writes it ---- LeaderAck(T, i) ---->
//      follower   writes i in term T                              both disks have it: i is committed, one trip early
//
// It is the rule of the paper's 5.4.2, read by the other node: an entry of term T that a majority has stored in term T. A
// follower that got the entry from a later leader must not count it (figure 8).
//
// Promise: what the leader has acknowledged may be committed without its knowledge, so its reads wait for that too (reads.ts).
// Left to others: carrying the acknowledgement, which may be lost, repeated or late.

import type { Core } from "./core.ts";
import type { LeaderAck, NodeId } from "./types.ts";

/** Covers `index` and all that anybody may know to be committed. Null: the follower must wait for the leader's commit. */
export function leaderAck<P>(core: Core<P>, to: NodeId, index: number): LeaderAck | null {
  if (core.role !== "leader" || !core.committedInTerm() || !isMajorityWith(core, to)) return null;
  if (index > core.tracker.progress(core.id)!.match || index > (core.commitMax ?? index))
    return null;
  core.reads.indexMin = Math.max(core.reads.indexMin, core.log.committed, index);
  return { to, term: core.term, index: core.reads.indexMin };
}

/** The follower has voted for no later leader, so there was none when the acknowledgement was given. */
export function isCurrent<P>(core: Core<P>, ack: LeaderAck): boolean {
  return ack.to === core.id && ack.term === core.term;
}

/** Commits up to the acknowledged entry, if it is durable here. */
export function countLeaderAck<P>(core: Core<P>, ack: LeaderAck): void {
  const isDurable = ack.index < core.log.unstable.offset;
  if (isDurable && isCurrent(core, ack) && core.role === "follower")
    core.log.maybeCommit(ack.index, ack.term);
}

function isMajorityWith<P>({ id, tracker }: Core<P>, other: NodeId): boolean {
  const { incoming } = tracker.configuration.voters;
  if (tracker.isJoint() || incoming.length > 3) return false;
  return other !== id && incoming.includes(id) && incoming.includes(other);
}
