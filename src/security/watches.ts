// What outlives the check that let it begin (tails, long polls, connections) is checked again and again.
//
// Promise: a watch ends at most once, within sweepMs of its check failing. No timer runs while nothing is watched,
// or nothing can fail.

import type { Refusal } from "../errors.ts";
import type { Timer, World } from "../world.ts";

const sweepMs = 500;

interface Watch {
  readonly check: () => Refusal | null;
  readonly end: (why: Refusal) => void;
}

export class Watches {
  readonly #world: World;
  readonly #open = new Set<Watch>();
  readonly #canFail: () => boolean;
  #timer: Timer | null = null;

  constructor(world: World, canFail: () => boolean) {
    this.#canFail = canFail;
    this.#world = world;
  }

  /** Until the answer is called. */
  add(watch: Watch): () => void {
    this.#open.add(watch);
    this.#arm();
    return () => void this.#open.delete(watch);
  }

  sweep(): void {
    for (const watch of this.#open) {
      const refusal = watch.check();
      if (refusal === null) continue;
      this.#open.delete(watch);
      watch.end(refusal);
    }
    this.#arm();
  }

  #arm(): void {
    if (this.#timer !== null || this.#open.size === 0 || !this.#canFail()) return;
    this.#timer = this.#world.setTimer(sweepMs, () => {
      this.#timer = null;
      this.sweep();
    });
  }
}
