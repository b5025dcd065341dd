// Transactional ids that nodes make up for atomic commits: one for each idempotency key, and a few for commits without one.
//
// There may be thousands of new ones a second. So the oldest make room, none counts against the ids of clients, and they
// share producer ids, each of which a partition remembers for a day.
// Promise: a producer id is in one open transaction at a time, and its epochs and serials only rise. This is a leader's memory:
// the next leader begins with new producer ids. No committed key is evicted before limits.commitKeyAgeMsMin, or its retry would
// commit twice.

import type { MachineTypes, Moment } from "../coordinator/machine.ts";
import { limits } from "../limits.ts";
import type { TransactionState } from "./transaction-record.ts";

export const internalPrefix = "__rivulet/";

export const isInternalId = (id: string): boolean => id.startsWith(internalPrefix);

export type IdleProducer = Pick<TransactionState, "producerId" | "producerEpoch" | "serial">;

type Clocks = Pick<Moment<MachineTypes>, "time" | "now">;

export class InternalIds {
  /** Producers whose last transaction has all its markers. */
  readonly idle: IdleProducer[] = [];
  /** Ids with receipts, the oldest first. Long receipts weigh as much as several ids. */
  readonly #keys = new Map<string, { readonly weight: number; readonly keptUntil: number }>();
  #weight = 0;
  /** The other ids without an open transaction, the oldest first. */
  readonly #others = new Set<string>();

  /** The id's transaction is over. Keys age on the monotonic clock: the log's time may stand still, or leap. */
  add(id: string, { receipts, updateTime }: TransactionState, { time, now }: Clocks): void {
    this.delete(id);
    if (receipts === "") return void this.#others.add(id);
    const weight = 1 + Math.floor(receipts.length / 512);
    this.#keys.set(id, { weight, keptUntil: now - (time - updateTime) + limits.commitKeyAgeMsMin });
    this.#weight += weight;
  }

  delete(id: string): void {
    this.#weight -= this.#keys.get(id)?.weight ?? 0;
    this.#keys.delete(id);
    this.#others.delete(id);
  }

  /** From when on a new key has room; monotonic, ms. */
  roomAt(weightMax: number): number {
    let weight = this.#weight;
    let at = 0;
    for (const key of this.#keys.values()) {
      if (weight < weightMax) break;
      weight -= key.weight;
      at = key.keptUntil;
    }
    return at;
  }

  /** Deletes the oldest that may go `now`, down to `kept` of either kind, and returns them. */
  evict({ kept, now }: { readonly kept: number; readonly now: number }): readonly string[] {
    const evicted = [...this.#others.values().take(Math.max(0, this.#others.size - kept))];
    for (const id of evicted) this.delete(id);
    for (const [id, { keptUntil }] of this.#keys) {
      if (this.#weight <= kept || keptUntil > now) break;
      this.delete(id);
      evicted.push(id);
    }
    return evicted;
  }
}
