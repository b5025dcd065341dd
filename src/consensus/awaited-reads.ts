// The reads of its own log that a leader waits for on behalf of followers.
//
// Promise: a read counts while it is under way, and for retryMs after it has failed, so that one which fails each time looks like one
// that hangs. Left to others: asking again, and handing the leadership over (election-trigger.ts).

import type { World } from "../world.ts";

/** A disk that does not give a page now is asked again after this time. */
export const retryMs = 200;

export class AwaitedReads {
  readonly #world: World;
  /** Of the entry with which each begins. */
  readonly #indexes: number[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** The first entry that the disk was asked for and has not given; 0: none. */
  get index(): number {
    return this.#indexes.length === 0 ? 0 : Math.min(...this.#indexes);
  }

  /** The read has failed if it rejects or gives null. */
  async of<T>(index: number, read: Promise<T>): Promise<T> {
    const forget = (): void => void this.#indexes.splice(this.#indexes.indexOf(index), 1);
    let given: T | null = null;
    this.#indexes.push(index);
    try {
      return (given = await read);
    } finally {
      if (given === null) this.#world.setTimer(retryMs, forget);
      else forget();
    }
  }
}
