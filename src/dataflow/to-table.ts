// A stream as a table: each record replaces the row of its key, and one without a value deletes it.

import { hasKey, withValues, type Change } from "./change.ts";
import type { Flow, Named } from "./graph.ts";
import { rowBytes } from "./key-bytes.ts";
import { byKey } from "./repartition.ts";

/** Adds `before` from state. Records without a key are left out; a tombstone for no row passes, as in Kafka Streams. */
export function toTable<V>(stream: Flow<V>, { name }: Named = {}): Flow<V> {
  return stream.graph.add<V>({
    kind: "toTable",
    name,
    inputs: [byKey(stream)],
    layout: "",
    start(context, send) {
      const rows = context.rows<V>();
      const receive = (change: Change<V>): void => {
        if (!hasKey(change)) return;
        const id = rowBytes(change);
        const before = rows.get(id);
        rows.set(id, change.after);
        send(withValues(change, before, change.after));
      };
      return [receive];
    },
  });
}
