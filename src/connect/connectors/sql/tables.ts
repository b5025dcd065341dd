// The target's tables: found whatever the case of their names, made and widened where the settings allow it.
//
// Promise: nothing is dropped and no type is changed. An added column may be null, for the rows that are there.

import { DataError, type Schema } from "../../data.ts";
import { schemaOfRows } from "../../infer.ts";
import { typeOf } from "./cells.ts";
import { namesOf, type Change, type Member } from "./changes.ts";
import {
  columnOf,
  quoted,
  quotedTable,
  runAlone,
  select,
  type Database,
  type Table,
} from "./database.ts";
import type { SinkSettings } from "./sink-settings.ts";
import { TableKeys } from "./table-keys.ts";

/** The path under which the database has this table; null: it has none. */
export async function findTable(
  database: Database,
  path: readonly string[],
): Promise<string[] | null> {
  const { rows } = await select(database, database.dialect.tables);
  const near = rows
    .filter((row) => path.length === 2 || Number(row[2]) === 1)
    .map((row) => row.slice(2 - path.length, 2).map(String));
  const wanted = path.join(".");
  return (
    near.find((one) => one.join(".") === wanted) ??
    near.find((one) => one.join(".").toLowerCase() === wanted.toLowerCase()) ??
    null
  );
}

export class Tables {
  readonly #database: Database;
  readonly #config: SinkSettings;
  readonly #keys: TableKeys;
  readonly #known = new Map<string, Table>();

  constructor(database: Database, config: SinkSettings) {
    this.#database = database;
    this.#config = config;
    this.#keys = new TableKeys(database, config);
  }

