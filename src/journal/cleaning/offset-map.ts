// The newest offset of each key, for one cleaning pass (Kafka: OffsetMap).
//
//   slots   | hash, where the key lies, its length | ...      open addressing, at most half full
//   keys    | key | key | ...
//
// Promise: keys are compared whole, so two keys are never taken for one; Kafka compares their MD5. Memory grows with the
// keys and is bounded. Left to others: what follows when it is full (clean-pass.ts).

import { grown } from "../../bytes/grown.ts";

/** Two slots of 12 bytes, each with an offset. */
const bytesPerKey = 40;
const columns = 3;

export class OffsetMap {
  readonly #bytesMax: number;
  readonly #seed: number;
  #slots = new Int32Array(columns * 64);
  /** By slot; -1: it is free. */
  #offsets = new Float64Array(64).fill(-1);
  #keys = new Uint8Array(1_024);
  #keyBytes = 0;
  #count = 0;

  /** Each key counts as its length and 40 bytes; arrays double, so up to twice `bytesMax` is allocated. `seed`: random,
   *  so that a producer cannot choose keys that share a slot. */
  constructor({ bytesMax, seed }: { readonly bytesMax: number; readonly seed: number }) {
    this.#bytesMax = bytesMax;
    this.#seed = seed;
  }

  /** -1 for a key that was not set. */
  get(key: Uint8Array): number {
    return this.#offsets[this.#find(key, this.#hash(key))];
  }

  /** False: the key is new and there is no room. The first key always fits. */
  set(key: Uint8Array, offset: number): boolean {
    const hash = this.#hash(key);
    const slot = this.#find(key, hash);
    if (this.#offsets[slot] < 0) {
      const bytes = this.#keyBytes + key.length + (this.#count + 1) * bytesPerKey;
      if (bytes > this.#bytesMax && this.#count > 0) return false;
      this.#slots[slot * columns] = hash;
      this.#slots[slot * columns + 1] = this.#store(key);
      this.#slots[slot * columns + 2] = key.length;
      this.#count += 1;
    }
    this.#offsets[slot] = offset;
    if (this.#count * 2 > this.#offsets.length) this.#grow();
    return true;
  }

  /** The offsets of all keys, ascending. */
  sorted(): Float64Array {
    return this.#offsets.filter((offset) => offset >= 0).sort();
  }

  #hash(key: Uint8Array): number {
    let hash = this.#seed | 0;
    for (let i = 0; i < key.length; i++) {
      hash = Math.imul(hash ^ key[i], 0x5bd1e995);
      hash ^= hash >>> 15;
    }
    return hash;
  }

  /** The key's slot, or the free one that it would get. */
  #find(key: Uint8Array, hash: number): number {
    const mask = this.#offsets.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      if (this.#offsets[slot] < 0) return slot;
      if (this.#slots[slot * columns] === hash && this.#holds(slot, key)) return slot;
    }
  }

  #holds(slot: number, key: Uint8Array): boolean {
    const at = this.#slots[slot * columns + 1];
    if (this.#slots[slot * columns + 2] !== key.length) return false;
    for (let i = 0; i < key.length; i++) if (this.#keys[at + i] !== key[i]) return false;
    return true;
  }

  /** Returns where the copy lies. */
  #store(key: Uint8Array): number {
    const at = this.#keyBytes;
    this.#keyBytes += key.length;
    this.#keys = grown(this.#keys, this.#keyBytes);
    this.#keys.set(key, at);
    return at;
  }

  #grow(): void {
    const [slots, offsets] = [this.#slots, this.#offsets];
    this.#slots = new Int32Array(2 * slots.length);
    this.#offsets = new Float64Array(2 * offsets.length).fill(-1);
    const mask = this.#offsets.length - 1;
    for (let old = 0; old < offsets.length; old++) {
      if (offsets[old] < 0) continue;
      let slot = slots[old * columns] & mask;
      while (this.#offsets[slot] >= 0) slot = (slot + 1) & mask;
      this.#offsets[slot] = offsets[old];
      for (let i = 0; i < columns; i++) this.#slots[slot * columns + i] = slots[old * columns + i];
    }
  }
}
