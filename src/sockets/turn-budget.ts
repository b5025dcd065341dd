// How much short work a crowd of callers gets done in one turn of the event loop.
//
// Why: one turn brings the events of a thousand sockets, and a short write takes five turns.
//
// Promise: work beyond the budget is done in later turns; addresses take turns, and each keeps its order. Cost while the budget
// lasts: an addition. Left to others: long work of one request (edge/server/steps.ts), who goes first
// (edge/http/precedence.ts).

import { Rounds } from "./rounds.ts";

/** What one turn may cost. */
export const costsMax = {
  /** A few milliseconds, so that the writes of hundreds of steady callers share one flush. */
  steady: 256,
  /** Of callers that come, leave, or send and get much: about a millisecond. */
  dear: 48,
  /** Of those who send more than can be kept; not of a turn but of `crowdingMs`. */
  crowding: 128,
} as const;

/** So they get 50 MB/s at the most. Each read is a new buffer, and 125 MB of those are a full collection, however soon they are
 *  freed: a flood of unfinished bodies made two a second. */
export const crowdingMs = 10;

export const costs = {
  request: 1 / 4,
  /** The socket's first read follows, of whatever size. */
  open: 6,
  /** The same at an address that sends more than can be kept: 128 KB, as much as the kernel takes for a socket that is not read.
   *  A short first read gets it back: behind a proxy all have one address, and would have 400 connections a second between them. */
  crowdingOpen: 32,
  /** Its head is parsed, and it may begin a tail or a long poll. */
  firstRequest: 8,
  end: 4,
  /** Of the records that a short page is made of, as they are stored. */
  pageByte: 1 / 2_048,
  /** A thousand records may take 8 KB, and a millisecond to become text. */
  pageRecord: 1 / 8,
  /** Of a head, a large read or an answer. */
  byte: 1 / 4_096,
  /** As many small chunks as are read in one call (chunked.ts). */
  chunks: costsMax.dear,
} as const;

export class TurnBudget {
  readonly #defer: (work: () => void) => void;
  readonly #costMax: number;
  readonly #waiting = new Rounds<() => void>();
  #spent = 0;
  #isRenewing = false;

  /** `defer` calls back in the next turn of the event loop. */
  constructor(defer: (work: () => void) => void, costMax: number = costsMax.steady) {
    this.#defer = defer;
    this.#costMax = costMax;
  }

  get isSpent(): boolean {
    return this.#spent >= this.#costMax;
  }

  spend(cost: number): void {
    this.#spent += cost;
    // Quiet turns share one budget, so that they need no callback each.
    if (this.#isRenewing || this.#spent < this.#costMax / 4) return;
    this.#isRenewing = true;
    this.#defer(this.#renew);
  }

  /** What was spent in advance has not been needed. */
  refund(cost: number): void {
    this.#spent = Math.max(0, this.#spent - cost);
    while (!this.isSpent && !this.#waiting.isEmpty) this.#waiting.take()?.();
  }

  /** Only while `isSpent`. The work is called when it no longer is. */
  later(address: string, work: () => void): void {
    this.#waiting.add(address, work);
  }

  /** Spends `cost` now (null), or in the later turn in which the promise resolves. */
  take(address: string, cost: number): Promise<void> | null {
    if (!this.isSpent) {
      this.spend(cost);
      return null;
    }
    return new Promise((resolve) => {
      this.later(address, () => {
        this.spend(cost);
        resolve();
      });
    });
  }

  readonly #renew = (): void => {
    this.#isRenewing = false;
    this.refund(this.#spent);
  };
}
