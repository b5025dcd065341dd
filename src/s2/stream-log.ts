// One stream's records as they are read: its end, a page, the place of a timestamp.
//
// Promise: nothing of another topic with the same name is read. Methods reject with a Fault or an S2Error.

import type { Broker, RecordVerbs } from "../broker/broker.ts";
import { Fault, granted, isDamaged } from "../errors.ts";
import { baseOffsetAt, nextOffsetAt } from "../records/batch-layout.ts";
import { openRecords, type RecordCursor } from "../records/record-iterator.ts";
import type { Catalog, Stream } from "./catalog.ts";
import { s2Error } from "./errors.ts";
import { ownValue, sequencedOf, type Position } from "./records.ts";
import type { StreamEnd } from "./sequencing.ts";

export interface PageRequest {
  /** Before the log's start counts as its start. */
  readonly offset: number;
  /** Stored bytes; one batch always comes. */
  readonly maxBytes: number;
  /** For the first record. */
  readonly wait?: { readonly ms: number; readonly signal: AbortSignal } | undefined;
  /** In place of the broker's. */
  readonly records?: Pick<RecordVerbs, "fetch"> | undefined;
}

/** What a record tells of the stream that ended with it. */
interface LastRecord extends Pick<StreamEnd, "timestamp" | "isClosed"> {
  readonly offset: number;
  readonly token: string | undefined;
}

interface Page {
  /** Where its first batch begins, if that is not behind the offset asked for; else 0. */
  readonly first: number;
  /** The first record that was not taken. */
  readonly next: number;
  readonly end: number;
}

export class StreamLog {
  readonly topic: string;
  readonly #broker: Broker;
  readonly #catalog: Catalog;
  readonly #stream: Stream;
  /** Where an append through this node left the stream: true of that offset for good. */
  knownEnd: StreamEnd | null = null;
  /** The one that a reader was told last. Its token may be the catalog's from before a fence was copied there. */
  #toldEnd: StreamEnd | null = null;

  constructor(broker: Broker, catalog: Catalog, of: { stream: Stream; topic: string }) {
    this.#broker = broker;
    this.#catalog = catalog;
    this.#stream = of.stream;
    this.topic = of.topic;
  }

  /** Behind every append that was acknowledged before the call. */
  async bounds(): Promise<{ readonly start: number; readonly end: number }> {
    const found = await this.#broker.records.currentBounds(this.topic, [0], "linearizable");
    this.#mustExist();
    const [{ logStartOffset, lastStableOffset }] = granted(found);
    return { start: logStartOffset, end: lastStableOffset };
  }

  /** As fresh as bounds(). */
  async end(): Promise<StreamEnd> {
    return await this.endAt((await this.bounds()).end);
  }

  /** As end(), with a token that appends may go by. */
  async endForAppend(): Promise<StreamEnd> {
    return await this.#readEnd((await this.bounds()).end);
  }

