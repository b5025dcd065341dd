// The first record of a batch from an offset and a time on. Left to others: which batch, and in which thread.

import { refuse, type Refusal } from "../errors.ts";
import { openRecords } from "./record-iterator.ts";

export interface FoundRecord {
  readonly offset: number;
  readonly timestamp: number;
}

/** null: there is none. Refuses what openRecords() does, and records that are not what the header says. Cost: one walk. */
export function findRecordIn(
  batch: Uint8Array,
  least: FoundRecord,
  decodedBytesMax: number,
): FoundRecord | null | Refusal {
  const cursor = openRecords(batch, 0, { decodedBytesMax, fromOffset: least.offset });
  if (!cursor.ok) return cursor;
  while (cursor.advance()) {
    const { offset, timestamp } = cursor;
    if (timestamp >= least.timestamp) return { offset, timestamp };
  }
  if (cursor.problem === null) return null;
  const detail = `Cannot read batch of offset ${cursor.batch.baseOffset}: ${cursor.problem}`;
  return refuse("storage_damaged", detail, { members: { offset: cursor.batch.baseOffset } });
}
