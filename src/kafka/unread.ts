// What a socket has brought and its connection has not yet made requests of (connection.ts).

import { freeBytes } from "../bytes/free.ts";

export class Unread {
  readonly #pieces: Uint8Array[] = [];
  /** Of the first piece. */
  #used = 0;
  bytes = 0;

  /** The bytes are its own from now on. */
  add(read: Uint8Array): void {
    if (read.length === 0) return;
    this.#pieces.push(read);
    this.bytes += read.length;
  }

  /** Hands the oldest bytes, borrowed, to `take`, which says how many it has used. There must be some. */
  use(take: (bytes: Uint8Array) => number): void {
    const [first] = this.#pieces;
    const count = take(first.subarray(this.#used));
    // It may have cleared all.
    if (this.bytes === 0) return;
    this.#used += count;
    this.bytes -= count;
    if (this.#used < first.length) return;
    this.#used = 0;
    freeBytes(this.#pieces.shift()!);
  }

  /** Copies a small rest of a large read, so that little more is kept than is counted. */
  trim(): void {
    const [first] = this.#pieces;
    if (first === undefined || this.#used <= first.length / 2) return;
    this.#pieces[0] = new Uint8Array(first.subarray(this.#used));
    this.#used = 0;
    freeBytes(first);
  }

  clear(): void {
    this.#pieces.splice(0).forEach(freeBytes);
    this.bytes = this.#used = 0;
  }
}
