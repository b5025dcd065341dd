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
}

const width = 4;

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
  return (
    (topic && (overwritten(topic, changes) ?? extended(topic, changes))) ?? rebuilt(topic, changes)
  );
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

/** A wide commit or snapshot comes in portions, each behind the one before; null: these changes do not. */
function extended(topic: TopicOffsets, changes: readonly OffsetChange[]): TopicOffsets | null {
  const last = topic.columns[topic.columns.length - width];
  const isBehind = changes.every((one) => one.partition > last && one.topicId === topic.topicId);
  const added = isBehind && topic.metadata === null ? rebuilt(undefined, changes) : null;
  if (added === null || added.metadata !== null) return null;
  const columns = new Float64Array(topic.columns.length + added.columns.length);
  columns.set(topic.columns);
  columns.set(added.columns, topic.columns.length);
  return { ...topic, columns };
}

function rebuilt(
  topic: TopicOffsets | undefined,
  changes: readonly OffsetChange[],
): TopicOffsets | null {
  let topicId = topic?.topicId ?? noUuid;
  const rows = new Map<number, CommittedOffset>();
  if (topic !== undefined) for (const row of offsetsOf(topic)) rows.set(row.partition, row);
  for (const { partition, committed, topicId: named } of changes) {
    if (committed !== null && named !== noUuid && named !== topicId) {
      if (topicId !== noUuid) rows.clear();
      topicId = named;
    }
    if (committed === null) rows.delete(partition);
    else rows.set(partition, { partition, ...committed });
  }
  return rows.size === 0 ? null : columnsOf(topicId, [...rows.values()]);
}

/** -1: it has none. */
function rowOf(columns: Float64Array, partition: number): number {
  let [from, to] = [0, columns.length / width];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (columns[middle * width] < partition) from = middle + 1;
    else to = middle;
  }
  return columns[from * width] === partition ? from : -1;
}

function columnsOf(topicId: string, rows: CommittedOffset[]): TopicOffsets {
  rows.sort((a, b) => a.partition - b.partition);
  const columns = new Float64Array(rows.length * width);
  rows.forEach(({ partition, offset, leaderEpoch, time }, at) =>
    columns.set([partition, offset, leaderEpoch, time], at * width),
  );
  const isPlain = rows.every(({ metadata }) => metadata === "");
  return { topicId, columns, metadata: isPlain ? null : rows.map(({ metadata }) => metadata) };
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
