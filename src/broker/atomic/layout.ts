// Where the records of an atomic commit go, and their receipts.
//
// Promise: pure. The same records and Placement give the same parts, so a few numbers a batch are enough to tell a repeated
// request the receipts of the first, also when its topics have grown since.

import type { TopicPartition } from "../transactions.ts";
import { murmur2, partitionForKey } from "../../bytes/murmur2.ts";
import { encodeUtf8 } from "../../bytes/unicode.ts";
import type { AtomicReceipt, AtomicRecord } from "./atomic.ts";

export interface Placement {
  /** For records without a timestamp, ms since the epoch. */
  readonly time: number;
  /** Partitions of each topic, in order of first appearance. */
  readonly counts: readonly number[];
  /** Chooses the partition of records without a key; 0 or more. */
  readonly seed: number;
}

/** The records of one partition, each with a timestamp, and their places in the request. */
export interface Part extends TopicPartition {
  readonly records: AtomicRecord[];
  readonly places: number[];
}

/** `logAppendTime` -1: the records' own timestamps stand. */
export type WrittenBatch = readonly [baseOffset: number, count: number, logAppendTime: number];

/** What the coordinator stores with an idempotency key, as JSON: a format of __transaction_state. */
export interface Written extends Placement {
  /** sumOf() the parts; older nodes have left it out. */
  readonly sum?: number;
  /** Of each part. */
  readonly batches: readonly (readonly WrittenBatch[])[];
}

export function partsOf(
  records: readonly AtomicRecord[],
  { time, counts, seed }: Placement,
): readonly Part[] {
  const topics = new Map<string, { readonly count: number; readonly parts: Map<number, Part> }>();
  for (const [place, record] of records.entries()) {
    const { topic, key } = record;
    if (!topics.has(topic)) topics.set(topic, { count: counts[topics.size], parts: new Map() });
    const { count, parts } = topics.get(topic)!;
    let { partition } = record;
    if (partition < 0) partition = key === null ? seed % count : partitionForKey(key, count);
    if (!parts.has(partition)) parts.set(partition, { topic, partition, records: [], places: [] });
    const part = parts.get(partition)!;
    part.records.push(record.timestamp < 0 ? { ...record, timestamp: time } : record);
    part.places.push(place);
  }
  return [...topics.values()].flatMap(({ parts }) => [...parts.values()]);
}

/** Of which record goes to which partition: the same body has other keys once their schema has a new version. */
export function sumOf(parts: readonly Part[]): number {
  return murmur2(encodeUtf8(parts.map((part) => `${part.partition}:${part.places.join()}`).join()));
}

/** In the order of the request. */
export function receiptsOf(parts: readonly Part[], batches: Written["batches"]): AtomicReceipt[] {
  const length = parts.reduce((sum, { places }) => sum + places.length, 0);
  const receipts = Array.from<AtomicReceipt>({ length });
  for (const [i, { topic, partition, records, places }] of parts.entries()) {
    let at = 0;
    for (const [baseOffset, count, logAppendTime] of batches[i])
      for (let offset = baseOffset; offset < baseOffset + count; offset++, at++) {
        const timestamp = logAppendTime < 0 ? records[at].timestamp : logAppendTime;
        receipts[places[at]] = { topic, partition, offset, timestamp };
      }
  }
  return receipts;
}

export const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;
