// A batch without some of its records, as compaction leaves it.
//
//   before   | header | 40 | 41 | 42 | 43 | 44 |
//   after    | header | 41 | 43 |                   base offset 40 as before, last offset 43
//
// Promise: a record that stays keeps its bytes, offset and timestamp, and the batch its codec. The batch is no longer part
// of a transaction: its marker may go, and no reader takes it for aborted. Left to others: which records stay.

import { putInt32, putInt64 } from "../bytes/big-endian.ts";
import { joinBytes } from "../bytes/join.ts";
import { attribute, batchHeaderBytes, field, stampCrc, withRecords } from "./batch-layout.ts";
import { compress } from "./compression.ts";
import type { RecordCursor } from "./record-iterator.ts";

/** The batch with the records for which `stays` is true; null when there is none. `records` stands before the first record
 *  of `batch`. Returns `batch` itself where nothing changes. Throws storage_damaged. */
export function filterBatch(
  batch: Uint8Array,
  records: RecordCursor,
  stays: (record: RecordCursor) => boolean,
): Uint8Array | null {
  const { recordCount, transactional, attributes, codec } = records.batch;
  const kept: Uint8Array[] = [];
  let [lastOffsetDelta, maxTimestamp] = [0, -1];
  while (records.next()) {
    if (!stays(records)) continue;
    kept.push(records.encoded);
    lastOffsetDelta = records.offsetDelta;
    maxTimestamp = Math.max(maxTimestamp, records.timestamp);
  }
  if (kept.length === 0) return null;
  const isWhole = kept.length === recordCount;
  if (isWhole && !transactional) return batch;
  const body = isWhole ? batch.subarray(batchHeaderBytes) : compress(codec!, joinBytes(kept));
  const made = withRecords(batch, [body], attributes & ~attribute.transactional);
  putInt32(made, field.lastOffsetDelta, lastOffsetDelta);
  putInt64(made, field.maxTimestamp, maxTimestamp);
  putInt32(made, field.recordCount, kept.length);
  stampCrc(made, 0);
  return made;
}
