// Committed offsets: who may commit, what is written, what is told.
//
// Promise: a commit is in the log before it is answered; one that changes nothing is not written again, for idle consumers
// commit every five seconds. Left to others: how offsets are kept (group-offsets.ts), their end (sweep.ts).

import { refuse, type Code, type Refusal } from "../errors.ts";
import { noUuid } from "../schema/field.ts";
import { noRoomFor, noRoomForPending } from "./bounds.ts";
import { classicSpeaker } from "./classic/sync-group.ts";
import { awaitHeartbeat } from "./classic/rebalance.ts";
import { heldSince } from "./consumer/reconciliation.ts";
import { offsetOf, offsetsOf, type CommittedOffset, type TopicOffsets } from "./group-offsets.ts";
import { groupState, offsetsState, type ConsumerState } from "./group-state.ts";
import { isStored, pendingOf } from "./pending-offsets.ts";
import type { GroupRecord } from "./record-types.ts";
import type { AnswerOf, OfTopic, PartitionOffset, RequestOf } from "./requests.ts";
import { offsetBytes, sumOf, textBytes, topicBytes } from "./sizes.ts";
import type { Turn } from "./turn.ts";
import { behindMetadata } from "./unheard-topics.ts";

type Commit = RequestOf<"commitOffsets">;

/** What is stored already is written again after so long: its age decides when it expires. */
const repeatMsMax = 3_600_000;
/** Of metadata: room for a timestamp or a member's id, which some clients put there. */
const shortCharsMax = 128;
/** Senders whose order of commits a coordinator remembers. */
const placesMax = 1_000;
const overtaken = refuse("precondition_failed", "Cannot commit: a later commit has come first");

export function commitOffsets(turn: Turn, request: Commit): AnswerOf<"commitOffsets"> {
  return refusalOf(turn, request) ?? storeOffsets(turn, request);
}

/** Of somebody who is known to have the right. */
export function storeOffsets(turn: Turn, request: Commit): AnswerOf<"commitOffsets"> {
  const refusal = noRoomFor(turn, growthOf(turn, request), kindOf(request));
  if (refusal !== null) return refusal;
  if (!takesPlace(turn, request)) return overtaken;
  turn.memory.commits.keep(request.groupId, presentOf(turn, request.groupId));
  const { groupId, transaction } = request;
  const isPending = pendingOf(turn.states, groupId);
  const keptUntil = keptUntilOf(turn, request);
  const records: GroupRecord[] = [];
  const written = new Set<string>();
  const topics = request.topics.map((ofTopic) => {
    const { topic, partitions } = ofTopic;
    const topicId =
      ofTopic.topicId === noUuid ? (turn.topics.named(topic)?.topicId ?? noUuid) : ofTopic.topicId;
    const outcomes = partitions.map((committed) => {
      const one = { topic, topicId, committed, keptUntil };
      const { partition } = committed;
      const code = faultOf(turn, one);
      if (code !== null) return { partition, code };
      const place = `${partition}/${topic}`;
      // Where a transaction has a say, the order of records decides.
      const mustWrite = transaction !== undefined || isPending(topic, partition);
      if (mustWrite || !isRepeated(turn, groupId, one)) written.add(place);
      if (written.has(place)) records.push(recordOf(turn, request, one));
      return { partition, code };
    });
    return { topic, topicId: ofTopic.topicId, partitions: outcomes };
  });
  if (transaction !== undefined) turn.writeIn(transaction, records);
  else if (records.length > 0) turn.write(records);
  return { ok: true, topics };
}

/** False: it was held up on its way, and would undo a later one. */
function takesPlace({ memory: { places } }: Turn, { order, transaction }: Commit): boolean {
  if (order === undefined) return true;
  const [last, serial] = [places.get(order.of), transaction?.serial ?? 0];
  // A later transaction may have another coordinator, whose clock is behind.
  if (last !== undefined && serial <= last.serial && order.place < last.place) return !order.yields;
  places.renew(order.of, { place: order.place, serial });
  places.keepNewest(placesMax);
  return true;
}

/** -1: the node's retention is enough. */
function keptUntilOf({ time, settings }: Turn, { retentionMs = -1 }: Commit): number {
  if (retentionMs <= settings.offsetsRetentionMs) return -1;
  return Math.min(time + retentionMs, Number.MAX_SAFE_INTEGER);
}

const isLong = ({ metadata }: PartitionOffset): boolean => metadata.length > shortCharsMax;

function kindOf({ topics }: Commit): "longMetadata" | "offsets" {
  return topics.some(({ partitions }) => partitions.some(isLong)) ? "longMetadata" : "offsets";
}

