// Long work of offenders (node/offenders.ts) gets a small part of the thread's time, and nobody else waits for its rests.
//
//   offenders   |work|            rest            |work|            rest
//   all others        | | |   | |  |step|  |  | |      |  | |step|   |
//
// Why: crowds took two thirds of the thread however they were queued. Their garbage made two full collections a second, which
// were the p99 of everybody else.
//
// Promise: a turn of the event loop with such work is followed by a rest of `restFactor` times its length, and of `restMsMax` at
// most: on a busy node too it goes on. Left to others: who goes first, and how much is done in one turn.

import { TurnBudget } from "../turn-budget.ts";
import { isOffender, shortageOf, type World } from "../world.ts";
import { costsMax, crowdingMs } from "./turn-costs.ts";

const restFactor = 20;
/** Shorter rests are put together. A turn may have had a collection in it. */
const [restMsMin, restMsMax] = [2, 400];
const lateMsMax = 5;

/** Whoever makes much garbage should wait for the collector. Never for more than a moment (node/memory-watch.ts). */
export const isCollecting = (world: World): boolean => shortageOf(world) > 4;

export class DutyCycle {
  readonly #world: World;
  readonly #defer: (work: () => void) => void;
  readonly #waiting = new Set<() => void>();
  /** Work or a rest is under way. */
  #isRunning = false;
  /** To be added to the next rest. */
  #owedMs = 0;

  /** `defer` calls back in a later turn in which long work may be done (edge/http/precedence.ts). */
  constructor(world: World, defer = (work: () => void): void => world.defer(work)) {
    this.#world = world;
    this.#defer = defer;
  }

  /** As world.defer(), behind the rest. Work that waits already is called once. */
  readonly defer = (work: () => void): void => {
    this.#waiting.add(work);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#defer(this.#go);
  };

  readonly #go = (): void => {
    const [work] = this.#waiting;
    this.#isRunning = work !== undefined;
    if (work === undefined) return;
    if (isCollecting(this.#world)) return void this.#world.setTimer(crowdingMs, this.#go);
    this.#waiting.delete(work);
    const beganAt = this.#world.monotonic();
    // Until the next turn's end, so that it counts what the sockets bring that the work has resumed.
    this.#world.defer(() => this.#rest(this.#world.monotonic() - beganAt));
    work();
  };

  #rest(tookMs: number): void {
    this.#owedMs += tookMs * restFactor;
    if (this.#owedMs < restMsMin) return this.#go();
    const restMs = Math.min(this.#owedMs, restMsMax);
    const dueAt = this.#world.monotonic() + restMs;
    this.#world.setTimer(restMs, () => {
      // A rest that ends late was held up by a collection, most likely of this work's garbage.
      const lateMs = this.#world.monotonic() - dueAt;
      this.#owedMs = lateMs > lateMsMax ? lateMs * restFactor : 0;
      this.#defer(this.#go);
    });
  }
}

/** What pays for an address's sockets at one port in place of the port's own budgets; null: it is no offender. Renewed by the
 *  clock too: to read a socket takes little time, and makes much garbage. */
export type OffendersBudget = (address: string) => TurnBudget | null;

export function offendersBudget(world: World): OffendersBudget {
  const { defer } = new DutyCycle(world);
  const budget = new TurnBudget(
    (work) => world.setTimer(crowdingMs, () => defer(work)),
    costsMax.dear,
  );
  return (address) => (isOffender(world, address) ? budget : null);
}
