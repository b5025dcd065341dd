// SyncGroup, Heartbeat and LeaveGroup of a classic group: what its members ask between two joins.

import type { Ticket } from "../../coordinator/machine.ts";
import { refuse, type Done, type Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { tooMuchAssigned } from "../bounds.ts";
import type { RequestOf } from "../requests.ts";
import type { Turn } from "../turn.ts";
import { nothing, type ClassicGroup, type ClassicMember } from "./classic-group.ts";
import { memberOf, notMember } from "./join-group.ts";
import { awaitHeartbeat, forgetIfEmpty, drop, named, rebalance, rebalancing } from "./rebalance.ts";

/** The member in its generation, or why not. */
export function classicSpeaker(
  group: ClassicGroup,
  identity: Pick<RequestOf<"heartbeat">, "memberId" | "instanceId" | "generation">,
): ClassicMember | Refusal {
  const member = memberOf(group, identity);
  if ("ok" in member || identity.generation === group.generation) return member;
  const detail = `Group ${group.groupId} is in generation ${group.generation}, got ${identity.generation}`;
  return refuse("illegal_generation", detail);
}

/** The leader brings everybody's assignment; the others wait for it. */
export function syncClassicGroup(
  turn: Turn,
  group: ClassicGroup,
  request: RequestOf<"syncGroup">,
  ticket: Ticket,
): void {
  const member = classicSpeaker(group, request);
  if ("ok" in member) return turn.answer(ticket, member);
  const refusal = syncRefusalOf(turn, group, request);
  if (refusal !== null) return turn.answer(ticket, refusal);
  group.unsynced.delete(member.memberId);
  if (group.unsynced.size === 0) turn.remind("sync", group.groupId, "", null);
  if (group.phase === "Stable") return answerSync(turn, group, member, ticket);
  if (member.syncing !== null)
    turn.answer(member.syncing, refuse("rebalance_in_progress", "The member asked once more"));
  member.syncing = ticket;
  if (member.memberId === group.leader) assign(turn, group, request.assignments);
}

function syncRefusalOf(
  turn: Turn,
  group: ClassicGroup,
  request: RequestOf<"syncGroup">,
): Refusal | null {
  // First: who joined while this was a consumer group was told its own favourite protocol.
  if (group.phase === "PreparingRebalance") return rebalancing(group);
  const { protocolType, protocol } = request;
  const isOther =
    (protocolType !== null && protocolType !== group.protocolType) ||
    (protocol !== null && protocol !== group.protocol);
  if (isOther) {
    const detail = `Group ${group.groupId} agreed on ${group.protocolType} ${group.protocol}, got ${protocolType} ${protocol}`;
    return refuse("inconsistent_group_protocol", detail);
  }
  const { memberId, assignments } = request;
  if (assignments.length === 0) return null;
  // Nobody reads them, and its request would keep them until the leader comes: a megabyte of objects for 30 KB.
  const waits = group.phase !== "Stable" && memberId !== group.leader;
  if (waits && assignments.length > limits.shortElementsMax) {
    const detail = `Only the leader of ${group.groupId} assigns, got ${assignments.length} assignments of ${memberId}`;
    return refuse("invalid_request", detail);
  }
  return tooMuchAssigned(turn, group, assignments);
}

/** The rebalance is complete, and the log knows it. */
function assign(
  turn: Turn,
  group: ClassicGroup,
  assignments: RequestOf<"syncGroup">["assignments"],
): void {
  const given = new Map(assignments.map(({ memberId, assignment }) => [memberId, assignment]));
  for (const member of group.members.values())
    member.assignment = given.get(member.memberId) ?? nothing;
  group.phase = "Stable";
  group.isCaughtUp = null;
  turn.write([group.record(turn.time)]);
  for (const member of group.members.values()) {
    if (member.syncing === null) continue;
    answerSync(turn, group, member, member.syncing);
    member.syncing = null;
  }
}

function answerSync(turn: Turn, group: ClassicGroup, member: ClassicMember, ticket: Ticket): void {
  const { protocolType, protocol } = group;
  const { assignment } = member;
  turn.answer(ticket, { ok: true, protocolType, protocol: protocol ?? "", assignment });
  awaitHeartbeat(turn, group, member);
}

export function heartbeatOfClassic(
  turn: Turn,
  group: ClassicGroup,
  request: RequestOf<"heartbeat">,
): Done {
  const member = classicSpeaker(group, request);
  if ("ok" in member) return member;
  awaitHeartbeat(turn, group, member);
  return group.phase === "PreparingRebalance" ? rebalancing(group) : { ok: true };
}

export function leaveClassicGroup(
  turn: Turn,
  group: ClassicGroup,
  { members }: RequestOf<"leaveGroup">,
  ticket: Ticket,
): void {
  const gone: string[] = [];
  const outcomes = members.map(({ memberId, instanceId }) => {
    const refusal = leave(turn, group, { memberId, instanceId });
    if (refusal === null) gone.push(instanceId ?? memberId);
    return { memberId, instanceId, code: refusal?.code ?? null };
  });
  turn.answer(ticket, { ok: true, members: outcomes });
  if (gone.length === 0) return;
  if (group.phase === "Empty") forgetIfEmpty(turn, group);
  else rebalance(turn, group, `${named(gone)} left`);
}

/** An administrator names a static member by its instance alone. */
function leave(
  turn: Turn,
  group: ClassicGroup,
  { memberId, instanceId }: { readonly memberId: string; readonly instanceId: string | null },
): Refusal | null {
  if (memberId !== "" && group.expected.delete(memberId)) {
    turn.remind("session", group.groupId, memberId, null);
    return null;
  }
  const member =
    memberId === "" && instanceId !== null
      ? (group.withInstance(instanceId) ?? notMember(group.groupId, memberId))
      : memberOf(group, { memberId, instanceId });
  if ("ok" in member) return member;
  drop(turn, group, member);
  return null;
}
