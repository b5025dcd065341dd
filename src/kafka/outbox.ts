// The answers of one connection that its socket has not taken yet.
//
//   head | batch | batch | ... | next answer      small parts are copied together: a write costs more than a copy of 16 KB
//
// Promise: bytes leave in order; each answer is released once, behind its last byte or by clear(). Left to others: how much
// may lie here (connection.ts).

import type { Wire } from "../sockets/listen.ts";
import type { Outgoing } from "./dispatcher.ts";

/** A larger part is written as it lies. */
const copiedBytesMax = 64 * 1024;
/** Of all connections: a socket keeps nothing of what it is given. */
const gathered = new Uint8Array(4 * copiedBytesMax);

interface Part {
  bytes: Uint8Array;
  /** Whose last part it is. */
  readonly ends: Outgoing | null;
}

export class Outbox {
  readonly #parts: Part[] = [];
  #bytes = 0;

  /** That wait. */
  get bytes(): number {
    return this.#bytes;
  }

  add(answer: Outgoing): void {
    const { parts } = answer;
    if (parts.length === 0) answer.release();
    for (const [at, bytes] of parts.entries()) {
      this.#parts.push({ bytes, ends: at === parts.length - 1 ? answer : null });
      this.#bytes += bytes.length;
    }
  }

  /** As much as the socket takes. false: it is closed. */
  send(wire: Pick<Wire, "write">): boolean {
    while (this.#parts.length > 0) {
      const next = this.#next();
      const taken = wire.write(next);
      if (taken < 0) return false;
      this.#remove(taken);
      if (taken < next.length) break;
    }
    return true;
  }

  clear(): void {
    this.#remove(this.#bytes);
  }

  /** Borrowed until the next call, of any outbox. */
  #next(): Uint8Array {
    const first = this.#parts[0].bytes;
    if (this.#parts.length === 1 || first.length > copiedBytesMax) return first;
    let end = 0;
    for (const { bytes } of this.#parts) {
      if (bytes.length > copiedBytesMax || end + bytes.length > gathered.length) break;
      gathered.set(bytes, end);
      end += bytes.length;
    }
    return gathered.subarray(0, end);
  }

  #remove(bytes: number): void {
    this.#bytes -= bytes;
    let [left, whole] = [bytes, 0];
    for (const part of this.#parts) {
      if (part.bytes.length > left) {
        part.bytes = part.bytes.subarray(left);
        break;
      }
      left -= part.bytes.length;
      whole += 1;
    }
    for (const { ends } of this.#parts.splice(0, whole)) ends?.release();
  }
}
