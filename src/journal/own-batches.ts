// Batches that were read are views of a window of a file, or of a block. Where they are the lesser part of it they are copied:
// else a few records of each of a thousand partitions keep a thousand windows alive, of up to a megabyte each.

import { privateSlice } from "../bytes/slab-pool.ts";
import type { LogEntry } from "./journal.ts";

export const batchBytesOf = (entries: readonly LogEntry[]): number =>
  entries.reduce((sum, { batch }) => sum + (batch?.bytes.length ?? 0), 0);

/** The same entries, which keep at most twice the bytes of their batches. For batches that no slab holds. */
export function withOwnBatches(entries: readonly LogEntry[]): readonly LogEntry[] {
  const buffers = new Set(entries.map(({ batch }) => batch?.bytes.buffer));
  const keptBytes = buffers.values().reduce((sum, buffer) => sum + (buffer?.byteLength ?? 0), 0);
  const ownBytes = batchBytesOf(entries);
  if (keptBytes <= 2 * ownBytes) return entries;
  // One for all: a buffer weighs more than a small batch.
  const own = new Uint8Array(ownBytes);
  let end = 0;
  return entries.map((entry) => {
    if (entry.batch === null) return entry;
    own.set(entry.batch.bytes, end);
    return { ...entry, batch: privateSlice(own.subarray(end, (end += entry.batch.bytes.length))) };
  });
}
