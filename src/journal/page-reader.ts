// Reads blocks out of a segment's pages, past SQL, at a third of its CPU. The kernel reads ahead.
//
//   table b-tree   | interior: child, key ... | -> | leaf: length, id, beginning of the row, first overflow page |
//   overflow       | next | row ... | next | row ... | 0 | row ... |        side by side, for the file was written in one go
//
// Promise: what it gives is what SQL gives, or null where the pages are not as expected; sums are compared behind it. Left to
// others: what null means (segment-folder.ts asks SQL then). Source: sqlite.org/fileformat2.html.

import { Buffer } from "node:buffer";
import { closeSync, openSync, readSync } from "node:fs";
import { uint32At } from "../bytes/big-endian.ts";
import type { SqlRow } from "./sqlite.ts";

export const pageBytes = 16 * 1024;
/** A page's first bytes in an overflow chain name the next one. */
const linkBytes = 4;
const pageKinds = { interior: 5, leaf: 13 } as const;
/** Overflow pages of one read: few enough to be copied out of the processor's cache. */
const chain = new Uint8Array(8 * pageBytes);

/** Of a row's bytes as many stand in the leaf. */
function localBytes(rowBytes: number): number {
  const most = pageBytes - 35;
  if (rowBytes <= most) return rowBytes;
  const least = Math.floor(((pageBytes - 12) * 32) / 255) - 23;
  const wanted = least + ((rowBytes - least) % (pageBytes - linkBytes));
  return wanted <= most ? wanted : least;
}

/** What a leaf tells of a row. */
interface LeafRow {
  readonly length: number;
  /** Its beginning; borrowed until another leaf is read. */
  readonly local: Uint8Array;
  /** The overflow pages with its rest; equal where there is none. */
  readonly firstPage: number;
  readonly endPage: number;
}

export class PageReader {
  readonly #fd: number;
  /** First page of the table. */
  readonly #root: number;
  /** The pages from the root to the last row that was read. */
  readonly #path: { number: number; readonly bytes: Uint8Array }[] = [];

  constructor(path: string, root: number) {
    this.#fd = openSync(path, "r");
    this.#root = root;
  }

  /** The columns of the block with this number, behind its id; null where it is not found as it should lie. */
  block(id: number): SqlRow | null {
    const found = this.#row(id);
    if (found === null) return null;
    // Not zeroed first: all of it is written, or it is dropped.
    const row = Buffer.allocUnsafeSlow(found.length);
    row.set(found.local);
    return this.#overflow(row, found.local.length, found.firstPage) ? columnsOf(row) : null;
  }

  /** Whether the block's overflow pages follow one another, behind those of the rows before it and ahead of the later ones'. */
  hasOwnPages(id: number): boolean {
    const own = this.#row(id);
    if (own === null) return false;
    if (own.firstPage === own.endPage) return true;
    if (!this.#overflow(new Uint8Array(own.length), own.local.length, own.firstPage)) return false;
    const [before, behind] = [this.#nextLongRow(id, -1), this.#nextLongRow(id, 1)];
    return (
      (before?.endPage ?? 0) <= own.firstPage && own.endPage <= (behind?.firstPage ?? Infinity)
    );
  }

  close(): void {
    closeSync(this.#fd);
  }

  #nextLongRow(id: number, step: 1 | -1): LeafRow | null {
    for (let at = id + step; ; at += step) {
      const row = this.#row(at);
      if (row === null || row.firstPage < row.endPage) return row;
    }
  }

  #row(id: number): LeafRow | null {
    let number = this.#root;
    for (let depth = 0; depth < 8; depth++) {
      const page = this.#page({ number, depth });
      if (page[0] === pageKinds.leaf) return this.#rowIn(page, id);
      if (page[0] !== pageKinds.interior) return null;
      // The first cell whose key is not below the id leads there, or the rightmost child.
      const cell = search(page, id, (at) => new Cell(page, at + linkBytes).varint());
      number = uint32At(page, cell?.at ?? 8);
    }
    return null;
  }

  #rowIn(page: Uint8Array, id: number): LeafRow | null {
    const found = search(page, id, (at) => {
      const cell = new Cell(page, at);
      cell.varint();
      return cell.varint();
    });
    if (found?.key !== id) return null;
    const cell = new Cell(page, found.at);
    const length = cell.varint();
    cell.varint();
    const local = localBytes(length);
    if (cell.at + local > page.length || length > 2 ** 30) return null;
    const firstPage = local === length ? 0 : uint32At(page, cell.at + local);
    const endPage = firstPage + Math.ceil((length - local) / (pageBytes - linkBytes));
    return { length, local: page.subarray(cell.at, cell.at + local), firstPage, endPage };
  }

