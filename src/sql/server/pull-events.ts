// A pull query over views, from this node's copies of them.

import { topicOfView } from "../../views/table.ts";
import { toJsonText } from "../formats/json-values.ts";
import type { Query } from "../syntax.ts";
import type { SqlEvent } from "./events.ts";
import type { ScriptParts } from "./script.ts";

/** Turned into text in one step. */
const stepRows = 1_000;

/** Throws SqlError or Fault. */
export async function* pullEvents(
  { rights, views, step, signal }: ScriptParts,
  { query, views: names, text }: { query: Query; views: readonly string[]; text: string },
): AsyncGenerator<SqlEvent> {
  for (const name of names) rights.demand("read", topicOfView(name));
  const reader = await views();
  const result = await reader.read(names, (tables) => reader.pulls.run(query, tables, { signal }));
  const columns = result.columns.map(({ name, type, isKey }) => ({ name, type, key: isKey }));
  yield { type: "head", text, queryId: "", columns, reads: "view" };
  for (let at = 0; at < result.rows.length; at += stepRows) {
    if (at > 0) await step();
    const cells = result.rows
      .slice(at, at + stepRows)
      .map((row) => columns.map(({ type }, i) => toJsonText(row[i], type)));
    yield { type: "rows", rows: cells.map((texts) => ({ json: `[${texts.join(",")}]` })) };
  }
  if (result.errors.length > 0)
    yield { type: "cursor", cursor: "", warning: `A value was made null: ${result.errors[0]}` };
  yield { type: "done", text };
}
