// MySQL and MariaDB for the SQL sink and source, by the driver mysql2.

import { Buffer } from "node:buffer";
import type { Connection, FieldPacket, ResultSetHeader, SslOptions, TypeCast } from "mysql2";
import { DataError } from "../../data.ts";
import { driver } from "../../plugin.ts";
import { session } from "../mysql/session.ts";
import { socketTo } from "../mysql/socket.ts";
import {
  inTime,
  select,
  type Cell,
  type Database,
  type Dialect,
  type Rows,
  type Server,
} from "./database.ts";
import { decimalReading, readings, rowsOf, type Reading } from "./readings.ts";

function dialectOf({ timeoutMs }: Server, keyCollation = "utf8mb4_bin"): Dialect {
  return {
    quote: "`",
    placeholder: () => "?",
    rowsMax: 1_000,
    columnsMax: 1_017,
    hasNarrowNames: true,
    addsAtOnce: true,
    begin: [`SET wait_timeout = ${Math.ceil(timeoutMs / 1_000)}`, "BEGIN"],
    end: ["SET wait_timeout = DEFAULT"],
    types: {
      boolean: "BOOLEAN",
      int8: "TINYINT",
      int16: "SMALLINT",
      int32: "INT",
      int64: "BIGINT",
      float32: "FLOAT",
      float64: "DOUBLE",
      string: "LONGTEXT CHARACTER SET utf8mb4",
      bytes: "LONGBLOB",
      date: "DATE",
      time: "TIME(6)",
      timestamp: "DATETIME(6)",
      "zoned time": "VARCHAR(32)",
      "zoned timestamp": "DATETIME(6)",
      json: "JSON",
      uuid: "CHAR(36)",
    },
    // With the usual collation, "a" and "A" would be one key.
    keyTypes: {
      string: `VARCHAR(255) CHARACTER SET utf8mb4 COLLATE ${keyCollation}`,
      bytes: "VARBINARY(255)",
    },
    decimalType,
    hasArrays: false,
    lacksZones: true,
    roundsFractions: true,
    onConflict,
    upsertsByAnyIndex: true,
    uniqueIndexes,
    declaredColumns: (table) => `SHOW COLUMNS FROM ${table}`,
    tables: `SELECT table_schema, table_name, COALESCE(table_schema = DATABASE(), 0), table_type FROM information_schema.tables
      WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`,
    asText: (expression) => `CAST(${expression} AS CHAR)`,
    ago: (seconds) => `NOW() - INTERVAL ${seconds} SECOND`,
  };
}

/** PostgreSQL's scale may be negative, or above the precision. */
function decimalType(precision: number | null, scale: number | null): string {
  const behind = Math.max(0, Math.min(scale ?? 30, 30));
  const digits = (precision ?? 65) - Math.min(scale ?? 0, 0);
  return `DECIMAL(${Math.max(behind, Math.min(digits, 65))}, ${behind})`;
}

/** MySQL updates whichever row any unique index finds, so a record would vanish into the row of another key. A statement cannot
 *  SIGNAL: the largest integer overflows where the keys differ. */
function onConflict(keys: readonly string[], others: readonly string[]): string {
  const isSame = keys.map((name) => `${name} <=> VALUES(${name})`).join(" AND ");
  const guard = `${keys[0]} = IF(~0 + (NOT (${isSame})), ${keys[0]}, NULL)`;
  // One that is not set would move if it has ON UPDATE CURRENT_TIMESTAMP.
  const kept = keys.slice(1).map((name) => `${name} = ${name}`);
  const changes = others.map((name) => `${name} = VALUES(${name})`);
  return `ON DUPLICATE KEY UPDATE ${[guard, ...kept, ...changes].join(", ")}`;
}

/** MariaDB adds a row's end to each index of a table that keeps versions; it is the same for all present rows. */
function uniqueIndexes(schema: string | null, table: string): [string, Cell[]] {
  const own = "table_schema = COALESCE(?, DATABASE()) AND table_name = ?";
  const sql = `SELECT index_name, column_name FROM information_schema.statistics
    WHERE ${own} AND non_unique = 0 AND COALESCE(column_name, '') NOT IN
      (SELECT column_name FROM information_schema.columns WHERE ${own} AND generation_expression = 'ROW END')
    UNION ALL SELECT NULL, NULL FROM information_schema.tables WHERE ${own} AND table_type = 'VIEW'`;
  return [sql, [schema, table, schema, table, schema, table]];
}

/** By the protocol's number of the type. Each integer has room for its unsigned form. */
const types: Readonly<Record<number, Reading>> = {
  1: readings.int16,
  2: readings.int32,
  3: readings.int64,
  4: readings.float32,
  5: readings.float64,
  7: readings.timestamp,
  8: readings.int64,
  9: readings.int32,
  10: readings.date,
  11: readings.time,
  12: readings.timestamp,
  13: readings.int16,
  245: readings.string,
};
const [longType, bitType, jsonType, newDecimalType] = [8, 16, 245, 246];
const [binarySet, unsignedFlag] = [63, 32];

/** A row's faults that have no SQLSTATE of 22 or 23. */
const rowErrors = new Set(
  Object.values({
    "cut off, no default, no such number": [1265, 1364, 1366],
    "a text that the column's character set lacks": [1267, 1270, 1271, 1300, 3988],
    "a trigger's SIGNAL, a CHECK, no partition": [1644, 3819, 1526],
    "another SRID, no vector": [3643, 6136],
    "too much for an index on an expression": [3751, 3905, 3908],
    "as a new table's key: too many parts, too long together, of JSON": [1070, 1071, 3152],
    "as columns: two of one name, too long together, a name that is not allowed": [
      1060, 1118, 1166,
    ],
  }).flat(),
);
const overflow = 1_690;

