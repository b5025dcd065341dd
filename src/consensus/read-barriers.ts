// Who waits until everything that was committed before is applied here (ReadIndex, thesis 6.4).
//
//   ask() ... ask() --(end of turn)--> one request --> index --> applied --> told
//                                       | no answer within retryMs: asked again; the first answer counts
//
// Promise: a barrier is answered by a request that was made after it was asked, never by an earlier one; all that were
// asked in one turn share a request; each ends with its time. Left to others: the answer itself (raft/reads.ts).

import { refuse, type Done, type Refusal } from "../errors.ts";
import type { Timer, World } from "../world.ts";

/** A question or its answer was lost, or there was no leader to ask: it is asked again after this time. */
const retryMs = 200;

interface Barrier {
  readonly resolve: (outcome: Done) => void;
  readonly timer: Timer;
}

interface Asked {
  readonly request: number;
  readonly barriers: Set<Barrier>;
  /** Known once it was answered. */
  index: number | null;
}

export class ReadBarriers {
  readonly #world: World;
  readonly #logId: string;
  /** The replica shall call ask() in its next turn. */
  readonly #wanted: () => void;
  readonly #asking = new Set<Barrier>();
  /** Oldest first; the oldest has a barrier. */
  #asked: Asked[] = [];
  /** An answer is overdue. */
  #asksAgain = false;
  /** A timer runs. */
  #retries = false;

  constructor(world: World, logId: string, wanted: () => void) {
    this.#world = world;
    this.#logId = logId;
    this.#wanted = wanted;
  }

  get any(): boolean {
    return this.#asking.size > 0 || this.#asked.length > 0;
  }

  wait(timeoutMs: number): Promise<Done> {
    return new Promise((resolve) => {
      const timer = this.#world.setTimer(timeoutMs, () => this.#expire(barrier, timeoutMs));
      const barrier = { resolve, timer };
      this.#asking.add(barrier);
      this.#wanted();
    });
  }

  /** Makes one request for all that wait for one. `request` returns null when nobody can be asked now: no leader is
   *  known, or no configuration (the core takes no answer of a node that it does not know). */
  ask(request: () => number | null): void {
    const again = this.#asksAgain && this.#unanswered;
    this.#asksAgain = false;
    if (this.#asking.size === 0 && !again) return;
    const made = request();
    this.#retryLater();
    if (made === null) return;
    this.#asked.push({ request: made, barriers: new Set(this.#asking), index: null });
    this.#asking.clear();
  }

  /** The answer serves all who asked before that request was made. */
  answered(request: number, index: number): void {
    const at = this.#asked.findLastIndex((asked) => asked.request === request);
    for (const asked of this.#asked.slice(0, at + 1)) asked.index ??= index;
  }

  /** Everything up to `index` is applied. */
  applied(index: number): void {
    if (this.#asked.length === 0) return;
    const done = this.#asked.filter((asked) => asked.index !== null && asked.index <= index);
    if (done.length === 0) return;
    this.#asked = this.#asked.filter((asked) => !done.includes(asked));
    this.#dropUnwanted();
    for (const { barriers } of done) for (const barrier of barriers) settle(barrier, { ok: true });
  }

  failed(refusal: Refusal): void {
    const all = [...this.#asking, ...this.#asked.flatMap(({ barriers }) => [...barriers])];
    this.#asking.clear();
    this.#asked = [];
    for (const barrier of all) settle(barrier, refusal);
  }

  #expire(barrier: Barrier, timeoutMs: number): void {
    this.#asking.delete(barrier);
    for (const { barriers } of this.#asked) barriers.delete(barrier);
    this.#dropUnwanted();
    const detail = `Cannot read ${this.#logId}: no leader confirmed within ${Math.round(timeoutMs)} ms what is committed`;
    settle(barrier, refuse("request_timed_out", detail));
  }

  get #unanswered(): boolean {
    return this.#asked.at(-1)?.index === null;
  }

  #dropUnwanted(): void {
    while (this.#asked[0]?.barriers.size === 0) this.#asked.shift();
  }

  /** Earlier requests stay open: between regions every answer takes longer than this. */
  #retryLater(): void {
    if (this.#retries) return;
    this.#retries = true;
    this.#world.setTimer(retryMs, () => {
      this.#retries = false;
      this.#asksAgain = this.#unanswered;
      if (this.#asking.size > 0 || this.#asksAgain) this.#wanted();
    });
  }
}

function settle({ resolve, timer }: Barrier, outcome: Done): void {
  timer.cancel();
  resolve(outcome);
}
