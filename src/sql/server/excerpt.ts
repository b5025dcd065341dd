// What a Worker is told of the catalogue: whole entries where its statements name them, and outlines of the rest.
//
// Why not all: a question has at most 4 MiB and the catalogue may have 64. Beyond that no statement could run, not even a DROP.

import type { Catalogue, CatalogueChange, PersistentQuery, Source } from "../catalogue.ts";
import type { ParsedStatement } from "../parser.ts";
import type { Statement } from "../syntax.ts";
import { namesIn, typeNamesIn } from "./rights.ts";

export interface Excerpt {
  /** The first of those given: at least one. */
  readonly statements: readonly ParsedStatement[];
  readonly entries: readonly CatalogueChange[];
}

/** Of whole entries; a statement that passes it is left to the next Worker. */
const wholeCharsMax = 1024 * 1024;

export function excerptFor(given: readonly ParsedStatement[], catalogue: Catalogue): Excerpt {
  const whole = new Set<object>();
  const types = new Set<string>();
  const statements: ParsedStatement[] = [];
  const writers = Map.groupBy(catalogue.queries.values(), ({ sink }) => sink.name);
  let chars = 0;
  for (const parsed of given) {
    const typeNames = typesOf(parsed.statement).filter((name) => catalogue.types.has(name));
    const named = [
      ...typeNames.map((name) => catalogue.types.get(name)!),
      ...entriesOf(parsed.statement, { ...catalogue, writers }),
    ];
    const fresh = new Set(named).difference(whole);
    for (const entry of fresh) chars += JSON.stringify(entry).length;
    if (chars > wholeCharsMax && statements.length > 0) break;
    statements.push(parsed);
    for (const entry of fresh) whole.add(entry);
    for (const name of typeNames) types.add(name);
  }
  const entries: CatalogueChange[] = [];
  for (const name of types) entries.push({ of: "types", name, value: catalogue.types.get(name)! });
  for (const [name, one] of catalogue.sources)
    entries.push({ of: "sources", name, value: whole.has(one) ? one : sourceOutline(one) });
  for (const [name, one] of catalogue.queries)
    entries.push({
      of: "queries",
      name,
      value: whole.has(one) ? one : queryOutline(one, catalogue),
    });
  return { statements, entries };
}

/** The sources that it names, and the query that it explains or replaces. */
function entriesOf(
  statement: Statement,
  known: Catalogue & { readonly writers: ReadonlyMap<string, readonly PersistentQuery[]> },
): object[] {
  if (statement.kind === "explain") return entriesOf(statement.statement, known);
  if (statement.kind === "explainQuery") return [known.queries.get(statement.id) ?? []].flat();
  const writers = statement.kind === "createAs" ? known.writers.get(statement.name) : undefined;
  return [
    ...namesIn(statement).flatMap((name) => known.sources.get(name) ?? []),
    ...(writers ?? []).filter(({ role }) => role !== "insert"),
  ];
}

function typesOf(statement: Statement): string[] {
  if (statement.kind === "explain") return typesOf(statement.statement);
  return statement.kind === "dropType" ? [statement.name] : typeNamesIn(statement);
}

/** Enough to see that a name, a view's name or a topic is taken. */
const sourceOutline = ({ name, kind, topic, view }: Source): Source =>
  ({ name, kind, topic: topic && { name: topic.name }, view: view && { indexes: [] } }) as never;

/** Enough to see what falls with a source, and whether it reads a view by an earlier SELECT. */
function queryOutline(query: PersistentQuery, { sources }: Catalogue): PersistentQuery {
  const { id, role, sink } = query;
  const reads = query.reads.map(({ name, definition }) =>
    definition?.select === sources.get(name)?.definition?.select
      ? { name }
      : { name, definition: { select: "" } },
  );
  return { id, role, sink: { name: sink.name }, reads } as never;
}
