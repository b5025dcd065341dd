// JoinGroup: somebody comes, comes back, or wants something else.
//
//   who                          group is Stable                       PreparingRebalance   CompletingRebalance
//   new                          rebalance                             waits with others    rebalance
//   member, as before            its generation again; the leader:     waits with others    its generation again
//                                rebalance
//   member, other metadata       rebalance                             waits with others    rebalance
//   static, under a new id       takes the old one's place, without    waits with others    rebalance
//                                a rebalance if protocol and topics stay,
//                                and it had nothing to give up
//
// Left to others: the rebalance itself (rebalance.ts).

import { Buffer } from "node:buffer";
import { ownText } from "../../bytes/unicode.ts";
import type { Ticket } from "../../coordinator/machine.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { noPlaceForMember, tooMuchSaid } from "../bounds.ts";
import { consumerProtocolType, readSubscription } from "../consumer-protocol.ts";
import type { ClassicProtocol, RequestOf } from "../requests.ts";
import { classicMemberBytes, sumOf } from "../sizes.ts";
import type { Turn } from "../turn.ts";
import { nothing, type ClassicGroup, type ClassicMember } from "./classic-group.ts";
import { awaitHeartbeat, joinAnswer, rebalance, refuseWaiting } from "./rebalance.ts";
import { pendingRevocations } from "./revocations.ts";

type Join = RequestOf<"joinGroup">;

/** Java's client sends no more either. */
const reasonCharsMax = 255;

export function joinClassicGroup(
  turn: Turn,
  group: ClassicGroup,
  request: Join,
  ticket: Ticket,
): void {
  const refusal = refusalOf(turn, group, request);
  if (refusal !== null) turn.answer(ticket, refusal);
  else if (request.memberId === "") joinNew(turn, group, request, ticket);
  else if (request.instanceId === null && group.expected.has(request.memberId))
    addMember(turn, group, { ...request, newMemberId: request.memberId }, ticket);
  else joinAgain(turn, group, request, ticket);
}

function refusalOf(turn: Turn, group: ClassicGroup, request: Join): Refusal | null {
  const { groupId } = group;
  const { memberId, instanceId, protocolType, protocols } = request;
  const before =
    group.members.get(memberId) ??
    (instanceId === null ? undefined : group.withInstance(instanceId));
  const isNew = before === undefined && !group.expected.has(memberId);
  const joiner = { groupId, memberId: request.newMemberId };
  const refusal =
    (isNew ? noPlaceForMember(turn, joiner, group.members.size + group.expected.size) : null) ??
    tooMuchSaid(turn, groupId, {
      bytes: classicMemberBytes(request),
      bytesBefore: before === undefined ? 0 : classicMemberBytes(before),
      groupBytes: () => sumOf(group.members.values(), classicMemberBytes),
    });
  if (refusal !== null) return refusal;
  if (!group.supports(protocolType, protocols)) {
    const offered = protocols.map(({ name }) => name).join(", ");
    const wanted = `${group.protocolType} with a protocol that all members know`;
    const detail = `Cannot join group ${groupId}: it wants ${wanted}, got ${protocolType} with ${offered}`;
    return refuse("inconsistent_group_protocol", detail);
  }
  return null;
}

function joinNew(turn: Turn, group: ClassicGroup, request: Join, ticket: Ticket): void {
  const { instanceId, newMemberId, mustKnowId, sessionTimeoutMs } = request;
  const replaced = instanceId === null ? undefined : group.withInstance(instanceId);
  if (replaced !== undefined) return replaceMember(turn, group, { request, replaced }, ticket);
  if (instanceId !== null || !mustKnowId) return addMember(turn, group, request, ticket);
  // Whoever never hears the answer joins under another id: this one must not wait for long.
  group.expected.add(newMemberId);
  turn.remind("session", group.groupId, newMemberId, sessionTimeoutMs);
  const members = { memberId: newMemberId };
  turn.answer(ticket, refuse("member_id_required", `Join again as ${newMemberId}`, { members }));
}

function addMember(turn: Turn, group: ClassicGroup, request: Join, ticket: Ticket): void {
  const { newMemberId: memberId, instanceId, clientId, clientHost, protocols } = request;
  const { sessionTimeoutMs, rebalanceTimeoutMs, reason } = request;
  const member: ClassicMember = {
    memberId,
    instanceId,
    clientId,
    clientHost,
    protocols,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    assignment: nothing,
    joining: ticket,
    syncing: null,
    isNew: true,
  };
  group.add(member, request.protocolType);
  if (group.initialWait !== null) group.initialWait.hasGrown = true;
  awaitHeartbeat(turn, group, member);
  rebalance(turn, group, because(`${memberId} joined`, reason));
}

