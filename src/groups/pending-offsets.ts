// Offsets that were committed in a transaction, until its marker comes (KIP-447).
//
//   log       orders-0: 10 by producer 7 | orders-1: 20 by producer 7 | orders-1: 25 | commit of producer 7
//   pending   orders-0                     orders-0, orders-1           orders-0       none: 10 and 25 stand
//
// Promise: of two records about one partition the later in the log wins, whenever their markers come; a marker clears its
// producer's offsets, whatever became of their groups. Cost: a walk over all that are pending in this partition of the log,
// and nothing while there are none. Left to others: who may commit (offset-requests.ts).

import type { Outcome, ReadStates, Source, States } from "../coordinator/machine.ts";
import {
  applyRecords,
  groupState,
  offsetsState,
  pendingKey,
  type GroupState,
  type OffsetRecord,
} from "./group-state.ts";
import type { GroupRecord } from "./record-types.ts";
import type { RequestOf } from "./requests.ts";

/** Of all groups, in the order of the log. */
export function pendingOffsets(states: ReadStates<GroupState>): readonly OffsetRecord[] {
  const state = states.get(pendingKey);
  return state?.type === "pending" ? state.records : [];
}

export function pendingRecordsOf(states: ReadStates<GroupState>, group: string) {
  return pendingOffsets(states).filter(({ key }) => key.group === group);
}

/** Whether the log has anything of the group, be it only an offset that is pending. */
export function isStored(states: ReadStates<GroupState>, group: string): boolean {
  const state = groupState(states, group) ?? offsetsState(states, group);
  return state !== undefined || pendingRecordsOf(states, group).length > 0;
}

/** How many would be pending behind the commit: of its transaction, and of all. */
export function countPending(
  states: ReadStates<GroupState>,
  { groupId: group, topics, transaction }: RequestOf<"commitOffsets">,
): { readonly own: number; readonly all: number } {
  const pending = pendingOffsets(states);
  const before = pending.filter(({ value }) => value?.producerId === transaction?.producerId);
  const places = new Set(before.map(placeOf));
  for (const { topic, partitions } of topics)
    for (const { partition } of partitions)
      places.add(placeOf({ key: { group, topic, partition } }));
  return { own: places.size, all: pending.length - before.length + places.size };
}

/** Tells whether a transaction has yet to decide an offset of the group. */
export function pendingOf(states: ReadStates<GroupState>, group: string) {
  const offsetOf = pendingOffsetOf(states, group);
  return (topic: string, partition: number): boolean => offsetOf(topic, partition) !== undefined;
}

/** Tells the newest offset of the group that a transaction has yet to decide. */
export function pendingOffsetOf(
  states: ReadStates<GroupState>,
  group: string,
): (topic: string, partition: number) => number | undefined {
  const own = pendingRecordsOf(states, group);
  if (own.length === 0) return () => undefined;
  const offsets = new Map(own.map((record) => [placeOf(record), record.value?.offset]));
  return (topic, partition) => offsets.get(placeOf({ key: { group, topic, partition } }));
}

/** Applies one batch: offsets of a transaction are put aside, other records are applied. */
export function applyBatch(
  states: States<GroupState>,
  records: readonly GroupRecord[],
  from: Source,
): void {
  const pending = pendingOffsets(states);
  if (records.every(isTransactional))
    return setPending(states, [...without(pending, records, ownPlaceOf), ...newest(records)]);
  applyRecords(states, records);
  // A snapshot's offsets are older than its pending ones, whichever come first.
  if (pending.length === 0 || from.baseOffset < 0) return;
  const offsets = records.filter((record) => record.type === "offsetCommit");
  setPending(states, without(pending, offsets, placeOf));
}

export function applyMarker(states: States<GroupState>, { producerId, type }: Outcome): void {
  const committed = new Map<string, OffsetRecord>();
  const left: OffsetRecord[] = [];
  const pending = pendingOffsets(states);
  const own = pending.filter(({ value }) => value?.producerId === producerId);
  const groups = new Set(own.map(({ key }) => key.group));
  for (const record of pending.toReversed()) {
    if (groups.has(record.key.group) && committed.has(placeOf(record))) continue;
    if (record.value?.producerId !== producerId) left.push(record);
    else if (type === "commit") committed.set(placeOf(record), record);
  }
  applyRecords(states, [...committed.values()].reverse());
  setPending(states, left.reverse());
}

/** A commit may repeat a partition, which countPending() counts once. */
function newest(records: readonly OffsetRecord[]): readonly OffsetRecord[] {
  const last = new Set(new Map(records.map((record) => [ownPlaceOf(record), record])).values());
  return records.filter((record) => last.has(record));
}

function isTransactional(record: GroupRecord): record is OffsetRecord {
  return record.type === "offsetCommit" && record.value !== null && record.value.producerId >= 0;
}

/** Also without those of a topic that was made anew since: their commit would take the new one's offsets away. */
function without(
  pending: readonly OffsetRecord[],
  later: readonly OffsetRecord[],
  nameOf: (record: OffsetRecord) => string,
): readonly OffsetRecord[] {
  const groups = new Set(later.map(({ key }) => key.group));
  const names = new Set(later.map(nameOf));
  const topicIds = new Map(later.map(({ key, value }) => [key.topic, value?.topicId]));
  const isReplaced = (record: OffsetRecord): boolean => {
    const { topicId } = record.value!;
    return names.has(nameOf(record)) || (topicIds.get(record.key.topic) ?? topicId) !== topicId;
  };
  return pending.filter((record) => !groups.has(record.key.group) || !isReplaced(record));
}

function setPending(states: States<GroupState>, records: readonly OffsetRecord[]): void {
  states.set(pendingKey, records.length === 0 ? undefined : { type: "pending", records });
}

const placeOf = ({ key }: Pick<OffsetRecord, "key">): string =>
  `${key.partition}/${key.topic}/${key.group}`;
const ownPlaceOf = (record: OffsetRecord): string =>
  `${record.value?.producerId}/${placeOf(record)}`;
