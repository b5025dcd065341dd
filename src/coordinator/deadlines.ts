// Named deadlines of one coordinator, on the leader's monotonic clock, with one timer for all.
//
//   set("session/billing/ana", now + 45 s)   again at each heartbeat: a map's entry, and nothing else while it moves on
//
// Promise: due() gives each name once, at or after its time, earliest first; after the process stood still a moment later, so
// that nobody's session ends while its heartbeat waits at the door. Cost of set(): a map look-up, unless the
// deadline is new or comes earlier than before. Left to others: what is due (machine.ts).

import type { Timer, World } from "../world.ts";

/** A timer that is later than this tells that the process stood still (a starved machine, a long collection), ms ... */
const lateMsMax = 1_000;
/** ... and those who spoke meanwhile are heard first. */
const graceMs = 500;
/** How long deadlines may keep the thread before requests have their turn, ms. */
const roundMs = 2;
/** Fewer ended deadlines are not worth making the heap anew. */
const endedMin = 64;

interface Noted {
  readonly name: string;
  readonly at: number;
}

interface Deadline {
  at: number;
  /** Where it stands in the heap: at or before `at`. */
  notedAt: number;
}

export class Deadlines {
  readonly #world: World;
  readonly #onDue: () => void;
  readonly #deadlines = new Map<string, Deadline>();
  /** A heap, the earliest first; one of each name that counts, and some that ended or came earlier. */
  #noted: Noted[] = [];
  #timer: Timer | null = null;
  #timerAt = Infinity;
  /** When due() gave the first name of this round; null: between rounds. */
  #roundAt: number | null = null;

  /** `onDue`: due() has something. */
  constructor(world: World, onDue: () => void) {
    this.#world = world;
    this.#onDue = onDue;
  }

  get size(): number {
    return this.#deadlines.size;
  }

  /** With those that count no more. */
  get noted(): number {
    return this.#noted.length;
  }

  /** null: there is none of that name. */
  set(name: string, at: number | null): void {
    if (at === null) {
      this.#deadlines.delete(name);
      return;
    }
    const known = this.#deadlines.get(name);
    if (known !== undefined && known.notedAt <= at) {
      known.at = at;
      return;
    }
    this.#deadlines.set(name, { at, notedAt: at });
    this.#push({ name, at });
    // Members choose their timeouts, up to 24 days: what has ended cannot stay until its time. A sorted list is a heap.
    if (this.#noted.length > 2 * this.#deadlines.size + endedMin)
      this.#noted = [...this.#deadlines]
        .map(([one, { notedAt }]) => ({ name: one, at: notedAt }))
        .sort((a, b) => a.at - b.at);
    if (at < this.#timerAt) this.#wait();
  }

  /** Takes out one name whose time has come; null: there is none, or this round is long enough and `onDue` follows. */
  due(): string | null {
    const now = this.#world.monotonic();
    this.#roundAt ??= now;
    for (let first = this.#noted.at(0); first !== undefined; first = this.#noted.at(0)) {
      if (first.at > now || now - this.#roundAt > roundMs) break;
      this.#pop();
      const { name } = first;
      const deadline = this.#deadlines.get(name);
      if (deadline?.notedAt !== first.at) continue;
      if (deadline.at <= now) {
        this.#deadlines.delete(name);
        return name;
      }
      deadline.notedAt = deadline.at;
      this.#push({ name, at: deadline.at });
    }
    this.#roundAt = null;
    this.#wait();
    return null;
  }

  clear(): void {
    this.#deadlines.clear();
    this.#noted = [];
    this.#roundAt = null;
    this.#wait();
  }

  /** Until the earliest. */
  #wait(): void {
    this.#timer?.cancel();
    const first = this.#noted.at(0);
    const now = this.#world.monotonic();
    this.#timerAt = Math.max(now, first?.at ?? Infinity);
    this.#timer =
      first === undefined ? null : this.#world.setTimer(this.#timerAt - now, () => this.#ring());
  }

  #ring(): void {
    const isLate = this.#world.monotonic() - this.#timerAt > lateMsMax;
    if (isLate) this.#timer = this.#world.setTimer(graceMs, this.#onDue);
    else this.#onDue();
  }

  #push(noted: Noted): void {
    const heap = this.#noted;
    let at = heap.push(noted) - 1;
    for (let up = (at - 1) >> 1; at > 0 && heap[up].at > noted.at; up = (at - 1) >> 1) {
      heap[at] = heap[up];
      at = up;
    }
    heap[at] = noted;
  }

  #pop(): void {
    const heap = this.#noted;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      let down = 2 * at + 1;
      if (down >= heap.length) break;
      if (down + 1 < heap.length && heap[down + 1].at < heap[down].at) down += 1;
      if (heap[down].at >= last.at) break;
      heap[at] = heap[down];
      at = down;
    }
    heap[at] = last;
  }
}
