// The pool of slabs (slab.ts): shared memory cut from the front, given back when its last slice is released.
//
// Promise: an allocation costs one small object and no copy; memory of released slices is used again instead of being
// asked of the system anew (fresh memory was the dearest part of a prototype); a pool that nobody uses holds nothing.
// Left to others: a budget. The tail cache evicts until `bytesInUse` is within it; what requests and flushes hold is
// bounded by the journal's queue.
//
//   current   |a|b|c|....free....|      the slab that is cut, one for each use
//   in use    |d|e|f|g|h|               full, at least one slice is held
//   free      |..................|      at most `freeBytesMax` of them are kept, the others are let go
//   let go    |..................|      the collector may take them; until it has, they are used before fresh memory

import { assert } from "../assert.ts";
import type { Slice, SlabPool, SliceUse } from "./slab.ts";

export interface SlabPoolOptions {
  /** Bytes of a slab; a larger request gets a slab of its own. */
  readonly slabBytes?: number;
  /** Bytes of free slabs kept for the next load. Asked whenever a slab becomes free. */
  readonly freeBytesMax?: () => number;
}

const defaultSlabBytes = 1024 * 1024;
export const usualFreeBytesMax = 16 * 1024 * 1024;
/** Slices begin at multiples of 8, so that a Worker may lay any typed array over one. */
const alignment = 8;

/** An empty pool. Cost: nothing until the first allocation. */
export function createSlabPool(options: SlabPoolOptions = {}): SlabPool {
  return new Pool(
    options.slabBytes ?? defaultSlabBytes,
    options.freeBytesMax ?? (() => usualFreeBytesMax),
  );
}

/** A slice over private memory that no Worker can see: for batches that are compressed here or wait for long, disks in memory, and tests. */
export function privateSlice(bytes: Uint8Array): Slice {
  return new CountedSlice(null, -1, bytes.byteOffset, bytes);
}

class Slab {
  readonly number: number;
  readonly buffer: SharedArrayBuffer;
  readonly pool: Pool;
  /** Bytes cut from the front. */
  used = 0;
  /** Slices that are held. */
  live = 0;

  constructor(pool: Pool, number: number, buffer: SharedArrayBuffer) {
    this.pool = pool;
    this.number = number;
    this.buffer = buffer;
  }

  get room(): number {
    return this.buffer.byteLength - this.used;
  }
}

class CountedSlice implements Slice {
  readonly slab: number;
  readonly start: number;
  readonly bytes: Uint8Array;
  #refs = 1;
  readonly #owner: Slab | null;

  constructor(owner: Slab | null, slab: number, start: number, bytes: Uint8Array) {
    this.#owner = owner;
    this.slab = slab;
    this.start = start;
    this.bytes = bytes;
  }

  retain(): Slice {
    assert(this.#refs > 0, "Cannot retain a slice: it was released by its last holder");
    this.#refs++;
    return this;
  }

  release(): void {
    assert(this.#refs > 0, "Cannot release a slice: its last holder already did");
    if (--this.#refs === 0 && this.#owner !== null) this.#owner.pool.ended(this.#owner);
  }
}

class Pool implements SlabPool {
  readonly #slabBytes: number;
  readonly #freeBytesMax: () => number;
  readonly #slabs = new Map<number, Slab>();
  readonly #free: Slab[] = [];
  /** Shared memory cannot be freed by hand: it stays until each thread that saw it has had a full collection. */
  readonly #uncollected: WeakRef<SharedArrayBuffer>[] = [];
  readonly #current: Record<SliceUse, Slab | null> = { request: null, cache: null, private: null };
  #nextNumber = 1;
  #bytesInUse = 0;
  #bytesAllocated = 0;

  constructor(slabBytes: number, freeBytesMax: () => number) {
    assert(
      slabBytes > 0 && slabBytes % alignment === 0,
      `Slab must be a multiple of 8, got ${slabBytes}`,
    );
    this.#slabBytes = slabBytes;
    this.#freeBytesMax = freeBytesMax;
  }

  get bytesInUse(): number {
    return this.#bytesInUse;
  }

  get bytesAllocated(): number {
    return this.#bytesAllocated;
  }

  allocate(length: number, use: SliceUse = "request"): Slice {
    assert(
      Number.isSafeInteger(length) && length >= 0,
      `Length must be a whole number, got ${length}`,
    );
    const slab = length > this.#slabBytes ? this.#create(length) : this.#slabWithRoom(length, use);
    const start = slab.used;
    slab.used = Math.min(slab.buffer.byteLength, start + Math.ceil(length / alignment) * alignment);
    if (slab.live++ === 0) this.#bytesInUse += slab.buffer.byteLength;
    return new CountedSlice(slab, slab.number, start, new Uint8Array(slab.buffer, start, length));
  }

  buffer(slab: number): SharedArrayBuffer {
    const found = this.#slabs.get(slab);
    assert(found !== undefined, () => `Slab ${slab} is not in the pool`);
    return found.buffer;
  }

  has(slab: number): boolean {
    return this.#slabs.has(slab);
  }

  /** One slice of the slab ended. The last one frees the slab, or rewinds it while it is still being cut. */
  ended(slab: Slab): void {
    if (--slab.live > 0) return;
    this.#bytesInUse -= slab.buffer.byteLength;
    slab.used = 0;
    const current = this.#current;
    if (slab !== current.request && slab !== current.cache && slab !== current.private)
      this.#retire(slab);
  }

  #slabWithRoom(length: number, use: SliceUse): Slab {
    const current = this.#current[use];
    if (current !== null && current.room >= length) return current;
    const next = this.#free.pop() ?? this.#create(this.#slabBytes);
    this.#current[use] = next;
    if (current !== null && current.live === 0) this.#retire(current);
    return next;
  }

  #create(bytes: number): Slab {
    let buffer: SharedArrayBuffer | undefined;
    while (bytes === this.#slabBytes && buffer === undefined && this.#uncollected.length > 0)
      buffer = this.#uncollected.pop()!.deref();
    const slab = new Slab(this, this.#nextNumber++, buffer ?? new SharedArrayBuffer(bytes));
    this.#slabs.set(slab.number, slab);
    this.#bytesAllocated += bytes;
    return slab;
  }

  #retire(slab: Slab): void {
    if (slab.buffer.byteLength === this.#slabBytes) this.#free.push(slab);
    else this.#letGo(slab);
    while (this.#free.length * this.#slabBytes > this.#freeBytesMax())
      this.#letGo(this.#free.pop()!);
  }

  #letGo(slab: Slab): void {
    this.#slabs.delete(slab.number);
    if (slab.buffer.byteLength === this.#slabBytes)
      this.#uncollected.push(new WeakRef(slab.buffer));
    this.#bytesAllocated -= slab.buffer.byteLength;
  }
}
