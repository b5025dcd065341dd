// Reads a message's primitive values, in the order in which they stand.
//
// Promise: whatever the bytes are, a read stays within them or throws WireFault; a count is compared with the bytes that
// are left before anything is made of it, and one message never becomes more than `elementsMax` objects. Text is read
// leniently. Left to others: which value comes next (compiler.ts).

import { Buffer } from "node:buffer";
import { int32At, uint32At } from "../bytes/big-endian.ts";
import { decodeUtf8Lenient } from "../bytes/unicode.ts";

/** The bytes are no such message. Whoever sent them cannot be understood any further. */
export class WireFault extends Error {
  override readonly name = "WireFault";
}

/** Compact lengths could say more, but what is read here may be written where lengths have 16 bits. */
export const stringBytesMax = 0x7fff;
const two32 = 0x1_0000_0000;
const hex = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

export class WireReader {
  /** Borrowed. */
  readonly bytes: Uint8Array;
  at = 0;
  /** Bytes that were made into text so far. */
  copied = 0;
  readonly #elementsMax: number;
  readonly #textBytesMax: number;
  #elements = 0;

  /** `elementsMax`: of all arrays together; a frame of 100 MB could hold a hundred million empty strings. `textBytesMax`: of
   *  all texts together. */
  constructor(bytes: Uint8Array, { elementsMax = 1_000_000, textBytesMax = Infinity } = {}) {
    this.bytes = bytes;
    this.#elementsMax = elementsMax;
    this.#textBytesMax = textBytesMax;
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  /** Of all arrays that were begun so far. */
  get elements(): number {
    return this.#elements;
  }

  int8(): number {
    return (this.bytes[this.take(1)] << 24) >> 24;
  }

  int16(): number {
    const at = this.take(2);
    return ((this.bytes[at] << 24) >> 16) | this.bytes[at + 1];
  }

  uint16(): number {
    return this.int16() & 0xffff;
  }

  int32(): number {
    return int32At(this.bytes, this.take(4));
  }

  int64(): number {
    const at = this.take(8);
    const value = int32At(this.bytes, at) * two32 + uint32At(this.bytes, at + 4);
    if (Number.isSafeInteger(value)) return value;
    return value < 0 ? Number.MIN_SAFE_INTEGER : Number.MAX_SAFE_INTEGER;
  }

  float64(): number {
    return new DataView(this.bytes.buffer, this.bytes.byteOffset).getFloat64(this.take(8));
  }

  /** Unsigned, at most five bytes. */
  uvarint(): number {
    let value = 0;
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.bytes[this.take(1)];
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value >>> 0;
    }
    throw new WireFault("A variable-length integer has more than 5 bytes");
  }

  /** A view. */
  view(length: number): Uint8Array {
    const at = this.take(length);
    return this.bytes.subarray(at, at + length);
  }

  string(length: number): string {
    if (length > stringBytesMax)
      throw new WireFault(`A text may have ${stringBytesMax} bytes, got ${length}`);
    const at = this.take(length);
    this.copied += length;
    if (this.copied > this.#textBytesMax)
      throw new WireFault(`A message may have ${this.#textBytesMax} bytes of text, got more`);
    // Names are short and ASCII: 3 times as fast as the decoder, which also refuses shared memory on Deno.
    let read = "";
    if (length <= 64) {
      for (let i = at; i < at + length; i += 1) {
        const byte = this.bytes[i];
        if (byte > 0x7f) return decodeUtf8Lenient(this.bytes.slice(at, at + length));
        read += String.fromCharCode(byte);
      }
      return read;
    }
    read = decodeUtf8Lenient(this.bytes.slice(at, at + length));
    // A byte that is no UTF-8 becomes a character of three.
    if (Buffer.byteLength(read) > stringBytesMax)
      throw new WireFault(`A text of ${length} bytes is no UTF-8`);
    return read;
  }

  uuid(): string {
    const at = this.take(16);
    let read = "";
    for (let i = 0; i < 16; i += 1) {
      if (i === 4 || i === 6 || i === 8 || i === 10) read += "-";
      read += hex[this.bytes[at + i]];
    }
    return read;
  }

  /** Checks the count of an array and returns it. */
  count(elements: number, max = Infinity): number {
    if (elements > max) throw new WireFault(`This array may have ${max} elements, got ${elements}`);
    this.#elements += elements;
    if (this.#elements > this.#elementsMax)
      throw new WireFault(
        `A message may have ${this.#elementsMax} elements, got ${this.#elements}`,
      );
    if (elements > this.left)
      throw new WireFault(`An array of ${elements} cannot stand in the ${this.left} bytes left`);
    return elements;
  }

  /** Where a tagged field of this length ends. */
  tagEnd(length: number): number {
    const end = this.at + length;
    if (end > this.bytes.length)
      throw new WireFault(`A tagged field of ${length} bytes is cut off`);
    return end;
  }

  /** Passes over tagged fields that nobody knows. */
  skipTags(): void {
    for (let left = this.count(this.uvarint()); left > 0; left -= 1) {
      this.uvarint();
      this.take(this.uvarint());
    }
  }

  /** Where the next `length` bytes begin; they are passed over. */
  take(length: number): number {
    const { at } = this;
    if (length < 0 || length > this.bytes.length - at)
      throw new WireFault(`${length} bytes are wanted, ${this.bytes.length - at} are left`);
    this.at = at + length;
    return at;
  }
}
