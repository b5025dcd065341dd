// What the clock has said in the last ten minutes that the node ran, over however many starts. A start cannot tell a long downtime
// from a clock that is ahead, and the logs cannot remember for it: every start stamps entries.
//
//   read at minute   -3 -2 -1 | down | 1 2 3 4 5 6 7 8 9 10      each reading runs on while the node does; the earliest is sure
//
// Promise: a downtime counts when the node has run for ten whole minutes since, in one life or many.
// Left to others: whether other clocks confirm it sooner (agreed-clock.ts), the file (node/known-time.ts).

import type { Timer, World } from "../../world.ts";

const everyMs = 60_000;
const readingsMax = 10;

/** Outlives the process. Times are ms since the Unix epoch: the present by each reading, the oldest reading first. */
export interface ClockNote {
  /** Empty: there is none. */
  read(): readonly number[];
  /** Best effort: an older note only keeps records longer. */
  write(times: readonly number[]): void;
}

interface ClockReadingsParts {
  readonly world: Pick<World, "uptime" | "setTimer">;
  readonly note: ClockNote;
  readonly readClock: () => number;
  /** Time of the newest entry, ms, which stands in for a missing note; 0: there is none. */
  readonly newest: number;
}

export class ClockReadings {
  readonly #parts: ClockReadingsParts;
  /** Against the uptime, ms, so that sleep counts. */
  #offsets: readonly number[];
  #timer: Timer;

  constructor(parts: ClockReadingsParts) {
    const { world, note, readClock, newest } = parts;
    this.#parts = parts;
    const noted = note.read();
    const times = noted.length > 0 ? noted : [newest > 0 ? newest : readClock()];
    if (noted.length === 0) note.write(times);
    this.#offsets = times.map((time) => time - world.uptime());
    this.#timer = world.setTimer(everyMs, () => this.#read());
  }

  /** The present by the earliest reading, integer ms. */
  earliest(): number {
    return Math.floor(Math.min(...this.#offsets) + this.#parts.world.uptime());
  }

  close(): void {
    this.#timer.cancel();
  }

  #read(): void {
    const { world, note, readClock } = this.#parts;
    const uptime = world.uptime();
    this.#offsets = [...this.#offsets, readClock() - uptime].slice(-readingsMax);
    note.write(this.#offsets.map((offset) => Math.floor(offset + uptime)));
    this.#timer = world.setTimer(everyMs, () => this.#read());
  }
}
