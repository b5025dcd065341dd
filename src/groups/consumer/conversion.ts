// A group goes over from the classic protocol to the new one and back, while its members work on.
//
//   classic  -- the first new member joins -->  consumer     classic members stay, as such
//   classic  <-- the last new member leaves --  consumer     without members: as whoever comes next wants it
//
// Left to others: classic members within a consumer group (classic-members.ts).

import { refuse, type Refusal } from "../../errors.ts";
import { ClassicGroup, type ClassicMember } from "../classic/classic-group.ts";
import { awaitHeartbeat, prepareRebalance, refuseWaiting } from "../classic/rebalance.ts";
import { pendingRevocations } from "../classic/revocations.ts";
import {
  consumerProtocolType,
  readAssignment,
  readSubscription,
  writeAssignment,
  type NamedPartitions,
} from "../consumer-protocol.ts";
import {
  blankConsumer,
  blankMember,
  consumerRecords,
  type ConsumerState,
  type MemberState,
  type TopicPartitions,
} from "../group-state.ts";
import type { GroupRecord } from "../record-types.ts";
import type { RequestOf } from "../requests.ts";
import { SharedMap } from "../shared-map.ts";
import type { Turn } from "../turn.ts";
import { behindMetadata } from "../unheard-topics.ts";
import { joinFault, tombstonesOf } from "./consumer-heartbeat.ts";
import { joined, memberStates } from "./reconciliation.ts";
import { subscriptionsOf } from "./subscriptions.ts";

/** They keep nothing in assignments. librdkafka's sticky one echoes the subscription's user data there, and that is still
 *  there while the group goes over to another. */
const stockAssignors: ReadonlySet<string | null> = new Set([
  "range",
  "roundrobin",
  "cooperative-sticky",
]);

/** Topics and partitions that the members of a group may list for it to be converted: a million took 0.75 s, at each try. */
const listedMax = 120_000;

/** Reads no further than the bound. */
function listsTooMuch({ members }: ClassicGroup): boolean {
  let listed = 0;
  return members.values().some(({ assignment, protocols }) => {
    const assigned = readAssignment(assignment)?.assignedPartitions ?? [];
    const owned = readSubscription(protocols[0].metadata)?.ownedPartitions ?? [];
    for (const { partitions } of [...assigned, ...owned]) listed += 1 + partitions.length;
    return listed > listedMax;
  });
}

/** The same members with what they have, in records of a consumer group. */
export function convertToConsumer(
  turn: Turn,
  classic: ClassicGroup,
  request: RequestOf<"consumerHeartbeat">,
): Refusal | null {
  const { groupId, generation } = classic;
  if (listsTooMuch(classic)) {
    const detail = `Group ${groupId} lists over ${listedMax} partitions: stop its classic members before it changes its protocol`;
    return refuse("group_max_size_reached", detail);
  }
  const members = new Map<string, MemberState>();
  const pending = pendingRevocations(classic);
  for (const member of classic.members.values()) {
    // It has no partitions yet, and joins again.
    if (member.isNew && classic.protocolType === consumerProtocolType) continue;
    const converted = memberState(turn, classic, {
      member,
      revoked: pending.get(member.memberId) ?? [],
    });
    if (converted === null) {
      const detail = `Group ${groupId} cannot become a consumer group: ${classic.protocolType} members of ${classic.protocol} speak another protocol`;
      return refuse("group_id_not_found", detail);
    }
    members.set(member.memberId, converted);
  }
  const state: ConsumerState = {
    ...blankConsumer,
    group: { ...blankConsumer.group, epoch: generation },
    target: { assignmentEpoch: generation, assignmentTimestamp: 0 },
    members: SharedMap.of(members),
  };
  // Without the new member nothing would be assigned anew, and a rebalance under way would be forgotten.
  const fault = joinFault(turn, state, request);
  if (fault !== null) return fault;
  if (awaitsTopics(turn, classic, [...pending.values()].flat())) return behindMetadata;
  for (const member of classic.members.values()) {
    refuseWaiting(turn, member, "rebalance_in_progress");
    turn.remind("session", groupId, member.memberId, member.sessionTimeoutMs);
  }
  turn.remind("join", groupId, "", null);
  turn.remind("sync", groupId, "", null);
  turn.memory.classic.delete(groupId);
  turn.write([
    { type: "classicGroup", key: { group: groupId }, value: null },
    ...consumerRecords(groupId, state),
  ]);
  return null;
}

/** Members own partitions of a topic that this node may not have heard of yet: forgotten, they would get a second owner. */
function awaitsTopics({ topics }: Turn, group: ClassicGroup, revoked: NamedPartitions): boolean {
  const assigned = [...group.members.values()].flatMap(
    ({ assignment }) => readAssignment(assignment)?.assignedPartitions ?? [],
  );
  if ([...assigned, ...revoked].every(({ topic }) => topics.named(topic) !== null)) return false;
  group.isCaughtUp ??= topics.catchUp();
  return !group.isCaughtUp();
}

