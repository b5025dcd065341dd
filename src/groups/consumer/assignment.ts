// The target of a consumer group: who shall have which partitions, from one epoch of the group to the next.
//
//   a subscription or a topic changes --> the group's epoch rises --> its target is made anew, at most once an interval
//
// Promise: members that come one by one are assigned together, and the last change is always followed by a target, whether
// anybody speaks or not. Left to others: the shares (assignors.ts), handing them over (reconciliation.ts).

import { murmur2 } from "../../bytes/murmur2.ts";
import { settingsOf } from "../group-configs.ts";
import type { ConsumerState, MemberState, TopicPartitions } from "../group-state.ts";
import { groupIds, groupState } from "../group-state.ts";
import type { GroupRecord } from "../record-types.ts";
import type { KnownTopic, Topics, Turn } from "../turn.ts";
import { assignors, defaultAssignor, type Shares } from "./assignors.ts";
import { countAtHome } from "./locality.ts";
import { subscriptionsOf, type Wanted } from "./subscriptions.ts";

/** The group as it stands, when it is a consumer group. */
export function consumerState(turn: Turn, groupId: string): ConsumerState | null {
  const state = groupState(turn.states, groupId);
  return state?.type === "consumer" ? state : null;
}

/** Names that the member wants, found by its pattern or named. */
export function wantedTopics(group: ConsumerState, { metadata }: MemberState): ReadonlySet<string> {
  return new Set([...metadata.subscribedTopicNames, ...foundBy(group, metadata)]);
}

function foundBy(
  { patterns }: ConsumerState,
  { subscribedTopicRegex: pattern, skipsInternalTopics, forbiddenTopics }: Wanted,
): readonly string[] {
  const found = patterns.get(pattern ?? "")?.topics ?? [];
  if (!skipsInternalTopics && forbiddenTopics.length === 0) return found;
  const forbidden = new Set(forbiddenTopics);
  return found.filter(
    (name) => !forbidden.has(name) && !(skipsInternalTopics && name.startsWith("__")),
  );
}

/** Topics that somebody wants and that there are. */
function topicsOf(group: ConsumerState, topics: Topics): readonly KnownTopic[] {
  return [...namesWanted(group)].sort().flatMap((name) => topics.named(name) ?? []);
}

/** By any member. */
export function namesWanted(group: ConsumerState): ReadonlySet<string> {
  const names = new Set<string>();
  const searchers = new Map<string, Wanted>();
  for (const { metadata } of subscriptionsOf(group)) {
    for (const name of metadata.subscribedTopicNames) names.add(name);
    if (metadata.subscribedTopicRegex) searchers.set(searchOf(metadata), metadata);
  }
  for (const one of searchers.values()) for (const name of foundBy(group, one)) names.add(name);
  return names;
}

/** The same for members to whom foundBy() gives the same: a thousand may have one pattern that finds thousands of topics. */
function searchOf(of: Wanted): string {
  return `${of.skipsInternalTopics}/${of.forbiddenTopics.join()}/${of.subscribedTopicRegex ?? ""}`;
}

/** Changes when a topic comes, goes or gets partitions: 0 for none. */
function hashOf(topics: readonly KnownTopic[]): number {
  if (topics.length === 0) return 0;
  const text = topics.map(({ topicId, partitions }) => `${topicId}:${partitions}`).join();
  const bytes = new TextEncoder().encode(text);
  // Two hashes of 32 and 20 bits: a plain number holds no more.
  const other = murmur2(bytes.toReversed()) & 0xfffff;
  return (murmur2(bytes) >>> 0) * 0x100000 + other;
}

/** Raises the group's epoch for the reason given, or when its topics are others than at the last time. */
export function refresh(turn: Turn, groupId: string, reason: string | null): void {
  const group = consumerState(turn, groupId);
  if (group === null) return;
  const metadataHash = hashOf(topicsOf(group, turn.topics));
  if (reason === null && metadataHash === group.group.metadataHash) return;
  turn.write([
    {
      type: "consumerGroup",
      key: { groupId },
      value: {
        epoch: group.group.epoch + 1,
        metadataHash,
        rebalanceReason: reason ?? "the topics that it reads changed",
        rebalanceTime: turn.time,
      },
    },
  ]);
}

/** Makes the target of the group's epoch, or sees to it that it is made when the interval is over. */
export function assignWhenDue(turn: Turn, groupId: string): void {
  const group = consumerState(turn, groupId);
  if (group === null || group.target.assignmentEpoch >= group.group.epoch) return;
  const { assignmentTimestamp: last } = group.target;
  const waitMs = last === 0 ? 0 : last + settingsOf(turn, groupId).assignmentIntervalMs - turn.time;
  if (waitMs <= 0) return assignNow(turn, groupId);
  // Set once: the log's time stands still after a clock that was ahead, and each heartbeat would put the deadline off.
  if (!turn.memory.deferred.has(groupId)) turn.remind("assign", groupId, "", waitMs);
  turn.memory.deferred.add(groupId);
}

