// When a fetch stops reading though more would fit: at limits.fetchBatchesMax, after limits.fetchReadMsMax of slow reads, or
// when too many of those have found no room.
//
// Promise: the time begins with the first records, so that idle partitions, which a session puts first, starve no others. For a
// caller that has left it begins at once, and the first records end it: it may only have closed its sending side.

import { limits } from "../limits.ts";
import type { World } from "../world.ts";

/** A fetch is seldom full to the byte, and for what is left each further partition would load a block of the tier. So many stay in
 *  its cache until their turn comes. */
const missesMax = 16;

export class ReadLimit {
  readonly #world: Pick<World, "monotonic">;
  readonly #signal: AbortSignal | undefined;
  /** Those that are held. */
  batches = 0;
  isReached = false;
  #hasFound = false;
  #misses = 0;
  /** world.monotonic(); null: no read was slow yet. */
  #dueAt: number | null = null;

  constructor(world: Pick<World, "monotonic">, signal: AbortSignal | undefined) {
    this.#world = world;
    this.#signal = signal;
  }

  /** What follows has all of the time again. */
  restart(): void {
    this.#dueAt = null;
  }

  /** A read has brought so many batches. */
  count(batches: number): void {
    this.batches += batches;
    this.#hasFound ||= batches > 0;
    this.isReached ||= this.batches >= limits.fetchBatchesMax;
  }

  /** A slow read has met a batch for which the fetch has no room. */
  countMiss(): void {
    this.#misses += 1;
    this.isReached ||= this.#misses >= missesMax;
  }

  beginSlowRead(): void {
    if (this.#dueAt === null || (!this.#hasFound && this.#signal?.aborted !== true))
      this.#dueAt = this.#world.monotonic() + limits.fetchReadMsMax;
  }

  /** After count(). */
  endSlowRead(): void {
    const isLate = this.#world.monotonic() >= this.#dueAt!;
    const hasLeft = this.#signal?.aborted === true;
    this.isReached ||= this.#hasFound ? isLate || hasLeft : isLate && hasLeft;
  }
}
