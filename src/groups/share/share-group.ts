// A share group's members (KIP-932): each joins, lives and leaves by one request.
//
// Every member is given every partition of its topics: records are shared out one by one at the partitions' leaders, so
// nobody waits for anybody and there is no rebalance. Workers over HTTP are no members at all. Promise: a name is a share
// group's or another kind's, never both. Left to others: records (src/shares).

import { refuse, type Refusal } from "../../errors.ts";
import { noPlaceForMember, tooMuchSaid } from "../bounds.ts";
import { configsState, shareState } from "../group-state.ts";
import { isStored } from "../pending-offsets.ts";
import type { AnswerOf, DescribedGroup, GroupRequest, RequestOf } from "../requests.ts";
import { shareMemberBytes, sumOf } from "../sizes.ts";
import type { Turn } from "../turn.ts";
import { shareConfigsOf, type ShareConfigs } from "./share-configs.ts";
import {
  blankShareMember,
  epochRecord,
  shareMemberRecords,
  type ShareMember,
  type ShareState,
} from "./share-state.ts";

type Heartbeat = RequestOf<"shareHeartbeat">;
type Who = Pick<Heartbeat, "groupId" | "memberId">;

/** Each member's partitions stand in a record of their own. Kafka allows as many at most. */
const shareMembersMax = 1_000;

export function configsOfShare({ states }: Turn, groupId: string): ShareConfigs {
  return shareConfigsOf(configsState(states, groupId)?.configs);
}

/** Why a request of another kind of group cannot be for this one; null: it can. The codes are Kafka's. */
export function refuseForShare({ states }: Turn, { kind, groupId }: GroupRequest): Refusal | null {
  const isOfKafka = kind === "consumerHeartbeat" || kind === "commitOffsets";
  const isForeign = isOfKafka || kind === "joinGroup" || kind === "poll";
  if (!isForeign || shareState(states, groupId) === undefined) return null;
  const code = isOfKafka ? "group_id_not_found" : "inconsistent_group_protocol";
  return refuse(code, `Group ${groupId} is a share group: its records are leased`);
}

/** Makes the group when there is none. */
export function useShareGroup(
  turn: Turn,
  { groupId }: Pick<Heartbeat, "groupId">,
): AnswerOf<"useShareGroup"> {
  const { states, memory } = turn;
  if (groupId === "") return refuse("invalid_group_id", "A group has a name");
  if (shareState(states, groupId) === undefined) {
    if (memory.classic.has(groupId) || isStored(states, groupId))
      return refuse("inconsistent_group_protocol", `Group ${groupId} is not a share group.`);
    turn.write([epochRecord(groupId, 0)]);
  }
  return { ok: true, configs: configsOfShare(turn, groupId) };
}

export function shareHeartbeat(turn: Turn, request: Heartbeat): AnswerOf<"shareHeartbeat"> {
  const { groupId, memberId, memberEpoch, topics } = request;
  if (memberId === "" || memberEpoch < -1 || (memberEpoch === 0 && (topics ?? []).length === 0))
    return refuse("invalid_request", "A member has an id, and joins with epoch 0 and its topics");
  const used = memberEpoch === 0 ? useShareGroup(turn, request) : null;
  if (used?.ok === false) return used;
  const group = shareState(turn.states, groupId);
  if (group === undefined) return refuse("group_id_not_found", `Share group ${groupId} not found.`);
  const member = group.members.get(memberId);
  const refusal = refuseMember(turn, group, request);
  if (refusal !== null) return refusal;
  if (memberEpoch === -1) {
    removeShareMember(turn, request);
    return { ok: true, memberEpoch, heartbeatIntervalMs: 0, assignment: null };
  }
  const current = refreshed(turn, group, request);
  if ("ok" in current) return current;
  const { sessionTimeoutMs, heartbeatIntervalMs } = configsOfShare(turn, groupId);
  turn.remind("session", groupId, memberId, sessionTimeoutMs);
  const knows = current === member?.current && memberEpoch === current.memberEpoch && !topics;
  return {
    ok: true,
    memberEpoch: current.memberEpoch,
    heartbeatIntervalMs: Math.min(heartbeatIntervalMs, Math.floor(sessionTimeoutMs / 2)),
    assignment: knows ? null : current.assignedPartitions,
  };
}