function joinAgain(turn: Turn, group: ClassicGroup, request: Join, ticket: Ticket): void {
  const { memberId, protocols, reason } = request;
  const member = memberOf(group, request);
  if ("ok" in member) return turn.answer(ticket, member);
  const isSame = hasSameProtocols(member.protocols, protocols);
  const wantsRebalance = group.phase === "Stable" && group.leader === memberId;
  if (group.phase !== "PreparingRebalance" && isSame && !wantsRebalance)
    return turn.answer(ticket, joinAnswer(group, member));
  group.setProtocols(member, protocols);
  update(turn, member, request, ticket);
  const what = isSame ? "joined again" : "changed its subscription";
  rebalance(turn, group, because(`${memberId} ${what}`, reason));
}

function update(turn: Turn, member: ClassicMember, request: Join, ticket: Ticket): void {
  const { sessionTimeoutMs, rebalanceTimeoutMs } = request;
  Object.assign(member, { sessionTimeoutMs, rebalanceTimeoutMs });
  // It has asked again, on another connection perhaps: one answer is enough.
  if (member.joining !== null)
    turn.answer(member.joining, refuse("rebalance_in_progress", "The member joined once more"));
  member.joining = ticket;
}

/** A static member is back under a new id: whoever still runs under the old one is fenced. */
function replaceMember(
  turn: Turn,
  group: ClassicGroup,
  { request, replaced }: { readonly request: Join; readonly replaced: ClassicMember },
  ticket: Ticket,
): void {
  const { newMemberId: memberId, clientId, clientHost, instanceId, protocols, reason } = request;
  const formerLeader = group.leader;
  // Its former self would have begun the second round of a cooperative rebalance. This one knows nothing of that.
  const isSettled = group.phase === "Stable" && !pendingRevocations(group).has(replaced.memberId);
  refuseWaiting(turn, replaced, "fenced_instance_id");
  turn.remind("session", group.groupId, replaced.memberId, null);
  const member = { ...replaced, memberId, clientId, clientHost, protocols };
  group.remove(replaced.memberId);
  group.add(member, group.protocolType);
  if (formerLeader === replaced.memberId) group.leader = memberId;
  update(turn, member, request, ticket);
  awaitHeartbeat(turn, group, member);
  const readsSame = topicsOf(group, member) === topicsOf(group, replaced);
  if (isSettled && group.preferredProtocol() === group.protocol && readsSame)
    comeBack(turn, group, { member, formerLeader, request }, ticket);
  else rebalance(turn, group, because(`${instanceId} is back as ${memberId}`, reason));
}

/** The rest of its metadata differs after every restart: what it owns, its generation. */
function topicsOf(group: ClassicGroup, member: ClassicMember): string | undefined {
  if (group.protocolType !== consumerProtocolType) return undefined;
  return readSubscription(group.metadataOf(member))?.topics.toSorted().join();
}

/** Without a rebalance. The log has to know the new id: a successor would fence the member that lives. */
function comeBack(
  turn: Turn,
  group: ClassicGroup,
  back: {
    readonly member: ClassicMember;
    readonly formerLeader: string | null;
    readonly request: Join;
  },
  ticket: Ticket,
): void {
  const { member, formerLeader, request } = back;
  member.joining = null;
  turn.write([group.record(turn.time)]);
  const answer = joinAnswer(group, member);
  // An older client that hears that it leads would assign anew, and nobody would ask for that: it is told the former id.
  if (request.maySkipAssignment)
    turn.answer(ticket, { ...answer, skipAssignment: group.leader === member.memberId });
  else turn.answer(ticket, { ...answer, leader: formerLeader ?? "", members: [] });
}

/** The member that speaks, or why it may not. */
export function memberOf(
  group: ClassicGroup,
  { memberId, instanceId }: { readonly memberId: string; readonly instanceId: string | null },
): ClassicMember | Refusal {
  const ofInstance = instanceId === null ? undefined : group.withInstance(instanceId);
  if (ofInstance !== undefined && ofInstance.memberId !== memberId) {
    const detail = `Instance ${instanceId} of group ${group.groupId} runs as ${ofInstance.memberId}, got ${memberId}`;
    return refuse("fenced_instance_id", detail);
  }
  const member = instanceId === null ? group.members.get(memberId) : ofInstance;
  return member ?? notMember(group.groupId, memberId);
}

export function notMember(groupId: string, memberId: string): Refusal {
  return refuse(
    "unknown_member_id",
    `Group ${groupId} has no member ${memberId || "without an id"}`,
  );
}

function hasSameProtocols(a: readonly ClassicProtocol[], b: readonly ClassicProtocol[]): boolean {
  return (
    a.length === b.length &&
    a.every((one, at) => one.name === b[at].name && !Buffer.compare(one.metadata, b[at].metadata))
  );
}

function because(what: string, reason: string | null): string {
  return reason === null || reason === ""
    ? what
    : `${what}: ${ownText(reason.slice(0, reasonCharsMax))}`;
}