export async function connect(server: Server): Promise<Database> {
  const { createConnection } = await driver("mysql2", () => import("mysql2"));
  const { host, port, user, password, tls } = server;
  const verifyIdentity =
    tls?.rejectUnauthorized !== false && tls?.checkServerIdentity === undefined;
  const connection = createConnection({
    host,
    port,
    stream: () => socketTo(host, port),
    user,
    password,
    database: server.database || undefined,
    ssl: tls === null ? undefined : ({ ...tls, verifyIdentity } as SslOptions),
    connectTimeout: 0,
    flags: ["-LOCAL_FILES"],
    charset: "utf8mb4",
    rowsAsArray: true,
    dateStrings: true,
    jsonStrings: true,
    supportBigNumbers: true,
    bigNumberStrings: true,
    maxPreparedStatements: 100,
  });
  // The next statement fails with the reason.
  connection.on("error", () => {});
  const database = databaseOf(connection, server);
  try {
    // Else it cuts values off in silence.
    await database.run(`SET ${session}, sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO'`);
    // Not for a writer, which a log of statements would then refuse.
    if (server.access === "read")
      await database.run("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    // With utf8mb4_bin, which is all that old servers have, "a" and "a " are one key.
    const { rows } = await select(
      database,
      "SELECT collation_name FROM information_schema.collations",
    );
    const exact = ["utf8mb4_nopad_bin", "utf8mb4_0900_bin"].find((name) =>
      rows.flat().includes(name),
    );
    return { ...database, dialect: dialectOf(server, exact) };
  } catch (thrown) {
    database.close();
    throw thrown;
  }
}

function databaseOf(connection: Connection, server: Server): Database {
  const close = () => connection.destroy();
  const promising = connection.promise();
  return {
    dialect: dialectOf(server),
    async run(sql, cells = []) {
      const answer =
        cells.length === 0 ? promising.query(sql) : promising.execute(sql, cells.map(bound));
      return ((await inTime(answer, server, close).catch(explain))[0] as ResultSetHeader)
        .affectedRows;
    },
    async *scan(sql, cells, rowsMax): AsyncGenerator<Rows> {
      let columns: (Reading & { name: string })[] = [];
      const query = connection
        .query({ sql, typeCast }, cells.map(bound))
        .on("fields", (fields: FieldPacket[]) => {
          columns = fields.map((field) => ({
            name: field.name,
            isText: readingOf(field) === readings.string,
            isJson: field.columnType === jsonType || field.extendedFormat === "json",
            bits: field.columnType === bitType ? "bytes" : undefined,
            ...readingOf(field),
          }));
        });
      const stream = query.stream({ highWaterMark: rowsMax });
      // A connection that breaks tells only itself.
      const fail = (error: Error) => void stream.destroy(error);
      connection.on("error", fail);
      const rows = stream[Symbol.asyncIterator]() as AsyncIterator<unknown[]>;
      for (let count = rowsMax; count === rowsMax;) {
        const part = await inTime(take(rows, rowsMax), server, close);
        count = part.length;
        yield rowsOf(columns, part);
      }
      connection.off("error", fail);
    },
    close,
  };
}

/** Their fields are of bytes, and the driver would make objects and arrays of them. */
const typeCast: TypeCast = (field, usual) =>
  field.type === "GEOMETRY" || field.type === "VECTOR" ? field.buffer() : usual();

async function take<T>(items: AsyncIterator<T>, countMax: number): Promise<T[]> {
  const taken: T[] = [];
  while (taken.length < countMax) {
    const next = await items.next();
    if (next.done) break;
    taken.push(next.value);
  }
  return taken;
}

/** The driver sends a number as a double, which a text column would show as 1e15, and takes bytes only as a Buffer. */
function bound(cell: Cell): string | number | Buffer | null {
  if (typeof cell === "number" || typeof cell === "bigint") return String(cell);
  if (typeof cell === "boolean") return Number(cell);
  return cell instanceof Uint8Array ? Buffer.from(cell) : cell;
}

function readingOf({
  columnType = -1,
  decimals,
  characterSet,
  flags,
  columnLength = 0,
}: FieldPacket): Reading {
  const isUnsigned = (Number(flags) & unsignedFlag) !== 0;
  // Its length counts the sign and the point.
  const precision = columnLength - (isUnsigned ? 0 : 1) - Math.sign(decimals);
  if (columnType === newDecimalType) return decimalReading(decimals, precision);
  if (columnType === longType && isUnsigned) return decimalReading(0, 20);
  return types[columnType] ?? (characterSet === binarySet ? readings.bytes : readings.string);
}

function explain(cause: unknown): never {
  const {
    sqlState = "",
    errno = 0,
    message,
  } = cause as Error & { sqlState?: string; errno?: number };
  const isOfRow = /^2[23]/.test(sqlState) || rowErrors.has(errno);
  const why =
    errno === overflow
      ? `a unique index finds a row of another key, or a number overflows (${message})`
      : message;
  throw isOfRow ? new DataError(`The database refuses the row: ${why}`, { cause }) : cause;
}
