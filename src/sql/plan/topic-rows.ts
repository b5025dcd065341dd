// Which rows of a table its topic holds, where keys have a NULL in them. Its view holds them all.

import { withValues, type Change } from "../../dataflow/change.ts";
import type { Flow } from "../../dataflow/graph.ts";
import { rowBytes } from "../../dataflow/key-bytes.ts";
import { map } from "../../dataflow/map.ts";
import { SqlError } from "../errors.ts";
import type { Row } from "../types.ts";
import { padded } from "./flows.ts";
import type { Result } from "./result.ts";
import { stepsOf, type Environment } from "./steps.ts";

const shared =
  "Two rows of a FULL JOIN have one key with a NULL in it: the topic holds the first, and pull queries see both";

/** `table` has the rows of the result. Of those that share a key, the first has it until it goes; the others are logged. */
export function topicRows(
  table: Flow<Row>,
  { step, values }: Result,
  { log }: Environment,
): Flow<Row> {
  const width = step.key.length;
  // A compacted topic takes no record without a key, and Protobuf would make it 0.
  if (width === 1)
    return map<Row, Row>(table, (change, send) => (change.key as Row)[0] !== null && send(change));
  if (!stepsOf(step).some((each) => each.kind === "join" && each.type === "full")) return table;
  // No `layout`: this state may begin empty, and a new fingerprint would stop the queries that began without it.
  return table.graph.add<Row>({
    kind: "firstOfKey",
    inputs: [table],
    start(context, send) {
      const waiting = context.rows<[marks: string, row: Row][]>();
      const receive = (change: Change<Row>): void => {
        const key = change.key as Row;
        if (!key.includes(null)) return send(change);
        const id = rowBytes({ ...change, key: key.slice(0, width) });
        // See joinSide().
        const marks = (key.slice(width) as string[]).join();
        const rows = new Map(waiting.get(id));
        const [first = marks] = rows.keys();
        if (change.after === undefined) rows.delete(marks);
        else rows.set(marks, change.after);
        waiting.set(id, rows.size > 0 ? [...rows] : undefined);
        const row = rows.values().next().value;
        if (first === marks)
          send(withValues(change, change.before, row && padded(row, values.length)));
        else if (change.after !== undefined) log?.(new SqlError("invalid_value", shared));
      };
      return [receive];
    },
  });
}
