// Where state lies: named sets of rows, each in the order of its keys.
//
// Promise: a read sees every earlier `set`, and nothing outlives the process before `commit()`. So whoever commits only
// after the log has acknowledged an epoch has a store that may lag the changelog, and never leads it.

import type { KeyBytes } from "../key-bytes.ts";

export interface Store {
  /** The rows of that name; empty at first. The same name gives the same rows. */
  rows<V>(name: string): Rows<V>;
  /** Makes all that was set durable, all or nothing. Call it between epochs. */
  commit(): void;
}

/** Values are plain data (value-bytes.ts), shared with the store: nobody alters them. */
export interface Rows<V> {
  get(key: KeyBytes): V | undefined;
  /** undefined deletes. */
  set(key: KeyBytes, value: V | undefined): void;
  /** The rows with `from <= key < end`, ascending, the first `limit` of them. */
  range(from: KeyBytes, end: KeyBytes, limit?: number): Entry<V>[];
}

export type Entry<V> = readonly [key: KeyBytes, value: V];