export function removeShareMember(turn: Turn, { groupId, memberId }: Who): void {
  const group = shareState(turn.states, groupId);
  if (group?.members.has(memberId) !== true) return;
  turn.remind("session", groupId, memberId, null);
  turn.write([
    ...shareMemberRecords({ groupId, memberId }, null),
    epochRecord(groupId, group.epoch + 1),
  ]);
}

/** As Kafka names it. */
export const sharePhaseOf = ({ members }: ShareState): string =>
  members.size === 0 ? "Empty" : "Stable";

export function describedShare(turn: Turn, groupId: string, group: ShareState): DescribedGroup {
  const members = Array.from(group.members, ([memberId, { metadata, current }]) => {
    const { subscribedTopicNames: topics, ...client } = metadata;
    const assigned = current.assignedPartitions.map(({ topicId, partitions }) => {
      return { topic: turn.topics.withId(topicId)?.name ?? "", topicId, partitions };
    });
    const silentMs = turn.silentMs(groupId, memberId);
    const { memberEpoch } = current;
    return { memberId, instanceId: null, ...client, silentMs, memberEpoch, topics, assigned };
  });
  return {
    type: "share",
    groupId,
    rebalance: { reason: "", time: -1 },
    state: sharePhaseOf(group),
    epoch: group.epoch,
    assignor: "simple",
    members,
  };
}

/** The epoch before is good too: the answer that told the new one may have been lost. */
function refuseMember(turn: Turn, group: ShareState, request: Heartbeat): Refusal | null {
  const { groupId, memberId, memberEpoch } = request;
  const current = group.members.get(memberId)?.current;
  if (current === undefined && memberEpoch !== 0)
    return refuse("unknown_member_id", `Member ${memberId} is not in group ${groupId}`);
  if (current === undefined)
    return group.members.size < shareMembersMax
      ? noPlaceForMember(turn, request, group.members.size)
      : refuse("group_max_size_reached", `Group ${groupId} has its ${shareMembersMax} members`);
  if ([-1, 0, current.memberEpoch, current.previousMemberEpoch].includes(memberEpoch)) return null;
  const detail = `Member ${memberId} must be in epoch ${current.memberEpoch}, got ${memberEpoch}`;
  return refuse("fenced_member_epoch", detail);
}

/** What the member has from now on; it is written when it says something new, or its topics have changed. */
function refreshed(
  turn: Turn,
  group: ShareState,
  { groupId, memberId, clientId, clientHost, rackId, topics }: Heartbeat,
): ShareMember["current"] | Refusal {
  const before = group.members.get(memberId) ?? blankShareMember;
  const subscribedTopicNames = topics
    ? [...new Set(topics)].sort()
    : before.metadata.subscribedTopicNames;
  const metadata = {
    rackId: rackId ?? before.metadata.rackId,
    clientId,
    clientHost,
    subscribedTopicNames,
  };
  const assignedPartitions = subscribedTopicNames
    .flatMap((name) => turn.topics.named(name) ?? [])
    .map(({ topicId, partitions: length }) => {
      return { topicId, partitions: Array.from({ length }, (_, partition) => partition) };
    });
  const { memberEpoch: previousMemberEpoch } = before.current;
  const memberEpoch = group.epoch + 1;
  const current = { memberEpoch, previousMemberEpoch, state: 0, assignedPartitions };
  if (summaryOf({ metadata, current }) === summaryOf(before)) return before.current;
  const refusal = tooMuchSaid(turn, groupId, {
    bytes: shareMemberBytes({ metadata, current }),
    bytesBefore: shareMemberBytes(before),
    groupBytes: () => sumOf(group.members.values(), shareMemberBytes),
  });
  if (refusal !== null) return refusal;
  turn.write([
    epochRecord(groupId, memberEpoch),
    ...shareMemberRecords({ groupId, memberId }, { metadata, current }),
  ]);
  return current;
}

function summaryOf({ metadata, current }: ShareMember): string {
  const { rackId, clientId, clientHost, subscribedTopicNames } = metadata;
  const topics = current.assignedPartitions.map((one) => [one.topicId, one.partitions.length]);
  return JSON.stringify([rackId, clientId, clientHost, subscribedTopicNames, topics]);
}