/** Bytes by which the commit makes the state larger. */
function growthOf({ states }: Turn, { groupId, topics, transaction }: Commit): number {
  const stored = offsetsState(states, groupId)?.topics;
  const isFirst = transaction && firstPendingOf(states, groupId);
  return sumOf(
    topics,
    ({ topic, partitions }) =>
      (stored?.has(topic) === true ? 0 : topicBytes + topic.length) +
      sumOf(partitions, ({ partition, metadata }) => {
        const bytes = textBytes(metadata);
        const before = offsetOf(stored?.get(topic), partition);
        if (before === null) return offsetBytes + bytes;
        // A pending offset lies beside the stored one. The first short one is let off, or a full node would stop Kafka Streams.
        if (isFirst && (metadata.length > shortCharsMax || !isFirst(topic, partition)))
          return bytes;
        return Math.max(0, bytes - textBytes(before.metadata));
      }),
  );
}

/** Tells whether no offset of the partition is pending, once for each: a commit may name it many times. */
function firstPendingOf(states: Turn["states"], groupId: string) {
  const isPending = pendingOf(states, groupId);
  const named = new Set<string>();
  return (topic: string, partition: number): boolean => {
    const place = `${partition}/${topic}`;
    const isFirst = !named.has(place) && !isPending(topic, partition);
    named.add(place);
    return isFirst;
  };
}

export function commitHistory(
  turn: Turn,
  request: RequestOf<"commitHistory">,
): AnswerOf<"commitHistory"> {
  return turn.memory.commits.read(request, presentOf(turn, request.groupId));
}

const presentOf = ({ states, time }: Turn, groupId: string) => ({
  offsets: offsetsState(states, groupId),
  time,
});

function faultOf(
  { topics, settings }: Turn,
  { topic, topicId, committed }: Committed,
): Code | null {
  const { partition, metadata } = committed;
  const known = topics.named(topic);
  // An offset of a former topic of that name would take the place of all that this one has.
  if (known?.topicId !== topicId || partition < 0 || partition >= known.partitions)
    return "unknown_topic_or_partition";
  return metadata.length > settings.offsetMetadataCharsMax ? "offset_metadata_too_large" : null;
}

interface Committed {
  readonly topic: string;
  readonly topicId: string;
  readonly committed: PartitionOffset;
  readonly keptUntil: number;
}

function isRepeated(
  { states, settings, time }: Turn,
  groupId: string,
  { topic, topicId, committed, keptUntil }: Committed,
): boolean {
  const ofTopic = offsetsState(states, groupId)?.topics.get(topic);
  const stored = offsetOf(ofTopic, committed.partition);
  return (
    keptUntil < 0 &&
    stored !== null &&
    ofTopic?.topicId === topicId &&
    stored.offset === committed.offset &&
    stored.leaderEpoch === committed.leaderEpoch &&
    stored.metadata === committed.metadata &&
    time - stored.time < Math.min(repeatMsMax, settings.offsetsRetentionMs / 10)
  );
}

function recordOf(
  { time: commitTimestamp }: Turn,
  { groupId: group, transaction }: Commit,
  { topic, topicId, keptUntil, committed: { partition, offset, leaderEpoch, metadata } }: Committed,
): GroupRecord {
  return {
    type: "offsetCommit",
    key: { group, topic, partition },
    value: {
      offset,
      leaderEpoch,
      metadata,
      commitTimestamp,
      expireTimestamp: -1,
      topicId,
      producerId: transaction?.producerId ?? -1,
      keptUntil,
    },
  };
}

/** Whether who commits may: members in their generation or epoch, and anybody while there are no members. */
function refusalOf(turn: Turn, request: Commit): Refusal | null {
  const { groupId, memberId, generation, instanceId, knowsEpochs, transaction } = request;
  const isNobody = generation < 0 && memberId === "" && instanceId === null;
  if (transaction !== undefined) {
    const refusal = noRoomForPending(turn, request);
    if (refusal !== null || isNobody) return refusal;
  }
  const state = groupState(turn.states, groupId);
  if (state?.type === "consumer") return consumerRefusalOf(state, request);
  const classic = turn.memory.classic.get(groupId);
  if (classic === undefined || classic.members.size === 0) {
    if (generation < 0) return null;
    if (isStored(turn.states, groupId)) return notMember(groupId, memberId);
    const detail = `There is no group ${groupId} in generation ${generation}`;
    return refuse(knowsEpochs ? "group_id_not_found" : "illegal_generation", detail);
  }
  if (isNobody) return notMember(groupId, memberId);
  const member = classicSpeaker(classic, request);
  if ("ok" in member) return member;
  // A producer speaks for the member, and does not keep it alive.
  if (transaction !== undefined) return null;
  if (classic.phase === "CompletingRebalance")
    return refuse("rebalance_in_progress", `Group ${groupId} rebalances: offsets wait for that`);
  awaitHeartbeat(turn, classic, member);
  return null;
}

