// Addresses whose sockets are read by the clock (src/sockets/turn-costs.ts), because most of what they send would not be kept.
//
//   crowding    its bytes do not fit into what is held for callers, or a large body of it was refused within the last second
//   offender    src/node/offenders.ts
//
// Promise: nobody who is merely crowding waits behind offenders, and no new connection waits behind uploads: its address may be
// a proxy's.

import type { Crowd } from "../../src/sockets/crowd.ts";
import { isCollecting } from "../../src/sockets/duty-cycle.ts";
import { costsMax, crowdingMs } from "../../src/sockets/turn-costs.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { isOffender, isVeryShort, type World } from "../../src/world.ts";

const refusedMs = 1_000;
const bodyBytesMin = 1_048_576;
const addressesMax = 1_024;

/** A socket's first read, or a large one. */
type Read = "first" | "large";

export class SlowedSenders {
  readonly #world: World;
  readonly #held: Crowd;
  readonly #refusedUntil = new Map<string, number>();
  readonly #ofCrowding: Readonly<Record<Read, TurnBudget>>;
  readonly #ofOffenders: Readonly<Record<Read, TurnBudget>>;

  /** `held`: bytes that wait for callers. */
  constructor(world: World, held: Crowd) {
    this.#world = world;
    this.#held = held;
    const byClock = (timesSlowerWhenShort: number): TurnBudget => {
      const later = (work: () => void): void => {
        const ms = crowdingMs * (isVeryShort(world) ? timesSlowerWhenShort : 1);
        world.setTimer(ms, () => (isCollecting(world) ? later(work) : work()));
      };
      return new TurnBudget(later, costsMax.crowding);
    };
    this.#ofCrowding = { first: byClock(2), large: byClock(2) };
    this.#ofOffenders = { first: byClock(2), large: byClock(8) };
  }

  /** A request of this address, with a body of so many bytes, was answered with 503 or cut off. */
  refused(address: string, bodyBytes: number): void {
    if (bodyBytes < bodyBytesMin) return;
    if (this.#refusedUntil.size >= addressesMax) this.#refusedUntil.clear();
    this.#refusedUntil.set(address, this.#world.monotonic() + refusedMs);
  }

  /** What pays for the read; null: the address is not slowed. */
  budgetOf(address: string, read: Read): TurnBudget | null {
    if (isOffender(this.#world, address)) return this.#ofOffenders[read];
    const wasRefused = (this.#refusedUntil.get(address) ?? -Infinity) > this.#world.monotonic();
    return wasRefused || this.#held.isCrowding(address) ? this.#ofCrowding[read] : null;
  }
}
