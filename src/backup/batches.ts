// Batches that lie back to back, from a bucket or from a stranger.

import { granted } from "../errors.ts";
import { eachBatch } from "../records/batch-layout.ts";

/** Views, one a batch. Throws Fault corrupt_message unless the bytes are whole batches. No CRC is looked at. */
export function splitBatches(bytes: Uint8Array): Uint8Array[] {
  return Array.from(eachBatch(bytes), (one) => {
    const { at, totalBytes } = granted(one);
    return bytes.subarray(at, at + totalBytes);
  });
}
