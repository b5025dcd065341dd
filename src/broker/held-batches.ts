// Large batches that other nodes have sent lately. Pages and tails show a batch a part at a time, and fetch it for each part: a MiB
// would cross the line 9 to 17 times.
//
//   fetch(offset, held: the batch's header)  ->  read as ever; a first batch with that header is left out, and `isHeld` says so
//
// Promise: nothing is served from here that the other node has not just read itself. One of an older version sends it all.

import { Buffer } from "node:buffer";
import { baseOffsetAt, batchHeaderBytes, nextOffsetAt } from "../records/batch-layout.ts";

const batchBytesMin = 32 * 1024;
/** Of a node; the newest batch stays however large it is. */
const bytesMax = 8 * 2 ** 20;

export class HeldBatches {
  /** The oldest first. */
  readonly #all: { readonly logId: string; readonly batch: Uint8Array }[] = [];
  #bytes = 0;

  find(logId: string, offset: number): Uint8Array | undefined {
    const has = (batch: Uint8Array) =>
      baseOffsetAt(batch, 0) <= offset && offset < nextOffsetAt(batch, 0);
    return this.#all.findLast((one) => one.logId === logId && has(one.batch))?.batch;
  }

  /** Those of one answer. Only one that came alone is kept: it is a view, and would keep the others alive. */
  keep(logId: string, batches: readonly Uint8Array[]): void {
    if (batches.length !== 1 || batches[0].length < batchBytesMin) return;
    this.#all.push({ logId, batch: batches[0] });
    this.#bytes += batches[0].length;
    while (this.#bytes > bytesMax && this.#all.length > 1)
      this.#bytes -= this.#all.shift()!.batch.length;
  }
}

/** Offsets, length, epoch and checksum are in it: what compaction has rewritten has another. */
export const headerText = (batch: Uint8Array): string =>
  Buffer.from(batch.subarray(0, batchHeaderBytes)).toString("base64");
