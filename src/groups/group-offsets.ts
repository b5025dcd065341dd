// Committed offsets of one group: columns for each topic, so that a million of them fit into memory.
//
//   orders   [ partition | offset | leader epoch | time of the commit ] [ ... ]     by partition, 32 B each
//   audit    ...
//
// Values are replaced, never changed: a commit copies the columns of its topics. An offset belongs to a topic id: one of
// another id is of a topic that was deleted since, and goes with the first commit to the new one.

import { noUuid } from "../schema/field.ts";

export interface CommittedOffset {
  readonly partition: number;
  /** The next that is wanted. */
  readonly offset: number;
  /** Of the last record that was handled; -1: unknown. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  /** ms since the epoch. */
  readonly time: number;
}

/** Offsets of one topic. */
export interface TopicOffsets {
  /** noUuid: whoever committed did not know it. */
  readonly topicId: string;
  readonly columns: Float64Array;
  /** In the order of the columns; null: all are empty. */
  readonly metadata: readonly string[] | null;
  /** The latest time that a commit has asked for; none expires before. A column would cost every group a quarter more. */
  readonly keptUntil?: number;
}

export interface GroupOffsets {
  readonly type: "offsets";
  readonly topics: ReadonlyMap<string, TopicOffsets>;
}

/** One record's word about one partition; null: its offset is gone. */
export interface OffsetChange {
  readonly partition: number;
  readonly topicId: string;
  readonly committed: Omit<CommittedOffset, "partition"> | null;
  readonly keptUntil?: number;
}

const width = 4;
const noOffsets: TopicOffsets = { topicId: noUuid, columns: new Float64Array(0), metadata: null };

export function* offsetsOf(topic: TopicOffsets): Generator<CommittedOffset, void, undefined> {
  const count = topic.columns.length / width;
  for (let at = 0; at < count; at += 1) yield rowAt(topic, at);
}

/** Cost: a binary search. */
export function offsetOf(
  topic: TopicOffsets | undefined,
  partition: number,
): CommittedOffset | null {
  const row = topic === undefined ? -1 : rowOf(topic.columns, partition);
  return topic === undefined || row < 0 ? null : rowAt(topic, row);
}

/** The topic's offsets after the changes, the last one about a partition counts; null: none is left. */
export function changedOffsets(
  topic: TopicOffsets | undefined,
  changes: readonly OffsetChange[],
): TopicOffsets | null {
  const changed = (topic && overwritten(topic, changes)) ?? rebuilt(topic ?? noOffsets, changes);
  let keptUntil = topic?.keptUntil ?? -1;
  for (const change of changes) keptUntil = Math.max(keptUntil, change.keptUntil ?? -1);
  return changed === null || keptUntil < 0 ? changed : { ...changed, keptUntil };
}

/** The common case, a copy of the columns; null: something is new, or gone. */
function overwritten(topic: TopicOffsets, changes: readonly OffsetChange[]): TopicOffsets | null {
  if (topic.metadata !== null) return null;
  const columns = topic.columns.slice();
  for (const { partition, committed, topicId } of changes) {
    const row = rowOf(columns, partition);
    if (row < 0 || committed === null || committed.metadata !== "") return null;
    if (topicId !== noUuid && topicId !== topic.topicId) return null;
    columns[row * width + 1] = committed.offset;
    columns[row * width + 2] = committed.leaderEpoch;
    columns[row * width + 3] = committed.time;
  }
  return { ...topic, columns };
}

function rebuilt(topic: TopicOffsets, changes: readonly OffsetChange[]): TopicOffsets | null {
  let kept = topic;
  const newest = new Map<number, OffsetChange>();
  for (const change of changes) {
    const { partition, committed, topicId } = change;
    if (committed !== null && topicId !== noUuid && topicId !== kept.topicId) {
      if (kept.topicId !== noUuid) newest.clear();
      kept = { ...(kept.topicId === noUuid ? kept : noOffsets), topicId };
    }
    newest.set(partition, change);
  }
  const sorted = [...newest.values()].sort((a, b) => a.partition - b.partition);
  return merged(kept, sorted);
}

/** `changes`: by partition, one for each. Rows between them are copied in blocks: a start applies thousands of small commits,
 *  and an object for each of 10,000 rows took milliseconds a commit. */
function merged(topic: TopicOffsets, changes: readonly OffsetChange[]): TopicOffsets | null {
  const { topicId, columns: before, metadata } = topic;
  let length = before.length / width;
  for (const { partition, committed } of changes)
    length += Number(committed !== null) - Number(rowOf(before, partition) >= 0);
  if (length === 0) return null;
  const columns = new Float64Array(length * width);
  const texts: string[] = [];
  let read = 0;
  const copyUntil = (end: number): void => {
    if (read < end) columns.set(before.subarray(read * width, end * width), texts.length * width);
    for (; read < end; read += 1) texts.push(metadata?.[read] ?? "");
  };
  for (const { partition, committed } of changes) {
    copyUntil(rowsBelow(before, partition));
    if (before[read * width] === partition) read += 1;
    if (committed === null) continue;
    const { offset, leaderEpoch, time } = committed;
    columns.set([partition, offset, leaderEpoch, time], texts.length * width);
    texts.push(committed.metadata);
  }
  copyUntil(before.length / width);
  return { topicId, columns, metadata: texts.every((text) => text === "") ? null : texts };
}

/** -1: it has none. */
function rowOf(columns: Float64Array, partition: number): number {
  const row = rowsBelow(columns, partition);
  return columns[row * width] === partition ? row : -1;
}

function rowsBelow(columns: Float64Array, partition: number): number {
  let [from, to] = [0, columns.length / width];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (columns[middle * width] < partition) from = middle + 1;
    else to = middle;
  }
  return from;
}

function rowAt({ columns, metadata }: TopicOffsets, row: number): CommittedOffset {
  const at = row * width;
  return {
    partition: columns[at],
    offset: columns[at + 1],
    leaderEpoch: columns[at + 2],
    metadata: metadata?.[row] ?? "",
    time: columns[at + 3],
  };
}