  /** The end as it was when `seqNum` was the next. Cost: none if it is known, else a fetch of the last batch. */
  async endAt(seqNum: number): Promise<StreamEnd> {
    if (this.#toldEnd?.seqNum === seqNum) return this.#toldEnd;
    return (this.#toldEnd = await this.#readEnd(seqNum));
  }

  /** The catalog's, for that end. It has every fence that was acknowledged before the call. */
  async copiedToken(seqNum: number): Promise<string | undefined> {
    return seqNum === 0 ? undefined : (await this.#row())?.fence?.token;
  }

  async #readEnd(seqNum: number): Promise<StreamEnd> {
    if (this.knownEnd?.seqNum === seqNum) return this.knownEnd;
    const { record, first, end } = await this.#recordAt(Math.max(0, seqNum - 1));
    if (end < seqNum) throw s2Error("unavailable", "The stream's leader has just changed");
    const last = seqNum === 0 ? null : (record ?? (await this.#recordBefore(first)));
    // Not an earlier record's: the writes that are lost behind it may have set another.
    // The catalog's only once no record is left, which a trim does behind the copy.
    const token = (last === null ? await this.copiedToken(seqNum) : record?.token) ?? null;
    // Any door can write the header. A sweep's own stands where it found the stream due.
    const isClosed = last?.isClosed === true && last.offset === (await this.#row())?.empty?.end;
    return { seqNum, timestamp: last?.timestamp ?? 0, token, isClosed };
  }

  /** Shows the records of one fetch to `take`, borrowed, until it returns false. */
  async page(request: PageRequest, take: (cursor: RecordCursor) => boolean): Promise<Page> {
    const { offset, maxBytes, wait, records = this.#broker.records } = request;
    const fetched = granted(
      await records.fetch({
        positions: [{ topic: this.topic, partition: 0, offset, maxBytes }],
        maxBytes,
        minBytes: 1,
        maxWaitMs: wait?.ms ?? 0,
        signal: wait?.signal,
        plain: true,
      }),
    );
    try {
      this.#mustExist();
      const [part] = fetched.partitions;
      if (part.ok) {
        const { batches, lastStableOffset: end } = part;
        const first = batches.length === 0 ? 0 : baseOffsetAt(batches[0], 0);
        return { first: first > offset ? 0 : first, next: walk(batches, offset, take), end };
      }
      const start = Number(part.members?.["logStartOffset"]);
      if (part.code !== "offset_out_of_range" || !(start > offset))
        throw new Fault(part.code, part.detail, { members: part.members });
      return { ...(await this.page({ offset: start, maxBytes, records }, take)), first: 0 };
    } finally {
      fetched.release();
    }
  }

  /** The first record before `end` with this timestamp or a later one, else `end`. Cost: log2(end) fetches of one batch. */
  async seek(timestamp: number, end: number): Promise<number> {
    let [low, high] = [0, end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const { first, next } = await this.page({ offset: middle, maxBytes: 1 }, (cursor) => {
        const isEarly = sequencedOf(cursor).timestamp < timestamp;
        if (isEarly) low = cursor.offset + 1;
        else high = middle;
        return false;
      });
      if (middle < low || high <= middle) continue;
      // The batch held nothing for a reader.
      const before = await this.#recordBefore(first);
      if (before !== null && before.timestamp >= timestamp) high = before.offset;
      else low = Math.max(next, middle + 1);
    }
    return Math.min(low, end);
  }

  /** `record` null: there is none at that offset. */
  async #recordAt(offset: number): Promise<Page & { readonly record: LastRecord | null }> {
    let record: LastRecord | null = null;
    const page = await this.page({ offset, maxBytes: 1 }, (cursor) => {
      if (cursor.offset > offset) return false;
      const { timestamp } = sequencedOf(cursor);
      const isClosed = ownValue(cursor.headers(), "closed") !== undefined;
      record = { offset, timestamp, isClosed, token: ownValue(cursor.headers(), "fence") };
      return false;
    });
    return { ...page, record };
  }

  /** The last one that can be read. Offsets jump behind lost writes and at a recovery. Cost: a fetch for each batch on the way. */
  async #recordBefore(end: number): Promise<LastRecord | null> {
    for (let offset = end - 1; offset >= 0; offset--)
      try {
        const { record, first } = await this.#recordAt(offset);
        if (record !== null) return record;
        offset = first;
      } catch (thrown) {
        if (!isDamaged(thrown)) throw thrown;
        offset = Math.min(offset, Number(thrown.members["offset"] ?? 0));
      }
    return null;
  }

  async #row(): Promise<Stream | undefined> {
    return (await this.#catalog.table()).stream(this.#stream);
  }

  #mustExist(): void {
    if (this.#broker.topics.withId(this.#stream.topicId) === null)
      throw s2Error("stream_not_found", `The stream ${this.#stream.name} was deleted`);
  }
}

export const tailOf = ({ seqNum, timestamp }: StreamEnd): Position => ({
  seq_num: seqNum,
  timestamp,
});

function walk(
  batches: readonly Uint8Array[],
  fromOffset: number,
  take: (cursor: RecordCursor) => boolean,
): number {
  let next = fromOffset;
  for (const bytes of batches) {
    const cursor = granted(openRecords(bytes, 0, { fromOffset }));
    while (!cursor.control && cursor.next()) if (!take(cursor)) return cursor.offset;
    next = Math.max(next, nextOffsetAt(bytes, 0));
  }
  return next;
}
