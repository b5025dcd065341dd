// Whether a replica's core needs ticks. Most never do: while nothing happens, the heartbeats of nodes stand for
// everything that a tick would do, and ten thousand idle replicas cost nothing.
//
//   role          ticks while                                                 because
//   leader        a read or a transfer waits                                  heartbeats confirm reads, time ends transfers
//                 a member on a living node lacks entries                     heartbeats find out what was lost
//                 no quorum of its voters' nodes hears it                     the check of the quorum must depose it
//   candidate     a quorum of its voters' nodes lives                         it asks again after a while
//   follower      its leader's node is not heard                              nobody tells it that the leader is gone
//                 it knows no leader, and a quorum of nodes lives             somebody must campaign
//   (learner)     as a follower; it never campaigns
//
// Promise: O(members), no allocation; what needs no ticks now needs none until a message, a call, or a change of the
// node table comes. Left to others: ticking (host), the node table (failure-detector.ts).

import { newMessage, type RawNode } from "../../../raft/index.ts";
import type { Message, NodeId } from "../../../raft/types.ts";
import { isMajority } from "../configuration.ts";
import { nodeOf } from "../identity.ts";
import type { Payload } from "../payload.ts";
import type { Leadership, LeaderTable } from "./leader-table.ts";

/** Up to so many replicas that need ticks, each gets every one. */
const fewTickingMax = 100;
/** Among more, a mute voter is asked once a second. */
const ticksPerProbe = 10;

/** What is known of the other nodes. */
export interface NodeTable {
  /** Heard lately. */
  live(nodeId: number): boolean;
  /** Heard lately, and hears this node. */
  active(nodeId: number): boolean;
}

export function needsTicks(node: RawNode<unknown>, nodes: NodeTable): boolean {
  const { core } = node;
  if (core.role === "leader") return leaderNeedsTicks(node, nodes);
  if (core.role === "follower" && core.lead !== 0) return !nodes.live(nodeOf(core.lead));
  return hasQuorum(node, (nodeId) => nodes.live(nodeId));
}

/** A leader whose ticks would only ask mute voters again: a quorum has everything, and nothing waits for time. */
export function onlyProbes({ core }: RawNode<unknown>, nodes: NodeTable): boolean {
  if (core.role !== "leader" || core.leadTransferee !== 0 || core.reads.round() !== 0) return false;
  const last = core.log.lastIndex();
  const { members, configuration } = core.tracker;
  for (const one of members.values())
    if (lacks(one, last) && (one.recentActive || one.isLearner)) return false;
  const hasAll = (id: NodeId): boolean =>
    id === core.id || (!lacks(members.get(id)!, last) && nodes.active(nodeOf(id)));
  const { incoming, outgoing } = configuration.voters;
  return outgoing.length === 0 && isMajority(incoming, hasAll);
}

/** Whose turn it is at the host's n-th tick; "urgent" leaves out who onlyProbes(). Beside a new disk thousands of logs wait
 *  with a voter that will never answer: ten heartbeats a second in each left little time to replace it. */
export const tickScope = (n: number, ticking: number): "all" | "urgent" =>
  ticking > fewTickingMax && n % ticksPerProbe !== 0 ? "urgent" : "all";

/** Enough voters' nodes fulfil the condition to decide anything; this node counts as one that does. A log that knows
 *  no voters has none. */
export function hasQuorum(
  { core }: RawNode<unknown>,
  condition: (nodeId: number) => boolean,
): boolean {
  const { incoming, outgoing } = core.tracker.configuration.voters;
  const own = nodeOf(core.id);
  // Another replica on this node is one that is to take this one's place, or the one whose place it takes: not here.
  const counts = (id: NodeId): boolean =>
    id === core.id || (nodeOf(id) !== own && condition(nodeOf(id)));
  return incoming.length > 0 && isMajority(incoming, counts) && isMajority(outgoing, counts);
}

/** Enters who leads the log, as this core knows it. To be called when role, leader, term or members changed. */
export function enterLeadership(
  leaderships: LeaderTable,
  logId: string,
  { core }: RawNode<unknown>,
): void {
  const { id, role, lead, term } = core;
  if (role === "leader") {
    leaderships.lead(logId, { leader: id, term, members: core.tracker.ids });
  } else if (role === "follower" && lead !== 0) {
    leaderships.follow({ logId, leader: lead, member: id, term });
  } else {
    leaderships.cease(logId);
    leaderships.unfollow(logId);
  }
}

/** A tick passes. A living node stands for a member that follows and lacks nothing. Any other must answer itself: a damaged
 *  replica takes no part, and a leader that was left with such ones would lead for ever and commit nothing. */
export function tickCore(node: RawNode<unknown>, nodes: NodeTable): void {
  const { core } = node;
  const last = core.log.lastIndex();
  for (const [id, progress] of core.tracker.members) {
    if (id !== core.id && !lacks(progress, last) && nodes.active(nodeOf(id))) node.reportActive(id);
  }
  node.tick();
}

/** Raft's heartbeat, for which a node's stands. It tells no commit index: that comes with the next append. */
export function heartbeatOf({ leader, member, term }: Leadership): Message<Payload> {
  return { ...newMessage<Payload>("MsgHeartbeat", member, leader), term };
}

function leaderNeedsTicks(node: RawNode<unknown>, nodes: NodeTable): boolean {
  const { core } = node;
  if (core.leadTransferee !== 0 || core.reads.round() !== 0) return true;
  const last = core.log.lastIndex();
  for (const [id, progress] of core.tracker.members) {
    if (id === core.id || !nodes.live(nodeOf(id))) continue;
    if (lacks(progress, last)) return true;
  }
  return !hasQuorum(node, (nodeId) => nodes.active(nodeId));
}

/** It has not everything, or has not answered since it was connected last. */
function lacks(
  { match, state }: { readonly match: number; readonly state: string },
  last: number,
): boolean {
  return match < last || state !== "replicate";
}
