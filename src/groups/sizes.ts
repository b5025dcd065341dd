// About how many bytes of a coordinator's memory offsets and members take: what clients control, and a fixed part each.
//
// Left to others: how much is allowed (bounds.ts).

import { int32At } from "../bytes/big-endian.ts";
import { charBytes } from "../coordinator/char-bytes.ts";
import type { ClassicGroup, ClassicMember } from "./classic/classic-group.ts";
import { subscriptionsOf } from "./consumer/subscriptions.ts";
import type {
  ConfigsState,
  ConsumerState,
  GroupState,
  MemberState,
  TopicPartitions,
} from "./group-state.ts";
import type { ClassicProtocol } from "./requests.ts";
import type { ShareMember } from "./share/share-state.ts";
import { perShard } from "./shared-map.ts";
import type { Topics } from "./turn.ts";

/** Without its metadata. */
export const offsetBytes = 32;
/** Of the objects around the offsets that a group has of one topic. */
export const topicBytes = 192;
/** Of a partition in a consumer group: in a member's target, among what it has, and since when. */
const assignedBytes = 24;
/** Beside the characters of a name: an empty one is not free. */
const nameBytes = 16;

/** The members of a classic group are left to classicGroupBytes(). */
export function stateBytes(state: GroupState | undefined, topics: Topics): number {
  if (state?.type === "configs") return configsBytes(state.configs);
  if (state?.type === "consumer") return consumerGroupBytes(state, topics);
  if (state?.type === "classic")
    return textBytes(state.value.protocolType) + textBytes(state.value.rebalanceReason);
  if (state?.type === "share") return sumOf(state.members.values(), shareMemberBytes);
  if (state?.type === "pending")
    return sumOf(state.records, ({ value }) => offsetBytes + textBytes(value?.metadata ?? ""));
  if (state?.type !== "offsets") return 0;
  return sumOf(
    state.topics,
    ([topic, { columns, metadata }]) =>
      topicBytes + topic.length + columns.byteLength + sumOf(metadata ?? [], textBytes),
  );
}

function consumerGroupBytes(state: ConsumerState, topics: Topics): number {
  return textBytes(state.group.rebalanceReason) + saidBytes(state) + targetBytes(state, topics);
}

export const saidBytes = sumOfMembers(consumerMemberBytes);
const givenBytes = sumOfMembers(({ target }) => partitionsBytes(target));
const heldBytes = sumOfMembers(
  ({ current }) =>
    partitionsBytes(current.assignedPartitions) +
    partitionsBytes(current.partitionsPendingRevocation),
);

function partitionsBytes(of: TopicPartitions): number {
  return sumOf(of, ({ partitions }) => assignedTopicBytes(partitions.length));
}

function sumOfMembers(sizeOf: (member: MemberState) => number) {
  const sums = perShard<MemberState, number>((shard) => sumOf(shard.values(), sizeOf));
  return ({ members }: ConsumerState): number => sumOf(sums(members), (sum) => sum);
}

/** Of a consumer group's partitions, as soon as they are wanted: they are assigned later, when nobody can be refused. Each who
 *  wants a topic may get a part of it, and may take weeks to give it up. Cost: a walk over the subscriptions. */
export function targetBytes(group: ConsumerState, topics: Topics): number {
  const { patterns } = group;
  const [readers, searchers] = [new Map<string, number>(), new Map<string, number>()];
  const assigned = Math.max(givenBytes(group), heldBytes(group));
  for (const { metadata, count } of subscriptionsOf(group)) {
    for (const name of metadata.subscribedTopicNames) add(readers, name, count);
    add(searchers, metadata.subscribedTopicRegex ?? "", count);
  }
  for (const [pattern, count] of searchers)
    for (const name of patterns.get(pattern)?.topics ?? []) add(readers, name, count);
  const wanted = sumOf(readers, ([name, count]) => {
    const partitions = topics.named(name)?.partitions ?? 0;
    return Math.min(count, partitions) * topicBytes + partitions * assignedBytes;
  });
  return Math.max(assigned, wanted) + sumOf(patterns.values(), (found) => namesBytes(found.topics));
}

function add(counts: Map<string, number>, name: string, count: number): void {
  counts.set(name, (counts.get(name) ?? 0) + count);
}

export const assignedTopicBytes = (partitions: number): number =>
  topicBytes + partitions * assignedBytes;

/** Of a member's objects and deadlines, by the name of its session, which holds its own id and its group's. */
export const sessionBytes = (name: string): number => 512 + 2 * charBytes(name);

export function configsBytes(configs: ConfigsState["configs"]): number {
  return sumOf(configs, ({ name, value }) => namesBytes([name, value]));
}

/** The members of the last completed rebalance stay in `stored` for as long as the present ones put off the next. */
export function classicGroupBytes(
  { members }: ClassicGroup,
  stored: GroupState | undefined,
): number {
  const written = sumOf(stored?.type === "classic" ? stored.value.members : [], (one) => {
    const said = classicMemberBytes({ ...one, instanceId: one.groupInstanceId });
    return said + subscriptionBytes(one.subscription) + one.assignment.length;
  });
  const present = sumOf(members.values(), (one) => classicMemberBytes(one) + one.assignment.length);
  return Math.max(written, present);
}

export function classicMemberBytes(
  member: Pick<ClassicMember, "clientId" | "clientHost" | "instanceId" | "memberId" | "protocols">,
): number {
  const { clientId, clientHost, instanceId, memberId, protocols } = member;
  return namesBytes([clientId, clientHost, instanceId, memberId]) + protocolsBytes(protocols);
}

export function consumerMemberBytes({ metadata }: Pick<MemberState, "metadata">): number {
  const { clientId, clientHost, instanceId, rackId, subscribedTopicRegex } = metadata;
  return (
    namesBytes([clientId, clientHost, instanceId, rackId, subscribedTopicRegex]) +
    namesBytes(metadata.subscribedTopicNames) +
    namesBytes(metadata.forbiddenTopics) +
    protocolsBytes(metadata.classicMemberMetadata?.supportedProtocols ?? [])
  );
}

export function shareMemberBytes({ metadata, current }: ShareMember): number {
  const { clientId, clientHost, rackId, subscribedTopicNames } = metadata;
  return (
    namesBytes([clientId, clientHost, rackId, ...subscribedTopicNames]) +
    sumOf(current.assignedPartitions, ({ partitions }) => 4 * partitions.length)
  );
}

function protocolsBytes(protocols: readonly ClassicProtocol[]): number {
  return sumOf(
    protocols,
    ({ name, metadata }) => nameBytes + charBytes(name) + subscriptionBytes(metadata),
  );
}

/** A consumer's begins with a version and the number of its topics (consumer-protocol.ts), each of which becomes a name. */
function subscriptionBytes(metadata: Uint8Array): number {
  const topics = metadata.length < 6 ? 0 : int32At(metadata, 2);
  return Math.max(metadata.length, 2 * topics < metadata.length ? topics * nameBytes : 0);
}

function namesBytes(names: readonly (string | null)[]): number {
  return sumOf(names, (name) => nameBytes + charBytes(name ?? ""));
}

export function textBytes(text: string): number {
  return text === "" ? 0 : nameBytes + charBytes(text);
}

export function sumOf<T>(items: Iterable<T>, sizeOf: (item: T) => number): number {
  let sum = 0;
  for (const item of items) sum += sizeOf(item);
  return sum;
}
