// Records as two clusters compare them, without sending them: committed ones alone, for a copy has no others.
//
// Promise: a fingerprint is the same however its batch was packed or compacted. What cannot be read is thrown, and never taken
// for a hole. Left to others: what follows from them (divergence.ts).

import type { FetchPosition } from "../broker/broker.ts";
import { visibleBatches } from "../broker/visible-batches.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { VarintReader } from "../bytes/varint.ts";
import { Fault, granted } from "../errors.ts";
import { limits } from "../limits.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../records/batch-layout.ts";
import { openRecords, type RecordCursor } from "../records/record-iterator.ts";
import type { MirrorParts } from "./site.ts";

export interface Place {
  readonly topic: string;
  readonly partition: number;
}

export interface Fingerprint {
  readonly offset: number;
  readonly timestamp: number;
  /** Of key, value and headers. */
  readonly crc: number;
  /** It lacks a key or a value, so compaction removes it without a successor. */
  readonly isFleeting: boolean;
}

/** Empty unless `from < end`. */
export type Span = Readonly<Record<"from" | "end", number>>;

/** A read is sized by it. Records that are larger cost two reads each. */
const bytesPerOffset = 64 * 1_024;

export const isSameRecord = (one: Fingerprint, other: Partial<Fingerprint> | null): boolean =>
  one.offset === other?.offset && one.timestamp === other.timestamp && one.crc === other.crc;

/** The last record before `end`; null: there is none, or none within `readsMax`. Costs one batch, and the aborted ones behind it. */
export async function lastBefore(
  parts: MirrorParts,
  place: Place,
  { end, readsMax = Infinity }: { readonly end: number; readonly readsMax?: number },
): Promise<Fingerprint | null> {
  for (let [step, reads] = [1, 0]; end > 0 && reads < readsMax; reads += 1) {
    const from = Math.max(0, end - step);
    const found = await lookInto(parts, place, { from, end });
    if (typeof found === "object") return found;
    if (typeof found === "number") [end, step] = [found, step * 2];
    else if (step === 1) return null;
    else step /= 2;
  }
  return null;
}

/** The span's last record, by one read. A number: there is none from that offset on, which may lie before the span.
 *  "expired": it begins below the log start. One offset is never "too long". */
export async function lookInto(
  parts: MirrorParts,
  { topic, partition }: Place,
  { from, end }: Span,
): Promise<Fingerprint | number | "expired" | "too long"> {
  const maxBytes = Math.min(1 + (end - from - 1) * bytesPerOffset, limits.entryBytesMax);
  const read = await readNow(parts, { topic, partition, offset: from, maxBytes });
  try {
    const [page] = read.partitions;
    if (!page.ok && from < Number(page.members?.logStartOffset ?? 0)) return "expired";
    const { batches } = granted(page);
    if (batches.length === 0) {
      const detail = `Cannot compare ${topic}-${partition}: offset ${from} is not stable yet`;
      throw new Fault("precondition_failed", detail);
    }
    if (nextOffsetAt(batches.at(-1)!, 0) < end) return "too long";
    const visible = visibleBatches(granted(page)).filter((batch) => recordCountAt(batch, 0) > 0);
    for (const batch of visible.filter((one) => baseOffsetAt(one, 0) < end).reverse()) {
      const found = await lastIn(parts, batch, { from, end });
      if (found !== null) return found;
    }
    return visible[0] === batches[0] ? from : Math.min(from, baseOffsetAt(batches[0], 0));
  } finally {
    read.release();
  }
}

/** To be released. Throws refusals. */
export async function readNow(parts: MirrorParts, position: FetchPosition) {
  const { records = parts.broker.records, signal } = parts;
  if (signal?.aborted) throw new Fault("request_timed_out", "The search was cut short");
  const now = { maxBytes: position.maxBytes, minBytes: 0, maxWaitMs: 0 };
  return granted(await records.fetch({ positions: [position], ...now }));
}

/** The batch's last record within the span. Throws refusals, also for a batch that is garbage. */
export async function lastIn(
  parts: MirrorParts,
  batch: Uint8Array,
  span: Span = { from: 0, end: Infinity },
): Promise<Fingerprint | null> {
  const end = Math.min(span.end, nextOffsetAt(batch, 0));
  let from = Math.max(span.from, baseOffsetAt(batch, 0));
  // It is nearly always at the last offset. A walk may unpack the whole batch again for each of its parts.
  let last = from < end - 1 ? await lastIn(parts, batch, { from: end - 1, end }) : null;
  if (last !== null) return last;
  while (from < end) {
    const [part] = granted(await parts.broker.internals.large.plain([batch], from));
    const open = (fromOffset: number) => granted(openRecords(part, 0, { fromOffset }));
    let offset = -1;
    for (const cursor = open(from); cursor.next() && cursor.offset < end;) ({ offset } = cursor);
    if (offset < 0) break;
    last = nextOf(open(offset));
    from = Math.max(offset + 1, nextOffsetAt(part, 0));
  }
  return last;
}

function nextOf(cursor: RecordCursor): Fingerprint {
  cursor.next();
  const { offset, timestamp, encoded, keyLength, valueLength } = cursor;
  // Length, attributes and the two deltas depend on the batch.
  const head = new VarintReader(encoded);
  head.varint();
  head.skip(1);
  head.varlong();
  head.varint();
  const crc = crc32c(encoded.subarray(head.at));
  return { offset, timestamp, crc, isFleeting: keyLength < 0 || valueLength < 0 };
}
