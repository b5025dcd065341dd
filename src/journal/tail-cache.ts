// The tail cache: entries of recent flushes stay in their slabs, so that live consumers and followers never wait.
//
// Each replica has a ring of its newest durable entries, without holes up to its last index; the cache evicts whole
// flushes, oldest first, while slabs and entry objects exceed the budget. What the host has not applied stays: it is
// let go of when that is done.
//
//   evicted | evicted, not applied: stays | cached ...... lastIndex | queued (write-queue.ts)
//           ^ first                       ^ #evicted
//
// Promise: a read from the cache is synchronous and copies nothing; the result's slices are held until release().
// Left to others: cold reads, which do not fill the cache (one scan of history must not push out the tail).

import type { SlabPool } from "../bytes/slab.ts";
import { takesOffsets, type LogEntry, type ReadRequest, type ReadResult } from "./journal.ts";

/** Heap that one cached entry costs beside its bytes: object, slice and its share of a slab. */
const entryOverheadBytes = 400;
/** Dead slots at the front of a ring before it is compacted. */
const deadSlotsMax = 64;

/** The newest entries of one replica, contiguous. Owns one hold of each batch. */
export class TailEntries {
  #entries: (LogEntry | undefined)[] = [];
  /** Position of the oldest entry in #entries; what lies before is evicted. */
  #head = 0;
  /** The cache wants everything below gone. */
  #evicted = 0;
  /** Whoever applies the log wants everything from here on. */
  #kept = Infinity;

  get count(): number {
    return this.#entries.length - this.#head;
  }

  /** Index of the oldest cached entry; Infinity when there is none. */
  get firstIndex(): number {
    return this.#entries[this.#head]?.index ?? Infinity;
  }

  get firstOffset(): number {
    return this.#entries[this.#head]?.baseOffset ?? Infinity;
  }

  /** Takes over the caller's hold of the batch. */
  push(entry: LogEntry): void {
    if (this.count > 0 && this.#entries.at(-1)!.index + 1 !== entry.index) this.clear();
    this.#entries.push(entry);
  }

  at(index: number): LogEntry | undefined {
    const { firstIndex } = this;
    return index < firstIndex ? undefined : this.#entries[this.#head + index - firstIndex];
  }

  /** First entry whose records end after the offset; the ring's end when none does. */
  indexOfOffset(offset: number): number {
    let low = this.#head;
    let high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const entry = this.#entries[middle]!;
      if (entry.baseOffset + entry.offsetCount > offset) high = middle;
      else low = middle + 1;
    }
    return this.firstIndex + low - this.#head;
  }

  /** Below index nothing is cached any more, as soon as nobody needs it. */
  evictBelow(index: number): void {
    this.#evicted = index;
    this.trimBelow(Math.min(index, this.#kept));
  }

  /** From index on everything stays, whatever is evicted. */
  keepFrom(index: number): void {
    this.#kept = index;
    this.trimBelow(Math.min(index, this.#evicted));
  }

  /** Releases everything below index. */
  trimBelow(index: number): void {
    if (this.firstIndex >= index) return;
    while (this.firstIndex < index) {
      this.#entries[this.#head]!.batch?.release();
      // Until the ring is compacted, the slot would keep the entry and its whole slab from the collector.
      this.#entries[this.#head++] = undefined;
    }
    if (this.#head === this.#entries.length) this.#compact();
    else if (this.#head > deadSlotsMax && this.#head * 2 > this.#entries.length) this.#compact();
  }

  /** Releases index and above. */
  cutFrom(index: number): void {
    this.#evicted = Math.min(this.#evicted, index);
    while (this.count > 0 && this.#entries.at(-1)!.index >= index)
      this.#entries.pop()!.batch?.release();
    if (this.count === 0) this.#compact();
  }

  clear(): void {
    this.trimBelow(Infinity);
  }

  #compact(): void {
    this.#entries = this.#entries.slice(this.#head);
    this.#head = 0;
  }
}

/** A replica's log, as far as it is of concern here. */
interface TailedLog {
  readonly tail: TailEntries;
  readonly lastIndex: number;
}

/** What one flush added: for each replica its last index. */
interface Generation {
  readonly logs: readonly TailedLog[];
  readonly lastIndexes: number[];
  readonly entries: number;
}

export class TailCache {
  readonly #slabs: SlabPool;
  readonly #bytesMax: () => number;
  /** Oldest first. */
  #generations: Generation[] = [];
  #head = 0;
  /** Entries that generations account for; those cut meanwhile count until their generation goes. */
  #entries = 0;
  hits = 0;
  misses = 0;

  constructor(slabs: SlabPool, bytesMax: () => number) {
    this.#slabs = slabs;
    this.#bytesMax = bytesMax;
  }

  get entries(): number {
    return this.#entries;
  }

  /** A flush became durable: its entries were pushed to the rings of these logs. Evicts oldest first until slabs and entry
   *  objects are within the budget, or nothing is left. */
  added(logs: readonly TailedLog[], entries: number): void {
    if (logs.length === 0) return;
    const lastIndexes = logs.map((log) => log.lastIndex);
    this.#generations.push({ logs, lastIndexes, entries });
    this.#entries += entries;
    while (this.#overBudget() && this.#head < this.#generations.length) {
      const oldest = this.#generations[this.#head++];
      oldest.logs.forEach((log, i) => log.tail.evictBelow(oldest.lastIndexes[i] + 1));
      this.#entries -= oldest.entries;
    }
    if (this.#head > deadSlotsMax && this.#head * 2 > this.#generations.length) {
      this.#generations = this.#generations.slice(this.#head);
      this.#head = 0;
    }
  }

  #overBudget(): boolean {
    return this.#slabs.bytesInUse + this.#entries * entryOverheadBytes > this.#bytesMax();
  }

  /** The wanted entries when the first of them is cached; null: ask the disk. */
  read(log: TailedLog, request: ReadRequest): ReadResult | null {
    const first = firstCached(log, request);
    if (first === null) {
      this.misses++;
      return null;
    }
    this.hits++;
    const end = Math.min(request.endIndex, log.lastIndex + 1);
    const entries: LogEntry[] = [];
    let bytes = 0;
    for (let index = first; index < end; index++) {
      const entry = log.tail.at(index)!;
      if (request.dataOnly && !takesOffsets(entry)) continue;
      bytes += entry.batch?.bytes.length ?? 0;
      if (entries.length > 0 && bytes > request.maxBytes) break;
      entry.batch?.retain();
      entries.push(entry);
    }
    return heldResult(entries);
  }

  clear(logs: Iterable<TailedLog>): void {
    for (const log of logs) log.tail.clear();
    this.#generations = [];
    this.#head = 0;
    this.#entries = 0;
  }
}

/** A result over entries whose batches are held for the caller. */
export function heldResult(entries: readonly LogEntry[]): ReadResult {
  return {
    entries,
    release() {
      for (const entry of entries) entry.batch?.release();
    },
  };
}

function firstCached(log: TailedLog, { from }: ReadRequest): number | null {
  const { tail } = log;
  if (tail.count === 0) return null;
  if ("index" in from) return from.index >= tail.firstIndex ? from.index : null;
  return from.offset >= tail.firstOffset ? tail.indexOfOffset(from.offset) : null;
}
