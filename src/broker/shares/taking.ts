// Reads one partition for one request, and leases what the share partition gives of it.
//
// Promise: markers, aborted records and what the log has no more are passed over, never leased; a call does a bounded amount
// of reading; what was leased before a read failed or stalled is handed out. Left to others:
// which records (src/shares/acquisition.ts).

import { lengthOf } from "../../bytes/join.ts";
import { murmur2 } from "../../bytes/murmur2.ts";
import { granted, refusalOf, type Refusal } from "../../errors.ts";
import { AbortedTransactions } from "../../partition/aborted-transactions.ts";
import type { LargeBatches } from "../../partition/large-batches.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../../records/batch-layout.ts";
import { isControlAt } from "../../records/control-batch.ts";
import { plainBatch } from "../../records/plain-batch.ts";
import { openRecords, type RecordCursor } from "../../records/record-iterator.ts";
import { Acquisition } from "../../shares/acquisition.ts";
import type { SharePartition } from "../../shares/share-partition.ts";
import { nextTurn, type Timer, type World } from "../../world.ts";
import type { PartitionLog } from "../partition-log.ts";
import { acquireMs, patience, type Demand, type Taken } from "./share-calls.ts";

/** Reads of one call: a long run of aborted records holds up nobody for long. */
const readsMax = 16;
/** What is read at once: a guess at what the records weigh, within these bounds. */
const readBytes = { min: 32 * 1024, perRecord: 1024, max: 1024 * 1024 };

/** More is copied by one call at a time, each in a turn of the event loop of its own: one write may wake every group, and
 *  side by side they would all have their megabytes at once. */
const turnBytesMin = 256 * 1024;
/** A call that waits for a slow disk or for cold storage holds up the next one so long, ms. It keeps its megabytes meanwhile, so
 *  the time doubles with each one that is overdue. */
const turnMs = { min: 100, max: 3_200 };
const turnLines = new WeakMap<World, { last: Promise<void> | null; overdue: number }>();

export interface TakingParts {
  readonly world: World;
  readonly large: LargeBatches;
  readonly log: PartitionLog;
  /** null: all that has happened to the share partition is committed. */
  readonly save: () => Promise<Refusal | null>;
}

export class Taking {
  readonly #parts: TakingParts;
  readonly #demand: Demand;
  readonly #partition: SharePartition;
  readonly #batches: Uint8Array[] = [];
  readonly #late = Promise.withResolvers<null>();
  #timer: Timer | null = null;
  #walk: Acquisition;
  #bytes = 0;
  #isCutShort = false;
  /** null: it has no turn. */
  #endTurn: (() => void) | null = null;

  constructor(parts: TakingParts, partition: SharePartition, demand: Demand) {
    this.#parts = parts;
    this.#demand = demand;
    this.#partition = partition;
    const { size } = partition.slots;
    partition.pass(partition.startOffset, parts.log.bounds().logStartOffset);
    this.#walk = new Acquisition(partition, demand);
    this.#walk.hasFreedKeys = demand.order !== "none" && partition.slots.size < size;
  }

