// A Map that can be walked in the order of its keys, and pays for that only while it is walked: most state never is.
//
// The order is a list of sorted pages (a B+ tree of two levels): a new key moves at most one page's keys.

import { countWhile } from "../../binary-search.ts";
import type { KeyBytes } from "../key-bytes.ts";
import { portions } from "../../portions.ts";

const pageKeysMax = 256;

export class SortedMap<V> {
  readonly #values = new Map<KeyBytes, V>();
  /** All keys of `#values`, ascending; no page is empty. null: to be sorted at the next walk. */
  #pages: KeyBytes[][] | null = null;
  /** Keys that may yet come or go before it is cheaper to sort all anew at the next walk. */
  #credit = 0;

  get size(): number {
    return this.#values.size;
  }

  get(key: KeyBytes): V | undefined {
    return this.#values.get(key);
  }

  set(key: KeyBytes, value: V): void {
    const { size } = this.#values;
    this.#values.set(key, value);
    if (this.#values.size > size) this.#reorder(insert, key);
  }

  delete(key: KeyBytes): void {
    if (this.#values.delete(key)) this.#reorder(remove, key);
  }

  /** The entries with `from <= key < end`, ascending. The map must not change meanwhile. */
  *walk(from: KeyBytes, end: KeyBytes): Generator<[KeyBytes, V], undefined> {
    const pages = (this.#pages ??= portions([...this.#values.keys()].sort(), pageKeysMax));
    this.#credit = pageKeysMax + this.size / 2;
    for (let index = pageFor(pages, from); index < pages.length; index++) {
      const page = pages[index];
      for (let at = placeIn(page, from); at < page.length; at++) {
        if (page[at] >= end) return;
        yield [page[at], this.#values.get(page[at])!];
      }
    }
  }

  #reorder(change: typeof insert, key: KeyBytes): void {
    if (--this.#credit < 0) this.#pages = null;
    if (this.#pages !== null) change(this.#pages, key);
  }
}

function insert(pages: KeyBytes[][], key: KeyBytes): void {
  if (pages.length === 0) return void pages.push([key]);
  const index = pageFor(pages, key);
  const page = pages[index];
  page.splice(placeIn(page, key), 0, key);
  if (page.length > pageKeysMax) pages.splice(index + 1, 0, page.splice(pageKeysMax / 2));
}

function remove(pages: KeyBytes[][], key: KeyBytes): void {
  const index = pageFor(pages, key);
  const page = pages[index];
  page.splice(placeIn(page, key), 1);
  if (page.length === 0) pages.splice(index, 1);
}

/** The last page that begins at or before the key; else the first. */
function pageFor(pages: readonly KeyBytes[][], key: KeyBytes): number {
  return Math.max(0, countWhile(pages, (page) => page[0] <= key) - 1);
}

function placeIn(page: readonly KeyBytes[], key: KeyBytes): number {
  return countWhile(page, (other) => other < key);
}
