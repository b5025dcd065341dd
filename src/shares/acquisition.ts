// One request's walk through a share partition: where to read next, and which of the records there it gets.
//
//   next() --> read the log from there --> offer() each record, pass() what holds none --> next() ...
//
// Promise: pure; offsets only rise. One walk at a time for each share partition: leases may end meanwhile, which at worst
// keeps a record back until the next walk. Left to others: reading.

import { comesAlone, type SharePartition, type Slot, type Terms } from "./share-partition.ts";

/** "key": no record is leased while an earlier one of its key is not done; those without a key have no order. "partition":
 *  one caller at a time has the partition's oldest records that are not done, in order. All of a group should ask alike. */
export type LeaseOrder = "none" | "key" | "partition";

export interface Wish extends Terms {
  readonly order: LeaseOrder;
  /** Records of the share partition that may be begun and not done. */
  readonly slotsMax: number;
}

export interface AcquiredRecords {
  readonly firstOffset: number;
  lastOffset: number;
  readonly deliveryCount: number;
}

export class Acquisition {
  /** In order. */
  readonly acquired: AcquiredRecords[] = [];
  /** Of their offsets. */
  count = 0;
  /** It has ended records that were not done: those of their keys that it kept back may go in another walk, once that is saved. */
  hasFreedKeys = false;
  readonly #partition: SharePartition;
  readonly #wish: Wish;
  /** For each key the first offset that is not done; -1: one is done, but not saved. */
  readonly #firsts = new Map<number, number>();
  /** All before it was looked at; Infinity: this walk is over. */
  #cursor = 0;

  constructor(partition: SharePartition, wish: Wish) {
    this.#partition = partition;
    this.#wish = wish;
    if (wish.order === "none") return;
    for (const key of partition.unsavedKeys) {
      if (wish.order === "key") this.#isFirst(key, -1);
      else this.#cursor = Infinity;
    }
    for (const [offset, { state, key }] of partition.slots) {
      if (state === "archiving") continue;
      if (wish.order === "key") this.#isFirst(key, offset);
      else if (state !== "available") this.#cursor = Infinity;
    }
  }

  get isOver(): boolean {
    return this.#cursor === Infinity;
  }

  /** Whatever is offered or passed from now on changes nothing. */
  end(): void {
    this.#cursor = Infinity;
  }

  /** The next offset that is worth reading; null: none is. */
  next(): number | null {
    const { slots, available, end } = this.#partition;
    if (this.isOver) return null;
    if (available > 0 && this.#cursor < end)
      for (const [offset, slot] of slots)
        if (offset >= this.#cursor && this.#mayHave(offset, slot)) return (this.#cursor = offset);
    return slots.size < this.#wish.slotsMax ? (this.#cursor = end) : null;
  }

  /** The log has nothing to deliver between the last offset that was named and `end`. */
  pass(end: number): void {
    const { size } = this.#partition.slots;
    this.#partition.pass(this.#cursor, end);
    if (this.#partition.slots.size < size) this.#freed();
    this.#cursor = Math.max(this.#cursor, end);
  }

  /** The log's next record; `key` as in Slot. True: it is leased. */
  offer(offset: number, key: Slot["key"], now: number): boolean {
    const partition = this.#partition;
    if (offset < this.#cursor) return false;
    this.pass(offset);
    const isNew = offset >= partition.end;
    if (isNew && partition.slots.size >= this.#wish.slotsMax) {
      this.#cursor = Infinity;
      return false;
    }
    this.#cursor = offset + 1;
    const slot = isNew ? partition.add(offset) : partition.slots.get(offset);
    if (slot?.state !== "available") return false;
    if (key !== undefined) slot.key = key;
    if (!this.#mayHave(offset, slot)) return false;
    if (comesAlone(slot, this.#wish)) {
      this.#cursor = Infinity;
      if (this.count > 0) return false;
    }
    const isLeased = partition.acquire(offset, this.#wish, now);
    if (isLeased) this.#note(offset, slot.count);
    else this.#freed();
    return isLeased;
  }

  #freed(): void {
    this.hasFreedKeys = this.#wish.order === "key";
  }

  #mayHave(offset: number, { state, key }: Slot): boolean {
    return state === "available" && (this.#wish.order !== "key" || this.#isFirst(key, offset));
  }

  #isFirst(key: Slot["key"], offset: number): boolean {
    if (typeof key !== "number") return true;
    const first = Math.min(offset, this.#firsts.get(key) ?? offset);
    this.#firsts.set(key, first);
    return first === offset;
  }

  #note(offset: number, deliveryCount: number): void {
    this.count += 1;
    const last = this.acquired.at(-1);
    if (last?.lastOffset === offset - 1 && last.deliveryCount === deliveryCount)
      last.lastOffset = offset;
    else this.acquired.push({ firstOffset: offset, lastOffset: offset, deliveryCount });
  }
}
