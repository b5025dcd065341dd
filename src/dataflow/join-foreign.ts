// Joins each row of a table with the row of another that it names (KIP-213). The result has the left table's key.
//
//   left     foreign key, own key -> key, value       a range finds all rows that name one right row
//   right    key -> value, time

import type { Change, Key, Stamped } from "./change.ts";
import type { Flow } from "./graph.ts";
import { joined, type Join } from "./join.ts";
import { endOf, keyBytes, rowBytes, type KeyBytes } from "./key-bytes.ts";

export interface ForeignJoin<L, R, V> extends Join<L, R, V> {
  readonly type: "inner" | "left";
  /** null names no row. */
  foreignKey(left: L, change: Change<L>): Key;
}

type LeftRow<L> = Pick<Change, "key" | "window"> & { readonly value: L };

/** A change on the right costs a result for each row that names it. Every deleted left row gives a tombstone, as in Kafka. */
export function joinForeign<L, R, V>(
  left: Flow<L>,
  right: Flow<R>,
  spec: ForeignJoin<L, R, V>,
): Flow<V> {
  return left.graph.add<V>({
    kind: "joinForeign",
    name: spec.name,
    inputs: [left, right],
    layout: spec.type,
    closing: null,
    needsOneShard:
      right.placement === "all"
        ? undefined
        : "a join by foreign key needs a global table on its right",
    start(context, send) {
      const lefts = context.rows<LeftRow<L>>("left");
      const rights = context.rows<Stamped<R>>("right");

      const named = (value: L | undefined, change: Change<L>): KeyBytes | undefined => {
        const key = value === undefined ? null : (spec.foreignKey(value, change) ?? null);
        return key === null ? undefined : keyBytes(key);
      };

      const receiveLeft = (change: Change<L>): void => {
        const { key, window } = change;
        const [from, to] = [named(change.before, change), named(change.after, change)];
        if (from !== undefined) lefts.set(from + rowBytes(change), undefined);
        if (to !== undefined)
          lefts.set(to + rowBytes(change), { key, window, value: change.after! });
        const was = from === undefined ? undefined : rights.get(from);
        const is = to === undefined ? undefined : rights.get(to);
        const before = joined(spec, [change.before, was?.[0]], change);
        const after = joined(spec, [change.after, is?.[0]], change);
        const hasMoved = change.before !== undefined && from !== to;
        if (before === undefined && after === undefined && !hasMoved) return;
        const partner = change.after === undefined && spec.type === "inner" ? was : is;
        send({ key, before, after, time: context.resultTime(change, partner?.[1]), window });
      };

      const receiveRight = (change: Change<R>): void => {
        const { time } = change;
        const id = keyBytes(change.key);
        rights.set(id, change.after === undefined ? undefined : [change.after, time]);
        for (const [, row] of lefts.range(id, endOf(id))) {
          const before = joined(spec, [row.value, change.before], row);
          const after = joined(spec, [row.value, change.after], row);
          send({ key: row.key, before, after, time, window: row.window });
        }
      };

      return [receiveLeft, receiveRight];
    },
  });
}
