// What PostgreSQL's catalogue says of tables and types.
//
// The log tells the names and types of a table's columns as they were at each change. Which may be null, their defaults
// and the order of the key come from the catalogue as it is now, which may have lost the column or the table since.

import { writersOf } from "../../converters/json-writer.ts";
import { decimalText, unscaledOf } from "../../decimal.ts";
import type { ColumnType } from "../capture/column-type.ts";
import type { Column, Table } from "../capture/table-events.ts";
import { quoteText, type Connection } from "./connection.ts";
import type { Relation, RelationColumn } from "./pgoutput.ts";
import { isCaptured, type PostgresConfig, type TableName } from "./settings.ts";
import { columnType, digitsOf, placeholderOf, type PostgresType } from "./types.ts";

export interface CatalogTable extends TableName {
  readonly oid: number;
  readonly isPartitioned: boolean;
  readonly isPartition: boolean;
  /** The oid of the topmost partitioned table above it, else its own. */
  readonly root: number;
  /** It has a replica identity, without which PostgreSQL refuses to update or delete its rows once it is published. */
  readonly isIdentified: boolean;
  /** Its primary key is DEFERRABLE: two rows may have one key for a while. */
  readonly isDeferrable: boolean;
  /** The columns of its primary key that are not generated, if that is its replica identity. */
  readonly keyNames: readonly string[];
  /** Its row of pg_publication_tables, whose last two columns came with PostgreSQL 15. */
  readonly published: {
    readonly attnames?: readonly string[] | null;
    readonly rowfilter?: string | null;
  } | null;
}

interface Attribute extends Omit<RelationColumn, "identifies"> {
  readonly isRequired: boolean;
  readonly isGenerated: boolean;
  /** Its expression reads no column outside the primary key. Before PostgreSQL 15, pg_depend tells that of the column. */
  readonly followsKey: boolean;
  /** SQL. */
  readonly expression: string | null;
  /** Its place in the primary key. */
  readonly keyPlace: number | null;
}

interface TypeRow {
  readonly oid: number;
  readonly name: string;
  readonly base: number;
  readonly modifier: number;
  readonly element: number;
  readonly labels: string[] | null;
}

const moneyOid = 790;
/** A lock was not had in time; a table was dropped while it was waited for, which PostgreSQL 16.4 calls an internal error. */
const busyCodes = ["55P03", "XX000"];

export class Catalog {
  readonly #config: PostgresConfig;
  readonly #connection: Connection;

  constructor(config: PostgresConfig, connection: Connection) {
    this.#config = config;
    this.#connection = connection;
  }

