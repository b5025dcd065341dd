// Receipts that are made before their answer may begin: kept as deflated text, 4 to 18 bytes of a line's 55.
//
// Promise: they come out as they went in, and count as held for the caller until then. Left to others: how many there may
// be (ndjson-write.ts). Why not runs of offsets: keyed lines change their partition with every line.

import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import type { HttpBody } from "../http/message.ts";
import { zlib } from "./content-encoding.ts";

/** Less stays text: a request of a few thousand lines pays nothing. */
const deflatedBytesMin = 262_144;

export class ReceiptBacklog {
  /** The request's body, for whoever reads it: what that one keeps is counted together with the backlog. */
  readonly body: HttpBody | null;
  readonly #counted: HttpBody | null;
  #deflated: Uint8Array[] = [];
  #deflatedBytes = 0;
  /** Behind what is deflated. */
  #text = "";
  #readerBytes = 0;

  constructor(body: HttpBody | null) {
    this.#counted = body;
    this.body = body && {
      whole: () => body.whole(),
      read: () => body.read(),
      keep: (bytes) => this.#count(bytes),
      onGone: (listener) =>
        body.onGone(() => {
          [this.#deflated, this.#deflatedBytes, this.#text] = [[], 0, ""];
          listener();
        }),
      cancel: () => {
        body.cancel();
        this.#count(0);
      },
    };
  }

  get bytes(): number {
    return this.#deflatedBytes + this.#text.length;
  }

  /** All of it; null when it is too much for one text. */
  get text(): string | null {
    return this.#deflated.length === 0 ? this.#text : null;
  }

  add(text: string): void {
    this.#text += text;
    if (this.#text.length >= deflatedBytesMin) {
      // A copy: zlib's result is a view of a larger buffer.
      const piece = new Uint8Array(zlib().deflateRawSync(this.#text, { level: 1 }));
      this.#deflated.push(piece);
      this.#deflatedBytes += piece.length;
      this.#text = "";
    }
    this.#count(this.#readerBytes);
  }

  /** Takes out the oldest lines, as UTF-8 that the caller owns. */
  shift(): Uint8Array {
    const piece = this.#deflated.shift();
    const lines = piece === undefined ? encodeUtf8(this.#text) : zlib().inflateRawSync(piece);
    if (piece === undefined) this.#text = "";
    else this.#deflatedBytes -= piece.length;
    this.#count(this.#readerBytes);
    return lines;
  }

  #count(readerBytes: number): void {
    this.#readerBytes = readerBytes;
    this.#counted?.keep(readerBytes + this.bytes);
  }
}
