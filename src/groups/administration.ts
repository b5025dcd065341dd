// What administrators ask: which groups there are, who is in them, and that something of them goes.

import { refuse, type Refusal } from "../errors.ts";
import { plural } from "../plural.ts";
import { ClassicGroup, nothing } from "./classic/classic-group.ts";
import { consumerProtocolType, readTopics } from "./consumer-protocol.ts";
import { assignorOf, namesWanted } from "./consumer/assignment.ts";
import { removal } from "./consumer/conversion.ts";
import { awaitsSearch } from "./consumer/patterns.ts";
import { memberStates } from "./consumer/reconciliation.ts";
import { offsetOf, offsetsOf, type GroupOffsets } from "./group-offsets.ts";
import {
  configsState,
  configuredGroups,
  groupIds,
  groupIdsFrom,
  groupIdsReading,
  groupState,
  offsetsState,
  shareState,
  type ConsumerState,
  type MemberState,
  type TopicPartitions,
} from "./group-state.ts";
import { isStored, pendingOf, pendingRecordsOf } from "./pending-offsets.ts";
import type { GroupRecord } from "./record-types.ts";
import type {
  AnswerOf,
  DescribedClassicMember,
  DescribedConsumerMember,
  DescribedGroup,
  GroupQuery,
  ListedGroup,
  OfTopic,
  RequestOf,
} from "./requests.ts";
import { describedShare, sharePhaseOf } from "./share/share-group.ts";
import { classicGroupOf, type Turn } from "./turn.ts";

export function listGroups(turn: Turn, query?: GroupQuery): AnswerOf<"listGroups"> {
  if (query !== undefined) return { ok: true, groups: pageOf(turn, query), configured: [] };
  const ids = groupIds(turn.states);
  for (const id of turn.memory.classic.keys()) ids.add(id);
  const groups = Array.from(ids, (groupId) => listed(turn, groupId));
  return { ok: true, groups, configured: configuredGroups(turn.states) };
}

/** A page from each place that knows groups, merged. Cost: the groups on them, and those that a filter passes over. */
function pageOf(turn: Turn, query: GroupQuery): readonly ListedGroup[] {
  const { prefix, after, topics, limit, shareGroupIds = [] } = query;
  const first = after > prefix ? after : prefix;
  const found = new Map<string, ListedGroup>();
  const sources =
    topics.length > 0
      ? [
          groupIdsReading(turn.states, new Set(topics), first),
          shareGroupIds.filter((id) => shareState(turn.states, id) !== undefined),
        ]
      : [
          groupIdsFrom(turn.states, "group", first),
          groupIdsFrom(turn.states, "offsets", first),
          [...turn.memory.classic.keys()].filter((id) => id >= first).sort(),
        ];
  for (const ids of sources) {
    let count = 0;
    for (const id of ids) {
      if (count === limit || !id.startsWith(prefix)) break;
      const one = id === after ? null : (found.get(id) ?? matching(turn, id, query));
      if (one === null) continue;
      found.set(id, one);
      count += 1;
    }
  }
  return [...found.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1)).slice(0, limit);
}

function matching(turn: Turn, id: string, query: GroupQuery): ListedGroup | null {
  const { contains, type, state } = query;
  if (!id.toLowerCase().includes(contains)) return null;
  const one = listed(turn, id);
  const isInState = state === "" || state.toLowerCase() === one.state.toLowerCase();
  return isInState && (type === "" || type === one.type) ? one : null;
}

function listed(turn: Turn, groupId: string): ListedGroup {
  const share = shareState(turn.states, groupId);
  if (share !== undefined)
    return { groupId, protocolType: "share", state: sharePhaseOf(share), type: "share" };
  const state = groupState(turn.states, groupId);
  if (state?.type === "consumer")
    return { groupId, protocolType: consumerProtocolType, state: phaseOf(state), type: "consumer" };
  const { phase = "Empty", protocolType = "" } = classicGroupOf(turn, groupId) ?? {};
  return { groupId, protocolType, state: phase, type: "classic" };
}

