// The body of a request as it comes in, between the connection that fills it and the handler that reads it.
//
//   connection -> fill() -> waiting bytes -> read() -> handler
//                 (beyond `aheadBytesMax` the socket is told to wait)
//
// Promise: bytes come out in order, each once; what nobody reads is not held. Left to others: how long it may stay silent
// and how long it may be (the handler knows).

import { Buffer } from "node:buffer";
import { freeBytes } from "../../src/bytes/free.ts";
import { appendPiece, joinBytes } from "../../src/bytes/join.ts";
import { ChunkedDecoder } from "./chunked.ts";
import type { HttpBody } from "./message.ts";

/** Bytes that may wait for the handler before the sender is held back. */
const aheadBytesMax = 262_144;

interface Sender {
  /** Called once: a caller that asked whether to go on is told so. */
  wanted(): void;
  /** `heldBytes` has changed. */
  counted(): void;
}

export class IncomingBody implements HttpBody {
  /** All that has come and has no answer yet. */
  sentBytes = 0;
  hasNoRoom = false;
  readonly #sender: Sender;
  readonly #chunks: ChunkedDecoder | null;
  /** Bytes that have yet to come; of no meaning with chunks. */
  #left: number;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #keptBytes = 0;
  #state: "open" | "whole" | "broken" = "open";
  #isRead = false;
  #isUnwanted = false;
  #arrived: () => void = () => undefined;
  #gone: () => void = () => undefined;

  /** `bytes`: -1 for a body in chunks. */
  constructor(bytes: number, sender: Sender) {
    this.#sender = sender;
    this.#left = bytes;
    this.#chunks = bytes < 0 ? new ChunkedDecoder() : null;
  }

  /** Everything that belongs to it has come. */
  get isWhole(): boolean {
    return this.#state === "whole";
  }

  /** Enough waits for the handler: the sender should be held back. */
  get isFull(): boolean {
    return this.#waitingBytes >= aheadBytesMax;
  }

  /** Bytes that are here for this caller, those that its reader keeps among them. */
  get heldBytes(): number {
    return this.#waitingBytes + this.#keptBytes;
  }

  /** Bytes that have yet to come; Infinity where nobody knows. */
  get left(): number {
    if (this.#state === "whole") return 0;
    return this.#chunks === null ? this.#left : Infinity;
  }

  /** Returns how many of the bytes it took; -1: malformed chunks. Of many small chunks it takes only a part in one call. */
  fill(bytes: Uint8Array): number {
    const taken =
      this.#chunks === null ? this.#addPlain(bytes) : this.#addChunks(this.#chunks, bytes);
    this.sentBytes += Math.max(taken, 0);
    if (taken >= 0 && (this.#chunks?.isOver ?? this.#left === 0)) this.#state = "whole";
    this.#arrived();
    return taken;
  }

  breakOff(): void {
    if (this.#state === "open") this.#state = "broken";
    this.#arrived();
  }

  /** The connection is closed. */
  close(): void {
    this.breakOff();
    // Nobody counts it any more, and its reader may be far back in a queue.
    if (this.#state === "broken") this.#forget();
    this.#gone();
    this.#gone = () => undefined;
  }

  onGone(listener: () => void): void {
    this.#gone = listener;
  }

  whole(): Uint8Array | null {
    if (this.#state !== "whole" || this.#isRead || this.#isUnwanted) return null;
    this.#isRead = true;
    const [first = new Uint8Array(0)] = this.#waiting;
    const all = this.#waiting.length > 1 ? Buffer.concat(this.#waiting) : first;
    this.#waiting = [];
    this.#waitingBytes = 0;
    return all;
  }

  /** It is going to be read. Idempotent. */
  want(): void {
    if (!this.#isRead) this.#sender.wanted();
    this.#isRead = true;
  }

  async read(): Promise<Uint8Array | null> {
    this.want();
    for (;;) {
      if (this.#isUnwanted) return null;
      const next = this.#waiting.shift();
      if (next !== undefined) {
        this.#waitingBytes -= next.length;
        this.#sender.counted();
        return next;
      }
      if (this.#state === "whole") return null;
      if (this.#state === "broken") throw new Error("The body broke off");
      await new Promise<void>((resolve) => {
        this.#arrived = resolve;
      });
    }
  }

  keep(bytes: number): void {
    this.#keptBytes = bytes;
    this.#sender.counted();
  }

  cancel(): void {
    this.#isUnwanted = true;
    this.#forget();
    this.#keptBytes = 0;
    this.#sender.counted();
    this.#arrived();
  }

  #forget(): void {
    this.#waiting.splice(0).forEach(freeBytes);
    this.#waitingBytes = 0;
  }

  #addPlain(bytes: Uint8Array): number {
    const taken = Math.min(this.#left, bytes.length);
    this.#left -= taken;
    this.#add(taken === bytes.length ? bytes : bytes.subarray(0, taken));
    return taken;
  }

  #addChunks(chunks: ChunkedDecoder, bytes: Uint8Array): number {
    const parts: Uint8Array[] = [];
    const taken = chunks.take(bytes, (data) => parts.push(data));
    // A view of a few bytes would keep the whole read alive, uncounted.
    const isMost = parts.length === 1 && parts[0].length > bytes.length / 2;
    this.#add(isMost ? parts[0] : joinBytes(parts));
    return taken;
  }

  #add(data: Uint8Array): void {
    if (data.length === 0 || this.#isUnwanted) return;
    appendPiece(this.#waiting, data);
    this.#waitingBytes += data.length;
  }
}
