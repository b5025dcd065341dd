// JSON objects one behind another, with or without space between them, as they come in pieces.
//
// It only finds where each ends; whether one is well-formed is for its parser to say.

import { appendPiece, joinBytes } from "../../../../../src/bytes/join.ts";
import { Fault } from "../../../../../src/errors.ts";

const [quote, backslash, open, close] = Array.from('"\\{}', (char) => char.charCodeAt(0));
const spaces = new Set([0x09, 0x0a, 0x0d, 0x20]);

export class JsonObjects {
  readonly #bytesMax: number;
  /** The object that has begun. */
  #pieces: Uint8Array[] = [];
  #heldBytes = 0;
  #depth = 0;
  #place: "between" | "text" | "escape" = "between";

  /** `bytesMax`: of one object. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Of the object that has begun; 0: none has. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The objects that end in this piece, which is kept. Throws a Fault, behind those before it, where no object begins or
   *  one is too large. */
  *take(piece: Uint8Array): Generator<Uint8Array> {
    let start = 0;
    for (let at = 0; at < piece.length; at += 1) {
      const byte = piece[at];
      if (this.#depth === 0) {
        if (spaces.has(byte)) continue;
        if (byte !== open) throw new Fault("invalid_request", "A record must be a JSON object");
        start = at;
      }
      this.#pass(byte);
      if (this.#depth > 0) continue;
      this.#hold(piece.subarray(start, at + 1));
      const whole = this.#pieces.length === 1 ? this.#pieces[0] : joinBytes(this.#pieces);
      [this.#pieces, this.#heldBytes] = [[], 0];
      yield whole;
    }
    if (this.#depth > 0) this.#hold(piece.subarray(start));
  }

  #pass(byte: number): void {
    if (this.#place === "escape") this.#place = "text";
    else if (this.#place === "text") {
      if (byte === backslash) this.#place = "escape";
      else if (byte === quote) this.#place = "between";
    } else if (byte === quote) this.#place = "text";
    else if (byte === open) this.#depth += 1;
    else if (byte === close) this.#depth -= 1;
  }

  #hold(bytes: Uint8Array): void {
    this.#heldBytes += bytes.length;
    if (this.#heldBytes > this.#bytesMax)
      throw new Fault("body_too_large", `A record may have ${this.#bytesMax} bytes of JSON`);
    appendPiece(this.#pieces, bytes);
  }
}
