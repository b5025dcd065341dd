// The timestamps that a node gave out after its start, before it could compare its clock with another. Records that carry
// them may still be waiting for a leader when the others tell a different time. Left to others: what time it is
// (agreed-clock.ts), refusing the records (broker/ordered-appends.ts).

import { limits } from "../../limits.ts";

/** A timestamp, and the monotonic clock at that moment, ms. */
export interface Reading {
  readonly time: number;
  readonly at: number;
}

export class EarlyStamps {
  readonly #times = { min: Infinity, max: -Infinity };
  /** Time minus the monotonic clock. */
  readonly #offsets = { min: Infinity, max: -Infinity };

  add({ time, at }: Reading): void {
    widen(this.#times, time);
    widen(this.#offsets, time - at);
  }

  /** Whether the timestamp may be one of them, and `right` shows it to be wrong. */
  isWrong(timestamp: number, right: Reading): boolean {
    if (timestamp < this.#times.min || timestamp > this.#times.max) return false;
    if (Math.abs(timestamp - right.time) <= limits.clockMsMax) return false;
    const offset = right.time - right.at;
    return Math.max(offset - this.#offsets.min, this.#offsets.max - offset) > limits.clockMsMax;
  }
}

function widen(range: { min: number; max: number }, value: number): void {
  range.min = Math.min(range.min, value);
  range.max = Math.max(range.max, value);
}
