// What INFORMATION_SCHEMA says of tables.
//
// With binlog_row_metadata=FULL the log tells the names, types and key of a table as they were at each change, so there
// is no history of schemas to keep. Which columns may be null, and their defaults, come from the catalogue as it is now.

import { Buffer } from "node:buffer";
import { DataError } from "../../data.ts";
import type { ColumnType } from "../capture/column-type.ts";
import type { Column, Row, Table } from "../capture/table-events.ts";
import { decoderOf, type Decode } from "./charset.ts";
import { quoteTable, type Connection } from "./connection.ts";
import { tableFilter, type MysqlConfig, type TableName } from "./settings.ts";
import { columnType, parseType, withZeroDates, type MysqlType } from "./types.ts";

/** A table as the log or the catalogue describes it. */
export interface Layout extends TableName {
  /** `type`: "decimal(10,2) unsigned" */
  readonly columns: readonly {
    readonly name: string;
    readonly type: string;
    /** From which its cells and the labels in its type are still to be decoded. */
    readonly charset?: string;
  }[];
  readonly primaryKey: readonly string[];
}

interface ColumnRow {
  readonly name: string;
  readonly type: string;
  readonly nullable: "YES" | "NO";
  readonly initial: string | null;
  readonly extra: string;
  readonly expression: string | null;
  readonly role: "PRI" | "UNI" | "MUL" | "";
}

/** What MariaDB adds to a system-versioned table that names no period. The log has both, and `row_end` in the key; the catalogue
 *  has neither. Without them a snapshot's row would have a key that no later change has. */
const hiddenPeriod = ["row_start", "row_end"].map((name) => ({ name, type: "timestamp(6)" }));

export class Catalog {
  readonly #config: MysqlConfig;
  readonly #connection: Connection;
  readonly #flavor: "mysql" | "mariadb";
  readonly #decoders = new Map<string | undefined, Decode>();

  constructor(config: MysqlConfig, connection: Connection, flavor: "mysql" | "mariadb") {
    this.#config = config;
    this.#connection = connection;
    this.#flavor = flavor;
  }