function notMember(groupId: string, memberId: string): Refusal {
  const why =
    memberId === ""
      ? "has members: stop them before its offsets are set"
      : `has no member ${memberId}`;
  return refuse("unknown_member_id", `Group ${groupId} ${why}`);
}

/** An older epoch is good for partitions that the member has had since then. */
function consumerRefusalOf(group: ConsumerState, request: Commit): Refusal | null {
  const { groupId, memberId, generation, topics, knowsEpochs, isByToken = false } = request;
  if (generation < 0 && group.members.size === 0) return null;
  const member = group.members.get(memberId);
  if (member === undefined) return notMember(groupId, memberId);
  const isClassic = member.metadata.classicMemberMetadata !== null;
  if (!isClassic && !knowsEpochs && request.transaction === undefined)
    return refuse(
      "unsupported_version",
      "Members of consumer groups commit with version 9 or later",
    );
  const { memberEpoch } = member.current;
  if (generation === memberEpoch && !isByToken) return null;
  const has = heldSince(member, generation);
  const isOwn = ({ topicId, partitions }: OfTopic<PartitionOffset>): boolean =>
    partitions.every(({ partition }) => has(topicId, partition));
  if (generation <= memberEpoch && topics.every(isOwn)) return null;
  const detail =
    generation === memberEpoch
      ? `Member ${memberId} of group ${groupId} has given up one of these partitions`
      : `Member ${memberId} of group ${groupId} is in epoch ${memberEpoch}, got ${generation}`;
  return refuse(isClassic || !knowsEpochs ? "illegal_generation" : "stale_member_epoch", detail);
}

export function fetchOffsets(
  turn: Turn,
  request: RequestOf<"fetchOffsets">,
): AnswerOf<"fetchOffsets"> {
  const { groupId, memberId, memberEpoch } = request;
  const state = groupState(turn.states, groupId);
  if (state?.type === "consumer" && (memberId !== null || memberEpoch >= 0)) {
    const member = state.members.get(memberId ?? "");
    if (member === undefined) return notMember(groupId, memberId ?? "");
    const isClassic = member.metadata.classicMemberMetadata !== null;
    if (member.current.memberEpoch !== memberEpoch) {
      const detail = `Member ${memberId} of group ${groupId} is in epoch ${member.current.memberEpoch}, got ${memberEpoch}`;
      return refuse(isClassic ? "illegal_generation" : "stale_member_epoch", detail);
    }
  }
  // A leader that was deposed without hearing of it would tell old offsets.
  turn.confirm();
  const stored = offsetsState(turn.states, groupId)?.topics ?? new Map<string, TopicOffsets>();
  const wanted = request.topics ?? allOf(turn, stored);
  // One of the two nodes lags behind the metadata: the consumer would hear of no offset, or of a former topic's.
  const isDisputed = ({ topic, topicId }: OfTopic<number>): boolean =>
    stored.has(topic) && topicId !== noUuid && topicId !== turn.topics.named(topic)?.topicId;
  if (request.isPassedOn === true && wanted.some(isDisputed)) return behindMetadata;
  const isPending = pendingOf(turn.states, groupId);
  const topics = wanted.map(({ topic, topicId, partitions }) => {
    const ofTopic = stored.get(topic);
    const meant = topicId === noUuid ? turn.topics.named(topic)?.topicId : topicId;
    const isOther = meant === undefined || isOtherTopic(ofTopic?.topicId ?? noUuid, meant);
    const found = partitions.map((partition) => {
      const committed = isOther ? null : offsetOf(ofTopic, partition);
      const offset = committed === null ? none(partition) : told(committed);
      return isPending(topic, partition) ? { ...offset, isUnstable: true as const } : offset;
    });
    return { topic, topicId, partitions: found };
  });
  return { ok: true, topics };
}

/** All that is stored of topics that there still are. */
function allOf(
  { topics }: Turn,
  stored: ReadonlyMap<string, TopicOffsets>,
): readonly OfTopic<number>[] {
  return [...stored].flatMap(([topic, offsets]) => {
    const topicId = topics.named(topic)?.topicId;
    if (topicId === undefined || isOtherTopic(offsets.topicId, topicId)) return [];
    const partitions = Array.from(offsetsOf(offsets), ({ partition }) => partition);
    return [{ topic, topicId, partitions }];
  });
}

function isOtherTopic(stored: string, wanted: string): boolean {
  return stored !== noUuid && stored !== wanted;
}

const none = (partition: number): PartitionOffset => ({
  partition,
  offset: -1,
  leaderEpoch: -1,
  metadata: "",
});

function told({ partition, offset, leaderEpoch, metadata }: CommittedOffset): PartitionOffset {
  return { partition, offset, leaderEpoch, metadata };
}