  /** The tables that the include and exclude lists let through. */
  async tables(): Promise<CatalogTable[]> {
    return (await this.allTables()).filter((table) => isCaptured(this.#config, table));
  }

  /** null: one is locked. Newer servers open each published table to list it, which waits for an ALTER TABLE or a VACUUM FULL. */
  allTablesUnlessBusy(): Promise<CatalogTable[] | null> {
    return this.allTables("SET LOCAL lock_timeout = 100;").catch((thrown: { code: string }) => {
      if (busyCodes.includes(thrown.code)) return null;
      throw thrown;
    });
  }

  /** `before`: statements of the same transaction. */
  allTables(before = ""): Promise<CatalogTable[]> {
    const sql = `
      SELECT c.oid::int8, n.nspname AS schema, c.relname AS name, c.relkind = 'p' AS "isPartitioned",
        c.relispartition AS "isPartition", coalesce(pg_partition_root(c.oid)::oid, c.oid)::int8 AS root, to_json(p) AS published,
        ARRAY(SELECT a.attname FROM pg_constraint k JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey)
          WHERE k.conrelid = c.oid AND k.contype = 'p' AND c.relreplident = 'd' AND a.attgenerated = '') AS "keyNames",
        EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND NOT i.indimmediate) AS "isDeferrable",
        c.relreplident = 'f' OR EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indimmediate
          AND (i.indisreplident OR i.indisprimary AND c.relreplident = 'd')) AS "isIdentified"
      FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      LEFT JOIN pg_publication_tables p ON (p.pubname, p.schemaname, p.tablename)
        = (${quoteText(this.#config["publication.name"])}, n.nspname, c.relname)
      WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND n.nspname NOT IN ('pg_catalog', 'information_schema')`;
    return this.#json<CatalogTable>(sql, before);
  }

  /** The captured tables that are unlogged, or have a partition that is. */
  async unlogged(): Promise<TableName[]> {
    const tables = await this.#json<TableName>(`
      SELECT DISTINCT n.nspname AS schema, c.relname AS name
      FROM pg_class u, unnest(ARRAY[u.oid, pg_partition_root(u.oid)::oid]) AS concerned(oid)
      JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE u.relkind = 'r' AND u.relpersistence = 'u' ORDER BY 1, 2`);
    return tables.filter((table) => isCaptured(this.#config, table));
  }

  /** With the columns that its changes will have. */
  async ofTable(table: CatalogTable): Promise<Table> {
    const attributes = await this.#attributes(table.oid);
    const published = table.published?.attnames ?? null;
    const [{ version }] = await this.#json<{ version: number }>(
      "SELECT current_setting('server_version_num')::int AS version",
    );
    const sendsGenerated = published !== null && version >= 180_000;
    const columns = attributes
      .filter(
        ({ name, isGenerated }) =>
          (published?.includes(name) ?? true) && (sendsGenerated || !isGenerated),
      )
      .map((attribute) => ({ ...attribute, identifies: false }));
    return await this.#describe({ ...table, identity: "n", columns }, attributes);
  }

  async ofRelation(relation: Relation): Promise<Table> {
    return await this.#describe(relation, await this.#attributes(relation.oid));
  }

  /** Whether the catalogue shows what that transaction did. `xid` has 32 bits, as in the log: it means the nearest such id. */
  async shows(xid: number): Promise<boolean> {
    const [{ isSeen }] = await this.#json<{ isSeen: boolean }>(`
      SELECT txid_visible_in_snapshot(next + (${xid} - next)::bit(32)::int, now) AS "isSeen"
      FROM txid_current_snapshot() now, txid_snapshot_xmax(now) next`);
    return isSeen;
  }

  async #describe(relation: Relation, attributes: readonly Attribute[]): Promise<Table> {
    const types = await this.#types(relation.columns.map(({ typeOid }) => typeOid));
    const columns = relation.columns.map((column) => {
      const present = attributes.find(
        ({ name, typeOid }) => name === column.name && typeOid === column.typeOid,
      );
      return this.#column(column, typeOf(types, column), present);
    });
    return {
      id: `${relation.schema}.${relation.name}`,
      columns,
      ...keyOf(relation, attributes),
    };
  }

  #column(
    { name }: RelationColumn,
    postgresType: PostgresType,
    present: Attribute | undefined,
  ): Column {
    const type = columnType(this.#config, postgresType);
    const column = {
      name,
      typeName: postgresType.name,
      type,
      isOptional: present?.isRequired !== true,
    };
    if (type === null) return column;
    const expression = present?.expression ?? null;
    const value = expression === null ? undefined : defaultOf(expression, postgresType, type);
    return { ...column, default: value, placeholder: placeholderOf(this.#config, type.schema) };
  }

  #attributes(oid: number): Promise<Attribute[]> {
    return this.#json(`
      SELECT a.attname AS name, a.atttypid::int8 AS "typeOid", a.atttypmod AS modifier,
        a.attnotnull OR t.typnotnull AS "isRequired", a.attgenerated <> '' AS "isGenerated",
        pg_get_expr(d.adbin, d.adrelid) AS expression,
        array_position(k.conkey, a.attnum) AS "keyPlace",
        NOT EXISTS (SELECT FROM pg_depend WHERE refobjid = a.attrelid AND refobjsubid <> ALL (k.conkey) AND refobjsubid <> 0
          AND (classid, objid, objsubid) IN ((d.tableoid, d.oid, 0), ('pg_class'::regclass, a.attrelid, a.attnum))) AS "followsKey"
      FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
      LEFT JOIN pg_constraint k ON k.conrelid = a.attrelid AND k.contype = 'p'
      LEFT JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
      WHERE a.attrelid = ${oid} AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`);
  }

  /** These, and those that they are made of. */
  #types(oids: readonly number[]): Promise<TypeRow[]> {
    return this.#json(`
      WITH RECURSIVE used(oid) AS (SELECT unnest('{${oids.join(",")}}'::oid[])
        UNION SELECT unnest(ARRAY[t.typbasetype, t.typelem]) FROM pg_type t JOIN used USING (oid))
      SELECT t.oid::int8, t.typname AS name, t.typbasetype::int8 AS base,
        CASE t.oid WHEN ${moneyOid} THEN current_setting('rivulet.money_scale')::int ELSE t.typtypmod END AS modifier,
        CASE WHEN t.typinput = 'array_in'::regproc AND t.typdelim = ',' THEN t.typelem::int8 ELSE 0 END AS element,
        (SELECT json_agg(e.enumlabel ORDER BY e.enumsortorder) FROM pg_enum e WHERE e.enumtypid = t.oid) AS labels
      FROM pg_type t JOIN used USING (oid)`);
  }

  async #json<Result>(sql: string, before = ""): Promise<Result[]> {
    const rows = await this.#connection.query(
      `${before}SELECT to_json(found) AS json FROM (${sql}) found`,
    );
    return rows.map(({ json }) => JSON.parse(json) as Result);
  }
}

/** A type that was dropped since is taken for text. */
function typeOf(
  rows: readonly TypeRow[],
  { typeOid, modifier }: Pick<RelationColumn, "typeOid" | "modifier">,
): PostgresType {
  const row = rows.find(({ oid }) => oid === typeOid);
  if (row === undefined) return { name: "text", modifier, labels: null, element: null };
  if (row.base !== 0) return typeOf(rows, { typeOid: row.base, modifier: row.modifier });
  const element = row.element === 0 ? null : typeOf(rows, { typeOid: row.element, modifier });
  return {
    name: row.name,
    modifier: typeOid === moneyOid ? row.modifier : modifier,
    labels: row.labels,
    element,
  };
}

function keyOf(
  { identity, columns }: Relation,
  attributes: readonly Attribute[],
): Pick<Table, "primaryKey" | "unsentKeyPart"> {
  const parts = attributes.filter(({ keyPlace }) => keyPlace !== null);
  const unsent = parts.filter(
    ({ name, isGenerated }) => isGenerated && !columns.some((sent) => sent.name === name),
  );
  // By the rest of the key, different rows would be one.
  const needed = unsent.find(({ followsKey }) => !followsKey);
  if (needed !== undefined) return { primaryKey: [], unsentKeyPart: needed.name };
  const present = parts
    .filter((part) => !unsent.includes(part))
    .sort((one, other) => one.keyPlace! - other.keyPlace!)
    .map(({ name }) => name);
  // With the default identity, the log itself tells which columns were the key.
  const told = columns
    .filter(({ identifies }) => identity !== "d" || identifies)
    .map(({ name }) => name);
  const stillHolds = present.every((name) => told.includes(name));
  if (identity !== "d") return { primaryKey: stillHolds ? present : [] };
  return { primaryKey: stillHolds && present.length === told.length ? present : told };
}

/** Types whose defaults Debezium puts into schemas, besides enums, with what stands for one that a function makes. */
const madeDefaults: readonly (readonly [types: RegExp, text: string])[] = [
  [/^(bool|bit|varbit|int[248]|float[48]|numeric)$/, "0"],
  [/^(bpchar|varchar|text|xml)$/, ""],
  [/^jsonb?$/, "{}"],
  [/^uuid$/, "00000000-0000-0000-0000-000000000000"],
  [/^(date|timestamp)$/, "1970-01-01 00:00:00"],
  [/^timestamptz$/, "1970-01-01 00:00:00+00"],
  [/^(time|interval)$/, "00:00:00"],
];

const checkOf = writersOf({ defaults: false, decimals: "NUMERIC", entries: "pairs" });

/** A constant may be of another type than its column. One that does not fit is left out: converters would refuse each event. */
function defaultOf(
  expression: string,
  { name, labels, modifier }: PostgresType,
  type: ColumnType,
): unknown {
  const made = madeDefaults.find(([types]) => types.test(name))?.[1];
  if ((made === undefined && labels === null) || type.schema.type === "struct") return undefined;
  const isMade = /^\(?[\w.]+\(|^(current_(date|time|timestamp)|localtime(stamp)?)$/i.test(
    expression,
  );
  const quoted = /^'((?:[^']|'')*)'::/.exec(expression)?.[1].replaceAll("''", "'");
  let text = isMade ? made : (quoted ?? /^(?:[\d.]+|true|false)$/.exec(expression)?.[0]);
  if (text === undefined) return undefined;
  // Without a zone, the moment depends on the session that inserts.
  if (name === "timestamptz" && !/\+|infinity/.test(text)) return undefined;

  try {
    // The server rounds a default to the column's scale only when it is used.
    if (name === "numeric" && modifier >= 0) text = withScale(text, digitsOf(modifier).scale);
    const value = type.convert(text);
    checkOf(type.schema)(value);
    return value;
  } catch {
    return undefined;
  }
}

const withScale = (text: string, scale: number): string =>
  decimalText(unscaledOf(text, scale), scale);
