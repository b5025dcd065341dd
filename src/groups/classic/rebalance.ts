// How a classic group gets from one generation to the next.
//
//   prepare    everybody is asked to join again (heartbeats hear `rebalance_in_progress`), until all have, or time is up
//   complete   the generation rises, joins are answered, the leader hears of all members and assigns
//
// Promise: it ends: who does not join in time is dropped, who joins and does not sync as well. Left to others: requests
// (join-group.ts, sync-group.ts), what is in the log (classic-group.ts).

import { refuse, type Code } from "../../errors.ts";
import { groupState } from "../group-state.ts";
import type { Turn } from "../turn.ts";
import type { ClassicGroup, ClassicMember } from "./classic-group.ts";

/** How soon a group whose static members all stay away is looked at again, ms. */
const joinAgainMsMin = 1_000;

/** Somebody came, went or changed: begins a rebalance, or goes on with the one that is under way. */
export function rebalance(turn: Turn, group: ClassicGroup, reason: string): void {
  if (group.phase === "PreparingRebalance") completeIfAllJoined(turn, group);
  else prepareRebalance(turn, group, reason);
}

export function prepareRebalance(turn: Turn, group: ClassicGroup, reason: string): void {
  const { settings } = turn;
  if (group.phase === "CompletingRebalance") refuseSyncs(turn, group);
  group.unsynced.clear();
  turn.remind("sync", group.groupId, "", null);
  const isFirst = group.phase === "Empty";
  group.phase = "PreparingRebalance";
  group.rebalance = { reason, time: turn.time };
  if (!isFirst) {
    turn.remind("join", group.groupId, "", group.rebalanceTimeoutMs);
    completeIfAllJoined(turn, group);
    return;
  }
  const waitMs = settings.initialRebalanceDelayMs;
  const leftMs = Math.max(0, group.rebalanceTimeoutMs - waitMs);
  group.initialWait = { leftMs, hasGrown: false };
  turn.remind("join", group.groupId, "", waitMs);
}

function completeIfAllJoined(turn: Turn, group: ClassicGroup): void {
  const isWaiting = group.initialWait !== null;
  if (group.phase === "PreparingRebalance" && !isWaiting && group.haveAllJoined)
    completeJoin(turn, group);
}

/** The time for joining is up. */
export function joinTimeIsUp(turn: Turn, group: ClassicGroup): void {
  const { initialWait: wait } = group;
  if (group.phase !== "PreparingRebalance") return;
  if (wait === null || !wait.hasGrown || wait.leftMs === 0) return completeJoin(turn, group);
  const waitMs = Math.min(turn.settings.initialRebalanceDelayMs, wait.leftMs);
  group.initialWait = { leftMs: wait.leftMs - waitMs, hasGrown: false };
  turn.remind("join", group.groupId, "", waitMs);
}

function completeJoin(turn: Turn, group: ClassicGroup): void {
  group.initialWait = null;
  for (const member of group.members.values())
    if (member.joining === null && member.instanceId === null) drop(turn, group, member);
  if (group.members.size > 0 && !electLeader(group)) {
    // Members choose their timeouts, 0 too.
    turn.remind("join", group.groupId, "", Math.max(joinAgainMsMin, group.rebalanceTimeoutMs));
    return;
  }
  turn.remind("join", group.groupId, "", null);
  group.generation += 1;
  if (group.members.size === 0) return becomeEmpty(turn, group);
  group.phase = "CompletingRebalance";
  group.protocol = group.preferredProtocol();
  writeNewIds(turn, group);
  for (const member of group.members.values()) {
    group.unsynced.add(member.memberId);
    if (member.joining !== null) turn.answer(member.joining, joinAnswer(group, member));
    member.joining = null;
    member.isNew = false;
    awaitHeartbeat(turn, group, member);
  }
  turn.remind("sync", group.groupId, "", group.rebalanceTimeoutMs);
}

/** Static members that came back are about to hear their ids. A successor that knew the former ones would fence them. */
function writeNewIds(turn: Turn, group: ClassicGroup): void {
  const state = groupState(turn.states, group.groupId);
  if (state?.type !== "classic") return;
  const newIds = new Map<string | null, string>();
  const members = state.value.members.map((stored) => {
    const { groupInstanceId: instanceId } = stored;
    const { memberId } = instanceId === null ? stored : (group.withInstance(instanceId) ?? stored);
    if (memberId !== stored.memberId) newIds.set(stored.memberId, memberId);
    return { ...stored, memberId };
  });
  if (newIds.size === 0) return;
  const leader = newIds.get(state.value.leader) ?? state.value.leader;
  const value = { ...state.value, members, leader };
  turn.write([{ type: "classicGroup", key: { group: group.groupId }, value }]);
}

