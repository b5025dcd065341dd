// Writes a message's primitive values one behind the other; record batches are taken over as views, never copied.
//
//   head bytes | view | view | head bytes | view ...        take() gives them in this order
//
// Left to others: which value comes next (compiler.ts), who keeps the views alive until they are sent.

import { Buffer } from "node:buffer";
import { assert } from "../assert.ts";
import { putInt32 } from "../bytes/big-endian.ts";
import { stringBytesMax } from "./wire-reader.ts";

const two32 = 0x1_0000_0000;
const firstBytes = 256;

export class WireWriter {
  #bytes: Uint8Array;
  #at = 0;
  /** Where the part under way begins. */
  #from = 0;
  readonly #parts: Uint8Array[] = [];
  #partBytes = 0;
  /** Of texts and bytes so far; views cost nothing. */
  copied = 0;

  /** `first` is written into until it is full: the whole of its buffer. */
  constructor(first = new Uint8Array(firstBytes)) {
    this.#bytes = first;
  }

  /** Bytes written so far, views among them. */
  get length(): number {
    return this.#partBytes + this.#at - this.#from;
  }

  int8(value: number): void {
    const at = this.#room(1);
    this.#bytes[at] = value;
  }

  int16(value: number): void {
    const at = this.#room(2);
    this.#bytes[at] = value >> 8;
    this.#bytes[at + 1] = value;
  }

  uint16(value: number): void {
    this.int16(value);
  }

  int32(value: number): void {
    const at = this.#room(4);
    putInt32(this.#bytes, at, value);
  }

  int64(value: number): void {
    const at = this.#room(8);
    putInt32(this.#bytes, at, Math.floor(value / two32));
    putInt32(this.#bytes, at + 4, value % two32);
  }

  float64(value: number): void {
    const at = this.#room(8);
    new DataView(this.#bytes.buffer, this.#bytes.byteOffset).setFloat64(at, value);
  }

  uvarint(value: number): void {
    let rest = value;
    for (; rest > 0x7f; rest >>>= 7) this.int8((rest & 0x7f) | 0x80);
    this.int8(rest);
  }

  string(value: string, isCompact: boolean): void {
    const length = Buffer.byteLength(value);
    assert(
      length <= stringBytesMax,
      () => `A text may have ${stringBytesMax} bytes, got ${length}`,
    );
    if (isCompact) this.uvarint(length + 1);
    else this.int16(length);
    const at = this.#room(length);
    this.copied += length;
    if (length === value.length)
      for (let i = 0; i < length; i += 1) this.#bytes[at + i] = value.charCodeAt(i);
    else Buffer.from(this.#bytes.buffer, at, length).write(value);
  }

  uuid(value: string): void {
    const at = this.#room(16);
    for (let i = 0, from = 0; i < 16; i += 1, from += 2) {
      if (value[from] === "-") from += 1;
      this.#bytes[at + i] = Number.parseInt(value.slice(from, from + 2), 16);
    }
  }

  bytes(value: Uint8Array): void {
    const at = this.#room(value.length);
    this.copied += value.length;
    this.#bytes.set(value, at);
  }

  /** Kept as it is until it was sent. */
  view(value: Uint8Array): void {
    this.#endPart();
    this.#parts.push(value);
    this.#partBytes += value.length;
  }

  /** What was written, in order; the writer is not used again. */
  take(): readonly Uint8Array[] {
    this.#endPart();
    return this.#parts;
  }

  #endPart(): void {
    if (this.#at === this.#from) return;
    this.#parts.push(this.#bytes.subarray(this.#from, this.#at));
    this.#partBytes += this.#at - this.#from;
    this.#from = this.#at;
  }

  /** Where the next `length` bytes go. */
  #room(length: number): number {
    const at = this.#at;
    if (at + length > this.#bytes.length) return this.#grow(length);
    this.#at = at + length;
    return at;
  }

  /** What earlier parts show stays where it is; the part under way moves. */
  #grow(length: number): number {
    const under = this.#bytes.subarray(this.#from, this.#at);
    const bytes = new Uint8Array(Math.max(2 * this.#bytes.length, 2 * (under.length + length)));
    bytes.set(under);
    this.#bytes = bytes;
    this.#from = 0;
    this.#at = under.length + length;
    return under.length;
  }
}
