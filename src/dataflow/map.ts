// Steps without state: `map` in general, and the forms of it that keep a table a table.

import { withValues, type Change, type Key, type Receiver } from "./change.ts";
import type { Flow, Named } from "./graph.ts";
import { keyBytes } from "./key-bytes.ts";

export interface MapOptions extends Named {
  /** It may send a change under another key than it came with. */
  readonly rekeys?: boolean;
  /** null: the changes that it sends have no windows. */
  readonly closing?: null;
  /** What to call it in names and descriptions. Default "map". */
  readonly kind?: string;
}

/** Sends any number of changes for each that comes: filter, project, explode. */
export function map<A, B>(
  input: Flow<A>,
  step: (change: Change<A>, send: Receiver<B>) => void,
  { name, rekeys = false, closing, kind = "map" }: MapOptions = {},
): Flow<B> {
  return input.graph.add<B>({
    kind,
    name,
    inputs: [input],
    ...(rekeys && { placement: "any" }),
    ...(closing === null && { closing }),
    start: (_, send) => [(change: Change<A>) => step(change, send)],
  });
}

/** The changes of all inputs, as they come. */
export function merge<V>(inputs: readonly Flow<V>[], { name }: Named = {}): Flow<V> {
  return inputs[0].graph.add<V>({
    kind: "merge",
    name,
    inputs,
    placement: inputs.every(({ placement }) => placement === "hash") ? "hash" : "any",
    start: (_, send) => inputs.map(() => send),
  });
}

/** Maps `before` and `after`, where they are; a change without values passes. `to` must give the same for the same row. */
export function mapValues<A, B>(
  input: Flow<A>,
  to: (value: A, change: Change<A>) => B | undefined,
  { name }: Named = {},
): Flow<B> {
  const mapped = (value: A | undefined, change: Change<A>): B | undefined =>
    value === undefined ? undefined : to(value, change);
  return map<A, B>(
    input,
    (change, send) =>
      send(withValues(change, mapped(change.before, change), mapped(change.after, change))),
    { name, kind: "mapValues" },
  );
}

/** Keeps the values that match. A table's row that stops matching is deleted, if it had been there. */
export function filter<V>(
  input: Flow<V>,
  matches: (value: V, change: Change<V>) => boolean,
  { name }: Named = {},
): Flow<V> {
  const kept = (value: V | undefined, change: Change<V>): V | undefined =>
    value !== undefined && matches(value, change) ? value : undefined;
  const step = (change: Change<V>, send: Receiver<V>): void => {
    const before = kept(change.before, change);
    const after = kept(change.after, change);
    if (before !== undefined || after !== undefined) send(withValues(change, before, after));
  };
  return map(input, step, { name, kind: "filter" });
}

/**
 * Puts the values of a stream or a table under the key of their group, for `aggregate` or `window`; null is no group. A row that
 * changes its group leaves the old one, then enters the new one; within its group it is one change (KIP-904).
 */
export function groupBy<V>(
  input: Flow<V>,
  groupOf: (value: V, change: Change<V>) => Key,
  { name }: Named = {},
): Flow<V> {
  const step = (change: Change<V>, send: Receiver<V>): void => {
    const { before, after, time } = change;
    const from = before === undefined ? null : (groupOf(before, change) ?? null);
    const to = after === undefined ? null : (groupOf(after, change) ?? null);
    if (from !== null && to !== null && keyBytes(from) === keyBytes(to))
      return send({ key: to, before, after, time });
    if (from !== null) send({ key: from, before, after: undefined, time });
    if (to !== null) send({ key: to, before: undefined, after, time });
  };
  return map(input, step, { name, kind: "groupBy", rekeys: true });
}