function becomeEmpty(turn: Turn, group: ClassicGroup): void {
  group.phase = "Empty";
  group.protocol = null;
  turn.write([group.record(turn.time)]);
  forgetIfEmpty(turn, group);
}

/** A group that stayed in memory without anybody would neither expire nor be deleted. */
export function forgetIfEmpty(
  turn: Turn,
  { groupId, members, expected, phase }: ClassicGroup,
): void {
  if (phase === "Empty" && members.size + expected.size === 0) turn.memory.classic.delete(groupId);
}

/** The leader is one who has joined; false: nobody has, for static members may stay away. */
function electLeader(group: ClassicGroup): boolean {
  const leader = group.members.get(group.leader ?? "");
  if (leader !== undefined && leader.joining !== null) return true;
  for (const { memberId, joining } of group.members.values())
    if (joining !== null) {
      group.leader = memberId;
      return true;
    }
  return false;
}

/** As the group stands: the leader hears of all members. */
export function joinAnswer(group: ClassicGroup, { memberId }: ClassicMember) {
  const { generation, protocolType, protocol, leader } = group;
  const members = memberId === leader ? [...group.members.values()] : [];
  return {
    ok: true,
    memberId,
    generation,
    protocolType,
    protocol: protocol ?? "",
    leader: leader ?? "",
    skipAssignment: false,
    members: members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      metadata: group.metadataOf(member),
    })),
  } as const;
}

/** Members that joined and never asked for their assignment are gone. */
export function syncTimeIsUp(turn: Turn, group: ClassicGroup): void {
  if (group.phase === "PreparingRebalance" || group.unsynced.size === 0) return;
  const missing = [...group.unsynced];
  for (const memberId of missing) {
    const member = group.members.get(memberId);
    if (member !== undefined) drop(turn, group, member);
  }
  prepareRebalance(turn, group, `${named(missing)} joined and did not ask for an assignment`);
}

/** A session is over, or somebody was told an id and never came back with it. */
export function sessionIsOver(turn: Turn, group: ClassicGroup, memberId: string): void {
  const member = group.members.get(memberId);
  if (member === undefined) {
    if (group.expected.delete(memberId)) completeIfAllJoined(turn, group);
    forgetIfEmpty(turn, group);
    return;
  }
  // Its request is here: it lives. Its heartbeats begin when it is answered.
  if ((member.joining !== null && !member.isNew) || member.syncing !== null) return;
  drop(turn, group, member);
  rebalance(turn, group, `${memberId} was not heard within its session`);
}

/** Removes a member; what it waits for is refused. */
export function drop(turn: Turn, group: ClassicGroup, member: ClassicMember): void {
  refuseWaiting(turn, member, "unknown_member_id");
  group.remove(member.memberId);
  turn.remind("session", group.groupId, member.memberId, null);
}

export function refuseWaiting(turn: Turn, member: ClassicMember, code: Code): void {
  const refusal = refuse(code, `Member ${member.memberId} is not in the group any more`);
  if (member.joining !== null) turn.answer(member.joining, refusal);
  if (member.syncing !== null) turn.answer(member.syncing, refusal);
  member.joining = null;
  member.syncing = null;
}

export const rebalancing = ({ groupId }: { readonly groupId: string }) =>
  refuse("rebalance_in_progress", `Group ${groupId} rebalances: join again`);

function refuseSyncs(turn: Turn, group: ClassicGroup): void {
  for (const member of group.members.values()) {
    if (member.syncing === null) continue;
    turn.answer(member.syncing, rebalancing(group));
    member.syncing = null;
    // Its session may have run out while it waited.
    awaitHeartbeat(turn, group, member);
  }
}

export function awaitHeartbeat(turn: Turn, group: ClassicGroup, member: ClassicMember): void {
  const waitMs = member.isNew ? turn.settings.newMemberJoinTimeoutMs : member.sessionTimeoutMs;
  turn.remind("session", group.groupId, member.memberId, waitMs);
}

/** For reasons: the first few. */
export function named(memberIds: readonly string[]): string {
  const shown = memberIds.slice(0, 3).join(", ");
  return memberIds.length > 3 ? `${shown} and ${memberIds.length - 3} more` : shown;
}
