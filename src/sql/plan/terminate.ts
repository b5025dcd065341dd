// TERMINATE: a query ends. Its sink stays, and so does the sink's topic; the rows that were kept for pull queries go.

import type { Catalogue, CatalogueChange, PersistentQuery } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { printName } from "../printer.ts";
import { putSource } from "./change.ts";

/** Not the query of a view or a SOURCE TABLE: nothing would be left of those. TERMINATE ALL passes them over. */
export const canTerminate = ({ role, sink }: PersistentQuery): boolean =>
  role !== "keep" && sink.kind !== "view";

/** Throws SqlError unless canTerminate(). */
export function termination(query: PersistentQuery, { sources }: Catalogue): CatalogueChange[] {
  const { view, ...sink } = sources.get(query.sink.name) ?? query.sink;
  if (!canTerminate(query))
    fail(
      "invalid_statement",
      `${query.id} keeps the rows of ${printName(sink.name)}: PAUSE it, or DROP that`,
    );
  const ended = { of: "queries", name: query.id, value: null } as const;
  return view === undefined ? [ended] : [ended, putSource(sink)];
}
