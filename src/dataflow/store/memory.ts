// State in memory: for tests, browsers and queries that end with their reader. Nothing outlives the process.

import type { KeyBytes } from "../key-bytes.ts";
import { SortedMap } from "./sorted-map.ts";
import type { Entry, Rows, Store } from "./store.ts";

export class MemoryStore implements Store {
  readonly #rows = new Map<string, MemoryRows<unknown>>();

  rows<V>(name: string): Rows<V> {
    if (!this.#rows.has(name)) this.#rows.set(name, new MemoryRows());
    return this.#rows.get(name) as Rows<V>;
  }

  commit(): void {}
}

class MemoryRows<V> implements Rows<V> {
  readonly #map = new SortedMap<V>();

  get(key: KeyBytes): V | undefined {
    return this.#map.get(key);
  }

  set(key: KeyBytes, value: V | undefined): void {
    if (value === undefined) this.#map.delete(key);
    else this.#map.set(key, value);
  }

  range(from: KeyBytes, end: KeyBytes, limit = Infinity): Entry<V>[] {
    const found: Entry<V>[] = [];
    for (const entry of this.#map.walk(from, end)) {
      if (found.length >= limit) break;
      found.push(entry);
    }
    return found;
  }
}
