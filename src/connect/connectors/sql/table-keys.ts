// A table's unique indexes, and whether a record's key finds its one row by them.
//
// Without one, MySQL's upsert adds a row each time, and an update or a delete takes every row that matches. Left to the user:
// fields that pk.fields names may update and delete several rows, and so may any key where the table has no such index.

import { DataError } from "../../data.ts";
import type { Change } from "./changes.ts";
import { columnOf, select, type Database, type Dialect, type Table } from "./database.ts";
import type { SinkSettings } from "./sink-settings.ts";

/** The names of the columns of each unique index; null: it is a view, whose table has them. */
type TableKeys = readonly (readonly string[])[] | null;

export interface KeyedTable {
  readonly table: Table;
  readonly keys: TableKeys;
}

interface KeyRules {
  readonly dialect: Dialect;
  readonly config: SinkSettings;
  /** The task has seen a key that fits this table. */
  readonly hasFitted: boolean;
}

/** Without those that have a part which no record can name: an expression, a hidden column. */
export async function keysOf(
  database: Database,
  table: Table,
  path: readonly string[],
): Promise<TableKeys> {
  const [schema, name] = [path.at(-2) ?? null, path.at(-1)!];
  const { rows } = await select(database, ...database.dialect.uniqueIndexes(schema, name));
  if (rows.some(([index]) => index === null)) return null;
  return [...Map.groupBy(rows, ([index]) => index).values()]
    .map((parts) => parts.map(([, part]) => columnOf(table, (part as string | null) ?? "")?.name))
    .filter((names): names is string[] => !names.includes(undefined));
}

/** Of the first change whose key does not fit. It is a DataError only where another record's key has fitted: else the table or the
 *  settings are wrong, and a tolerant task would pass over everything. A change event's key is that of all its table's rows. */
export function keyFault(
  { table, keys }: KeyedTable,
  changes: readonly Change[],
  { dialect, config, hasFitted }: KeyRules,
): Error | null {
  if (keys === null) return null;
  const mayDiffer =
    keys.length > 0 && config["pk.mode"] !== "kafka" && config["pk.fields"].length === 0;
  const misfit = changes.find((change) => {
    const { kind } = change;
    const isChecked = kind === "upsert" || (mayDiffer && (kind === "update" || kind === "delete"));
    return isChecked && !fits({ table, keys }, change, dialect);
  });
  if (misfit === undefined) return null;
  const fields = misfit.key.map(({ name }) => name).join(", ");
  const cure =
    misfit.kind === "upsert"
      ? "see to pk.mode and pk.fields"
      : `name the key's fields in pk.fields to ${misfit.kind} all rows that match`;
  const fault = `Cannot ${misfit.kind} a row of ${table.name}: it has no unique index of the key (${fields.slice(0, 300)}). Create one, or ${cure}`;
  return mayDiffer && hasFitted && !misfit.isCaptured ? new DataError(fault) : new Error(fault);
}

/** Whether a unique index finds the change's row. */
export function fits(
  { table, keys }: KeyedTable,
  { kind, key }: Change,
  { upsertsByAnyIndex }: Dialect,
): boolean {
  const names = key.map(({ name }) => columnOf(table, name)?.name);
  const mayHaveMore = kind !== "upsert" || upsertsByAnyIndex;
  return (keys ?? []).some(
    (index) =>
      index.every((name) => names.includes(name)) &&
      (mayHaveMore || names.every((name) => index.includes(name!))),
  );
}
