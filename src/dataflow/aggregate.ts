// Folds the values of each key into one, for ever: a stream's by adding, a table's by taking out the old and adding the new.

import { hasKey, type Change, type Stamped } from "./change.ts";
import type { Flow, Named } from "./graph.ts";
import { rowBytes } from "./key-bytes.ts";
import { byKey, type Checked } from "./repartition.ts";

/** No function alters its arguments: each gives a new total. One that gives undefined deletes the group. */
export interface Aggregator<V, T> {
  init(): T;
  add(total: T, value: V, change: Change<V>): T | undefined;
  /** Needed over a table. */
  remove?: ((total: T, value: V, change: Change<V>) => T | undefined) | undefined;
  /** Needed for sessions: the total of two that become one. */
  merge?: ((earlier: T, later: T) => T) | undefined;
}

/**
 * Gives a table of totals by key (see `groupBy`), and a change of it for every change that comes, also where the total stays
 * what it was. A total's time is the highest of its inputs. Changes without a key or without values are left out.
 */
export function aggregate<V, T>(
  input: Flow<V>,
  spec: Aggregator<V, T> & Named & Checked<V>,
): Flow<T> {
  return input.graph.add<T>({
    kind: "aggregate",
    name: spec.name,
    inputs: [byKey(input, spec)],
    layout: "",
    closing: null,
    start(context, send) {
      const totals = context.rows<Stamped<T>>();
      const receive = (change: Change<V>): void => {
        if (!hasKey(change) || (change.before === undefined && change.after === undefined)) return;
        const id = rowBytes(change);
        const row = totals.get(id);
        const after = folded(spec, row?.[0], change);
        const time = context.resultTime(change, row?.[1]);
        totals.set(id, after === undefined ? undefined : [after, time]);
        send({ key: change.key, before: row?.[0], after, time, window: change.window });
      };
      return [receive];
    },
  });
}

/** The total after a change. */
export function folded<V, T>(
  aggregator: Aggregator<V, T>,
  total: T | undefined,
  change: Change<V>,
): T | undefined {
  if (change.before !== undefined && total !== undefined) {
    if (aggregator.remove === undefined)
      throw new TypeError("Cannot aggregate a table: the aggregate must be able to remove a value");
    total = aggregator.remove(total, change.before, change);
  }
  if (change.after === undefined) return total;
  return aggregator.add(total === undefined ? aggregator.init() : total, change.after, change);
}
