// The state of a topology, and what the current epoch has done to it.
//
// Promise: every write can be taken back, to the start of the step (one record) or of the epoch, and at the epoch's end the
// changelog gets each changed row once. Operators remember nothing elsewhere, so undo and restore are right for all of them.
//
//   a changelog record:   key = name of the rows, 00, key bytes      value = packed value, or null for a deleted row

import { fromArray, toArray, type KeyBytes } from "./key-bytes.ts";
import type { Entry, Rows, Store } from "./store/store.ts";
import { packValue, unpackValue } from "./value-bytes.ts";

/** A record of the changelog. */
export interface StateRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** What a changelog record says; `value` undefined: the row was deleted. */
export function readStateRow(row: StateRow): { name: string; key: KeyBytes; value: unknown } {
  const zero = row.key.indexOf(0);
  return {
    name: fromArray(row.key.subarray(0, zero)),
    key: fromArray(row.key.subarray(zero + 1)),
    value: row.value === null ? undefined : unpackValue(row.value),
  };
}

/** Puts a changelog record into a store, as no part of any epoch. */
export function restoreRow(store: Store, row: StateRow): void {
  const { name, key, value } = readStateRow(row);
  store.rows(name).set(key, value);
}

/** What a write can be taken back in: rows, or a Map. */
export interface Writable<V> {
  set(key: KeyBytes, value: V | undefined): unknown;
}

type Write = readonly [target: Writable<unknown>, key: KeyBytes, before: unknown];

export class State {
  readonly #store: Store;
  readonly #rows = new Map<string, TrackedRows<unknown>>();
  /** Of the current step, oldest first. */
  #writes: Write[] = [];

  constructor(store: Store) {
    this.#store = store;
  }

  /** `name`: printable ASCII. */
  rows<V>(name: string): Rows<V> {
    if (!this.#rows.has(name)) this.#rows.set(name, new TrackedRows(this.#store.rows(name), this));
    return this.#rows.get(name) as Rows<V>;
  }

  /** Notes what a write replaces, for `undoStep()`. */
  noteWrite<V>(target: Writable<V>, key: KeyBytes, before: V | undefined): void {
    this.#writes.push([target, key, before]);
  }

  beginStep(): void {
    if (this.#writes.length > 0) this.#writes = [];
  }

  undoStep(): void {
    for (const [target, key, before] of this.#writes.reverse()) target.set(key, before);
    this.#writes = [];
  }

  undoEpoch(): void {
    for (const rows of this.#rows.values()) rows.undoEpoch();
  }

  /** The rows that differ from what they were when the epoch began. */
  changedRows(): StateRow[] {
    const changed: StateRow[] = [];
    for (const [name, rows] of this.#rows)
      rows.forEachChanged((key, value) =>
        changed.push({
          key: toArray(`${name}\0${key}`),
          value: value === undefined ? null : packValue(value),
        }),
      );
    return changed;
  }

  beginEpoch(): void {
    for (const rows of this.#rows.values()) rows.beginEpoch();
  }
}

/** A row that was written in this epoch. */
interface Written<V> {
  readonly first: V | undefined;
  last: V | undefined;
}

class TrackedRows<V> implements Rows<V> {
  readonly #rows: Rows<V>;
  readonly #state: State;
  readonly #written = new Map<KeyBytes, Written<V>>();
  /** Writes without a note for undo: undo itself writes through it. */
  readonly #plain: Writable<V> = { set: (key, value) => this.#write(key, value) };

  constructor(rows: Rows<V>, state: State) {
    this.#rows = rows;
    this.#state = state;
  }

  get(key: KeyBytes): V | undefined {
    return this.#rows.get(key);
  }

  range(from: KeyBytes, end: KeyBytes, limit?: number): Entry<V>[] {
    return this.#rows.range(from, end, limit);
  }

  set(key: KeyBytes, value: V | undefined): void {
    this.#state.noteWrite(this.#plain, key, this.#write(key, value));
  }

  forEachChanged(call: (key: KeyBytes, value: V | undefined) => void): void {
    this.#written.forEach(({ first, last }, key) => {
      if (last !== first) call(key, last);
    });
  }

  undoEpoch(): void {
    for (const [key, { first }] of this.#written) this.#rows.set(key, first);
    this.#written.clear();
  }

  beginEpoch(): void {
    this.#written.clear();
  }

  /** Gives what the row held. */
  #write(key: KeyBytes, value: V | undefined): V | undefined {
    const written = this.#written.get(key);
    const before = written === undefined ? this.#rows.get(key) : written.last;
    this.#rows.set(key, value);
    if (written === undefined) this.#written.set(key, { first: before, last: value });
    else written.last = value;
    return before;
  }
}
