// Small writes go before long work: while one is on its way to the disk and back, no further piece of long work is begun.
//
//   long work     |step|step|step|              |step|step|
//   a small write         comes  |in| disk |out|
//
// Why: the loop is idle while a write is at the disk. Long work that began then made the answer wait, took the core that the
// journal's thread needed, and set off collections: of writes that took 130 ms beside abuse, 3 were spent in the journal.
//
// Promise: long work waits for a third of the time at the most, and for `waitMsMax` at once; not at all where small writes are
// under way without a break, or wait for nodes that are far or gone. Cost of a write: two additions and a look at the clock.

import type { Timer, World } from "../../src/world.ts";

/** A write on a busy machine. */
const waitMsMax = 20;
/** For each millisecond without a wait. */
const earnedMs = 1 / 2;
/** Writes have been under way for so long: a wait for them is unlikely to be of use. A long step and a collection fit in. */
const spellMsMax = 100;

export class Precedence {
  readonly #world: World;
  #writes = 0;
  /** world.monotonic() at which `#writes` was last 0. */
  #spellBeganAt = 0;
  /** How long long work may wait, as of `#countedAt`. */
  #creditMs = waitMsMax;
  #countedAt = 0;
  readonly #waiting: (() => void)[] = [];
  /** Set while work waits. */
  #timer: Timer | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  /** A small write is handed to the broker; end() follows. */
  begin(): void {
    if (this.#writes++ === 0) this.#spellBeganAt = this.#world.monotonic();
  }

  end(): void {
    if (--this.#writes === 0 && this.#timer !== null) this.#release();
  }

  /** As world.defer(), for long work. */
  readonly defer = (work: () => void): void => {
    this.#world.defer(() => {
      if (this.#writes > 0 && this.#timer === null) this.#hold();
      if (this.#timer === null) work();
      else this.#waiting.push(work);
    });
  };

  #hold(): void {
    const now = this.#world.monotonic();
    this.#creditMs = Math.min(waitMsMax, this.#creditMs + (now - this.#countedAt) * earnedMs);
    this.#countedAt = now;
    // No timer is shorter than a millisecond.
    if (this.#creditMs < 1 || now - this.#spellBeganAt > spellMsMax) return;
    this.#timer = this.#world.setTimer(this.#creditMs, this.#release);
  }

  readonly #release = (): void => {
    const now = this.#world.monotonic();
    this.#creditMs = Math.max(-waitMsMax, this.#creditMs - (now - this.#countedAt));
    this.#countedAt = now;
    this.#timer?.cancel();
    this.#timer = null;
    for (const work of this.#waiting.splice(0)) this.#world.defer(work);
  };
}
