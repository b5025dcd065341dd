// Idempotency keys of one partition: the receipts of keyed requests, so that a retry gets its first answer.
//
// Promise: a state of the log in bounded memory: at most 100,000 keys, each for at most 24 h of entry time, the oldest
// out first. All of it lies in typed arrays, 88 bytes a slot: a snapshot is a copy, and the collector has nothing to walk.
// Left to others: hashing (keyHashOf is here, bodies are hashed by the door), keys in flight (pending-state.ts).
//
//   ring   ... head |oldest|  ...  |newest| tail ...        one slot: key 16 bytes, body 16 bytes, five numbers
//   index  bucket -> its newest key -> the one before ...   hash chains as in zlib's deflate: a chain ends where it passes head

import { createHash } from "node:crypto";

import { uint32At } from "../bytes/big-endian.ts";
import { limits } from "../limits.ts";

export const hashBytes = 16;
const numbersPerSlot = 5;

/** A keyed append as an entry's meta records it. */
export interface KeyReceipt {
  /** 16-byte hash of (principal, topic, key). */
  readonly keyHash: Uint8Array;
  /** 16-byte hash of the request. */
  readonly bodyHash: Uint8Array;
  readonly baseOffset: number;
  readonly recordCount: number;
  /** Largest record timestamp of the batch, ms. */
  readonly maxTimestamp: number;
  /** Partition count by which keyless records were placed; 0 when each named its partition. */
  readonly partitionCount: number;
}

/** A remembered receipt, with the time of its entry. */
export interface RememberedKey extends Omit<KeyReceipt, "keyHash"> {
  readonly time: number;
}

/** 16 bytes of SHA-256 over the three, each preceded by its length, so that no two triples run together. */
export function keyHashOf(of: {
  readonly principal: string;
  readonly topic: string;
  readonly key: string;
}): Uint8Array {
  const hash = createHash("sha256");
  for (const part of [of.principal, of.topic, of.key]) hash.update(`${part.length}:${part}`);
  return new Uint8Array(hash.digest().subarray(0, hashBytes));
}

/** A hash as a map key: its bytes as Latin-1. */
export function hashText(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes);
}

