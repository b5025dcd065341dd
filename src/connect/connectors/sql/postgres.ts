// PostgreSQL for the SQL sink and source, by the driver pg.

import type { Client, DatabaseError, FieldDef } from "pg";
import { DataError } from "../../data.ts";
import { driver } from "../../plugin.ts";
import { clientOf } from "../postgres/client.ts";
import {
  inTime,
  onConflictOfPostgres,
  quotedTable,
  type Cell,
  type Column,
  type Database,
  type Dialect,
  type Server,
} from "./database.ts";
import { decimalReading, readings, rowsOf, type Reading } from "./readings.ts";

const dialect: Omit<Dialect, "begin"> = {
  quote: '"',
  placeholder: (index) => `$${index}`,
  rowsMax: 1_000,
  columnsMax: 1_600,
  systemColumns: ["tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"],
  end: [],
  types: {
    boolean: "BOOLEAN",
    int8: "SMALLINT",
    int16: "SMALLINT",
    int32: "INTEGER",
    int64: "BIGINT",
    float32: "REAL",
    float64: "DOUBLE PRECISION",
    string: "TEXT",
    bytes: "BYTEA",
    date: "DATE",
    time: "TIME",
    timestamp: "TIMESTAMP",
    "zoned time": "TIMETZ",
    "zoned timestamp": "TIMESTAMPTZ",
    json: "JSONB",
    uuid: "UUID",
  },
  decimalType: (precision, scale) =>
    precision === null ? "NUMERIC" : `NUMERIC(${precision}, ${scale})`,
  hasArrays: true,
  hasEras: true,
  onConflict: onConflictOfPostgres,
  uniqueIndexes: (schema, table) => [
    // indoption has an entry for each part but those of INCLUDE; PostgreSQL 10 lacks their count, indnkeyatts.
    `SELECT indexrelid::text, attname::text FROM pg_index
      CROSS JOIN LATERAL unnest(indkey) WITH ORDINALITY AS part (num, place)
      LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = num
      WHERE indrelid = $1::text::regclass AND indisunique AND indisvalid AND indpred IS NULL AND place <= array_length(indoption, 1)
      UNION ALL SELECT NULL, NULL FROM pg_class WHERE oid = $1::text::regclass AND relkind = 'v'`,
    [quotedTable(dialect, schema === null ? [table] : [schema, table])],
  ],
  tables: `SELECT table_schema, table_name, (table_schema = ANY (current_schemas(false)))::int, table_type
    FROM information_schema.tables WHERE table_schema NOT IN ('pg_catalog', 'information_schema')`,
  asText: (expression) => `(${expression})::text`,
  ago: (seconds) => `date_trunc('second', now()) - interval '${seconds} seconds'`,
};

/** By the type's OID; all others are texts. */
const types: Readonly<Record<number, Reading>> = {
  16: readings.boolean,
  17: { ...readings.bytes, read: (text: string) => Uint8Array.fromHex(text.slice(2)) },
  20: readings.int64,
  21: readings.int16,
  23: readings.int32,
  700: readings.float32,
  701: readings.float64,
  1082: readings.date,
  1083: readings.time,
  1114: readings.timestamp,
  1184: readings.timestamp,
};
const [bitOid, numericOid, uuidOid] = [1560, 1700, 2950];
/** bytea, and those whose inner form is their text: char, name, text, json, xml, bpchar and varchar */
const byteOids = new Set([17, 18, 19, 25, 114, 142, 1042, 1043]);
/** From here on types are enums, or an extension's such as PostGIS, which takes WKB. */
const firstOwnOid = 16_384;
/** interval and timetz, and the arrays of timestamp, date, time, timestamptz, interval and timetz */
const timeOids = new Set([1186, 1266, 1115, 1182, 1183, 1185, 1187, 1270]);
/** The arrays of bool, int2, int4, text, char, varchar, int8, float4, float8 and uuid. Bytes and decimals may come as base64. */
const listOids = new Set([1000, 1005, 1007, 1009, 1014, 1015, 1016, 1021, 1022, 2951]);
const jsonOids = new Set([114, 3802]);
const numberCasts: Readonly<Record<number, string>> = {
  790: "::numeric::money",
  791: "::numeric[]::money[]",
};

/** Old servers lack the second. CockroachDB refuses the first in SET, and in current_setting() even where it may be missing. */
const optionalSettings: Readonly<Record<string, string>> = {
  array_nulls: "on",
  // Else any error names the placeholders, and explain() would blame a value.
  log_parameter_max_length_on_error: "0",
};

/** Of a statement. While binding, the server reads the cells and makes its plan; no trigger has run yet. */
type Step = "binding" | "other";