export function assignNow(turn: Turn, groupId: string): void {
  turn.memory.deferred.delete(groupId);
  turn.remind("assign", groupId, "", null);
  // The hash must be that of the topics that are assigned: a new coordinator may not know all of them yet.
  refresh(turn, groupId, null);
  const group = consumerState(turn, groupId);
  if (group === null || group.target.assignmentEpoch >= group.group.epoch) return;
  turn.write(targetRecords(turn, groupId, group));
  // Classic members hear of it with their heartbeats, and have to join again for it. Who was behind already keeps its deadline.
  for (const [memberId, { metadata, current }] of group.members)
    if (metadata.classicMemberMetadata && current.memberEpoch >= group.target.assignmentEpoch)
      turn.remind("revoke", groupId, memberId, metadata.rebalanceTimeoutMs);
}

/** At each sweep. Replicas that have moved cause a rebalance only when a tenth of the partitions would come home by it, now
 *  and at the sweep before. */
export function followReplicas(turn: Turn): void {
  const before = new Set(turn.memory.misplaced);
  turn.memory.misplaced.clear();
  for (const groupId of Array.from(groupIds(turn.states))) {
    if (!isMisplaced(turn, consumerState(turn, groupId))) continue;
    if (before.has(groupId)) {
      refresh(turn, groupId, "replicas moved to other regions");
      assignWhenDue(turn, groupId);
    } else turn.memory.misplaced.add(groupId);
  }
}

function isMisplaced(turn: Turn, group: ConsumerState | null): boolean {
  const { regionsOf } = turn.topics;
  if (group === null || regionsOf === undefined) return false;
  if (new Set(Array.from(group.members.values(), ({ metadata }) => metadata.rackId)).size < 2)
    return false;
  const { subscribers, sizes, assignment } = assign(turn, group);
  const present = new Map(subscribers.map(({ memberId, had }) => [memberId, had]));
  const gain =
    countAtHome(assignment, subscribers, regionsOf) - countAtHome(present, subscribers, regionsOf);
  return gain > 0 && 10 * gain >= [...sizes.values()].reduce((sum, size) => sum + size, 0);
}

function assign(turn: Turn, group: ConsumerState) {
  const { members } = group;
  const topics = topicsOf(group, turn.topics);
  const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]));
  const sizes = new Map(topics.map(({ topicId, partitions }) => [topicId, partitions]));
  const subscriptions = new Map<string, ReadonlySet<string>>();
  const subscriptionOf = (member: MemberState): ReadonlySet<string> => {
    const named = member.metadata.subscribedTopicNames.filter((name) => ids.has(name));
    const key = `${named.join()}/${searchOf(member.metadata)}`;
    const topicIds =
      subscriptions.get(key) ??
      new Set([...wantedTopics(group, member)].flatMap((name) => ids.get(name) ?? []));
    subscriptions.set(key, topicIds);
    return topicIds;
  };
  const subscribers = Array.from(members, ([memberId, member]) => ({
    memberId,
    instanceId: member.metadata.instanceId,
    region: turn.topics.regionOf?.(member.metadata.rackId),
    topics: subscriptionOf(member),
    had: new Map(member.target.map(({ topicId, partitions }) => [topicId, partitions])),
  }));
  const assignor = assignors.get(assignorOf(group)) ?? assignors.get(defaultAssignor)!;
  return { subscribers, sizes, assignment: assignor(subscribers, sizes, turn.topics.regionsOf) };
}

function targetRecords(turn: Turn, groupId: string, group: ConsumerState): GroupRecord[] {
  const { members } = group;
  const { assignment } = assign(turn, group);
  const records: GroupRecord[] = [];
  for (const [memberId, { target }] of members) {
    const shares = assignment.get(memberId) ?? new Map();
    if (isSame(target, shares)) continue;
    const topicPartitions = Array.from(shares, ([topicId, partitions]) => ({
      topicId,
      partitions,
    }));
    records.push({ type: "memberTarget", key: { groupId, memberId }, value: { topicPartitions } });
  }
  const value = { assignmentEpoch: group.group.epoch, assignmentTimestamp: turn.time };
  return [...records, { type: "targetAssignment", key: { groupId }, value }];
}

/** The one that most members ask for. */
export function assignorOf({ members }: ConsumerState): string {
  const votes = new Map<string, number>();
  for (const { metadata } of members.values())
    if (metadata.serverAssignor !== null)
      votes.set(metadata.serverAssignor, (votes.get(metadata.serverAssignor) ?? 0) + 1);
  return [...votes].sort(([, a], [, b]) => b - a).at(0)?.[0] ?? defaultAssignor;
}

function isSame(target: TopicPartitions, shares: Shares): boolean {
  return (
    target.length === shares.size &&
    target.every(({ topicId, partitions }) => {
      const share = shares.get(topicId);
      return (
        share?.length === partitions.length && share.every((one, at) => one === partitions[at])
      );
    })
  );
}
