// The unique indexes of a task's tables, and whether a record's key finds its one row by them.
//
// Without one, MySQL's upsert adds a row each time, and an update or a delete takes every row that matches. Left to the user:
// fields that pk.fields names may update and delete several rows, and so may any key where the table has no such index.

import { DataError } from "../../data.ts";
import type { Change } from "./changes.ts";
import { columnOf, select, type Database, type Table } from "./database.ts";
import type { SinkSettings } from "./sink-settings.ts";

/** The names of the columns of each unique index. */
type Indexes = readonly (readonly string[])[];

export class TableKeys {
  readonly #database: Database;
  readonly #config: SinkSettings;
  /** By table. None for a view, whose table has them. */
  readonly #indexes = new Map<string, Indexes>();
  /** The tables that some key has fitted, also one of a batch that was refused and comes again in halves. */
  readonly #fitted = new Set<string>();

  constructor(database: Database, config: SinkSettings) {
    this.#database = database;
    this.#config = config;
  }

  /** Asks the database anew. It leaves out an index with a part that no record can name, such as an expression. */
  async read(table: Table, path: readonly string[]): Promise<void> {
    if (this.#config["insert.mode"] === "insert" && !this.#config["delete.enabled"]) return;
    const query = this.#database.dialect.uniqueIndexes(path.at(-2) ?? null, path.at(-1)!);
    const { rows } = await select(this.#database, ...query);
    const indexes = [...Map.groupBy(rows, ([index]) => index).values()]
      .map((parts) => parts.map(([, part]) => columnOf(table, (part as string | null) ?? "")?.name))
      .filter((names): names is string[] => !names.includes(undefined));
    if (rows.some(([index]) => index === null)) this.#indexes.delete(table.name);
    else this.#indexes.set(table.name, indexes);
  }

  /** Of the first change whose key does not fit. It is a DataError only where another record's key has fitted: else the table or the
   *  settings are wrong, and a tolerant task would pass over everything. A change event's key is that of all its table's rows. */
  faultOf(table: Table, changes: readonly Change[]): Error | null {
    const indexes = this.#indexes.get(table.name);
    if (indexes === undefined) return null;
    const fits = (change: Change) => this.#fits(table, indexes, change);
    if (!this.#fitted.has(table.name) && changes.some(fits)) this.#fitted.add(table.name);
    const { "pk.mode": mode, "pk.fields": named } = this.#config;
    const mayDiffer = indexes.length > 0 && mode !== "kafka" && named.length === 0;
    const checked = mayDiffer ? ["upsert", "update", "delete"] : ["upsert"];
    const misfit = changes.find((one) => checked.includes(one.kind) && !fits(one));
    if (misfit === undefined) return null;
    const isStray = mayDiffer && this.#fitted.has(table.name) && !misfit.isCaptured;
    return new (isStray ? DataError : Error)(refusalOf(table, misfit));
  }

  /** Whether a unique index finds the change's row. */
  #fits(table: Table, indexes: Indexes, { kind, key }: Change): boolean {
    const names = key.map(({ name }) => columnOf(table, name)?.name);
    const mayHaveMore = kind !== "upsert" || this.#database.dialect.upsertsByAnyIndex;
    return indexes.some(
      (index) =>
        index.every((name) => names.includes(name)) &&
        (mayHaveMore || names.every((name) => index.includes(name!))),
    );
  }
}

function refusalOf(table: Table, { kind, key }: Change): string {
  const fields = key.map(({ name }) => name).join(", ");
  const cure =
    kind === "upsert"
      ? "see to pk.mode and pk.fields"
      : `name the key's fields in pk.fields to ${kind} all rows that match`;
  return `Cannot ${kind} a row of ${table.name}: it has no unique index of the key (${fields.slice(0, 300)}). Create one, or ${cure}`;
}
