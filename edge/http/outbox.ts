// What a connection sends: written at once, and kept in order where the socket does not take it.
//
// Left to others: counting what is kept, and how long it may lie (connection.ts).

import { Buffer } from "node:buffer";
import { freeBytes } from "../../src/bytes/free.ts";
import type { Wire } from "../../src/sockets/listen.ts";

/** Bytes up to which a chunk is sent in one piece with its frame, and a text with its head; beyond, the copy costs more than two writes. */
const joinedMax = { chunk: 16_384, text: 262_144 } as const;
const crlf = Buffer.from("\r\n");
/** Shared bytes with their frame, for as long as somebody has the bytes. Never freed by hand: many outboxes may hold them. */
const sharedChunks = new WeakMap<Uint8Array, Uint8Array>();
/** Memory that an outbox has allocated itself, and frees: thousands of slow tails outrun the collector. */
const copies = new WeakSet<ArrayBufferLike>();

interface Owner {
  /** `unsentBytes` has grown. */
  stalled(): void;
  /** The socket will never take anything again. */
  broken(): void;
}

export class Outbox {
  readonly #wire: Wire;
  readonly #owner: Owner;
  #unsent: Uint8Array[] = [];
  #isClosed = false;
  unsentBytes = 0;

  constructor(wire: Wire, owner: Owner) {
    this.#wire = wire;
    this.#owner = owner;
  }

  /** `bytes`: its length as UTF-8, where that is known. Bytes are borrowed until they are sent. */
  write(data: string | Uint8Array, bytes = Buffer.byteLength(data)): void {
    if (this.#isClosed) return;
    const taken = this.unsentBytes > 0 ? 0 : this.#wire.write(data);
    if (taken === bytes) return;
    if (taken < 0) this.#owner.broken();
    const all = typeof data === "string" ? Buffer.from(data) : data;
    // A copy of little is better than all that it was part of.
    const view = all.subarray(Math.max(0, taken));
    const left = taken > all.length / 2 ? new Uint8Array(view) : view;
    if (left !== view) copies.add(left.buffer);
    this.#unsent.push(left);
    this.unsentBytes += left.length;
    this.#owner.stalled();
  }

  /** A head, which may echo more than ASCII, and a body of so many bytes. */
  writeAnswer(head: string, body: string | Uint8Array, bytes: number): void {
    const isText = typeof body === "string";
    if (isText && bytes <= joinedMax.text)
      return this.write(head + body, Buffer.byteLength(head) + bytes);
    const encoded = isText ? Buffer.from(body) : body;
    this.write(head);
    this.write(encoded);
    if (isText) this.freeUnlessUnsent(encoded);
  }

  /** null: the last one. */
  writeChunk(data: Uint8Array | null): void {
    if (data === null) return this.write("0\r\n\r\n");
    if (data.length === 0) return;
    if (data.length <= joinedMax.chunk) return this.write(chunkOf(data));
    this.write(sizeLineOf(data));
    this.write(data);
    this.write("\r\n");
  }

  /** For bytes that never change and may go to thousands of connections. Cost: one copy for all of them, one write for each. */
  writeSharedChunk(data: Uint8Array): void {
    // An empty chunk would be the last one.
    if (data.length === 0) return;
    let chunk = sharedChunks.get(data);
    if (chunk === undefined) sharedChunks.set(data, (chunk = chunkOf(data)));
    this.write(chunk);
  }

  /** For owned bytes that were written. Where their rest was copied, only the copy is counted. */
  freeUnlessUnsent(bytes: Uint8Array): void {
    if (!this.#unsent.some(({ buffer }) => buffer === bytes.buffer)) freeBytes(bytes);
  }

  /** The socket takes bytes again. */
  drain(): void {
    const unsent = this.#unsent;
    [this.#unsent, this.unsentBytes] = [[], 0];
    for (const piece of unsent) this.write(piece);
    this.#freeCopies(unsent);
  }

  /** What is unsent, and all that follows, is dropped. */
  close(): void {
    this.#isClosed = true;
    this.#freeCopies(this.#unsent.splice(0));
  }

  #freeCopies(pieces: readonly Uint8Array[]): void {
    for (const { buffer } of pieces)
      if (copies.has(buffer) && buffer.byteLength > 0)
        this.freeUnlessUnsent(new Uint8Array(buffer));
  }
}

function chunkOf(data: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(sizeLineOf(data)), data, crlf]);
}

function sizeLineOf({ length }: Uint8Array): string {
  return `${length.toString(16)}\r\n`;
}
