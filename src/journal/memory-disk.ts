// The disk in memory: for tests, and for nodes that keep nothing.
//
// Promise: what disk.ts says, but for a power cut; the same object may be opened again. Left to others: faults, which the
// tests' simulated disk adds.

import { grown } from "../bytes/grown.ts";
import { lengthOf } from "../bytes/join.ts";
import { bytesOf, type Append, type Disk, type FoundFile } from "./disk.ts";

export class MemoryDisk implements Disk {
  readonly files = new Map<string, MemoryFile>();

  list(): Promise<readonly FoundFile[]> {
    const found = [...this.files].map(([name, file]) => ({ name, bytes: file.length }));
    return Promise.resolve(found.sort((a, b) => (a.name < b.name ? -1 : 1)));
  }

  create(name: string): Promise<void> {
    this.files.set(name, new MemoryFile());
    return Promise.resolve();
  }

  append({ file, position, pieces }: Append): Promise<void> {
    this.files.get(file)!.write(position, pieces.map(bytesOf));
    return Promise.resolve();
  }

  read(name: string, position: number, length: number): Promise<Uint8Array<ArrayBuffer>> {
    return Promise.resolve(this.files.get(name)?.read(position, length) ?? new Uint8Array(0));
  }

  remove(names: readonly string[]): Promise<void> {
    for (const name of names) this.files.delete(name);
    return Promise.resolve();
  }

  space(): Promise<{ readonly freeBytes: number; readonly usedBytes: number }> {
    return Promise.resolve({ freeBytes: Number.MAX_SAFE_INTEGER, usedBytes: this.usedBytes });
  }

  get usedBytes(): number {
    return [...this.files.values()].reduce((sum, file) => sum + file.length, 0);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Bytes that grow at the end. */
export class MemoryFile {
  #bytes = new Uint8Array(0);
  length = 0;

  write(position: number, pieces: readonly Uint8Array[]): void {
    const end = position + lengthOf(pieces);
    this.#bytes = grown(this.#bytes, end);
    let at = position;
    for (const piece of pieces) {
      this.#bytes.set(piece, at);
      at += piece.length;
    }
    this.length = Math.max(this.length, end);
  }

  /** A copy, fewer bytes at the end. */
  read(position: number, length: number): Uint8Array<ArrayBuffer> {
    return this.#bytes.slice(position, Math.min(position + length, this.length));
  }
}
