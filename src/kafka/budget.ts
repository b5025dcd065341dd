// How much work one connection may do in one turn of the event loop, counted in steps of a few microseconds.
//
//   read the request -> handler -> write the answer     each spends steps; when they are used up it waits for the next turn
//
// Promise: other connections are served while a long request is answered, or many that were sent at once. Work is counted,
// not timed, so a test can check it (test/kafka/budget.test.ts). Left to others: the order of writes (dispatcher.ts).

import type { World } from "../world.ts";

/** Looking at one element of a list is one step ... */
export const stepsPerTurn = 1_024;
/** ... and a call of the broker, for one topic, partition or group, is this many. */
export const stepsPerCall = 8;
/** Of one list. Without a bound, thousands that wait for one flush or election would all go on in the same turn. */
const callsUnderWayMax = 128;

/** Between two turns of an offender (../node/offenders.ts). Else each of a short write's five turns waits for one of them. */
const offendersRestMs = 40;

/** Of one connection. */
export function budgetOf(world: Pick<World, "defer" | "setTimer">, isOffender: () => boolean) {
  return new Budget({
    defer: (work) =>
      isOffender() ? void world.setTimer(offendersRestMs, work) : world.defer(work),
  });
}

export class Budget {
  readonly #world: Pick<World, "defer">;
  #spent = 0;
  #left = stepsPerTurn;
  #isInLine = false;
  /** In the order in which they came. */
  readonly #waiting: { readonly steps: number; readonly go: () => void }[] = [];

  constructor(world: Pick<World, "defer">) {
    this.#world = world;
  }

  /** Work waits for the next turn. */
  get isUsedUp(): boolean {
    return this.#waiting.length > 0 || this.#isInLine;
  }

  /** The steps since the last call. */
  takeSpent(): number {
    const steps = this.#spent;
    this.#spent = 0;
    return steps;
  }

  /** Work waits for its turn in another line. One at a time. */
  inLine<T>(turn: Promise<T>): Promise<T> {
    this.#isInLine = true;
    return turn.finally(() => (this.#isInLine = false));
  }

  /** Settles when so much may be done; undefined: at once. More than `stepsPerTurn` gets a turn of its own. */
  spend(wanted: number): Promise<void> | undefined {
    const steps = Math.min(wanted, stepsPerTurn);
    this.#spent += steps;
    if (this.#waiting.length === 0 && steps <= this.#left) return void (this.#left -= steps);
    if (this.#waiting.length === 0) this.#world.defer(() => this.#refill());
    return new Promise((go) => void this.#waiting.push({ steps, go }));
  }

  /** As items.map(convert), one step each and one for the list. */
  map<T, R>(items: readonly T[], convert: (item: T, at: number) => R): R[] | Promise<R[]> {
    if (this.#waiting.length > 0 || items.length >= this.#left)
      return this.#mapInTurns(items, convert);
    this.#left -= items.length + 1;
    this.#spent += items.length + 1;
    return items.map(convert);
  }

  /** As Promise.all(items.map(answer)), a call each and `moreSteps` beside it. */
  async each<T, R>(
    items: readonly T[],
    answer: (item: T) => Promise<R>,
    moreSteps?: (item: T) => number,
  ): Promise<R[]> {
    const results: R[] = [];
    const underWay: Promise<R>[] = [];
    for (const item of items) {
      if (underWay.length === callsUnderWayMax) results.push(await underWay.shift()!);
      await this.spend(stepsPerCall + Math.max(0, moreSteps?.(item) ?? 0));
      const answered = answer(item);
      // It is thrown in its turn; until then the runtime must not take it for unhandled.
      answered.catch(() => undefined);
      underWay.push(answered);
    }
    return results.concat(await Promise.all(underWay));
  }

  /** Runs work that pauses by itself, a turn between two pauses; its result at once when it has none. */
  run<R>(work: Generator<void, R>): R | Promise<R> {
    const first = work.next();
    return first.done === true ? first.value : this.#runRest(work);
  }

  async #mapInTurns<T, R>(items: readonly T[], convert: (item: T, at: number) => R): Promise<R[]> {
    const results: R[] = [];
    await this.spend(1);
    for (let at = 0; at < items.length; at += 1) {
      const pause = this.spend(1);
      if (pause !== undefined) await pause;
      results.push(convert(items[at], at));
    }
    return results;
  }

  async #runRest<R>(work: Generator<void, R>): Promise<R> {
    for (;;) {
      this.#left = 0;
      await this.spend(stepsPerTurn);
      const next = work.next();
      if (next.done === true) return next.value;
    }
  }

  #refill(): void {
    this.#left = stepsPerTurn;
    while (this.#waiting.length > 0 && this.#waiting[0].steps <= this.#left) {
      const { steps, go } = this.#waiting.shift()!;
      this.#left -= steps;
      go();
    }
    if (this.#waiting.length > 0) this.#world.defer(() => this.#refill());
  }
}
