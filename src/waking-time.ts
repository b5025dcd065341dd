// The time in which this process has run. While it, or its machine, stood still, no peer can be blamed for not being heard.
//
// Promise: pure, told the time; never runs back.

export class WakingTime {
  readonly #gapMsMax: number;
  #ms = 0;
  #tickedAt: number;

  /** A tick that comes late counts as two at most. */
  constructor({ tickMs, nowMs }: { readonly tickMs: number; readonly nowMs: number }) {
    this.#gapMsMax = 2 * tickMs;
    this.#tickedAt = nowMs;
  }

  /** Answers as at(). */
  tick(nowMs: number): number {
    this.#ms = this.at(nowMs);
    this.#tickedAt = nowMs;
    return this.#ms;
  }

  /** Ms since it was made. `nowMs` is monotonic. */
  at(nowMs: number): number {
    return this.#ms + Math.max(0, Math.min(nowMs - this.#tickedAt, this.#gapMsMax));
  }
}