  /** Fills the row from `at` on; false when its pages do not follow one another. */
  #overflow(row: Uint8Array, at: number, first: number): boolean {
    const room = pageBytes - linkBytes;
    for (let number = first; at < row.length;) {
      const bytes = Math.min(chain.length, Math.ceil((row.length - at) / room) * pageBytes);
      if (readSync(this.#fd, chain, 0, bytes, (number - 1) * pageBytes) < bytes) return false;
      for (let page = 0; page < bytes; page += pageBytes) {
        const part = Math.min(room, row.length - at);
        row.set(chain.subarray(page + linkBytes, page + linkBytes + part), at);
        at += part;
        if (at < row.length && uint32At(chain, page) !== ++number) return false;
      }
    }
    return true;
  }

  /** Borrowed until another page of that depth is read. Zeros where the read is short: at the file's end, or before a failing sector. */
  #page({ number, depth }: { readonly number: number; readonly depth: number }): Uint8Array {
    const page = (this.#path[depth] ??= { number: -1, bytes: new Uint8Array(pageBytes) });
    if (page.number === number) return page.bytes;
    page.number = -1;
    const got = readSync(this.#fd, page.bytes, 0, pageBytes, (number - 1) * pageBytes);
    if (got < pageBytes) return page.bytes.fill(0);
    page.number = number;
    return page.bytes;
  }
}

/** The first cell of the page whose key is `wanted` or a later one. */
function search(
  page: Uint8Array,
  wanted: number,
  keyAt: (at: number) => number,
): { readonly at: number; readonly key: number } | null {
  const pointers = page[0] === pageKinds.leaf ? 8 : 12;
  const count = uint16At(page, 3);
  let found: { readonly at: number; readonly key: number } | null = null;
  for (let [low, high] = [0, count]; low < high;) {
    const middle = (low + high) >> 1;
    const at = uint16At(page, pointers + 2 * middle);
    const key = keyAt(at);
    if (key < wanted) low = middle + 1;
    else [high, found] = [middle, { at, key }];
  }
  return found;
}

const uint16At = (bytes: Uint8Array, at: number): number => (bytes[at] << 8) | bytes[at + 1];

/** Reads SQLite's own varints: seven bits a byte, highest first. */
class Cell {
  readonly #bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  /** Below 2^53; larger ones make no sense here and lose their low bits. */
  varint(): number {
    let value = 0;
    for (let i = 0; i < 8; i++) {
      const byte = this.#bytes[this.at++];
      value = value * 128 + (byte & 0x7f);
      if (byte < 0x80) return value;
    }
    return value * 256 + this.#bytes[this.at++];
  }

  /** A signed integer of so many bytes. */
  integer(bytes: number): number {
    let value = bytes === 0 ? 0 : (this.#bytes[this.at++] << 24) >> 24;
    for (let i = 1; i < bytes; i++) value = value * 256 + this.#bytes[this.at++];
    return value;
  }
}

/** Bytes of an integer by its serial type; 8 and 9 are the numbers 0 and 1 themselves. */
const integerBytes = [0, 1, 2, 3, 4, 6, 8, 0, 0, 0] as const;

/** A row of the table `block`: eight integers (the id stands in the key) and two blobs. */
function columnsOf(row: Uint8Array): SqlRow | null {
  const header = new Cell(row, 0);
  const body = new Cell(row, header.varint());
  const numbers: number[] = [];
  for (let column = 0; column < 8; column++) {
    const type = header.varint();
    if (type > 9) return null;
    numbers.push(type >= 8 ? type - 8 : body.integer(integerBytes[type]));
  }
  const blob = (): Uint8Array => {
    const length = Math.max(0, (header.varint() - 12) / 2);
    return row.subarray(body.at, (body.at += length));
  };
  return [...numbers.slice(1), blob(), blob()];
}