  /** Never rejects. */
  async run(): Promise<Taken | Refusal> {
    const refusal = await Promise.race([this.#readAll(), this.#late.promise]);
    this.#timer?.cancel();
    this.#walk.end();
    const { acquired } = this.#walk;
    return refusal ?? { ok: true, batches: this.#batches, acquired, isCutShort: this.#isCutShort };
  }

  async #readAll(): Promise<Refusal | null> {
    try {
      let reads = 0;
      while (reads < readsMax && ((await this.#readOn()) || (await this.#beginsAnew()))) reads += 1;
      this.#isCutShort = reads === readsMax;
    } catch (thrown) {
      if (this.#walk.count === 0) return refusalOf(thrown);
    } finally {
      this.#endTurn?.();
    }
    return null;
  }

  /** Before a wait: the leases given so far run meanwhile, and one that runs out counts as a delivery. */
  #limitWait(): void {
    if (this.#walk.count === 0) return;
    const ms = Math.min(this.#demand.leaseMs, acquireMs) * patience;
    this.#timer ??= this.#parts.world.setTimer(ms, () => this.#late.resolve(null));
  }

  /** Else a request that does not wait would hear that there is nothing, though no worker holds anything. */
  async #beginsAnew(): Promise<boolean> {
    if (this.#walk.count > 0 || !this.#walk.hasFreedKeys) return false;
    if ((await this.#parts.save()) !== null) return false;
    this.#walk = new Acquisition(this.#partition, this.#demand);
    return true;
  }

  get #isFull(): boolean {
    const { maxRecords, maxBytes } = this.#demand;
    return this.#walk.count >= maxRecords || this.#bytes >= maxBytes || this.#walk.isOver;
  }

  /** False: there is no more to be had. */
  async #readOn(): Promise<boolean> {
    const { log } = this.#parts;
    const { isolation, maxRecords } = this.#demand;
    const offset = this.#isFull ? null : this.#walk.next();
    if (offset === null || offset >= log.bounds().highWatermark) return false;
    const guess = Math.max(readBytes.min, maxRecords * readBytes.perRecord);
    this.#limitWait();
    const read = await log.fetch({ offset, isolation, maxBytes: Math.min(guess, readBytes.max) });
    if (!read.ok && read.code === "offset_out_of_range" && offset < log.bounds().logStartOffset) {
      this.#walk.pass(log.bounds().logStartOffset);
      return true;
    }
    const fetched = granted(read);
    const { batches, aborted } = fetched;
    const bytes = lengthOf(batches);
    if (this.#endTurn === null && this.#bytes + bytes > turnBytesMin) {
      // From the disk each caller has a copy of its own. No await: this function would keep it alive.
      fetched.release();
      return this.#readInTurn();
    }
    try {
      if (bytes > turnBytesMin) await nextTurn(this.#parts.world);
      await this.#offerAll(batches, new AbortedTransactions(aborted), offset);
    } finally {
      fetched.release();
    }
    return batches.length > 0;
  }

  async #readInTurn(): Promise<boolean> {
    this.#endTurn = await ownTurn(this.#parts.world);
    return await this.#readOn();
  }

  async #offerAll(batches: readonly Uint8Array[], aborted: AbortedTransactions, from: number) {
    for (const batch of batches) {
      if (this.#isFull) return;
      if (isControlAt(batch, 0) || recordCountAt(batch, 0) === 0 || aborted.of(batch) !== null)
        this.#walk.pass(nextOffsetAt(batch, 0));
      else if (this.#demand.form !== "records") this.#offerOffsets(batch, from);
      else {
        this.#limitWait();
        const [part] = granted(await this.#parts.large.plain([batch], from));
        this.#offerRecords(part);
        // Only a part of it was unpacked: the next read goes on there.
        if (nextOffsetAt(part, 0) < nextOffsetAt(batch, 0)) return;
      }
    }
  }

  /** Nobody looks into the batch: a client says so where an offset has no record. */
  #offerOffsets(batch: Uint8Array, from: number): void {
    const walk = this.#walk;
    const now = this.#parts.world.monotonic();
    const [before, end] = [walk.count, nextOffsetAt(batch, 0)];
    const isWhole = this.#demand.form === "whole batches";
    for (let offset = Math.max(from, baseOffsetAt(batch, 0)); offset < end; offset += 1) {
      if (isWhole ? walk.isOver : this.#isFull) break;
      walk.offer(offset, undefined, now);
    }
    if (walk.count === before) return;
    this.#batches.push(new Uint8Array(batch));
    this.#bytes += batch.length;
  }

  #offerRecords(batch: Uint8Array): void {
    const now = this.#parts.world.monotonic();
    const record = recordsIn(batch);
    const leased: Uint8Array[] = [];
    let lastOffsetDelta = 0;
    while (!this.#isFull && record.next()) {
      const key = this.#demand.order === "key" ? record.key && murmur2(record.key) : undefined;
      if (!this.#walk.offer(record.offset, key, now)) continue;
      this.#bytes += leased[leased.push(record.encoded) - 1].length;
      lastOffsetDelta = record.offsetDelta;
    }
    if (!this.#isFull) this.#walk.pass(nextOffsetAt(batch, 0));
    const of = { lastOffsetDelta, recordCount: leased.length };
    if (leased.length > 0) this.#batches.push(plainBatch(batch, leased, of));
  }
}

/** Resolves with what ends the turn. */
async function ownTurn(world: World): Promise<() => void> {
  const line = turnLines.get(world) ?? { last: null, overdue: 0 };
  turnLines.set(world, line);
  const before = line.last;
  const over = Promise.withResolvers<void>();
  line.last = over.promise;
  await before;
  await nextTurn(world);
  let isOverdue = false;
  const timer = world.setTimer(Math.min(turnMs.min * 2 ** line.overdue, turnMs.max), () => {
    isOverdue = true;
    line.overdue += 1;
    over.resolve();
  });
  return () => {
    timer.cancel();
    if (isOverdue) line.overdue -= 1;
    over.resolve();
  };
}

/** Throws for a batch that is damaged. */
export function recordsIn(batch: Uint8Array): RecordCursor {
  return granted(openRecords(batch, 0));
}