export function sameHash(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

/** Shared by all tables that never held a key: most partitions'. */
const [noHashes, noNumbers] = [new Uint8Array(0), new Float64Array(0)];

export class KeyTable {
  /** Positions are counted since the last resize; slot = position % capacity. */
  #head = 0;
  #tail = 0;
  #capacity = 0;
  #hashes = noHashes;
  #numbers = noNumbers;
  /** By bucket, of which there are as many as slots: the position of its newest key. */
  #newest = noNumbers;
  /** By slot: the position of the key before it in its bucket. */
  #earlier = noNumbers;

  get size(): number {
    return this.#tail - this.#head;
  }

  /** As after expire(time), which no entry calls on a quiet log. Cost: a hash look-up and, when found, one small object. */
  get(keyHash: Uint8Array, time = 0): RememberedKey | null {
    const slot = this.#slotOf(keyHash);
    if (slot < 0) return null;
    const h = slot * 2 * hashBytes + hashBytes;
    const n = slot * numbersPerSlot;
    if (this.#numbers[n + 4] <= time - limits.idempotencyKeyAgeMsMax) return null;
    return {
      bodyHash: this.#hashes.slice(h, h + hashBytes),
      baseOffset: this.#numbers[n],
      recordCount: this.#numbers[n + 1],
      maxTimestamp: this.#numbers[n + 2],
      partitionCount: this.#numbers[n + 3],
      time: this.#numbers[n + 4],
    };
  }

  /** A committed receipt. The first of two with one key stands; the leader lets no second through. */
  apply(receipt: KeyReceipt, time: number): void {
    if (this.#slotOf(receipt.keyHash) >= 0) return;
    if (this.size === limits.idempotencyKeysPerPartitionMax) this.#head += 1;
    if (this.size === this.#capacity) this.#resize();
    const slot = this.#tail % this.#capacity;
    this.#hashes.set(receipt.keyHash, slot * 2 * hashBytes);
    this.#hashes.set(receipt.bodyHash, slot * 2 * hashBytes + hashBytes);
    const { baseOffset, recordCount, maxTimestamp, partitionCount } = receipt;
    this.#numbers.set(
      [baseOffset, recordCount, maxTimestamp, partitionCount, time],
      slot * numbersPerSlot,
    );
    this.#linkTail();
  }

  /** Forgets keys whose entries are 24 h old in entry time. Cost: O(forgotten), amortized. */
  expire(time: number): void {
    const timeMin = time - limits.idempotencyKeyAgeMsMax;
    while (this.size > 0 && this.#timeOfOldest() <= timeMin) this.#head += 1;
    if (this.#capacity > 2 * capacityFor(this.size)) this.#resize();
  }

  /** Forgets the keys of records from this offset on. Cost: O(forgotten). */
  forgetFrom(offset: number): void {
    for (; this.size > 0; this.#tail -= 1) {
      const slot = (this.#tail - 1) % this.#capacity;
      if (this.#numbers[slot * numbersPerSlot] < offset) return;
      this.#newest[this.#bucketOf(this.#hashes, slot * 2 * hashBytes)] = this.#earlier[slot];
    }
  }

  /** Columns in order of age, owned by the caller. */
  columns(): { readonly hashes: Uint8Array; readonly numbers: Float64Array } {
    const hashes = new Uint8Array(this.size * 2 * hashBytes);
    const numbers = new Float64Array(this.size * numbersPerSlot);
    this.#copyTo(hashes, numbers);
    return { hashes, numbers };
  }

  /** Becomes what columns() gave, which are borrowed. */
  restore(columns: { readonly hashes: Uint8Array; readonly numbers: Float64Array }): void {
    const count = columns.numbers.length / numbersPerSlot;
    this.#head = 0;
    this.#tail = 0;
    this.#capacity = capacityFor(count);
    this.#hashes = new Uint8Array(this.#capacity * 2 * hashBytes);
    this.#numbers = new Float64Array(this.#capacity * numbersPerSlot);
    this.#newest = new Float64Array(this.#capacity).fill(-1);
    this.#earlier = new Float64Array(this.#capacity);
    this.#hashes.set(columns.hashes);
    this.#numbers.set(columns.numbers);
    while (this.#tail < count) this.#linkTail();
  }

  /** -1: the key is not remembered. */
  #slotOf(keyHash: Uint8Array): number {
    if (this.size === 0) return -1;
    let position = this.#newest[this.#bucketOf(keyHash, 0)];
    while (position >= this.#head) {
      const slot = position % this.#capacity;
      if (keyHash.every((byte, i) => byte === this.#hashes[slot * 2 * hashBytes + i])) return slot;
      position = this.#earlier[slot];
    }
    return -1;
  }

  #bucketOf(hashes: Uint8Array, at: number): number {
    return uint32At(hashes, at) % this.#capacity;
  }

  /** The slot at the tail is filled: its key is remembered from now on. */
  #linkTail(): void {
    const slot = this.#tail % this.#capacity;
    const bucket = this.#bucketOf(this.#hashes, slot * 2 * hashBytes);
    this.#earlier[slot] = this.#newest[bucket];
    this.#newest[bucket] = this.#tail;
    this.#tail += 1;
  }

  #resize(): void {
    this.restore(this.columns());
  }

  #timeOfOldest(): number {
    return this.#numbers[(this.#head % this.#capacity) * numbersPerSlot + 4];
  }

  /** Copies the ring, oldest first, to the front of the targets, in one or two runs. */
  #copyTo(hashes: Uint8Array, numbers: Float64Array): void {
    if (this.size === 0) return;
    const first = this.#head % this.#capacity;
    const run = Math.min(this.size, this.#capacity - first);
    const rest = this.size - run;
    const h = 2 * hashBytes;
    const n = numbersPerSlot;
    hashes.set(this.#hashes.subarray(first * h, (first + run) * h));
    hashes.set(this.#hashes.subarray(0, rest * h), run * h);
    numbers.set(this.#numbers.subarray(first * n, (first + run) * n));
    numbers.set(this.#numbers.subarray(0, rest * n), run * n);
  }
}

/** Room for half as many again. */
function capacityFor(count: number): number {
  return Math.min(Math.max(4, Math.ceil(1.5 * count)), limits.idempotencyKeysPerPartitionMax);
}
