// Where the entries of one log lie in flat files: one run of indexes, 40 bytes an entry.
//
//   sealed | 41 | 42 | 43 | 44 |            a row: frame (file and page), batch, base offset, max timestamp
//                   file 7 | file 8
//
// Promise: a look-up is arithmetic or a binary search; an idle log of a few entries costs a few hundred bytes. A row whose
// place nobody knows (its file is lost) stands as a hole. Left to others: what has left the table for segments.

import { assert } from "../assert.ts";
import { entryKinds } from "./journal.ts";

/** Where a row lies. */
export interface RowPlace {
  /** Number of the flat file; 0: a hole. */
  readonly file: number;
  /** Where its frame begins: at a multiple of 4,096. */
  readonly framePosition: number;
  readonly batchPosition: number;
  readonly batchBytes: number;
}

export interface PlacedRow extends RowPlace {
  readonly index: number;
  readonly kind: number;
  readonly baseOffset: number;
  readonly maxTimestamp: number;
}

type RowNumbers = Pick<PlacedRow, "index" | "baseOffset" | "maxTimestamp">;

/** Columns: frame, position of the batch, its bytes and the kind, base offset, max timestamp. */
const stride = 5;
const kindsMax = 32;
const pageBytes = 4_096;
/** Pages that a flat file may have: 4 GB. */
const pagesMax = 2 ** 20;
const firstCapacity = 2;
/** Most logs of a node that starts have no row: theirs is this one. */
const noCells = new Float64Array(0);

export class RowTable {
  #cells = noCells;
  /** Rows at the front that are gone, and those behind them. */
  #dead = 0;
  #count = 0;
  #first: number;
  /** Batch bytes of all rows. */
  bytes = 0;

  /** `first` is the index of the first row that will be pushed. */
  constructor(first: number) {
    this.#first = first;
  }

  get first(): number {
    return this.#first;
  }

  /** Behind the last index. */
  get end(): number {
    return this.#first + this.#count;
  }

  push(row: RowNumbers, kind: number, place: RowPlace): void {
    const at = (this.#dead + this.#count) * stride;
    if (at === this.#cells.length) this.#grow();
    this.#count++;
    this.set(row, kind, place);
  }

  #grow(): void {
    const live = this.#cells.subarray(this.#dead * stride, (this.#dead + this.#count) * stride);
    const cells = new Float64Array(Math.max(live.length * 2, firstCapacity * stride));
    cells.set(live);
    this.#cells = cells;
    this.#dead = 0;
  }

  /** Gives an index of the table another place. */
  set(row: RowNumbers, kind: number, place: RowPlace): void {
    const at = this.#at(row.index);
    const cells = this.#cells;
    this.bytes += place.batchBytes - Math.floor(cells[at + 2] / kindsMax);
    cells[at] = place.file * pagesMax + place.framePosition / pageBytes;
    cells[at + 1] = place.batchPosition;
    cells[at + 2] = place.batchBytes * kindsMax + kind;
    cells[at + 3] = row.baseOffset;
    cells[at + 4] = row.maxTimestamp;
  }

  /** What stands before a hole tells where it begins. */
  offsetOfHole(index: number, baseOffset: number): void {
    if (this.file(index) === 0) this.#cells[this.#at(index) + 3] = baseOffset;
  }

  at(index: number): PlacedRow {
    const at = this.#at(index);
    const cells = this.#cells;
    return {
      index,
      file: Math.floor(cells[at] / pagesMax),
      framePosition: (cells[at] % pagesMax) * pageBytes,
      batchPosition: cells[at + 1],
      batchBytes: Math.floor(cells[at + 2] / kindsMax),
      kind: cells[at + 2] % kindsMax,
      baseOffset: cells[at + 3],
      maxTimestamp: cells[at + 4],
    };
  }

  file(index: number): number {
    return Math.floor(this.#cells[this.#at(index)] / pagesMax);
  }

  batchBytes(index: number): number {
    return Math.floor(this.#cells[this.#at(index) + 2] / kindsMax);
  }

  /** Bytes between its batch and that of the row before it, which lies in the same file. */
  gapBefore(index: number): number {
    const [at, cells] = [this.#at(index), this.#cells];
    return Math.max(0, cells[at + 1] - cells[at + 1 - stride] - this.batchBytes(index - 1));
  }

  baseOffset(index: number): number {
    return this.#cells[this.#at(index) + 3];
  }

  maxTimestamp(index: number): number {
    return this.#cells[this.#at(index) + 4];
  }

  /** True for kinds that take offsets. */
  takesOffsets(index: number): boolean {
    const kind = this.#cells[this.#at(index) + 2] % kindsMax;
    return kind === entryKinds.data || kind === entryKinds.gap;
  }

  /** The last index whose base offset is at most this one; first - 1 when there is none. */
  findOffset(offset: number): number {
    let low = this.#first;
    let high = this.end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.baseOffset(middle) > offset) high = middle;
      else low = middle + 1;
    }
    return low - 1;
  }

  /** Lets index and above go. */
  cutFrom(index: number): void {
    while (this.end > Math.max(index, this.#first)) {
      const at = this.#at(this.end - 1);
      this.bytes -= Math.floor(this.#cells[at + 2] / kindsMax);
      this.#cells[at + 2] = 0;
      this.#count--;
    }
  }

  /** Lets everything below index go. An empty table goes on from there. */
  trimBelow(index: number): void {
    while (this.#count > 0 && this.#first < index) {
      this.bytes -= this.batchBytes(this.#first);
      this.#first++;
      this.#dead++;
      this.#count--;
    }
    if (this.#count > 0) return;
    this.#first = Math.max(this.#first, index);
    this.#dead = 0;
    this.#cells = noCells;
  }

  #at(index: number): number {
    const i = index - this.#first;
    assert(
      i >= 0 && i < this.#count,
      () => `Index ${index} must be in ${this.#first}-${this.end - 1}, which the table holds`,
    );
    return (this.#dead + i) * stride;
  }
}
