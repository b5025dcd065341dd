// One read of a stream, batch by batch: where it starts, and the bounds at which it ends.

import { s2Error, S2Error } from "./errors.ts";
import { batchLimits, meteredBytes, sequencedOf } from "./records.ts";
import type { Position, SequencedRecord } from "./records.ts";
import { tailOf, type PageRequest, type StreamLog } from "./stream-log.ts";

export interface ReadRequest {
  readonly from: { readonly by: "seq_num" | "timestamp" | "tail_offset"; readonly value: number };
  /** A start beyond the tail is the tail. */
  readonly clamp: boolean;
  /** Infinity: no bound. Bytes as metered; `until` is the first timestamp that is not wanted. */
  readonly count: number;
  readonly bytes: number;
  readonly until: number;
  /** How long it waits at the tail for the next record. */
  readonly waitMs: number;
}

export interface ReadBatch {
  /** Owned by the caller. */
  readonly records: SequencedRecord[];
  /** Only where the records reach it. */
  readonly tail?: Position | undefined;
}

const pageBytes = 262_144;

export class Reading {
  /** What was given so far. */
  count = 0;
  bytes = 0;
  /** A bound is reached. */
  isOver: boolean;
  readonly #log: StreamLog;
  readonly #request: ReadRequest;
  #offset: number;

  private constructor(log: StreamLog, request: ReadRequest, offset: number) {
    this.#log = log;
    this.#request = request;
    this.#offset = offset;
    this.isOver = request.count === 0 || request.bytes === 0;
  }

  /** Rejects with 416 and the tail for a start beyond it, or at it with a bound and without a wait. */
  static async open(log: StreamLog, request: ReadRequest): Promise<Reading> {
    const { from, clamp, count, bytes, until, waitMs } = request;
    const isByTime = from.by === "timestamp";
    if (isByTime && from.value >= until) throw s2Error("invalid", "timestamp must be before until");
    const end = await log.end();
    const wanted = from.by === "tail_offset" ? Math.max(0, end.seqNum - from.value) : from.value;
    const isBeyond = wanted > (isByTime ? end.timestamp : end.seqNum);
    const isAtTail = isBeyond || (!isByTime && wanted === end.seqNum);
    const mayFollow = waitMs > 0 || Math.min(count, bytes, until) === Infinity;
    if ((isBeyond && !clamp) || (isAtTail && !mayFollow))
      throw new S2Error(416, { tail: tailOf(end) });
    if (isAtTail) return new Reading(log, request, end.seqNum);
    return new Reading(log, request, isByTime ? await log.seek(wanted, end.seqNum) : wanted);
  }

  /** As much as one batch holds. It is empty only where the read is over, or at the tail after the wait. */
  async next({ wait, records }: Pick<PageRequest, "wait" | "records">): Promise<ReadBatch> {
    const batch = { records: [] as SequencedRecord[], bytes: 0, isFull: false };
    while (!this.isOver && !batch.isFull) {
      const offset = this.#offset;
      const { next, end } = await this.#log.page(
        { offset, maxBytes: pageBytes, wait, records },
        (cursor) => this.#take(sequencedOf(cursor), batch),
      );
      this.#offset = next;
      wait = undefined;
      if (next < end) continue;
      const last = batch.records.at(-1);
      const timestamp = (last ?? (await this.#log.endAt(end))).timestamp;
      return { records: batch.records, tail: { seq_num: end, timestamp } };
    }
    return { records: batch.records };
  }

  #take(
    record: SequencedRecord,
    batch: { records: SequencedRecord[]; bytes: number; isFull: boolean },
  ): boolean {
    const { count, bytes, until } = this.#request;
    const more = meteredBytes(record);
    const { length } = batch.records;
    this.isOver ||= this.bytes + more > bytes || record.timestamp >= until;
    batch.isFull =
      length === batchLimits.recordsMax ||
      (length > 0 && batch.bytes + more > batchLimits.bytesMax);
    if (this.isOver || batch.isFull) return false;
    batch.records.push(record);
    batch.bytes += more;
    this.bytes += more;
    this.count += 1;
    this.isOver = this.count >= count || this.bytes >= bytes;
    return true;
  }
}
