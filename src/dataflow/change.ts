// The one message that operators exchange.
//
//   before   after
//   -        value     a record of a stream; a new row of a table
//   value    value     a row was replaced
//   value    -         a row was deleted
//   -        -         a stream's record without a value; a tombstone for a row that was not there
//
// Promise: nobody alters a change, its key or its values. State holds on to them, and undo puts them back.

/** Plain data, equal by content: null, boolean, number, bigint, string, Uint8Array, Date, and arrays, Maps and objects of
 *  them. null is "no key". */
export type Key = unknown;

/** In ms since the Unix epoch. `end` is exclusive for tumbling and hopping windows, inclusive for sliding ones and sessions. */
export interface Window {
  readonly start: number;
  readonly end: number;
}

/** Bytes; a string stands for its UTF-8. null: the record has none. */
export type Payload = Uint8Array | string | null;
export type Header = readonly [name: string, value: Payload];

export interface Change<V = unknown> {
  readonly key: Key;
  readonly before?: V | undefined;
  readonly after?: V | undefined;
  /** When it happened, in ms since the Unix epoch. */
  readonly time: number;
  /** A windowed table's row is named by key and window together. */
  readonly window?: Window | undefined;
  /** Of the input record, for as long as a result comes from that record alone. */
  readonly headers?: readonly Header[] | undefined;
}

/** Takes a change, and has dealt with it when it returns. */
export type Receiver<V> = (change: Change<V>) => void;

/** How a table's row lies in state. */
export type Stamped<V> = readonly [value: V, time: number];

export const hasKey = ({ key }: Change): boolean => key !== null && key !== undefined;

/** The same change with other values. Spelled out, so that all changes have one shape: a spread costs five times as much. */
export function withValues<V>(
  change: Change,
  before: V | undefined,
  after: V | undefined,
): Change<V> {
  const { key, time, window, headers } = change;
  return { key, before, after, time, window, headers };
}

export function inWindow<V>(
  { key, before, after, time, headers }: Change<V>,
  window: Window,
): Change<V> {
  return { key, before, after, time, window, headers };
}
