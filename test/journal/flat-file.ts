// Flat files for tests: frames of entries, as the writer lays them.

import type { FlatFile } from "../../src/journal/flat-file.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import type { LogEntry } from "../../src/journal/journal.ts";
import { controlRow } from "../../src/journal/control-rows.ts";
import { bytesOf } from "../../src/journal/disk.ts";
import {
  alignUp,
  encodeFrame,
  frameAlignment,
  frameFlags,
  type LogRow,
} from "../../src/journal/frame.ts";
import { logIndex, offset } from "../../src/quantities.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { contentOf, entryOf, type EntryPlan } from "./entries.ts";

const slabs = createSlabPool();
/** Of a batch with one record without a key. */
const overhead = 70;

/** Entries `first` to `last` of a log, one record each, so that entry n has offset n - 1 and the timestamp n * 10. */
export function entriesFrom(first: number, last: number, bytes = 100): LogEntry[] {
  return Array.from({ length: last - first + 1 }, (_, i) => oneEntry({ index: first + i, bytes }));
}

/** An entry whose batch is one as the broker stamps it, of `bytes` or a few more. */
export function oneEntry(plan: Partial<EntryPlan> & { readonly index: number }): LogEntry {
  const { index } = plan;
  const stamps = { baseOffset: index - 1, maxTimestamp: index * 10, time: index * 10 };
  const whole = { term: 1, ...stamps, ...plan };
  const entry = entryOf(slabs, whole);
  if (entry.batch === null) return entry;
  const value = contentOf({ ...whole, bytes: Math.max(1, (plan.bytes ?? 100) - overhead) });
  const records = Array.from({ length: entry.offsetCount }, (_, i) => ({
    key: null,
    value: i === 0 ? value : null,
    headers: [],
    timestamp: entry.maxTimestamp,
  }));
  const batch = slabs.allocate(batchBytes(records));
  buildBatch(batch.bytes, records);
  stampBatch(batch.bytes, 0, { baseOffset: entry.baseOffset, leaderEpoch: entry.term });
  return { ...entry, batch };
}

/** Bytes of all batches. */
export const bytesIn = (entries: readonly LogEntry[]): number =>
  entries.reduce((sum, { batch }) => sum + (batch?.bytes.length ?? 0), 0);

export const rowsOf = (log: number, entries: readonly LogEntry[]): LogRow[] =>
  entries.map((row) => ({ log, row }));

/** A part of the state of a log at an index. */
export function partRow(
  log: number,
  part: { index: number; number: number; last: boolean; bytes: Uint8Array },
): LogRow {
  const batch = slabs.allocate(part.bytes.length);
  batch.bytes.set(part.bytes);
  const [index, baseOffset] = [logIndex(part.index), offset(part.number)];
  const row = controlRow("part", { index, baseOffset, offsetCount: part.last ? 1 : 0, batch });
  return { log, row };
}

/** The file of these flushes; its frames are numbered from `firstNumber` on. */
export function flatFile(flushes: readonly (readonly LogRow[])[], firstNumber = 1): Uint8Array {
  const pieces: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  let position = 0;
  for (const [i, rows] of flushes.entries()) {
    const place = { salt: 7n, number: firstNumber + i, position, flags: frameFlags.synced };
    const frame = encodeFrame(rows, place);
    let at = position;
    for (const bytes of frame.pieces.map(bytesOf)) {
      pieces.push({ at, bytes });
      at += bytes.length;
    }
    position = alignUp(frame.end, frameAlignment);
  }
  const file = new Uint8Array(position);
  for (const { at, bytes } of pieces) file.set(bytes, at);
  return file;
}

/** The file as the compactor reads it. */
export function flatOf(bytes: Uint8Array): FlatFile {
  return {
    bytes: bytes.length,
    read(into, position) {
      const found = bytes.subarray(position, position + into.length);
      into.set(found);
      return found.length;
    },
    close: () => undefined,
  };
}
