// Signs that an API does not page as http.offset.mode expects. None is a proof, so they are warnings, and no record is dropped.

import { isDeepStrictEqual } from "node:util";

/** `seen`: records that were taken from the answer to this very offset. */
export type Place = { readonly offset: string; readonly seen: number };

export interface Page {
  /** Those that were not taken before. */
  readonly items: readonly unknown[];
  /** For CHAINING: the offsets of all its records. */
  readonly tokens?: readonly string[];
  readonly next: Place;
}

/** A longer circle of pages is not noticed. */
const offsetsMax = 1_000;
/** Fewer records are hardly a full page. */
const fullPageMin = 10;

/** The pages of one entity. */
export class Paging {
  readonly #warn: (name: string, message: string | null) => void;
  readonly #left = new Set<string>();
  #before: Page | null = null;
  #longest = fullPageMin;

  constructor(warn: (name: string, message: string | null) => void) {
    this.#warn = warn;
  }

  /** Of each answer, in order. "circling": to ask again at once would only fill the topic with copies. */
  follow(place: Place, page: Page): "circling" | "onward" {
    const { items, tokens = [], next } = page;
    const isMoved = next.offset !== place.offset;
    const isBack = isMoved && this.#left.has(next.offset);
    const isSame = items.length > 0 && isDeepStrictEqual(items, this.#before?.items);
    const earlier = new Set(this.#before?.tokens);
    if (isBack || isSame || tokens.some((token) => token !== place.offset && earlier.has(token)))
      this.#warn(
        "repeats",
        "The API gave the same records or offset again. It must heed ${offset}, and give the oldest record first. See to url, http.offset.mode and the pointers",
      );
    this.#warnOfTies(place, page);
    if (isBack || this.#left.size === offsetsMax) this.#left.clear();
    if (isMoved) this.#left.add(place.offset);
    this.#before = page;
    return isBack || isSame ? "circling" : "onward";
  }

  #warnOfTies({ offset, seen }: Place, { tokens = [] }: Page): void {
    this.#longest = Math.max(this.#longest, tokens.length);
    const tied = tokens.filter((token) => token === offset).length;
    const stuck = `All ${tied} records of the answer have the offset that was asked for. If a page holds no more, those behind it are never read: ask for larger pages`;
    this.#warn("stuck", tied === this.#longest ? stuck : null);
    if (seen > 1 && tied === 0 && tokens.length > 0)
      this.#warn(
        "ties",
        "Records share an offset, and the API goes on behind it: where a page ends among them, the rest are missed. Point http.offset.json.pointer at what is unique",
      );
  }
}
