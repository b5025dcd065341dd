// Where a tail stands, and what comes next: reads on in all its partitions and makes events of their records.
//
//   look()  reads, changes nothing      take()  moves on at once and gives the events: no await lies between
//
// Promise: every record's id is the cursor behind it; retention that has passed the position is told as `gap`, never
// passed over; an offline partition keeps its position while the others go on. Left to others: when to read, and who gets
// the events (live-feed.ts for all, tail-connection.ts for one that is behind).

import type { Caller } from "../../src/authorize.ts";
import type {
  FetchedPartition,
  FetchResponse,
  Isolation,
  PartitionBounds,
} from "../../src/broker/broker.ts";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import type { Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { CursorWriter, type Position } from "../../src/records/cursor.ts";
import type { StepOptions } from "./steps.ts";
import { filterAhead } from "./filter-ahead.ts";
import { outOfRange, tooManyToTail } from "./positions.ts";
import type { RecordFilter } from "./record-filter.ts";
import { RecordReader } from "./record-reader.ts";
import {
  oneLine,
  projectedBytes,
  projectedBytesMax,
  recordText,
  type ShownAs,
} from "./record-text.ts";
import type { Services } from "./services.ts";
import { decodeAhead } from "./decode-ahead.ts";

/** Stored bytes that one read takes. */
const readBytes = 65_536;
/** Events behind this many characters wait for the next read: in UTF-8 a character may take three bytes. */
const eventCharsMax = limits.tailBufferBytesMax / 4;
/** Of a record that keeps its line ends. */
const linedCharsMax = 65_536;

/** What is followed, and how it is shown. */
export interface TailSubject {
  readonly topic: string;
  readonly topicId: string;
  readonly as: ShownAs;
  /** Given: records are decoded by the schemas that this caller may see. */
  readonly decodeFor?: Caller | undefined;
  readonly isolation: Isolation;
  readonly filter: RecordFilter | null;
  /** In order; null: all, also those that are made later. */
  readonly partitions: readonly number[] | null;
  /** Records come as the items of a JSON list on one line, each with its topic, and not as server-sent events. */
  readonly isListed?: true;
}

/** Bytes to send; never written again, so that every connection can have the same. */
export interface Events {
  readonly bytes: Uint8Array;
  readonly records: number;
  /** The cursor behind them. */
  readonly id: string;
  /** Retention has passed the position. */
  readonly gap?: { partition: number; wanted: number; logStartOffset: number };
}

/** Why a tail is over. */
export type TailEnd = { readonly over: "deleted" } | { readonly over: Refusal };

/** `passed`: all that was read was passed over; go on after others have had their turn. */
export type Taken = Events | TailEnd | "passed" | "nothing";

interface Found {
  /** Places that were looked at. */
  readonly indexes: readonly number[];
  readonly fetched: FetchResponse | Refusal;
  readonly filter: RecordFilter | null;
}

interface Place {
  readonly partition: number;
  /** Next offset. */
  offset: number;
}

export class TailReader {
  readonly #services: Services;
  readonly #subject: TailSubject;
  readonly #cursors: CursorWriter;
  /** In order of partition, as the cursor wants them. */
  readonly #places: Place[];
  /** Places of new and of offline partitions. The broker tells of a partition's advances only once it has been read. */
  readonly #unasked = new Set<number>();
  /** Of the last look. A tail that has nothing else to read waits for a leader, and ends if none comes. */
  #skipsOffline = true;
  /** The next look begins at this place, or at the next one behind it. */
  #turn = 0;
  /** Stored bytes that the last take() has moved over. */
  passedBytes = 0;

  constructor(services: Services, subject: TailSubject, positions: readonly Position[]) {
    const { topicId, partitions, filter } = subject;
    this.#services = services;
    this.#subject = subject;
    this.#cursors = new CursorWriter(topicId, partitions === null ? "all" : "some", filter?.sum);
    this.#places = positions.map(({ partition, offset }) => ({ partition, offset }));
  }

  get places(): readonly Position[] {
    return this.#places;
  }

  get id(): string {
    return this.#cursors.write(this.#places);
  }

  /** Some position may be far from the end of its log, or outside it. */
  get hasUnasked(): boolean {
    return this.#unasked.size > 0;
  }

  /** Tells the position alone, so that a reader who leaves can come back to it. */
  checkpoint(): Events {
    const { id } = this;
    return { bytes: encodeUtf8(`event: checkpoint\nid: ${id}\ndata:\n\n`), records: 0, id };
  }

  /** New partitions join at offset 0. What ends the tail, or null. */
  widen(): TailEnd | null {
    const { partitions, topicId } = this.#subject;
    const view = this.#services.broker.topics.withId(topicId);
    if (view === null) return { over: "deleted" };
    if (partitions !== null || view.partitions === this.#places.length) return null;
    const refused = tooManyToTail(view.partitions);
    if (refused !== null) return { over: refused };
    for (let partition = this.#places.length; partition < view.partitions; partition++) {
      this.#places.push({ partition, offset: 0 });
      this.#unasked.add(partition);
    }
    return null;
  }

  /** Of its partitions, in their order; none when the topic is gone. */
  bounds(): readonly PartitionBounds[] {
    const partitions = this.#places.map(({ partition }) => partition);
    const bounds = this.#services.broker.records.bounds(this.#subject.topic, partitions);
    return "ok" in bounds ? [] : bounds;
  }

  /** Places at which the log has more than was read, or may have. */
  unread(bounds = this.bounds()): readonly number[] {
    const unread: number[] = [];
    for (const [i, { logStartOffset, highWatermark }] of bounds.entries())
      if (Math.max(logStartOffset, highWatermark) > this.#places[i].offset || this.#unasked.has(i))
        unread.push(i);
    return unread;
  }

  /** Moves on over records that are known not to be wanted. Whether it has moved. */
  skipTo(places: readonly Position[]): boolean {
    const behind = [...places.keys()].filter((i) => this.#places[i].offset < places[i].offset);
    for (const i of behind) this.#places[i].offset = places[i].offset;
    return behind.length > 0;
  }

  /** Places that are not where the other reader has them; all when there is none. */
  apartFrom(other: TailReader | null): readonly number[] {
    const all = [...this.#places.keys()];
    if (other === null) return all;
    return all.filter((i) => this.#places[i].offset !== (other.#places[i]?.offset ?? 0));
  }

  /** Reads on at some places, which ascend. */
  async look(
    places: readonly number[],
    address: string,
    stepOptions?: StepOptions,
  ): Promise<Found> {
    this.#skipsOffline = this.#subject.isListed ?? this.#unasked.size < this.#places.length;
    for (const i of places) this.#unasked.delete(i);
    const indexes = [
      ...places.filter((i) => i >= this.#turn),
      ...places.filter((i) => i < this.#turn),
    ];
    const { topic, filter, decodeFor: caller } = this.#subject;
    const fetched = await (this.#services.feeds.prefersLeaders(this.#subject)
      ? this.#fetchAtLeaders(indexes)
      : this.#fetch(indexes, "local"));
    if ((filter === null && !caller) || "ok" in fetched) return { indexes, fetched, filter };
    const ranges = indexes.map((i) => ({ topic, ...this.#places[i] }));
    const scan = { filter, address, stepOptions, ranges, maxBytes: 3 * eventCharsMax };
    try {
      const partitions = caller
        ? await decodeAhead(
            { services: this.#services, context: { caller, turn: null } },
            fetched.partitions,
            scan,
          )
        : fetched.partitions;
      if ("ok" in partitions) {
        fetched.release();
        return { indexes, fetched: partitions, filter };
      }
      const found = { ...fetched, partitions, release: () => fetched.release() };
      return {
        indexes,
        fetched: found,
        filter: await filterAhead(this.#services, found.partitions, scan),
      };
    } catch (thrown) {
      fetched.release();
      throw thrown;
    }
  }

  /** Moves on over what look() found, up to where another reader stands (null: over all of it). */
  take({ indexes, fetched, filter }: Found, end: TailReader | null): Taken {
    this.passedBytes = 0;
    if ("ok" in fetched) return { over: fetched };
    const written = { text: "", records: 0, projected: 0 };
    let hasMoved = false;
    /** The first that has more and got no room: only who is first in a read is sure of some. */
    let starved: number | undefined;
    try {
      for (const [i, part] of fetched.partitions.entries()) {
        const place = this.#places[indexes[i]];
        const before = place.offset;
        const endOffset = end === null ? Infinity : (end.#places[indexes[i]]?.offset ?? 0);
        if (part.ok) this.#write(written, place, { part, endOffset, filter });
        else if (this.#isSkipped(part)) this.#askLater(indexes[i]);
        // It is told by the next read, which begins elsewhere.
        else if (written.records === 0) return this.#refused(place, part);
        if (place.offset !== before) hasMoved = true;
        else if (i > 0 && (!part.ok || part.highWatermark > before)) starved ??= indexes[i];
      }
      this.#turn = starved ?? indexes.at(1) ?? this.#turn;
    } finally {
      fetched.release();
    }
    const { text, records } = written;
    if (records === 0) return hasMoved ? "passed" : "nothing";
    this.#services.metrics.recordsEncoded += records;
    return { bytes: encodeUtf8(text), records, id: this.id };
  }

  #isSkipped({ code }: Refusal): boolean {
    return this.#skipsOffline && code === "not_leader_or_follower";
  }

  #askLater(index: number): void {
    this.#unasked.add(index);
    this.#services.feeds.wakeLater(this.#subject);
  }

  #fetch(indexes: readonly number[], consistency: "local" | "leader"): Promise<Found["fetched"]> {
    const { topic, topicId, isolation } = this.#subject;
    return this.#services.broker.records.fetch({
      positions: indexes.map((i) => ({ topic, topicId, ...this.#places[i], maxBytes: readBytes })),
      maxBytes: readBytes,
      minBytes: 0,
      maxWaitMs: 0,
      isolation,
      plain: true,
      consistency,
      skipsOffline: this.#skipsOffline,
    });
  }

  /** A leader that fails ends no tail: then the replicas of this region are read after all. */
  async #fetchAtLeaders(indexes: readonly number[]): Promise<Found["fetched"]> {
    const fetched = await this.#fetch(indexes, "leader");
    if ("ok" in fetched) return fetched;
    const offsetAt = (i: number) => this.#places[indexes[i]].offset;
    const failed: Refusal[] = [];
    let hasNews = false;
    for (const [i, part] of fetched.partitions.entries())
      if (part.ok) hasNews ||= part.highWatermark > offsetAt(i);
      else if (Number(part.members?.["logStartOffset"]) > offsetAt(i)) hasNews = true;
      else failed.push(part);
    // What a replica here has of an offline partition is read once the others have no more.
    if (failed.every((part) => hasNews && this.#isSkipped(part))) return fetched;
    fetched.release();
    return await this.#fetch(indexes, "local");
  }

  /** Events of the records that are wanted, each with the cursor behind it. */
  #write(
    written: { text: string; records: number; projected: number },
    place: Place,
    {
      part,
      endOffset,
      filter,
    }: Pick<Found, "filter"> & { readonly part: FetchedPartition; readonly endOffset: number },
  ): void {
    const { as, topic, isListed } = this.#subject;
    const source = { topic: isListed ? topic : null, partition: place.partition };
    const log = new RecordReader(part, place.offset);
    let record = log.peekWanted(filter);
    for (; record !== null && record.offset < endOffset; record = log.peekWanted(filter)) {
      if (written.text.length >= eventCharsMax || written.projected >= projectedBytesMax) break;
      written.projected += projectedBytes(record, as);
      const text = recordText(record, source, as);
      place.offset = record.offset + 1;
      if (isListed) written.text += (written.records > 0 ? "," : "") + oneLine(text);
      else written.text += `id: ${this.id}\n${dataLines(text)}\n`;
      written.records++;
      log.take();
    }
    this.passedBytes += log.passedBytes;
    // Behind what was passed over, too; no record that is wanted lies before the end when one behind it was found.
    const next = record !== null && record.offset >= endOffset ? endOffset : log.next;
    place.offset = Math.max(place.offset, Math.min(next, endOffset));
  }

  #refused(place: Place, refusal: Refusal): Events | TailEnd {
    const { topic, topicId } = this.#subject;
    if (this.#services.broker.topics.withId(topicId) === null) return { over: "deleted" };
    if (refusal.code !== "offset_out_of_range") return { over: refusal };
    const range = outOfRange(this.#services, topic, place, refusal.members);
    const logStartOffset = range.members?.["logStartOffset"];
    const { partition, offset: wanted } = place;
    if (typeof logStartOffset !== "number" || wanted >= logStartOffset) return { over: range };
    place.offset = logStartOffset;
    const { id } = this;
    const gap = { partition, wanted, logStartOffset };
    const bytes = encodeUtf8(`event: gap\nid: ${id}\ndata: ${JSON.stringify(gap)}\n\n`);
    return { bytes, records: 0, id, gap };
  }
}

/** A line end inside a stored JSON text would end the field: each line gets its own, and the reader's parser joins
 *  them. Not in a long text: four million lines took seconds and 300 MB, for each tail. */
function dataLines(text: string): string {
  if (!/[\r\n]/.test(text)) return `data: ${text}\n`;
  if (text.length > linedCharsMax) return `data: ${oneLine(text)}\n`;
  return text
    .split(/\r\n|\r|\n/)
    .map((line) => `data: ${line}\n`)
    .join("");
}
