// What a copy keeps of a log's batches, be it a mirror or a backup: transactions end here, and all else leaves a hole.

import type { AbortedTransactions } from "../partition/aborted-transactions.ts";
import { clearProducer, recordCountAt } from "../records/batch-layout.ts";
import { isControlAt, isTransactionData } from "../records/control-batch.ts";

/** Those with records, but for markers and aborted ones. The given bytes are not changed: a committed transaction's batch comes
 *  as a copy without its producer, which costs a CRC; any other as it is. */
export function committedBatches(
  batches: readonly Uint8Array[],
  aborted: AbortedTransactions,
): Uint8Array[] {
  return batches
    .filter((batch) => recordCountAt(batch, 0) > 0 && !isControlAt(batch, 0))
    .filter((batch) => aborted.of(batch) === null)
    .map((batch) => (isTransactionData(batch) ? withoutProducer(batch) : batch));
}

function withoutProducer(batch: Uint8Array): Uint8Array {
  const copy = new Uint8Array(batch);
  clearProducer(copy, 0);
  return copy;
}
