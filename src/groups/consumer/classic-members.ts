// Classic members of a consumer group: they join, sync and send heartbeats as ever, and the group assigns for them.
//
//   JoinGroup   brings the subscription and what the member has; its generation is its epoch
//   SyncGroup   brings what it shall have now
//   Heartbeat   hears `rebalance_in_progress` whenever there is a next step
//
// Left to others: all that does not depend on how a member speaks (consumer-heartbeat.ts, reconciliation.ts).

import { refuse, type Refusal } from "../../errors.ts";
import { named, rebalancing } from "../classic/rebalance.ts";
import {
  consumerProtocolType,
  readSubscription,
  writeAssignment,
  type Subscription,
} from "../consumer-protocol.ts";
import { blankMember, type ConsumerState, type MemberState } from "../group-state.ts";
import type { AnswerOf, RequestOf } from "../requests.ts";
import type { Turn } from "../turn.ts";
import { assignWhenDue, consumerState } from "./assignment.ts";
import {
  advance,
  followTopics,
  knownOrNew,
  memberOf,
  replace,
  sessionMs,
  sizeFault,
  withInstance,
} from "./consumer-heartbeat.ts";
import { canBecomeClassic, convertToClassic, withIds, withNames } from "./conversion.ts";
import { removeMembers } from "./leaving.ts";
import { memberStates, partitionCount, withoutTaken } from "./reconciliation.ts";
import { subscriptionsOf } from "./subscriptions.ts";

type Join = RequestOf<"joinGroup">;

export function joinAsClassic(
  turn: Turn,
  group: ConsumerState,
  request: Join,
): AnswerOf<"joinGroup"> {
  const { groupId, protocols } = request;
  const memberId = request.memberId || request.newMemberId;
  const subscription = readSubscription(protocols.at(0)?.metadata ?? new Uint8Array(0));
  if (subscription === null || !speaksWith(group, request)) {
    const detail = `Consumer group ${groupId} takes classic members of protocol type consumer, with a protocol that all of them know`;
    return refuse("inconsistent_group_protocol", detail);
  }
  if (request.memberId === "" && request.instanceId === null && request.mustKnowId) {
    const members = { memberId };
    return refuse("member_id_required", `Join again as ${memberId}`, { members });
  }
  const metadata = metadataOf(request, subscription);
  const tooMuch = sizeFault(turn, group, { groupId, memberId, metadata });
  if (tooMuch !== null) return tooMuch;
  const before = joining(turn, group, { ...request, memberId });
  if ("ok" in before) return before;
  const owned = withIds(turn, subscription.ownedPartitions);
  const after = advance(turn, { groupId, memberId }, { before, metadata, owned });
  turn.remind("session", groupId, memberId, request.sessionTimeoutMs);
  // Until it has asked for its partitions.
  turn.remind("revoke", groupId, memberId, request.rebalanceTimeoutMs);
  // A static member may have taken the place of the last new one.
  const joined = consumerState(turn, groupId)!;
  if (canBecomeClassic(joined))
    convertToClassic(turn, groupId, {
      group: joined,
      reason: `${memberId} is a classic member now`,
    });
  const [{ name: protocol }] = protocols;
  return {
    ok: true,
    memberId,
    generation: after.current.memberEpoch,
    protocol,
    protocolType: consumerProtocolType,
    leader: "",
    skipAssignment: false,
    members: [],
  };
}

function speaksWith(group: ConsumerState, { protocolType, protocols }: Join): boolean {
  const others = subscriptionsOf(group).flatMap((one) =>
    one.protocols === null ? [] : [new Set(one.protocols.map(({ name }) => name))],
  );
  return (
    protocolType === consumerProtocolType &&
    protocols.some(({ name }) => others.every((known) => known.has(name)))
  );
}

function joining(turn: Turn, group: ConsumerState, request: Join): MemberState | Refusal {
  const { groupId, memberId, instanceId } = request;
  const former = instanceId === null ? null : withInstance(group, instanceId);
  if (former !== null && former.memberId !== memberId) {
    if (request.newMemberId === memberId) return replace(turn, groupId, { former, memberId });
    // Refuses: the instance runs under another id.
    return memberOf(group, request);
  }
  return knownOrNew(turn, group, request);
}

