// Timeouts of many requests behind one timer for each length.
//
//   30,000 ms   a  b  c  d      began in this order, so they are due in this order: a timer runs for the first only
//    1,500 ms   e
//
// Promise: expire() is called once, when a timer of its own would have called it, unless end() came before; while
// nothing is pending no timer runs. Cost: one link of a list, where a timer a request took 0.5 us.

import type { Timer, World } from "../world.ts";

export interface Expiring {
  expire(): void;
}

/** One that has begun; for end() alone. */
export interface Timeout {
  readonly one: Expiring;
  /** world.monotonic() */
  readonly dueAt: number;
  /** null: it has ended. */
  line: Line | null;
  earlier: Timeout | null;
  later: Timeout | null;
}

/** Those of one length, soonest first. */
interface Line {
  readonly ms: number;
  first: Timeout | null;
  last: Timeout | null;
  timer: Timer | null;
}

export class Timeouts {
  readonly #world: World;
  /** By length, ms; none is empty. */
  readonly #lines = new Map<number, Line>();

  constructor(world: World) {
    this.#world = world;
  }

  begin(ms: number, one: Expiring): Timeout {
    const line = this.#lines.get(ms) ?? { ms, first: null, last: null, timer: null };
    const timeout = {
      one,
      dueAt: this.#world.monotonic() + ms,
      line,
      earlier: line.last,
      later: null,
    };
    if (line.last === null) {
      line.first = timeout;
      line.timer = this.#world.setTimer(ms, () => this.#sweep(line));
      this.#lines.set(ms, line);
    } else line.last.later = timeout;
    line.last = timeout;
    return timeout;
  }

  /** Idempotent. */
  end(timeout: Timeout): void {
    const { line, earlier, later } = timeout;
    if (line === null) return;
    // One that is dead in the collector's old generation would keep all behind it until a full collection.
    timeout.line = timeout.earlier = timeout.later = null;
    if (earlier === null) line.first = later;
    else earlier.later = later;
    if (later === null) line.last = earlier;
    else later.earlier = earlier;
    if (line.first !== null) return;
    line.timer?.cancel();
    this.#lines.delete(line.ms);
  }

  #sweep(line: Line): void {
    const now = this.#world.monotonic();
    for (let due = line.first; due !== null && due.dueAt <= now; due = line.first) {
      this.end(due);
      due.one.expire();
    }
    if (line.first !== null)
      line.timer = this.#world.setTimer(line.first.dueAt - now, () => this.#sweep(line));
  }
}
