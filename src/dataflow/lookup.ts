// Joins each record of a stream with a table's row as it is at that moment. Changes of the table give no results.

import { withValues, type Change, type Key, type Receiver } from "./change.ts";
import type { Flow } from "./graph.ts";
import type { Join } from "./join.ts";
import { keyBytes, rowBytes } from "./key-bytes.ts";
import { map } from "./map.ts";
import { byHash } from "./repartition.ts";

export interface Lookup<L, R, V> extends Join<L, R, V> {
  readonly type: "inner" | "left";
  /** The key of the row to look up; null names none. Default: the record's own. The result keeps the record's key. */
  readonly keyOf?: ((left: L, change: Change<L>) => Key) | undefined;
}

/** Records without a value are left out; those without a key find no row, and a left join keeps them (KIP-962). */
export function lookup<L, R, V>(stream: Flow<L>, table: Flow<R>, spec: Lookup<L, R, V>): Flow<V> {
  const { keyOf } = spec;
  const isGlobal = table.placement === "all";
  if (keyOf !== undefined && !isGlobal) return underItsKey(stream, table, { ...spec, keyOf });
  return stream.graph.add<V>({
    kind: "lookup",
    name: spec.name,
    inputs: isGlobal ? [stream, table] : [byHash(stream), byHash(table)],
    silentInput: 1,
    layout: "",
    detail: spec.type,
    start(context, send) {
      const rows = context.rows<R>();
      const receiveRecord = (change: Change<L>): void => {
        const left = change.after;
        if (left === undefined) return;
        const right = rows.get(keyOf ? keyBytes(keyOf(left, change)) : rowBytes(change));
        if (right === undefined && spec.type === "inner") return;
        send(withValues(change, undefined, spec.join(left, right, change)));
      };
      return [receiveRecord, (change: Change<R>) => rows.set(rowBytes(change), change.after)];
    },
  });
}

/** The record travels to the shard of the row that it names, and has its own key again afterwards. */
function underItsKey<L, R, V>(stream: Flow<L>, table: Flow<R>, spec: Lookup<L, R, V>): Flow<V> {
  const wrap = (change: Change<L>, send: Receiver<Change<L>>): void => {
    const { after, time } = change;
    if (after !== undefined) send({ key: spec.keyOf!(after, change) ?? null, after: change, time });
  };
  const joined = lookup(map(stream, wrap, { kind: "selectKey", rekeys: true }), table, {
    name: spec.name,
    type: spec.type,
    join: (record, right) =>
      withValues(record!, undefined, spec.join(record!.after, right, record!)),
  });
  return map(joined, ({ after }, send) => send(after!), { kind: "selectKey", rekeys: true });
}
