// How fast this node sends history to new replicas, all of them together (cluster.move.bytes.per.second).
//
// A page leaves at once, and its copy then waits until the page is paid for, so waiting holds no memory. The rate is halved
// while this node's flushes take twice as long as before the copies began. Left to others: what counts as history (catch-up.ts).

import type { Journal } from "../journal/journal.ts";
import type { World } from "../world.ts";

/** A wait up to this is left to the next page: small logs never wait. */
const slackMs = 20;
const sampleMs = 1_000;
/** So long with everything paid for: nothing was being copied. */
const idleMs = 5_000;

export interface CopyRate {
  /** Left out: copies are not throttled. */
  readonly moveBytesPerSecond?: number;
}

export interface CopyThrottleParts extends CopyRate {
  readonly world: World;
  readonly journal: Pick<Journal, "metrics">;
}

export class CopyThrottle {
  readonly #parts: CopyThrottleParts;
  /** Monotonic ms. */
  #paidAt = -Infinity;
  #sample = { at: -Infinity, flushes: 0, ms: 0 };
  #usualFlushMs = Infinity;
  #isSlow = false;

  constructor(parts: CopyThrottleParts) {
    this.#parts = parts;
  }

  /** These bytes leave now. Returns when the same copy may go on, monotonic ms. */
  charge(bytes: number): number {
    const { world, moveBytesPerSecond } = this.#parts;
    const now = world.monotonic();
    if (moveBytesPerSecond === undefined) return now;
    if (now - this.#sample.at >= sampleMs) this.#watchFlushes(now);
    this.#paidAt =
      Math.max(this.#paidAt, now) + ((this.#isSlow ? 2 : 1) * 1_000 * bytes) / moveBytesPerSecond;
    return this.#paidAt - slackMs;
  }

  #watchFlushes(now: number): void {
    const { flushes, flush_ms: ms } = this.#parts.journal.metrics();
    const count = flushes - this.#sample.flushes;
    const meanMs = count === 0 ? 0 : (ms - this.#sample.ms) / count;
    if (count > 0 && now - this.#paidAt > idleMs) this.#usualFlushMs = meanMs;
    this.#isSlow = meanMs > 2 * this.#usualFlushMs;
    this.#sample = { at: now, flushes, ms };
  }
}