  /** Those that are captured. */
  async tables(types = ["BASE TABLE", "SYSTEM VERSIONED"]): Promise<TableName[]> {
    const tables = await this.#connection.query<TableName>(`
      SELECT table_schema AS \`database\`, table_name AS name FROM information_schema.tables
      WHERE table_type IN ('${types.join("', '")}')`);
    return tables.filter(tableFilter(this.#config));
  }

  /** The captured tables that MariaDB versions by transaction ids, and whose changes it therefore logs as statements. */
  async versionedByIds(): Promise<string[]> {
    if (this.#flavor === "mysql") return [];
    const found = [];
    for (const table of await this.tables(["SYSTEM VERSIONED"]))
      if ((await this.#columns(table)).some(isEndId)) found.push(`${table.database}.${table.name}`);
    return found;
  }

  /** Of a table in which ofTable() finds no key: it has one, of which the user does not see each column. */
  async hidesKey(table: TableName): Promise<boolean> {
    if ((await this.#columns(table)).some(({ role }) => role === "PRI")) return true;
    // A hint also finds an index by the start of its name.
    const alike = `SHOW KEYS FROM ${quoteTable(table)} WHERE LOWER(Key_name) LIKE 'primary_%'`;
    if ((await this.#connection.query(alike)).length > 0) return false;
    return await this.#connection
      .query(`SELECT 1 FROM ${quoteTable(table)} USE INDEX (PRIMARY) LIMIT 0`)
      .then(
        () => true,
        (error: { code: string }) =>
          error.code === "ER_KEY_DOES_NOT_EXITS" ? false : Promise.reject(error),
      );
  }

  /** As it is now. Only for its key must it still be there. */
  async ofTable(table: TableName, { withKey } = { withKey: true }): Promise<Table> {
    const columns = await this.#columns(table);
    const key = withKey ? await this.#key(table, columns) : [];
    const period = (await this.#hidesPeriod(table)) ? hiddenPeriod : [];
    const primaryKey = key.map((part) => part.Column_name);
    // The hidden part is the last, unless it has left a gap: before a period WITHOUT OVERLAPS.
    const hiddenAt = key.filter((part, at) => Number(part.Seq_in_index) === at + 1).length;
    if (period.length > 0 && key.length > 0 && !primaryKey.includes("row_end"))
      primaryKey.splice(hiddenAt, 0, "row_end");
    return this.#describe({ ...table, columns: [...columns, ...period], primaryKey }, columns);
  }

  /** Without a primary key, the log has the first unique one that the server finds fit, and whose columns it marks alike.
   *  Only SHOW has them in the server's order. */
  async #key(table: TableName, columns: readonly ColumnRow[]): Promise<Record<string, string>[]> {
    const rows = await this.#connection.query(
      `SHOW KEYS FROM ${quoteTable(table)} WHERE Non_unique = 0`,
    );
    const marked = columns.filter(({ role }) => role === "PRI").map(({ name }) => name);
    const indexes = Map.groupBy(rows, (part) => part.Key_name).values();
    return indexes.find((parts) => parts.every((part) => marked.includes(part.Column_name))) ?? [];
  }

  async #hidesPeriod({ database, name }: TableName): Promise<boolean> {
    if (this.#flavor === "mysql") return false;
    const found = await this.#connection.query(
      `SELECT 1 FROM information_schema.tables
       WHERE table_schema = ? AND table_name = ? AND table_type = 'SYSTEM VERSIONED' AND NOT EXISTS (
         SELECT 1 FROM information_schema.columns
         WHERE table_schema = ? AND table_name = ? AND generation_expression = 'ROW END')`,
      [database, name, database, name],
    );
    return found.length > 0;
  }

  /** `decode` is for its rows from the log. */
  async ofLayout(layout: Layout): Promise<{ table: Table; decode: (row: Row) => Row }> {
    for (const { charset } of layout.columns)
      if (charset !== undefined && !this.#decoders.has(charset))
        this.#decoders.set(charset, await decoderOf(this.#connection, charset));
    const decoders = layout.columns.map(({ charset }) => this.#decoders.get(charset));
    const columns = layout.columns.map(({ name, type }, at) => ({
      name,
      type: decoders[at]?.(type) ?? type,
    }));
    const decode = (row: Row): Row =>
      row.map((cell, at) => (typeof cell === "string" ? (decoders[at]?.(cell) ?? cell) : cell));
    const present = await this.#columns(layout);
    // MariaDB logs a hidden last column for each UNIQUE over long text.
    const last = columns.findLastIndex(
      ({ name }) =>
        !/^DB_ROW_HASH_\d+$/.test(name) ||
        layout.primaryKey.includes(name) ||
        present.some((row) => row.name === name),
    );
    return {
      table: this.#describe({ ...layout, columns: columns.slice(0, last + 1) }, present),
      decode: decoders.some(Boolean) ? decode : (row) => row,
    };
  }

  #describe(layout: Layout, rows: readonly ColumnRow[]): Table {
    const columns = layout.columns.map(({ name, type }) => {
      const present = rows.find((row) => row.name === name);
      return this.#column(name, type, present);
    });
    return { id: `${layout.database}.${layout.name}`, columns, primaryKey: layout.primaryKey };
  }

  #column(name: string, typeText: string, present: ColumnRow | undefined): Column {
    // MariaDB's log calls these binary.
    const isDisguised =
      typeText.startsWith("binary") && /^(uuid|inet[46])$/.test(present?.type ?? "");
    const parsed = parseType(isDisguised ? present!.type : typeText);
    const isOptional = present?.nullable !== "NO";
    const plain = columnType(this.#config, parsed);
    const isDated = plain !== null && /^(date|datetime|timestamp)$/.test(parsed.name);
    const type = isDated ? withZeroDates(plain, { isOptional }) : plain;
    const column = { name, typeName: parsed.name, type, isOptional };
    if (type === null || present === undefined || parseType(present.type).name !== parsed.name)
      return column;
    try {
      return { ...column, default: this.#defaultOf(present, parsed, type) ?? undefined };
    } catch (thrown) {
      // A default that the field cannot hold matters only once a row has it.
      if (thrown instanceof DataError) return column;
      throw thrown;
    }
  }

  #defaultOf({ initial, extra }: ColumnRow, { name, sizes }: MysqlType, type: ColumnType): unknown {
    if (initial === null || (initial === "NULL" && this.#flavor === "mariadb")) return null;
    if (/binary$|blob$/.test(name)) return null;
    if (/^(datetime|timestamp)$/.test(name) && /^current_timestamp/i.test(initial))
      return type.zero;
    if (name === "bit") {
      const hex = BigInt(`0b0${/^b'([01]*)'$/.exec(initial)?.[1] ?? ""}`).toString(16);
      return type.convert(
        Buffer.from(hex.padStart(Math.ceil(Number(sizes[0]) / 8) * 2, "0"), "hex"),
      );
    }
    // MySQL marks an expression; MariaDB quotes what is none, but for numbers.
    if (this.#flavor === "mysql")
      return extra.includes("DEFAULT_GENERATED") ? null : type.convert(initial);
    const quoted = /^'((?:[^']|'')*)'$/
      .exec(initial)?.[1]
      .replaceAll("''", "'")
      .replaceAll("\\\\", "\\");
    const literal = quoted ?? /^-?[\d.]+$/.exec(initial)?.[0];
    return literal === undefined ? null : type.convert(literal);
  }

  #columns({ database, name }: TableName): Promise<ColumnRow[]> {
    return this.#connection.query(
      `SELECT column_name AS name, CONVERT(column_type USING utf8mb4) AS type, is_nullable AS nullable,
         CONVERT(column_default USING utf8mb4) AS initial, extra AS extra, column_key AS role, generation_expression AS expression
       FROM information_schema.columns WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position`,
      [database, name],
    );
  }
}

const isEndId = (row: ColumnRow) => row.expression === "ROW END" && row.type.startsWith("bigint");
