// Requests for one share partition are read one after the other.
//
// Promise: who waits only so long leaves nothing behind. Such requests have every other turn: at the end of one line they would
// never get through those who stay.

import type { World } from "../../world.ts";

export class LeaseLine {
  readonly #world: World;
  /** Oldest first. */
  readonly #hasty = new Set<() => void>();
  readonly #patient = new Set<() => void>();
  #wasHasty = false;
  #isTaken = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** True: it is the caller's turn, until leave(). */
  enter(): boolean {
    const wasFree = !this.#isTaken;
    this.#isTaken = true;
    return wasFree;
  }

  /** At once after enter() has failed. False: `until` (monotonic ms, or Infinity) came before its turn. */
  wait(until: number): Promise<boolean> {
    return new Promise((resolve) => {
      if (until === Infinity) return void this.#patient.add(() => resolve(true));
      const ms = until - this.#world.monotonic();
      if (ms <= 0) return resolve(false);
      const go = (): void => {
        timer.cancel();
        resolve(true);
      };
      const timer = this.#world.setTimer(ms, () => {
        this.#hasty.delete(go);
        resolve(false);
      });
      this.#hasty.add(go);
    });
  }

  leave(): void {
    this.#wasHasty = this.#hasty.size > 0 && (!this.#wasHasty || this.#patient.size === 0);
    const next = this.#wasHasty ? this.#hasty : this.#patient;
    for (const go of next) {
      next.delete(go);
      return go();
    }
    this.#isTaken = false;
  }
}
