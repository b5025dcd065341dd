// What a committed reader sees of fetched batches. Left to others: which transactions were aborted (the partition).

import { AbortedTransactions } from "../partition/aborted-transactions.ts";
import { baseOffsetAt, nextOffsetAt } from "../records/batch-layout.ts";
import { isControlAt } from "../records/control-batch.ts";
import { plainBatch } from "../records/plain-batch.ts";
import type { FetchedPartition } from "./broker.ts";

type Batches = Pick<FetchedPartition, "batches" | "aborted">;

/** Those that are neither markers nor aborted. */
export function visibleBatches({ batches, aborted }: Batches): readonly Uint8Array[] {
  const known = new AbortedTransactions(aborted);
  return batches.filter((batch) => !isControlAt(batch, 0) && known.of(batch) === null);
}

/** Aborted ones keep their offsets, so that reading goes on behind them. */
export function emptied({ batches, aborted }: Batches): readonly Uint8Array[] {
  const known = new AbortedTransactions(aborted);
  return batches.map((batch) => {
    if (known.of(batch) === null) return batch;
    const lastOffsetDelta = nextOffsetAt(batch, 0) - baseOffsetAt(batch, 0) - 1;
    return plainBatch(batch, [], { lastOffsetDelta, recordCount: 0 });
  });
}