export async function connect(server: Server): Promise<Database> {
  const pg = await driver("pg", () => import("pg"));
  const client = clientOf(pg, {
    host: server.host,
    port: server.port,
    database: server.database,
    user: server.user,
    password: server.password,
    ssl: server.tls ?? false,
    application_name: "rivulet",
  });
  const close = () => void client.connection.stream.destroy();
  try {
    await inTime(client.connect(), server, close);
    const settings = await inTime(settingsOf(client, server), server, close);
    // Later their refusal would pass for a record's fault.
    await inTime(client.query(`BEGIN; ${settings}; ROLLBACK`), server, close);
    return databaseOf(client, server, { settings, close });
  } catch (thrown) {
    close();
    throw thrown;
  }
}

/** For one transaction: a pooler may give the session to an application next, whose rows would then go to our schema. */
async function settingsOf(client: Client, { schema, timeoutMs }: Server): Promise<string> {
  const names = Object.keys(optionalSettings).map((name) => `'${name}'`);
  const { rows } = await client.query<{ name: string }>(
    `SELECT name FROM pg_settings WHERE name IN (${names.join()})`,
  );
  return `SET LOCAL TimeZone = UTC; SET LOCAL DateStyle = ISO; SET LOCAL IntervalStyle = postgres;
    SET LOCAL bytea_output = hex; SET LOCAL extra_float_digits = 3;
    SET LOCAL idle_in_transaction_session_timeout = ${timeoutMs}; SET LOCAL statement_timeout = ${2 * timeoutMs}
    ${rows.map(({ name }) => `; SET LOCAL ${name} = ${optionalSettings[name]}`).join("")}
    ${schema === null ? "" : `; SELECT set_config('search_path', ${client.escapeLiteral(schema)}, true)`}`;
}

function databaseOf(
  client: Client,
  server: Server,
  { settings, close }: { settings: string; close: () => void },
): Database {
  let step: Step = "other";
  client.connection.on("parseComplete", () => (step = "binding"));
  client.connection.on("bindComplete", () => (step = "other"));
  const query = (text: string, cells: readonly Cell[] = [], more = {}) => {
    step = "other";
    return inTime(
      client.query<unknown[]>({ text, values: [...cells], rowMode: "array", ...more }),
      server,
      close,
    ).catch((cause: unknown) => explain(cause, step));
  };
  return {
    dialect: { ...dialect, begin: [`BEGIN; ${settings}`] },
    run: async (sql, cells) => (await query(sql, cells)).rowCount ?? 0,
    async *scan(sql, cells, rowsMax) {
      // A reader may be held up by the log for any time, and locks no rows.
      await query(
        `BEGIN READ ONLY; ${settings}; SET LOCAL idle_in_transaction_session_timeout = 0`,
      );
      // The extended protocol takes one statement alone: a query cannot COMMIT, and then write.
      await query(`DECLARE scan NO SCROLL CURSOR FOR ${sql}`, cells, { queryMode: "extended" });
      for (let count = rowsMax; count === rowsMax;) {
        const { fields, rows } = await query(`FETCH ${rowsMax} FROM scan`);
        count = rows.length;
        yield rowsOf(
          fields.map((field) => ({
            name: field.name,
            holdsTimes: timeOids.has(field.dataTypeID),
            takesList: listOids.has(field.dataTypeID),
            isJson: jsonOids.has(field.dataTypeID),
            bytesTaken: bytesTakenBy(field.dataTypeID),
            numberCast: numberCasts[field.dataTypeID],
            bits: field.dataTypeID === bitOid ? field.dataTypeModifier : undefined,
            ...readingOf(field),
          })),
          rows,
        );
      }
      await query("COMMIT");
    },
    close,
  };
}

function bytesTakenBy(oid: number): Column["bytesTaken"] {
  if (oid === uuidOid) return 16;
  return byteOids.has(oid) || oid >= firstOwnOid ? undefined : "none";
}

/** A numeric without a declared scale is a text. */
function readingOf({ dataTypeID, dataTypeModifier }: FieldDef): Reading {
  if (dataTypeID !== numericOid || dataTypeModifier < 4)
    return types[dataTypeID] ?? readings.string;
  return decimalReading(((dataTypeModifier - 4) << 21) >> 21, (dataTypeModifier - 4) >> 16);
}

/** SQLSTATE 21: two keys of an upsert are one row, which halving cures; 22: a value; 23: a constraint; 54000: too large for an
 *  index; 54011: too many parts for a key; P0001: a trigger's RAISE. */
function explain(cause: unknown, step: Step): never {
  const { code = "", file = "", where = "", internalQuery, message } = cause as DatabaseError;
  // A type may refuse a value by any code: regclass as a missing table, tsvector as a syntax error, an extension as an internal
  // one. The server then names the placeholder; an old one, only its source file. An inner query is a domain's broken CHECK.
  const isOfValue =
    step === "binding" &&
    internalQuery === undefined &&
    /^(0A|3F|42|54|XX000)/.test(code) &&
    (/\$\d/.test(where) || /^(tsvector|tsquery|ltree|hstore|jsonpath)/.test(file));
  throw isOfValue || /^(2[123]|54000|54011|P0001)/.test(code)
    ? new DataError(`The database refuses the row: ${message}`, { cause })
    : cause;
}
