// Whether a node has room for one more producer: each partition has a few of its own, and all share the rest.
//
// Why: a batch of 68 bytes with a fresh producer id keeps 280 bytes of heap, five of them 620, for a day (the problem of KIP-936).
//
// A full node has a spare: as many again, spread over a day. Else one minute's flood would keep new producers out for that day.
// A caller leaves as much of it as it has taken within the hour (Choudhury and Hahne's dynamic threshold), so a flood leaves half.
//
// Promise: only a leader asks, before it proposes, so no state depends on it and nobody is forgotten for it. What the node
// follows counts too. Left to others: forgetting (producers.ts), who asks (appender.ts).

import { refuse } from "../errors.ts";
import { limits } from "../limits.ts";
import type { PartitionState } from "./partition-state.ts";
import { producerAgeMsMax } from "./producers.ts";

/** So many take about as much as an open partition does anyway. */
export const ownProducers = 100;
/** A count walks all partitions, which a flood of requests must not cause each time. */
const recountMs = 1_000;
/** The spare of so long may be used at once. */
const spareMsMax = 3_600_000;

export const noRoomForProducer = refuse(
  "overloaded",
  "Cannot append: this node has no room for a new producer of the partition, for each is remembered for a day. Reuse producers, or raise producer.ids.max",
  { retryAfterMs: recountMs },
);

export interface ProducerCount extends Pick<PartitionState, "time"> {
  readonly producers: { readonly size: number };
}

export class ProducerRoom {
  readonly #sharedMax: number;
  readonly #states: () => Iterable<ProducerCount>;
  /** What was counted, and all that was admitted since. */
  #shared = 0;
  #countedAt = -Infinity;
  /** Entry time up to which the spare is used. */
  #spentUntil = Infinity;
  /** Places of the spare by caller, in the hour `#takenIn`. */
  readonly #taken = new Map<string, number>();
  #takenIn = 0;

  constructor(sharedMax: number, states: () => Iterable<ProducerCount>) {
    this.#sharedMax = sharedMax;
    this.#states = states;
  }

  /** Whether the partition may take a producer that it does not know, at this entry time; then that is counted. */
  admits(state: ProducerCount, time: number, caller = ""): boolean {
    const count = countOf(state, time);
    // A full partition forgets one for it.
    if (count < ownProducers || count >= limits.producersPerPartitionMax) return true;
    if (Math.abs(time - this.#countedAt) >= recountMs) this.#recount(time);
    if (this.#shared >= this.#sharedMax && !this.#takesSpare(time, caller)) return false;
    this.#shared += 1;
    return true;
  }

  /** A token bucket, which is empty when the node is first full. */
  #takesSpare(time: number, caller: string): boolean {
    const hour = Math.floor(time / spareMsMax);
    if (hour !== this.#takenIn) this.#taken.clear();
    this.#takenIn = hour;
    this.#spentUntil = Math.min(time, Math.max(this.#spentUntil, time - spareMsMax));
    const placeMs = producerAgeMsMax / this.#sharedMax;
    const taken = (this.#taken.get(caller) ?? 0) + 1;
    if (this.#spentUntil + taken * placeMs > time) return false;
    this.#spentUntil += placeMs;
    this.#taken.set(caller, taken);
    return true;
  }

  #recount(time: number): void {
    this.#countedAt = time;
    this.#shared = 0;
    for (const state of this.#states())
      this.#shared += Math.max(0, countOf(state, time) - ownProducers);
  }
}

/** Only an entry makes a state forget. If the expired ones of a silent partition counted, the node would stay full for ever. */
function countOf(state: ProducerCount, time: number): number {
  return state.time + producerAgeMsMax > time ? state.producers.size : 0;
}
