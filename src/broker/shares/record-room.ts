// How many records under way the share partitions that one node leads may have.
//
// Each takes memory here, and at the group's coordinator once those around it are done. Where either is short, a share partition
// begins new records only while it has few. Promise: what is under way is settled as ever, and no queue is closed.

import type { Wish } from "../../shares/acquisition.ts";
import type { SharePartition } from "../../shares/share-partition.ts";
import type { Crowding } from "../../shares/state-machine.ts";

/** Of one share partition while room is short. */
const fewRecords = 16;
/** Of coordinator.state.max.bytes for each record: half a million by default, which take some 100 MB. */
const recordBytes = 128;

export class RecordRoom {
  readonly #recordsMax: number;
  /** Of those that are open: their records at the last count, and their coordinator's last word. */
  readonly #known = new Map<SharePartition, { records: number; isCrowded: boolean }>();
  #records = 0;

  constructor(stateBytesMax: number) {
    this.#recordsMax = stateBytesMax / recordBytes;
  }

  /** Records for which there is no room. */
  get excess(): number {
    return Math.max(0, this.#records - this.#recordsMax);
  }

  enter(partition: SharePartition, { isCrowded = false }: Crowding): void {
    this.#known.set(partition, { records: 0, isCrowded });
    this.count(partition);
  }

  count(partition: SharePartition): void {
    const known = this.#known.get(partition);
    if (known === undefined) return;
    this.#records += partition.slots.size - known.records;
    known.records = partition.slots.size;
  }

  hear(partition: SharePartition, { isCrowded = false }: Crowding): void {
    const known = this.#known.get(partition);
    if (known !== undefined) known.isCrowded = isCrowded;
    this.count(partition);
  }

  leave(partition: SharePartition): void {
    this.#records -= this.#known.get(partition)?.records ?? 0;
    this.#known.delete(partition);
  }

  slotsFor(partition: SharePartition, { slotsMax }: Pick<Wish, "slotsMax">): number {
    this.count(partition);
    const isShort = this.#records >= this.#recordsMax || this.#known.get(partition)?.isCrowded;
    return isShort ? Math.min(slotsMax, fewRecords) : slotsMax;
  }

  /** Cost: a walk over those that are open. */
  warnings(): readonly string[] {
    if (this.#records < this.#recordsMax && !this.#known.values().some((one) => one.isCrowded))
      return [];
    return [
      `Queues lack room, so a partition has ${fewRecords} records under way at most: delete groups that nobody uses, or raise coordinator.state.max.bytes`,
    ];
  }
}
