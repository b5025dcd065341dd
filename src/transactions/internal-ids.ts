// Transactional ids that nodes make up for atomic commits: one for each idempotency key, and a few for commits without one.
//
// There may be thousands of new ones a second. So the oldest make room, none counts against the ids of clients, and they
// share producer ids, each of which a partition remembers for a day.
// Promise: a producer id is in one open transaction at a time, and its epochs and serials only rise. This is a leader's memory:
// the next leader begins with new producer ids.

import type { TransactionState } from "./transaction-record.ts";

export const internalPrefix = "__rivulet/";

export const isInternalId = (id: string): boolean => id.startsWith(internalPrefix);

export type IdleProducer = Pick<TransactionState, "producerId" | "producerEpoch" | "serial">;

export class InternalIds {
  /** Producers whose last transaction has all its markers. */
  readonly idle: IdleProducer[] = [];
  /** Ids without an open transaction, the oldest first. Long receipts weigh as much as several ids. */
  readonly #weights = new Map<string, number>();
  #weight = 0;

  /** The id's transaction is over. */
  add(id: string, { receipts }: TransactionState): void {
    this.delete(id);
    const weight = 1 + Math.floor(receipts.length / 512);
    this.#weights.set(id, weight);
    this.#weight += weight;
  }

  delete(id: string): void {
    this.#weight -= this.#weights.get(id) ?? 0;
    this.#weights.delete(id);
  }

  /** Deletes the oldest until the rest weighs `weightMax`, and returns them. */
  evict(weightMax: number): readonly string[] {
    const evicted: string[] = [];
    for (const id of this.#weights.keys()) {
      if (this.#weight <= weightMax) break;
      this.delete(id);
      evicted.push(id);
    }
    return evicted;
  }
}
