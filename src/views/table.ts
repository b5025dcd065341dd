// A view as it lies on a node: one SQLite table, in the one file that holds all of that node's copies.
//
//   _key BLOB PRIMARY KEY | _shard | _offset | _row: the row as JSON text | c0 | c1 | ...
//
// Promise: `table` and `column` are made here of letters, digits and "_", so they may stand in SQL text; names that people
// gave never do. Left to others: keeping the copy up to date, SELECT (src/sql).

/** "boolean" lies as 0 or 1, "json" as its text. */
export type CellType = "boolean" | "integer" | "real" | "text" | "blob" | "json";

export interface ViewColumn {
  readonly name: string;
  /** Of an inferred column: the type of its first value, where any number is "real". Later ones lie as they are. */
  readonly type: CellType;
  /** It is part of what names a row: a key, or a window's bound. */
  readonly key: boolean;
  /** The SQL type of a table that a statement made: a JSON value, passed on as it came. */
  readonly declared?: unknown;
}

export interface ViewTable {
  readonly name: string;
  /** Of the SQLite file. Open it read-only. */
  readonly path: string;
  readonly table: string;
  readonly columns: readonly (ViewColumn & { readonly column: string })[];
  /** More were declared than a table holds: the others are in the rows' JSON alone. */
  readonly lacksColumns: boolean;
  /** Each by the names of its columns; the first is of the key columns. */
  readonly indexes: readonly (readonly string[])[];
  readonly asOf: AsOf;
}

/** How far the rows reach. */
export interface AsOf {
  /** When the newest epoch among them was committed, ms since the Unix epoch; null: none was. */
  readonly time: number | null;
  /** By input topic, for each partition the offset of the first record that is not in them. */
  readonly offsets: Readonly<Record<string, readonly number[]>>;
}

/** Some rows as JSON texts, and how far they reach. */
export interface ReadRows {
  readonly rows: readonly string[];
  readonly asOf: AsOf;
}

/** Who may read this topic may read the view. Names of views do not mind case. */
export const topicOfView = (name: string): string => `${viewTopicPrefix}${name.toLowerCase()}`;

export const viewTopicPrefix = "view.";

/** Of an answer for which no limit was given. */
export const usualRowsMax = 1_000;

/** SQL for the size of a row's JSON or of these cells together, whichever is more: forged cells need not be in the JSON. */
export const rowBytesText = (columns: readonly string[]): string =>
  `max(octet_length(_row), ${sumText(columns)})`;

/** By halves, for SQLite bounds the depth of an expression. */
function sumText(columns: readonly string[]): string {
  if (columns.length <= 1) return `ifnull(octet_length(${columns[0] ?? "NULL"}), 0)`;
  const half = columns.length >> 1;
  return `(${sumText(columns.slice(0, half))} + ${sumText(columns.slice(half))})`;
}
