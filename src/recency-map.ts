// A map in the order of last use, in which renewing a key and finding the oldest cost O(1).
//
// Why not delete() and set() on a Map: it keeps deleted entries until it is rebuilt, which a large one seldom is. Each look-up of
// that key walks them, and each iteration those at the front: over 100 us a write beside 90,000 other keys (Bun, 2026).

interface Link<K, V> {
  readonly key: K;
  value: V;
  older: Link<K, V> | null;
  newer: Link<K, V> | null;
}

export class RecencyMap<K, V> {
  readonly #links = new Map<K, Link<K, V>>();
  #oldest: Link<K, V> | null = null;
  #newest: Link<K, V> | null = null;

  get size(): number {
    return this.#links.size;
  }

  get(key: K): V | undefined {
    return this.#links.get(key)?.value;
  }

  /** A known key keeps its place. */
  set(key: K, value: V): void {
    const link = this.#links.get(key);
    if (link === undefined) this.renew(key, value);
    else link.value = value;
  }

  /** Sets it, as the newest. */
  renew(key: K, value: V): void {
    let link = this.#links.get(key);
    if (link === undefined) this.#links.set(key, (link = { key, value, older: null, newer: null }));
    else this.#join(link.older, link.newer);
    link.value = value;
    this.#join(this.#newest, link);
    this.#join(link, null);
  }

  delete(key: K): void {
    const link = this.#links.get(key);
    if (link !== undefined) this.#join(link.older, link.newer);
    this.#links.delete(key);
  }

  keepNewest(count: number): void {
    while (this.size > count) this.delete(this.#oldest!.key);
  }

  clear(): void {
    this.#links.clear();
    this.#join(null, null);
  }

  /** The oldest first. Meanwhile the current key may be set or deleted, and nothing else. */
  *[Symbol.iterator](): Generator<readonly [K, V], void, undefined> {
    for (let link = this.#oldest; link !== null; link = link.newer) yield [link.key, link.value];
  }

  #join(older: Link<K, V> | null, newer: Link<K, V> | null): void {
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
  }
}