/** As Kafka names it. */
function phaseOf({ members, group, target }: ConsumerState): string {
  if (members.size === 0) return "Empty";
  if (group.epoch > target.assignmentEpoch) return "Assigning";
  for (const { current } of members.values())
    if (current.memberEpoch !== target.assignmentEpoch || current.state !== memberStates.stable)
      return "Reconciling";
  return "Stable";
}

const notFound = (groupId: string): Refusal =>
  refuse("group_id_not_found", `Group ${groupId} not found.`);

export function describeGroup(
  turn: Turn,
  { groupId }: RequestOf<"describeGroup">,
): AnswerOf<"describeGroup"> {
  const share = shareState(turn.states, groupId);
  if (share !== undefined) return { ok: true, ...describedShare(turn, groupId, share) };
  const state = groupState(turn.states, groupId);
  if (state?.type === "consumer") return { ok: true, ...describedConsumer(turn, groupId, state) };
  const classic = classicGroupOf(turn, groupId);
  if (!classic && !isStored(turn.states, groupId)) return notFound(groupId);
  return { ok: true, ...describedClassic(turn, classic ?? new ClassicGroup(groupId)) };
}

function describedClassic(turn: Turn, group: ClassicGroup): DescribedGroup {
  const { groupId, phase, protocolType, generation, rebalance } = group;
  const isStable = phase === "Stable";
  const members = Array.from(group.members.values(), (member): DescribedClassicMember => {
    const { memberId, instanceId, clientId, clientHost } = member;
    const metadata = isStable ? group.metadataOf(member) : nothing;
    const assignment = isStable ? member.assignment : nothing;
    const silentMs = turn.silentMs(groupId, memberId);
    return { memberId, instanceId, clientId, clientHost, silentMs, metadata, assignment };
  });
  const protocol = isStable ? (group.protocol ?? "") : "";
  const common = { groupId, rebalance, protocolType, protocol, generation, members };
  return { type: "classic", state: phase, ...common };
}

function describedConsumer(turn: Turn, groupId: string, state: ConsumerState): DescribedGroup {
  const { group, target, members } = state;
  return {
    type: "consumer",
    groupId,
    rebalance: { reason: group.rebalanceReason, time: group.rebalanceTime },
    state: phaseOf(state),
    epoch: group.epoch,
    assignmentEpoch: target.assignmentEpoch,
    assignor: assignorOf(state),
    members: Array.from(members, ([memberId, member]) =>
      describedMember(turn, { groupId, memberId }, member),
    ),
  };
}

function describedMember(
  turn: Turn,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  { metadata, current, target }: MemberState,
): DescribedConsumerMember {
  const named = (of: TopicPartitions): readonly OfTopic<number>[] =>
    of.map(({ topicId, partitions }) => {
      return { topic: turn.topics.withId(topicId)?.name ?? "", topicId, partitions };
    });
  const { instanceId, rackId, clientId, clientHost } = metadata;
  return {
    memberId,
    instanceId,
    rackId,
    clientId,
    clientHost,
    silentMs: turn.silentMs(groupId, memberId),
    memberEpoch: current.memberEpoch,
    topics: metadata.subscribedTopicNames,
    pattern: metadata.subscribedTopicRegex ?? "",
    assigned: named(current.assignedPartitions),
    target: named(target),
    isClassic: metadata.classicMemberMetadata !== null,
  };
}

/** null: there is no such group, and nothing was committed for it. */
function membersOf(turn: Turn, groupId: string): number | null {
  const state = groupState(turn.states, groupId);
  if (state?.type === "consumer") return state.members.size;
  const classic = turn.memory.classic.get(groupId);
  if (classic !== undefined) return classic.members.size + classic.expected.size;
  return isStored(turn.states, groupId) ? 0 : null;
}

