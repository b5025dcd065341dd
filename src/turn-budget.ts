// How much short work a crowd of callers gets done in one turn of the event loop.
//
// Why: one turn brings the events of a thousand sockets, and a short write takes five turns.
//
// Promise: work beyond the budget is done in later turns; addresses take turns, and each keeps its order. Cost while the budget
// lasts: an addition. Left to others: long work of one request (edge/server/steps.ts), who goes first
// (edge/http/precedence.ts).

import { Rounds } from "./rounds.ts";

export class TurnBudget {
  readonly #defer: (work: () => void) => void;
  readonly #costMax: number;
  readonly #spare: TurnBudget | undefined;
  readonly #waiting = new Rounds<() => void>();
  #spent = 0;
  #isRenewing = false;

  /** `defer` calls back in the next turn of the event loop. */
  constructor(defer: (work: () => void) => void, costMax: number, spare?: TurnBudget) {
    this.#defer = defer;
    this.#costMax = costMax;
    this.#spare = spare;
  }

  get isSpent(): boolean {
    return this.#spent >= this.#costMax;
  }

  /** The spare while this one is spent, unless the address waits here: fq_codel's sparse flows. Else a new connection waits for a
   *  round of every crowd. */
  orSpareFor(address: string): TurnBudget {
    const isSparse = this.isSpent && this.#waiting.countOf(address) === 0;
    return isSparse && this.#spare?.isSpent === false ? this.#spare : this;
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

  /** Undoes later(), if the work has not been called yet. */
  withdraw(address: string, work: () => void): void {
    this.#waiting.remove(address, work);
  }

  /** Spends `cost` now (null), or in the later turn in which the promise resolves. If `signal` aborts before, it resolves at
   *  once, gives up its place and spends nothing: waits may end faster than the line moves. */
  take(address: string, cost: number, signal?: AbortSignal): Promise<void> | null {
    if (signal?.aborted === true) return null;
    if (!this.isSpent) {
      this.spend(cost);
      return null;
    }
    return new Promise((resolve) => {
      const leave = (): void => {
        this.withdraw(address, go);
        resolve();
      };
      const go = (): void => {
        signal?.removeEventListener("abort", leave);
        this.spend(cost);
        resolve();
      };
      signal?.addEventListener("abort", leave);
      this.later(address, go);
    });
  }

  readonly #renew = (): void => {
    this.#isRenewing = false;
    this.refund(this.#spent);
  };
}
