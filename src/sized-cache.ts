// A cache of entries whose size a user chooses, so that their number alone bounds nothing.
//
// Promise: the least recently used go first. The newest stays, however large it is.

import { RecencyMap } from "./recency-map.ts";

export class SizedCache<K, V> {
  readonly #entries = new RecencyMap<K, { readonly value: V; readonly size: number }>();
  readonly #max: { readonly count: number; readonly size: number };
  #size = 0;

  /** `size`: of all entries together, in the unit of keep(). */
  constructor(max: { readonly count: number; readonly size: number }) {
    this.#max = max;
  }

  get(key: K): V | undefined {
    const entry = this.#entries.get(key);
    if (entry !== undefined) this.#entries.renew(key, entry);
    return entry?.value;
  }

  /** Returns the value. */
  keep(key: K, value: V, size: number): V {
    this.#size += size - (this.#entries.get(key)?.size ?? 0);
    this.#entries.renew(key, { value, size });
    for (const [oldest, entry] of this.#entries) {
      const fits = this.#size <= this.#max.size && this.#entries.size <= this.#max.count;
      if (fits || oldest === key) break;
      this.#entries.delete(oldest);
      this.#size -= entry.size;
    }
    return value;
  }
}