export function deleteGroup(
  turn: Turn,
  { groupId }: RequestOf<"deleteGroup">,
): AnswerOf<"deleteGroup"> {
  const share = shareState(turn.states, groupId);
  const members = share?.members.size ?? membersOf(turn, groupId);
  if (members === null) return notFound(groupId);
  if (members > 0)
    return refuse("non_empty_group", `Group ${groupId} has ${plural(members, "member")}`);
  const offsets = offsetsState(turn.states, groupId);
  const ofOffsets = offsets === undefined ? [] : offsetTombstones(groupId, offsets);
  const pending = pendingRecordsOf(turn.states, groupId);
  const ofPending = pending.map((record) => ({ ...record, value: null }));
  turn.write([...ofOffsets, ...ofPending, ...groupTombstones(turn, groupId)]);
  // Its configs stay, and keep its place.
  if (configsState(turn.states, groupId) === undefined) turn.memory.usage.groups -= 1;
  if (share === undefined) return { ok: true };
  turn.write([{ type: "shareGroup", key: { groupId }, value: null }]);
  return { ok: true, wasShareGroup: true };
}

/** Of a group without members. */
export function groupTombstones({ states }: Turn, groupId: string): readonly GroupRecord[] {
  const state = groupState(states, groupId);
  if (state === undefined) return [];
  if (state.type === "consumer") return removal(groupId, state);
  return [{ type: "classicGroup", key: { group: groupId }, value: null }];
}

function offsetTombstones(group: string, { topics }: GroupOffsets): readonly GroupRecord[] {
  return [...topics].flatMap(([topic, offsets]) =>
    Array.from(offsetsOf(offsets), ({ partition }) => tombstoneOf(group, topic, partition)),
  );
}

export function tombstoneOf(group: string, topic: string, partition: number): GroupRecord {
  return { type: "offsetCommit", key: { group, topic, partition }, value: null };
}

export function deleteOffsets(
  turn: Turn,
  { groupId, topics }: RequestOf<"deleteOffsets">,
): AnswerOf<"deleteOffsets"> {
  const members = membersOf(turn, groupId);
  if (members === null) return notFound(groupId);
  if (awaitsSearch(turn, groupId)) {
    const detail = `Group ${groupId} is looking for the topics of a pattern`;
    return refuse("coordinator_load_in_progress", detail, { retryAfterMs: 100 });
  }
  const subscribed = subscribedTopics(turn, groupId);
  if (subscribed === null)
    return refuse(
      "non_empty_group",
      `Group ${groupId} has ${plural(members, "member")} of its own protocol`,
    );
  const stored = offsetsState(turn.states, groupId)?.topics;
  const isPending = pendingOf(turn.states, groupId);
  const records: GroupRecord[] = [];
  const outcomes = topics.map(({ topic, topicId, partitions }) => {
    const count = turn.topics.named(topic)?.partitions ?? 0;
    const forget = (partition: number) => {
      if (partition < 0 || partition >= count) return "unknown_topic_or_partition";
      if (subscribed.has(topic)) return "group_subscribed_to_topic";
      if (offsetOf(stored?.get(topic), partition) !== null || isPending(topic, partition))
        records.push(tombstoneOf(groupId, topic, partition));
      return null;
    };
    const told = partitions.map((partition) => ({ partition, code: forget(partition) }) as const);
    return { topic, topicId, partitions: told };
  });
  if (records.length > 0) turn.write(records);
  return { ok: true, topics: outcomes };
}

/** Topics that members read; null: they speak a protocol that nobody here knows. */
export function subscribedTopics(turn: Turn, groupId: string): ReadonlySet<string> | null {
  const state = groupState(turn.states, groupId);
  if (state?.type === "consumer") return namesWanted(state);
  const classic = turn.memory.classic.get(groupId);
  const topics = new Set<string>();
  if (classic === undefined || classic.members.size === 0) return topics;
  if (classic.protocolType !== consumerProtocolType) return null;
  for (const member of classic.members.values()) {
    const named = readTopics(member.protocols[0].metadata);
    if (named === null) return null;
    for (const topic of named) topics.add(topic);
  }
  return topics;
}
