// What statements have made: streams, tables and views, types, and the queries that run for them.
//
// Promise: every entry is plain JSON, and a query holds all that it needs to be started again, whatever became of the
// rest. Left to others: storing the entries, and running the queries.

import { fail } from "./errors.ts";
import type { FormatSpec } from "./formats/format.ts";
import { printName, printStatement } from "./printer.ts";
import type { SourceKind } from "./syntax.ts";
import type { Column, SqlType } from "./types.ts";

export interface Catalogue {
  readonly sources: ReadonlyMap<string, Source>;
  readonly types: ReadonlyMap<string, SqlType>;
  readonly queries: ReadonlyMap<string, PersistentQuery>;
}

/** One entry is set, or with null removed. */
export type CatalogueChange =
  | { readonly of: "sources"; readonly name: string; readonly value: Source | null }
  | { readonly of: "types"; readonly name: string; readonly value: SqlType | null }
  | { readonly of: "queries"; readonly name: string; readonly value: PersistentQuery | null };

export interface Source {
  readonly name: string;
  readonly kind: SourceKind | "view";
  /** The statement that made it, behind the SETs that chose its formats or topic, and those that altered it. */
  readonly text: string;
  readonly keys: readonly Column[];
  readonly values: readonly Column[];
  readonly headers: readonly HeaderColumn[];
  /** Its rows are named by key and window. */
  readonly window?: KeyWindow;
  /** Absent for a view. */
  readonly topic?: SourceTopic;
  /** Of a view, in place of a topic: a query that follows it computes it again. */
  readonly definition?: Pick<StreamingQuery, "select" | "reads">;
  /** Present where a query keeps its rows for pull queries, in the view of the same name. */
  readonly view?: SourceView;
  /** CREATE SOURCE ..: no statement may write to it. */
  readonly readOnly: boolean;
}

export interface HeaderColumn extends Column {
  /** The header whose last value it holds. Absent: it lists them all. */
  readonly header?: string;
}

export type KeyWindow =
  | { readonly kind: "tumbling" | "hopping"; readonly sizeMs: number }
  | { readonly kind: "session"; readonly sizeMs?: undefined };

export type RecordFormat = Omit<FormatSpec, "columns" | "isKey">;

export interface SourceTopic {
  readonly name: string;
  readonly keyFormat: RecordFormat;
  readonly valueFormat: RecordFormat;
  /** The column that a row's time comes from, instead of the record's timestamp; with the pattern for a STRING. */
  readonly timestamp?: { readonly column: string; readonly pattern?: string };
}

export interface SourceView {
  readonly indexes: readonly (readonly string[])[];
  /** How long past its end, in stream time, a window's row is kept. */
  readonly retentionMs?: number;
}

/** What SET and a request's properties say, by ksqlDB's names. */
export type Settings = Readonly<Record<string, unknown>>;

/** A SELECT that is to be run over topics. */
export interface StreamingQuery {
  /** Printed anew, with parameters and the catalogue's types put in. */
  readonly select: string;
  /** As they were when it was planned. */
  readonly reads: readonly Source[];
  /** Where it begins in its topics. What a view is made of, and a table that is joined or aggregated, is read whole. */
  readonly from: "earliest" | "latest";
  readonly settings: Settings;
}

export interface PersistentQuery extends StreamingQuery {
  /** As in ksqlDB: CSAS_NAME_7, CTAS_NAME_7, CST_NAME_7, INSERTQUERY_7, or what QUERY_ID said. */
  readonly id: string;
  /** The statement that started it. */
  readonly text: string;
  readonly sink: Source;
  /** "create": it made its sink. "keep": it only fills the view of a SOURCE TABLE. */
  readonly role: "create" | "insert" | "keep";
  /** It has replaced one with other filters: its table may hold rows that its own would not have let through. */
  readonly isRefiltered?: true;
}

export const emptyCatalogue: Catalogue = {
  sources: new Map(),
  types: new Map(),
  queries: new Map(),
};

/** A new catalogue; the old one stays as it is. Costs a copy of all its entries. */
export function changed(catalogue: Catalogue, changes: Iterable<CatalogueChange>): Catalogue {
  const next = {
    sources: new Map(catalogue.sources),
    types: new Map(catalogue.types),
    queries: new Map(catalogue.queries),
  };
  for (const { of, name, value } of changes) {
    const entries: Map<string, unknown> = next[of];
    if (value === null) entries.delete(name);
    else entries.set(name, value);
  }
  return next;
}

/** Throws SqlError (unknown_source), which names one that differs only in case. */
export function sourceNamed(sources: Catalogue["sources"], name: string): Source {
  const found = sources.get(name);
  if (found !== undefined) return found;
  const hint =
    caseHint(name, [...sources.values()]) ||
    ". SHOW STREAMS, TABLES and VIEWS list the names; CREATE STREAM gives a topic one.";
  return fail("unknown_source", `${printName(name)} does not exist${hint}`);
}

/** The end of a message about an unknown name; empty unless a known one differs only in case. */
export function caseHint(unknown: string, known: readonly { name: string }[]): string {
  const near = known.find(({ name }) => name.toUpperCase() === unknown.toUpperCase());
  return near ? `. Did you mean ${printName(near.name)}? A name in quotes keeps its case.` : "";
}

type Said = Pick<PersistentQuery, "settings" | "text">;

/** The statement, behind a SET for each of its settings whose name matches. */
export function scriptOf({ settings, text }: Said, names = /^/): string {
  const sets = Object.entries(settings)
    .filter(([name, value]) => names.test(name) && value !== null)
    .map(([name, value]) => printStatement({ kind: "set", name, value: String(value) }));
  return [...sets, text].join("\n");
}

export const sourceTextOf = (said: Said): string =>
  scriptOf(said, /^ksql\.(?:persistence|output)\./);

/** The keys, the values and the headers. */
export const columnsOf = (source: Source): Column[] => [
  ...source.keys,
  ...source.values,
  ...source.headers,
];

/** Every row of a topic has these, but `*` leaves them out. */
export const pseudoColumns: readonly string[] = ["ROWTIME", "ROWPARTITION", "ROWOFFSET"];

export const windowBounds: readonly string[] = ["WINDOWSTART", "WINDOWEND"];

export const isSystemColumn = (name: string): boolean =>
  pseudoColumns.includes(name) || windowBounds.includes(name);
