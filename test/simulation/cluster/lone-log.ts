// A partition that has one replica, beside the others in its node's journal. Nobody can mend or replace it, so its damage
// stays: through restarts, seals, merges and rounds of retention.
//
// Promise: what was acknowledged is read, or refused as damaged; retention by age drops no record that is young, none that a
// reader has found damaged, and nothing behind either. Left to others: when a bit flips (nemesis.ts), that only flipped entries
// count as damaged, and that the files beside them are merged (node-disk.ts).

import type { SlabPool } from "../../../src/bytes/slab.ts";
import {
  createPartition,
  openPartition,
  type Partition,
} from "../../../src/partition/partition.ts";
import { batchOf, recordsIn } from "../../partition/batches.ts";
import type { Stream } from "../../world/random.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";
import { Violation } from "./violation.ts";

export const loneLogId = "lone/0";

const restMsMax = 40;
/** Timestamps are the producers', and need not ascend. */
const disorderMsMax = 500;
const retentionMsMax = 4_000;

export class LoneLog {
  readonly #time: VirtualTime;
  readonly #random: Stream;
  readonly #loadMs: number;
  /** Timestamps of the acknowledged records, which are their values too, by offset. */
  readonly #written = new Map<number, number>();
  /** Offsets that this process has refused to read. */
  readonly #damaged = new Set<number>();
  /** Retention or a deletion may have moved the log start up to here. */
  #startMax = 0;

  /** After `loadMs` nothing is deleted by hand: that would end the damage, and hide what it holds up. */
  constructor(time: VirtualTime, random: Stream, loadMs: number) {
    this.#loadMs = loadMs;
    this.#time = time;
    this.#random = random;
  }

  /** Its node's folder went back. */
  forget(): void {
    this.#written.clear();
  }

  /** One client of one process. `rest` waits so many ms; false: it is time to end. */
  async run(
    parts: Pick<Parameters<typeof openPartition>[0], "host" | "journal" | "slabs"> & {
      nodeId: number;
    },
    rest: (ms: number) => Promise<boolean>,
  ): Promise<void> {
    const options = { ...parts, logId: loneLogId };
    const exists = parts.host.logIds().includes(loneLogId);
    const members = { incarnation: 1, voters: [{ nodeId: parts.nodeId, incarnation: 1 }] };
    const partition = exists ? await openPartition(options) : createPartition(options, members);
    this.#damaged.clear();
    while (await rest(this.#random.below(restMsMax))) {
      const { logStartOffset: start, highWatermark: end } = partition.bounds();
      if (start > this.#startMax)
        throw new Violation(
          "log start",
          `${loneLogId} starts at ${start}, behind ${this.#startMax}`,
        );
      const [dice, offset] = [this.#random.below(100), start + this.#random.below(end - start)];
      if (dice < 50 || start === end) await this.#append(partition, parts.slabs);
      else if (dice < 96) await this.#read(partition, offset);
      else if (dice < 99) await this.#expire(partition);
      else if (this.#time.now < this.#loadMs) await this.#delete(partition, offset);
    }
  }

  async #append(partition: Partition, slabs: SlabPool): Promise<void> {
    const timestamp = Math.floor(this.#time.wall) - this.#random.below(disorderMsMax);
    const batch = batchOf({ values: [String(timestamp)], timestamp }, slabs);
    const outcome = await partition.append({ batch, acks: "all" });
    batch.release();
    if (outcome.ok) this.#written.set(outcome.baseOffset, timestamp);
  }

  async #read(partition: Partition, offset: number): Promise<void> {
    const page = await partition.fetch({ offset, maxBytes: 1 });
    if (!page.ok && page.code === "storage_damaged") this.#damaged.add(offset);
    if (!page.ok) return;
    const [found] = recordsIn(page.batches);
    page.release();
    const wanted = this.#written.get(offset);
    if (wanted !== undefined && found !== `${offset}:${wanted}`)
      throw new Violation("lost records", `${loneLogId} has ${found} for ${offset}:${wanted}`);
  }

  async #expire(partition: Partition): Promise<void> {
    const timestampMin = Math.floor(this.#time.wall) - this.#random.below(retentionMsMax);
    const stays = (offset: number): boolean =>
      this.#damaged.has(offset) || (this.#written.get(offset) ?? 0) >= timestampMin;
    const { highWatermark } = partition.bounds();
    while (this.#startMax < highWatermark && !stays(this.#startMax)) this.#startMax += 1;
    await partition.applyRetention({ timestampMin, bytesMax: null });
  }

  async #delete(partition: Partition, before: number): Promise<void> {
    this.#startMax = Math.max(this.#startMax, before);
    await partition.deleteRecords(before);
  }
}