  /** The table of these changes, with all columns that they need; null: there is none, and they only delete. Not within
   *  a transaction. */
  async readyFor(changes: readonly Change[]): Promise<Table | null> {
    const [{ table: path }] = changes;
    const known = this.#known.get(path.join("."));
    if (known && missingIn(known, changes).length === 0 && !this.#keys.faultOf(known, changes))
      return known;
    const writes = changes.filter(({ kind }) => kind !== "delete" && kind !== "truncate");
    const found = await findTable(this.#database, path);
    if (found === null && writes.length === 0) return null;
    const stored = found ?? (await this.#create(writes));
    const narrow = await this.#describe(quotedTable(this.#database.dialect, stored));
    await this.#keys.read(narrow, stored);
    // First, or a stray key would leave its columns behind.
    const fault = this.#keys.faultOf(narrow, changes);
    if (fault !== null) throw fault;
    const table = await this.#widen(narrow, changes);
    this.#known.set(path.join("."), table);
    return table;
  }

  /** Looks again at a table that readyFor() gave. `path`: with dots. */
  async hasChanged(path: string): Promise<boolean> {
    const before = this.#known.get(path)!;
    const now = await this.#describe(before.name);
    this.#known.set(path, now);
    return JSON.stringify([...now.columns]) !== JSON.stringify([...before.columns]);
  }

  /** Gives its path. */
  async #create(changes: readonly Change[]): Promise<string[]> {
    const { dialect } = this.#database;
    const [{ table: path, key }] = changes;
    if (!this.#config["auto.create"] && this.#config["schema.evolution"] === "none")
      throw new Error(
        `The table ${path.join(".")} is not there. Create it, or set auto.create=true, or see to table.name.format`,
      );
    const name = path.map((step) => this.#newName(step)).join(".");
    const keyNames = namesOf(key);
    const empty: Table = { name, columns: new Map() };
    const missing = missingIn(empty, changes);
    this.#checkNew(empty, missing);
    const parts = missing.map(([column, schema]) => {
      const isKey = keyNames.has(column);
      return `${this.#newName(column)} ${typeOf(dialect, schema, isKey ? "key" : "value")}${isKey ? " NOT NULL" : ""}`;
    });
    if (parts.length === 0)
      throw new DataError("A table cannot be made of a record whose members are all null");
    if (key.length > 0)
      parts.push(`PRIMARY KEY (${key.map((part) => this.#newName(part.name)).join(", ")})`);
    await runAlone(this.#database, `CREATE TABLE IF NOT EXISTS ${name} (${parts.join(", ")})`);
    return path.map((step) => this.#cased(step));
  }

  async #widen(table: Table, changes: readonly Change[]): Promise<Table> {
    const missing = missingIn(table, changes);
    if (missing.length === 0) return table;
    if (!this.#config["auto.evolve"] && this.#config["schema.evolution"] === "none")
      throw new DataError(
        `The table ${table.name} has no column ${missing[0][0]}. Add it, or set auto.evolve=true, or name it in field.exclude.list`,
      );
    this.#checkNew(table, missing);
    const { dialect } = this.#database;
    const alias = missing.find(([name]) => dialect.unaddableColumns?.includes(name.toLowerCase()));
    if (alias !== undefined)
      throw new DataError(
        `No column ${alias[0]} can be added to ${table.name}: rename it by a transform`,
      );
    const additions = missing.map(
      ([name, schema]) => `ADD COLUMN ${this.#newName(name)} ${typeOf(dialect, schema, "value")}`,
    );
    try {
      for (const some of dialect.addsAtOnce ? [additions.join(", ")] : additions)
        await runAlone(this.#database, `ALTER TABLE ${table.name} ${some}`);
    } catch (thrown) {
      if (!(thrown instanceof DataError)) throw thrown;
      // It is not the record's fault if another task was quicker.
      const now = await this.#describe(table.name);
      if (missingIn(now, changes).length >= missing.length) throw thrown;
      return await this.#widen(now, changes);
    }
    return await this.#describe(table.name);
  }

  async #describe(name: string): Promise<Table> {
    const { dialect } = this.#database;
    const sql = dialect.declaredColumns?.(name);
    const { rows = [] } = sql === undefined ? {} : await select(this.#database, sql);
    const numerals = new Map(rows.map(([column, type]) => [column as string, numeralsIn(type)]));
    const list = [...numerals.keys()].map((column) => quoted(dialect, column)).join(", ") || "*";
    const plain = await select(this.#database, `SELECT ${list} FROM ${name} WHERE 1 = 0`);
    const columns = plain.columns.map((one) => ({ ...one, numerals: numerals.get(one.name) }));
    const lower = columns.map((column) => [column.name.toLowerCase(), column] as const);
    return {
      name,
      columns: new Map([...lower, ...columns.map((column) => [column.name, column] as const)]),
    };
  }

  /** The database's own refusal would not be taken for the record's fault, and would come when some were added already. */
  #checkNew(table: Table, added: readonly (readonly [string, Schema])[]): void {
    const { dialect } = this.#database;
    const count = new Set(table.columns.values()).size + added.length;
    if (count > dialect.columnsMax)
      throw new DataError(
        `The table ${table.name} may have ${dialect.columnsMax} columns, and would need ${count}: see to fields.whitelist`,
      );
    const taken = dialect.systemColumns?.map((name) => quoted(dialect, name)) ?? [];
    const clash = added.map(([name]) => this.#newName(name)).find((name) => taken.includes(name));
    if (clash !== undefined)
      throw new DataError(`The name ${clash} is a system column's: rename it by a transform`);
  }

  /** PostgreSQL would cut a longer name short, and half a surrogate pair would become U+FFFD: it would never be found. */
  #newName(name: string): string {
    if (
      !/^[^\0]*[^\0 ]$/.test(name) ||
      !name.isWellFormed() ||
      new TextEncoder().encode(name).length > 63
    )
      throw new DataError(
        `The name "${name.slice(0, 100)}" cannot be a table's or a column's, which has 1 to 63 bytes of UTF-8: rename it by a transform`,
      );
    if (this.#database.dialect.hasNarrowNames && /[\u{10000}-\u{10ffff}]/u.test(name))
      throw new DataError(`The name "${name}" has a sign beyond U+FFFF: rename it by a transform`);
    return quoted(this.#database.dialect, this.#cased(name));
  }

  #cased(name: string): string {
    return this.#config["quote.sql.identifiers"] === "never" ? name.toLowerCase() : name;
  }
}

/** With the types that they need. A null without a schema has none, and needs no column. */
function missingIn(table: Table, changes: readonly Change[]): [string, Schema][] {
  const missing: Member[] = [];
  for (const { key, others } of changes)
    for (const member of [...key, ...others])
      if (columnOf(table, member.name) === undefined && (member.schema ?? member.value) !== null)
        missing.push(member);
  return Array.from(Map.groupBy(missing, ({ name }) => name.toLowerCase()).values(), (members) => {
    const said = members.findLast(({ schema }) => schema !== undefined)?.schema;
    // A mixture would get a column of JSON, which refuses bare texts.
    const text = members.find(({ value }) => typeof value === "string");
    const rows = (text ? [text] : members).map(({ value }) => ({ value }));
    return [members[0].name, said ?? schemaOfRows(rows).fields![0].schema];
  });
}

/** `type`: as "enum('1','a')", which MySQL gives as bytes. undefined: it has no labels. */
function numeralsIn(type: unknown): string[] | undefined {
  const text = type instanceof Uint8Array ? new TextDecoder().decode(type) : String(type);
  if (!/^(enum|set)\(/.test(text)) return undefined;
  return text.match(/(?<=[(,]')\d+(?='[,)])/g) ?? [];
}