function metadataOf(request: Join, { topics, rackId }: Subscription): MemberState["metadata"] {
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = request;
  return {
    ...blankMember.metadata,
    instanceId,
    rackId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    subscribedTopicNames: topics.toSorted(),
    classicMemberMetadata: { sessionTimeoutMs, supportedProtocols: request.protocols },
  };
}

/** The classic member in its generation, or why not. */
function speaker(
  group: ConsumerState,
  request: RequestOf<"heartbeat"> | RequestOf<"syncGroup">,
): MemberState | Refusal {
  const member = memberOf(group, request);
  if ("ok" in member) return member;
  const { groupId, memberId, generation } = request;
  if (member.metadata.classicMemberMetadata === null)
    return refuse("unknown_member_id", `Member ${memberId} of group ${groupId} is no classic one`);
  const { memberEpoch } = member.current;
  if (memberEpoch === generation) return member;
  const detail = `Member ${memberId} of group ${groupId} is in generation ${memberEpoch}, got ${generation}`;
  return refuse("illegal_generation", detail);
}

export function syncAsClassic(
  turn: Turn,
  group: ConsumerState,
  request: RequestOf<"syncGroup">,
): AnswerOf<"syncGroup"> {
  const { groupId, memberId, protocolType, protocol } = request;
  const member = speaker(group, request);
  if ("ok" in member) return member;
  const { metadata, current } = member;
  // Who joined while the group was classic was told the protocol of all, which need not be its first.
  const agreed = metadata.classicMemberMetadata?.supportedProtocols.find(
    ({ name }) => name === (protocol ?? name),
  );
  if ((protocolType ?? consumerProtocolType) !== consumerProtocolType || agreed === undefined) {
    const detail = `Member ${memberId} of group ${groupId} did not join with ${protocolType} ${protocol}`;
    return refuse("inconsistent_group_protocol", detail);
  }
  if (
    group.target.assignmentEpoch > current.memberEpoch &&
    current.state !== memberStates.unrevoked
  )
    return rebalancing(request);
  turn.remind("session", groupId, memberId, sessionMs(turn, groupId, member));
  // What it has to give up now it confirms by joining once more.
  const isRevoking = current.state === memberStates.unrevoked;
  turn.remind("revoke", groupId, memberId, isRevoking ? metadata.rebalanceTimeoutMs : null);
  followTopics(turn, groupId);
  const partitions = withNames(turn, current.assignedPartitions);
  const version = readSubscription(agreed.metadata)?.version ?? 0;
  return {
    ok: true,
    protocolType: consumerProtocolType,
    protocol: agreed.name,
    assignment: writeAssignment(partitions, version),
  };
}

export function heartbeatAsClassic(
  turn: Turn,
  group: ConsumerState,
  request: RequestOf<"heartbeat">,
): AnswerOf<"heartbeat"> {
  const { groupId, memberId } = request;
  const member = speaker(group, request);
  if ("ok" in member) return member;
  const { current } = member;
  turn.remind("session", groupId, memberId, sessionMs(turn, groupId, member));
  assignWhenDue(turn, groupId);
  const { assignmentEpoch } = (consumerState(turn, groupId) ?? group).target;
  const hasNextStep =
    current.memberEpoch < assignmentEpoch ||
    current.state === memberStates.unrevoked ||
    (current.state === memberStates.unreleased && !isWaiting(group, memberId, member));
  return hasNextStep ? rebalancing(request) : { ok: true };
}

/** Somebody else still has a partition that it shall have. */
function isWaiting(group: ConsumerState, memberId: string, { target }: MemberState): boolean {
  const free = withoutTaken(group, memberId, target);
  return partitionCount(free) < partitionCount(target);
}

export function leaveAsClassic(
  turn: Turn,
  group: ConsumerState,
  { groupId, members }: RequestOf<"leaveGroup">,
): AnswerOf<"leaveGroup"> {
  const gone = new Set<string>();
  const outcomes = members.map(({ memberId, instanceId }) => {
    const instance = instanceId === null ? null : withInstance(group, instanceId);
    const member =
      memberId === "" && instance !== null
        ? instance
        : memberOf(group, { groupId, memberId, instanceId });
    if (!("ok" in member)) gone.add(instance?.memberId ?? memberId);
    return { memberId, instanceId, code: "ok" in member ? member.code : null };
  });
  if (gone.size > 0) removeMembers(turn, groupId, [...gone], `${named([...gone])} left`);
  return { ok: true, members: outcomes };
}
