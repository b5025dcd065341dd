// A naive model of a compacted log: every record that was ever appended, in a list.
//
// Promise: check() passes exactly the logs that compaction may leave, at any moment; compacted() is the one that it must
// leave in the end. Left to others: appending, cleaning and reading.

import { checkBatch, eachBatch } from "../../src/records/batch-layout.ts";
import { readMarker } from "../../src/records/control-batch.ts";
import { openInspected } from "../../src/records/record-iterator.ts";
import { Violation } from "../simulation/cluster/violation.ts";

export interface ModelRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string | null;
  /** The producer in whose transaction it stands; -1: in none. */
  readonly producer: number;
  readonly marker: "commit" | "abort" | null;
}

const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

/** Of batches that lie back to back. */
export function recordsOf(bytes: Uint8Array): ModelRecord[] {
  const records: ModelRecord[] = [];
  for (const header of eachBatch(bytes)) {
    const checked = header.ok ? checkBatch(bytes, header.at) : header;
    const cursor = checked.ok ? openInspected(bytes, checked, { decodedBytesMax: 1e8 }) : checked;
    if (!cursor.ok) throw new Violation("unreadable", cursor.detail);
    const { transactional, producerId, control } = cursor.batch;
    while (cursor.next())
      records.push({
        offset: cursor.offset,
        timestamp: cursor.timestamp,
        key: text(cursor.key),
        value: text(cursor.value),
        producer: transactional ? producerId : -1,
        marker: control ? readMarker(cursor)!.type : null,
      });
  }
  return records;
}

/** What a reader of committed records takes from a log, by the markers in it. */
export function committedOf(log: readonly ModelRecord[]): ModelRecord[] {
  const outcomes = new Map<number, ModelRecord["marker"]>([[-1, "commit"]]);
  const isCommitted = ({ producer, marker }: ModelRecord): boolean => {
    if (marker !== null) outcomes.set(producer, marker);
    return marker === null && outcomes.get(producer) === "commit";
  };
  return log.toReversed().filter(isCommitted).toReversed();
}

const newestOf = (log: readonly ModelRecord[]): Map<string | null, ModelRecord> =>
  new Map(log.filter(({ key }) => key !== null).map((record) => [record.key, record]));

export class CompactionModel {
  /** By offset. */
  readonly records: ModelRecord[] = [];

  append(batches: Uint8Array): void {
    for (const record of recordsOf(batches)) this.records[record.offset] = record;
  }

  /** The first offset of the oldest open transaction, or the end. */
  get stableOffset(): number {
    const open = new Map<number, number>();
    for (const { producer, marker, offset } of this.records)
      if (marker !== null) open.delete(producer);
      else if (producer >= 0 && !open.has(producer)) open.set(producer, offset);
    return Math.min(this.records.length, ...open.values());
  }

  /** Offsets that are left from `start` on when everything is cleaned and the tombstones have expired. */
  compacted(start: number): number[] {
    const newest = [...newestOf(committedOf(this.records)).values()];
    const kept = newest.filter(({ value }) => value !== null);
    const offsets = new Set([...kept.map(({ offset }) => offset), this.records.length - 1]);
    return [...offsets].filter((offset) => offset >= start).sort((a, b) => a - b);
  }

  /** Each record is the one that was appended at its offset, and comes once. */
  checkRecords(who: string, found: readonly ModelRecord[]): void {
    for (const [i, record] of found.entries()) {
      const { offset, key, value, timestamp } = record;
      const known = this.records.at(offset);
      const isSame = known?.key === key && known.value === value && known.timestamp === timestamp;
      if (!isSame || offset <= (found[i - 1]?.offset ?? -1))
        throw new Violation("invented record", `${who} has ${JSON.stringify(record)}`);
    }
  }

  /** `found` is all that one version of the log has in [start, end). */
  check(
    who: string,
    found: readonly ModelRecord[],
    { start, end }: { start: number; end: number },
  ): void {
    this.checkRecords(who, found);
    if (start < end && found.at(-1)?.offset !== end - 1)
      throw new Violation("hole at the end", `${who} ends before ${end}`);
    const committed = committedOf(this.records.slice(start, end));
    const offsets = new Set(committed.map(({ offset }) => offset));
    const aborted = committedOf(found).find(({ offset }) => !offsets.has(offset));
    if (aborted !== undefined)
      throw new Violation("aborted record", `${who} shows ${aborted.offset}`);
    const shown = newestOf(committedOf(found));
    for (const [key, { offset, value }] of newestOf(committed)) {
      const at = shown.get(key)?.offset;
      if (at === offset || (at === undefined && value === null)) continue;
      const invariant = value === null ? "deleted key is back" : "newest record";
      throw new Violation(invariant, `${who} has ${key} at ${at}, its newest record is ${offset}`);
    }
  }
}