function memberState(
  turn: Turn,
  group: ClassicGroup,
  { member, revoked }: { readonly member: ClassicMember; readonly revoked: NamedPartitions },
): MemberState | null {
  // Not the group's protocol: it may just have joined again without that.
  const subscription = readSubscription(member.protocols[0].metadata);
  const assignment = readAssignment(member.assignment);
  const isOurs = group.protocolType === consumerProtocolType;
  if (!isOurs || subscription === null || assignment === null) return null;
  // What an assignor of the user's own keeps there would be lost.
  const hasUserData = assignment.userData !== null && assignment.userData.length > 0;
  if (hasUserData && !stockAssignors.has(group.protocol)) return null;
  const target = withIds(turn, assignment.assignedPartitions);
  const leaving = withIds(turn, revoked);
  const { generation } = group;
  const withEpochs = (owned: TopicPartitions[number]) => ({
    ...owned,
    assignmentEpochs: owned.partitions.map(() => generation),
  });
  return {
    metadata: {
      ...blankMember.metadata,
      instanceId: member.instanceId,
      rackId: subscription.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: subscription.topics.toSorted(),
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      classicMemberMetadata: {
        sessionTimeoutMs: member.sessionTimeoutMs,
        supportedProtocols: member.protocols,
      },
    },
    target,
    current: {
      ...blankMember.current,
      memberEpoch: generation,
      previousMemberEpoch: generation,
      state: leaving.length > 0 ? memberStates.unrevoked : memberStates.stable,
      assignedPartitions: target.map(withEpochs),
      partitionsPendingRevocation: leaving.map(withEpochs),
    },
  };
}

export function canBecomeClassic(group: ConsumerState): boolean {
  return group.members.size > 0 && subscriptionsOf(group).every((one) => one.protocols !== null);
}

/** The members that are left join anew and assign by themselves. */
export function convertToClassic(
  turn: Turn,
  groupId: string,
  { group, reason }: { readonly group: ConsumerState; readonly reason: string },
): void {
  const classic = new ClassicGroup(groupId);
  for (const [memberId, { metadata, current }] of group.members) {
    const { instanceId, clientId, clientHost, rebalanceTimeoutMs } = metadata;
    const { sessionTimeoutMs = 0, supportedProtocols = [] } = metadata.classicMemberMetadata ?? {};
    const owned = joined(current.assignedPartitions, current.partitionsPendingRevocation);
    const member = {
      memberId,
      instanceId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      sessionTimeoutMs,
      protocols: supportedProtocols,
      // It reads them until it joins again, and a new member may come before that.
      assignment: writeAssignment(withNames(turn, owned), 0),
      isNew: false,
      joining: null,
      syncing: null,
    };
    classic.add(member, consumerProtocolType);
    awaitHeartbeat(turn, classic, member);
    turn.remind("revoke", groupId, memberId, null);
  }
  classic.generation = group.group.epoch;
  classic.phase = "Stable";
  // Tells a successor that this rebalance is still to be done.
  classic.leader = null;
  classic.protocol = classic.preferredProtocol();
  turn.memory.classic.set(groupId, classic);
  turn.memory.seen.delete(groupId);
  turn.write([...removal(groupId, group), classic.record(turn.time)]);
  prepareRebalance(turn, classic, reason);
}

/** As classic members name partitions; without topics that are gone. */
export function withNames({ topics }: Turn, of: TopicPartitions): NamedPartitions {
  return of.flatMap(({ topicId, partitions }) => {
    const topic = topics.withId(topicId)?.name;
    return topic === undefined ? [] : [{ topic, partitions }];
  });
}

/** The other way round, in order. Each topic and partition once, whatever a member wrote: reconciliation counts on that. */
export function withIds({ topics }: Turn, of: NamedPartitions): TopicPartitions {
  return [...Map.groupBy(of, ({ topic }) => topic)].flatMap(([topic, entries]) => {
    const topicId = topics.named(topic)?.topicId;
    if (topicId === undefined) return [];
    const named = new Set(entries.flatMap(({ partitions }) => partitions));
    return [{ topicId, partitions: [...named].filter((one) => one >= 0).sort((a, b) => a - b) }];
  });
}

/** All that Kafka's coordinator would have to forget of the group. */
export function removal(
  groupId: string,
  { members, patterns }: ConsumerState,
): readonly GroupRecord[] {
  const key = { groupId };
  return [
    ...[...members.keys()].flatMap((memberId) => tombstonesOf(groupId, memberId)),
    ...Array.from(patterns.keys(), (regularExpression): GroupRecord => {
      return { type: "resolvedPattern", key: { groupId, regularExpression }, value: null };
    }),
    { type: "targetAssignment", key, value: null },
    { type: "consumerGroup", key, value: null },
  ];
}
