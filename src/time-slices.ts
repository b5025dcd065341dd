// Requests that are small on the wire and cost what the node's state makes them cost, begun by the clock.
//
//   turn   | a | a | a |  b, a, a wait     next turn   | b | a | a |
//          '- sliceMs -'
//
// Why: no count foresees their work. A hundred joins of 60 bytes, to a group whose members had named 1,000 protocols each, made
// one turn of 2.6 s.
//
// Promise: once a slice is over, nothing more begins in it; addresses take turns, and each keeps its order; few wait whose callers
// have left. Cost: a look at the clock, and one callback a turn. Left to others: what one request costs, and its later turns.

import { Rounds } from "./rounds.ts";
import type { World } from "./world.ts";

const sliceMs = 10;
/** Of those that have waited, in one turn. */
const begunMax = 256;
/** One may send its last commit and go, or close its sending side and still read. */
const leftMax = 256;
/** As many again of addresses where only so few wait: one crowd does not take the places of all. */
const fewMax = 8;

interface Asker {
  readonly address: string;
  /** It has left. Looked at only if it has to wait. */
  readonly signal: AbortSignal;
}

export class TimeSlices {
  readonly #world: Pick<World, "monotonic" | "defer">;
  readonly #waiting = new Rounds<() => void>();
  /** Monotonic ms; null: nothing has begun in this turn. */
  #endsAt: number | null = null;
  #left = 0;

  constructor(world: Pick<World, "monotonic" | "defer">) {
    this.#world = world;
  }

  /** null: it may begin now. Else true when it may, or false: too many wait whose callers have left, as its own has. */
  take(asker: Asker): Promise<boolean> | null {
    if (this.#waiting.isEmpty && this.#hasTime()) return null;
    const { address, signal } = asker;
    return new Promise((resolve) => {
      const go = (): void => {
        signal.removeEventListener("abort", leave);
        if (signal.aborted) this.#left -= 1;
        resolve(true);
      };
      const leave = (): void => {
        const max = this.#waiting.countOf(address) <= fewMax ? 2 * leftMax : leftMax;
        if (this.#left < max) return void (this.#left += 1);
        this.#waiting.remove(address, go);
        resolve(false);
      };
      this.#waiting.add(address, go);
      if (signal.aborted) leave();
      else signal.addEventListener("abort", leave);
    });
  }

  /** The first call of a turn begins its slice. */
  #hasTime(): boolean {
    const now = this.#world.monotonic();
    if (this.#endsAt !== null) return now < this.#endsAt;
    this.#endsAt = now + sliceMs;
    this.#world.defer(this.#renew);
    return true;
  }

  readonly #renew = (): void => {
    this.#endsAt = null;
    if (this.#waiting.isEmpty) return;
    // A callback for each: a request's work is in its microtasks, and these run between two callbacks.
    for (let n = 0; n < begunMax; n += 1) this.#world.defer(this.#beginNext);
  };

  readonly #beginNext = (): void => {
    if (!this.#waiting.isEmpty && this.#hasTime()) this.#waiting.take()!();
  };
}
