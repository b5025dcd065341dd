// A pull query over views, from this node's copies of them.

import { Fault } from "../../errors.ts";
import { topicOfView } from "../../views/table.ts";
import { sourceNamed, type Settings } from "../catalogue.ts";
import { printName } from "../printer.ts";
import type { Query } from "../syntax.ts";
import type { SqlEvent } from "./events.ts";
import { warningOfFailure } from "./failing-queries.ts";
import type { ScriptParts } from "./script.ts";
import type { StoredCatalogue } from "./stored-catalogue.ts";

interface Pull {
  readonly stored: StoredCatalogue;
  readonly query: Query;
  readonly views: readonly string[];
  readonly text: string;
  readonly settings: Settings;
}

/** Throws SqlError or Fault. */
export async function* pullEvents(
  parts: ScriptParts,
  { query, views: names, text, settings, stored }: Pull,
): AsyncGenerator<SqlEvent> {
  const { rights, views, step, signal, owner } = parts;
  const { sources } = stored.catalogue;
  await parts.throttleRead();
  for (const name of names) rights.demand("read", topicOfView(name));
  const reader = await views();
  // The catalogue does not hold the views of apps. A name that is neither is refused as by any other statement.
  for (const name of names)
    if (!sources.has(name) && (await reader.appOf(name)) === null) sourceNamed(sources, name);
  using result = await reader
    .read(names, (tables) =>
      reader.pulls.lines(query, tables, { signal, principal: owner.principal, settings }),
    )
    .catch((thrown: unknown) => {
      const isMissing = thrown instanceof Fault && thrown.code === "view_not_found";
      throw isMissing && names.every((name) => sources.has(name)) ? notStarted(names) : thrown;
    });
  const columns = result.columns.map(({ name, type, isKey }) => ({ name, type, key: isKey }));
  yield { type: "head", text, queryId: "", columns, reads: "view" };
  for (const [at, piece] of result.pieces.entries()) {
    if (at > 0) await step();
    yield { type: "rows", rows: piece.split("\n").map((json) => ({ json })) };
  }
  if (result.errors.length > 0)
    yield { type: "cursor", cursor: "", warning: `A value was made null: ${result.errors[0]}` };
  const warning = await warningOfFailure(parts, stored.queries, names);
  if (warning !== null) yield { type: "cursor", cursor: "", warning };
  yield { type: "done", text };
}

/** The catalogue has a table from its CREATE on, but its view is made when its query starts. */
const notStarted = (names: readonly string[]): Fault =>
  new Fault(
    "view_unavailable",
    `Cannot read ${names.map(printName).join(" or ")} yet: its query has not started. SHOW QUERIES tells why`,
  );
