// Batches for readers: without compression, and of one that unpacks to much the part that is wanted next.
//
//   stored   | header, zstd | ........ |            2 KB that hold 64 MiB
//   part     | header, none | records from an offset on, as many as there is room for |
//
// Promise: offsets, timestamps and headers are the stored batch's; a part ends where the next one begins. Its CRC is not
// summed: it never leaves the process. Left to others: unpacking (compression.ts).

import { int16At, putInt32 } from "../bytes/big-endian.ts";
import { freeBytes } from "../bytes/free.ts";
import { VarintReader } from "../bytes/varint.ts";
import { refuse, type Refusal } from "../errors.ts";
import { attribute, field, withRecords, type BatchHeader } from "./batch-layout.ts";

/** The stored batch with these unpacked records; a copy. */
export function plainBatch(
  stored: Uint8Array,
  records: readonly Uint8Array[],
  of: Pick<BatchHeader, "lastOffsetDelta" | "recordCount">,
): Uint8Array {
  const batch = withRecords(stored, records, int16At(stored, field.attributes) & ~attribute.codec);
  putInt32(batch, field.lastOffsetDelta, of.lastOffsetDelta);
  putInt32(batch, field.recordCount, of.recordCount);
  return batch;
}

interface Place {
  /** Behind the record before: compaction leaves holes. */
  readonly offset: number;
  /** Position within the records. */
  readonly at: number;
  /** Number of the record. */
  readonly index: number;
}

/** One batch, unpacked, that is read part by part. */
export class BatchInParts {
  readonly #stored: Uint8Array;
  readonly #header: BatchHeader;
  readonly #records: Uint8Array;
  /** Where the last part ended. */
  #next: Place | null = null;

  constructor(stored: Uint8Array, header: BatchHeader, records: Uint8Array) {
    this.#stored = stored;
    this.#header = header;
    this.#records = records;
  }

  /** Records from the offset on: one at least where there is one, more within bytesMax. Cost: the records that are passed
   *  over, none when it goes on behind the last part. */
  part(fromOffset: number, bytesMax: number): Uint8Array | Refusal {
    const { baseOffset, lastOffsetDelta, recordCount } = this.#header;
    const known = fromOffset >= (this.#next?.offset ?? Infinity) ? this.#next : null;
    const reader = new VarintReader(this.#records, known?.at ?? 0);
    let [first, end, count, last] = [reader.at, reader.at, 0, -1];
    for (let index = known?.index ?? 0; index < recordCount; index += 1) {
      const start = reader.at;
      const delta = passRecord(reader);
      if (reader.failed) return refuse("storage_damaged", `Cannot read batch of ${baseOffset}`);
      if (baseOffset + delta < fromOffset) first = end = reader.at;
      else if (count > 0 && reader.at - first > bytesMax) {
        this.#next = { offset: baseOffset + last + 1, at: start, index };
        return this.#cut([first, end], { lastOffsetDelta: last, recordCount: count });
      } else [end, count, last] = [reader.at, count + 1, delta];
    }
    this.#next = null;
    return this.#cut([first, end], { lastOffsetDelta, recordCount: count });
  }

  /** Gives back the memory of the records, which must be its own. No part can follow. */
  free(): void {
    freeBytes(this.#records);
  }

  #cut(
    [first, end]: readonly [number, number],
    of: Pick<BatchHeader, "lastOffsetDelta" | "recordCount">,
  ): Uint8Array {
    return plainBatch(this.#stored, [this.#records.subarray(first, end)], of);
  }
}

/** Its offset delta. */
function passRecord(reader: VarintReader): number {
  const length = reader.varint();
  const start = reader.at;
  reader.skip(1);
  reader.varlong();
  const delta = reader.varint();
  reader.skip(length - (reader.at - start));
  return delta;
}
