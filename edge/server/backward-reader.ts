// One partition read backwards. A log can only be fetched forwards, so it is taken in windows of offsets, one fetch each.
//
//   log start ......... | next window | held, oldest first | handed out ...
//
// Offsets do not tell how many records or bytes a window has (compaction, markers, sizes). One that fitted into a fetch
// doubles the next, one that did not is narrowed: a gap of n offsets costs O(log n) fetches.
//
// Promise: every wanted record before `position` is still to come. Left to others: fetching and merging (read-backwards.ts).

import type { PartitionBounds } from "../../src/broker/broker.ts";
import { utf8Length } from "../../src/bytes/unicode.ts";
import { baseOffsetAt, nextOffsetAt } from "../../src/records/batch-layout.ts";
import type { PageRoom } from "./page.ts";
import { RecordReader, type DecodedPartition } from "./record-reader.ts";
import { recordText } from "./record-text.ts";

interface HeldRecord {
  readonly offset: number;
  readonly timestamp: number;
  /** JSON, and its length in UTF-8. */
  readonly text: string;
  readonly bytes: number;
}

export class BackwardReader {
  readonly partition: number;
  logStartOffset: number;
  heldBytes = 0;
  /** A window was read. */
  hasBegun = false;
  /** What a session needs to see its windows again. */
  seen = 0;
  #held: HeldRecord[] = [];
  /** Of the next window, exclusive. */
  #end: number;
  #width: number;
  /** Timestamp of the record at #end: those before it are taken to be no younger. */
  #timestampAtEnd = Infinity;

  constructor(bounds: PartitionBounds, first: { readonly end: number; readonly width: number }) {
    this.partition = bounds.partition;
    this.logStartOffset = bounds.logStartOffset;
    this.#end = first.end;
    this.#width = first.width;
  }

  /** The next to be handed out; undefined: a window must be read first. */
  get newest(): HeldRecord | undefined {
    return this.#held.at(-1);
  }

  /** The latest timestamp that its next record may have. */
  get timestamp(): number {
    return this.newest?.timestamp ?? this.#timestampAtEnd;
  }

  get position(): number {
    return this.newest === undefined ? this.#end : this.newest.offset + 1;
  }

  get hasMore(): boolean {
    return this.position > this.logStartOffset;
  }

  get windowStart(): number {
    return Math.max(this.logStartOffset, this.#end - this.#width);
  }

  /** Of a window that is decoded, only the end may be. */
  startIn({ decoded }: DecodedPartition): number {
    return decoded?.size ? Math.min(...decoded.keys()) : this.windowStart;
  }

  /** Takes what a fetch from windowStart brought, one batch at least; the bytes are borrowed. */
  read(fetched: DecodedPartition, { as, filter }: Pick<PageRoom, "as" | "filter">): void {
    const { batches } = fetched;
    const start = this.startIn(fetched);
    const reached = nextOffsetAt(batches.at(-1)!, 0);
    const span = reached - baseOffsetAt(batches[0], 0);
    const rest = this.#end - reached;
    if (rest > 0) {
      this.#width = Math.min(rest, Math.max(span, Math.ceil(rest / 2)));
      return;
    }
    const log = new RecordReader(fetched, start);
    const oldest = log.peek();
    if (oldest !== null && oldest.offset < this.#end) this.#timestampAtEnd = oldest.timestamp;
    for (let one = oldest; one !== null && one.offset < this.#end; log.take(), one = log.peek()) {
      if (filter !== null && !filter.matches(one, this.partition)) continue;
      const text = recordText(one, log, as);
      const bytes = utf8Length(text) + 1;
      this.#held.push({ offset: one.offset, timestamp: one.timestamp, text, bytes });
      this.heldBytes += bytes;
    }
    this.hasBegun = true;
    if (fetched.decoded?.size) this.#width = this.#end - start;
    this.#end = start;
    this.#width = Math.max(2 * this.#width, this.#held.length === 0 ? span : 0);
  }

  /** `newest` is handed out. */
  take(): void {
    this.heldBytes -= this.#held.pop()!.bytes;
  }

  /** Lets go of what it holds: that is read again when its turn comes. */
  release(): void {
    if (this.newest === undefined) return;
    this.#timestampAtEnd = this.timestamp;
    this.#end = this.position;
    this.#width = Math.ceil(this.#held.length / 4);
    this.#held = [];
    this.heldBytes = 0;
  }
}
