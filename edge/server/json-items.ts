// The items of a JSON list as lines, so that a batch of a log shipper can be written as it comes, like NDJSON.
//
//   [{"a":1},\n{"b":\n2}]   ->    {"a":1}\n {"b": 2}\n
//
// Promise: only the outer list's brackets and commas, and line ends within an item, are replaced, each by one byte. A value that is
// no list is one item. Nothing is validated, as a webhook takes any body. Cost: one pass, in place.

import type { ChunkConverter } from "./charset.ts";

const [quote, backslash, comma, space, lineFeed, carriageReturn] = codesOf('"\\, \n\r');
const [openList, closeList, openObject, closeObject] = codesOf("[]{}");

export class JsonItems implements ChunkConverter {
  readonly #before: ChunkConverter;
  #inList = false;
  /** Open brackets within the item. */
  #depth = 0;
  #place: "between" | "text" | "escape" = "between";

  /** `before`: makes UTF-8 of the body. */
  constructor(before: ChunkConverter) {
    this.#before = before;
  }

  convert(chunk: Uint8Array): Uint8Array {
    return this.#cut(this.#before.convert(chunk));
  }

  end(): Uint8Array {
    return this.#cut(this.#before.end());
  }

  #cut(bytes: Uint8Array): Uint8Array {
    for (let at = 0; at < bytes.length; at += 1) {
      if (this.#place === "between") bytes[at] = this.#between(bytes[at]);
      else this.#inText(bytes[at]);
    }
    return bytes;
  }

  /** What stands for a byte outside of texts. */
  #between(byte: number): number {
    if (byte === quote) this.#place = "text";
    else if (byte === lineFeed || byte === carriageReturn)
      return this.#inList || this.#depth > 0 ? space : byte;
    else if (this.#depth === 0 && (this.#inList ? byte === closeList : byte === openList)) {
      this.#inList = !this.#inList;
      return this.#inList ? space : lineFeed;
    } else if (byte === openList || byte === openObject) this.#depth += 1;
    else if (byte === closeList || byte === closeObject) this.#depth = Math.max(0, this.#depth - 1);
    else if (byte === comma && this.#inList && this.#depth === 0) return lineFeed;
    return byte;
  }

  #inText(byte: number): void {
    if (byte === lineFeed) [this.#place, this.#depth] = ["between", 0];
    else if (this.#place === "escape") this.#place = "text";
    else if (byte === backslash) this.#place = "escape";
    else if (byte === quote) this.#place = "between";
  }
}

function codesOf(characters: string): readonly number[] {
  return Array.from(characters, (one) => one.charCodeAt(0));
}
