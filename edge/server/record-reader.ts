// The records of one fetched partition, one after another over its batches.
//
// Promise: `next` is always where reading goes on: behind the last record taken, and behind batches that hold nothing
// for a reader (markers, records passed over). Left to others: releasing the bytes.

import type { FetchedPartition, Isolation } from "../../src/broker/broker.ts";
import { Fault } from "../../src/errors.ts";
import { baseOffsetAt, batchHeaderBytes, nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isTransactionData } from "../../src/records/control-batch.ts";
import {
  openRecords,
  type DecodedParts,
  type RecordCursor,
} from "../../src/records/record-iterator.ts";
import type { RecordFilter } from "./record-filter.ts";

export interface DecodedPartition extends FetchedPartition {
  /** By offset (decode-ahead.ts). Reading ends before the first record that is not here. */
  readonly decoded?: Map<number, DecodedParts>;
}

/** What a replica must have to show again what was read before `next`. A transaction's records need its marker, and those of all
 *  that were open beside it: only the high watermark is known to lie behind them all. Other records need the markers of
 *  the transactions that were open before them. */
export function sessionOffset(
  { batches, highWatermark, markersEnd = 0 }: FetchedPartition,
  next: number,
  isolation: Isolation | undefined,
): number {
  if (isolation === "uncommitted" || next >= highWatermark) return next;
  const needsMarker = batches.some((one) => isTransactionData(one) && baseOffsetAt(one, 0) < next);
  return needsMarker ? highWatermark : Math.max(next, markersEnd);
}

export const passedBytesOf = (readers: readonly RecordReader[]): number =>
  readers.reduce((sum, { passedBytes }) => sum + passedBytes, 0);

export class RecordReader {
  /** Told with each record; null: the caller knows it. */
  readonly topic: string | null;
  readonly partition: number;
  readonly fetched: DecodedPartition;
  /** Next offset wanted. */
  next: number;
  hasTaken = false;
  /** Stored bytes that it has moved over. Quotas count these: the rest of a batch is fetched again. */
  passedBytes = 0;
  #batch = 0;
  #cursor: RecordCursor | null = null;
  #standing = false;

  constructor(fetched: DecodedPartition, offset: number, topic: string | null = null) {
    this.topic = topic;
    this.partition = fetched.partition;
    this.fetched = fetched;
    this.next = offset;
  }

  /** The cursor on the next record, or null at the end. The record counts as read when take() is called. */
  peek(): RecordCursor | null {
    if (this.#standing) return this.#cursor;
    for (;;) {
      const cursor = this.#cursor ?? this.#open();
      if (cursor === null) return null;
      if (!cursor.control && cursor.next()) {
        this.#standing = true;
        const { decoded } = this.fetched;
        if (decoded === undefined) return cursor;
        cursor.decoded = decoded.get(cursor.offset);
        if (cursor.decoded === undefined) this.#cursor = null;
        return this.#cursor;
      }
      this.next = Math.max(this.next, nextOffsetAt(this.fetched.batches[this.#batch], 0));
      this.passedBytes += batchHeaderBytes;
      this.#batch++;
      this.#cursor = null;
    }
  }

  /** peek() behind the records that the filter does not want. */
  peekWanted(filter: RecordFilter | null): RecordCursor | null {
    for (;;) {
      const cursor = this.peek();
      if (cursor === null || filter === null || filter.matches(cursor, this.partition))
        return cursor;
      this.take();
    }
  }

  take(): void {
    this.next = this.#cursor!.offset + 1;
    this.passedBytes += this.#cursor!.encodedBytes;
    this.hasTaken = true;
    this.#standing = false;
  }

  #open(): RecordCursor | null {
    const bytes = this.fetched.batches[this.#batch];
    if (bytes === undefined) return null;
    const cursor = openRecords(bytes, 0, { fromOffset: this.next });
    if (!(cursor.ok && "batch" in cursor)) {
      const { detail } = cursor;
      throw new Fault("storage_damaged", `Cannot read partition ${this.partition}: ${detail}`);
    }
    this.#cursor = cursor;
    return cursor;
  }
}
