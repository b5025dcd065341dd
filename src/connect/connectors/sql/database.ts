// What the SQL sink and source need of a database, and what differs between the three.

import type { ConnectionOptions } from "node:tls";
import type { World } from "../../../world.ts";
import { DataError, type Schema } from "../../data.ts";

/** A value on its way to a database. Decimals and times are texts. */
export type Cell = string | number | bigint | boolean | Uint8Array | null;

export interface Column {
  readonly name: string;
  /** undefined: SQLite does not know it. */
  readonly schema: Schema | undefined;
  /** It sorts 10 before 9, and yet the database compares it with a number. */
  readonly isText?: boolean;
  /** Of PostgreSQL's intervals, timetz, and arrays of times, which are read as texts. They take 100000 for seconds, or ten o'clock. */
  readonly holdsTimes?: boolean;
  /** Of PostgreSQL's arrays whose items JSON has as they are, which take a list also without a schema. */
  readonly takesList?: boolean;
  /** Of JSON: PostgreSQL would take the empty array {} for an object, and MySQL true for 1. */
  readonly isJson?: boolean;
  /** It takes no bytes, or only so many. PostgreSQL reads them as its type's inner form: "1234" as the integer 825373492. */
  readonly bytesTaken?: "none" | number | undefined;
  /** Behind the placeholder of plain numbers, which PostgreSQL's money would read by lc_monetary: 1.50 as 150 in German. */
  readonly numberCast?: string | undefined;
  /** Of MySQL's ENUM and SET, as the sink sees them: the labels that are digits. */
  readonly numerals?: readonly string[] | undefined;
  /** Of BIT(n): the database takes so many digits, or bytes; the highest first. */
  readonly bits?: number | "bytes" | undefined;
}

export interface Table {
  /** Quoted. */
  readonly name: string;
  /** By their names, and by those in lower case. */
  readonly columns: ReadonlyMap<string, Column>;
}

export interface Rows {
  readonly columns: readonly Column[];
  /** Values of the columns' schemas. */
  readonly rows: readonly (readonly unknown[])[];
}

/** One connection, one statement at a time. What the database holds against a row is a DataError. After any other error
 *  it is only closed. */
export interface Database {
  readonly dialect: Dialect;
  /** The number of rows that it found. Within inTransaction(): PostgreSQL has its settings only there. */
  run(sql: string, cells?: readonly Cell[]): Promise<number>;
  /** A query's result in parts of at most `rowsMax`; at least one, for its columns. */
  scan(sql: string, cells: readonly Cell[], rowsMax: number): AsyncIterable<Rows>;
  /** At once; an open transaction is rolled back. */
  close(): void;
}

export type ColumnKind =
  | Exclude<Schema["type"], "array" | "map" | "struct">
  | "date"
  | "time"
  | "timestamp"
  | "zoned time"
  | "zoned timestamp"
  | "json"
  | "uuid";

export interface Dialect {
  readonly quote: '"' | "`";
  /** `index`: from 1. */
  placeholder(index: number): string;
  /** Rows in one INSERT, at most. */
  readonly rowsMax: number;
  /** In one table, at most. */
  readonly columnsMax: number;
  /** Names that every table has, and no column may. */
  readonly systemColumns?: readonly string[];
  /** Names, in lower case, that only a new table's columns may have. */
  readonly unaddableColumns?: readonly string[];
  /** Its names have no signs beyond U+FFFF: MySQL makes a ? of one. */
  readonly hasNarrowNames?: boolean;
  /** One ALTER adds all columns, so that a row that gets too long with them leaves none behind. */
  readonly addsAtOnce?: boolean;
  /** Before and behind a transaction. One that lies open for longer than the timeout must be ended by the server, or a task
   *  that sleeps in it would lock its successor out. */
  readonly begin: readonly string[];
  readonly end: readonly string[];
  readonly types: Readonly<Record<ColumnKind, string>>;
  /** Where a key needs another type. */
  readonly keyTypes?: Readonly<Partial<Record<ColumnKind, string>>>;
  decimalType(precision: number | null, scale: number | null): string;
  /** Arrays of plain values are a type of their own; else they are JSON. */
  readonly hasArrays: boolean;
  /** It has no type for a time with an offset, and is given the time in UTC. */
  readonly lacksZones?: boolean;
  /** It reads no year 0 and none with a sign, as ISO 8601 has them, but "BC". */
  readonly hasEras?: boolean;
  /** It puts 1.5 into a column of integers as 2, without a word. */
  readonly roundsFractions?: boolean;
  /** Behind an INSERT: what happens to a row of the same key. The names are quoted; without `others`, nothing. */
  onConflict(keys: readonly string[], others: readonly string[]): string;
  /** An upsert finds its row by any unique index; else it needs one of just its key's columns. */
  readonly upsertsByAnyIndex?: boolean;
  /** Gives name and declared type of each column of a table, whose name is quoted; also of those that SELECT * leaves out. */
  declaredColumns?(table: string): string;
  /** Gives index and column for each part of a table's unique indexes that hold for all rows; for a view, a row of nulls. */
  uniqueIndexes(schema: string | null, table: string): [sql: string, cells: Cell[]];
  /** Gives schema, name, whether a bare name finds it (1 or 0), and type, of all tables and views. */
  readonly tables: string;
  /** An expression for a time as a text that loses nothing. */
  asText(expression: string): string;
  /** An expression by which times compare rightly, where a column may hold them in several forms. */
  comparable?(expression: string): string;
  /** An expression for the start of the database's present second, less so many whole seconds. */
  ago(seconds: number): string;
}

export interface Server {
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly schema: string | null;
  readonly user: string;
  readonly password: string;
  readonly access: "read" | "write";
  readonly tls: ConnectionOptions | null;
  readonly timeoutMs: number;
  readonly world: World;
}

export const columnOf = ({ columns }: Table, name: string): Column | undefined =>
  columns.get(name) ?? columns.get(name.toLowerCase());

export const quoted = ({ quote }: Pick<Dialect, "quote">, name: string): string =>
  quote + name.replaceAll(quote, quote + quote) + quote;

/** `path`: a table's name, with its schema's before it or not. */
export const quotedTable = (dialect: Pick<Dialect, "quote">, path: readonly string[]): string =>
  path.map((name) => quoted(dialect, name)).join(".");

export function onConflictOfPostgres(keys: readonly string[], others: readonly string[]): string {
  const changes = others.map((name) => `${name} = excluded.${name}`).join(", ");
  return `ON CONFLICT (${keys.join(", ")}) DO ${changes === "" ? "NOTHING" : `UPDATE SET ${changes}`}`;
}

/** What `work` runs is committed, or rolled back if it throws. It must not scan. */
export async function inTransaction<T>(database: Database, work: () => Promise<T>): Promise<T> {
  const { begin, end } = database.dialect;
  const runAll = async (statements: readonly string[]) => {
    for (const sql of statements) await database.run(sql);
  };
  await runAll(begin);
  try {
    const result = await work();
    await runAll(["COMMIT", ...end]);
    return result;
  } catch (thrown) {
    await runAll(["ROLLBACK", ...end]).catch((failure: unknown) => {
      // After a DataError the connection would be used again.
      if (thrown instanceof DataError) throw failure;
    });
    throw thrown;
  }
}

/** In a transaction of its own. */
export const runAlone = (
  database: Database,
  sql: string,
  cells?: readonly Cell[],
): Promise<number> => inTransaction(database, () => database.run(sql, cells));

/** A small result, whole. */
export async function select(
  database: Database,
  sql: string,
  cells: readonly Cell[] = [],
): Promise<Rows> {
  const parts = await Array.fromAsync(database.scan(sql, cells, 10_000));
  return { columns: parts[0].columns, rows: parts.flatMap(({ rows }) => rows) };
}

/** The database's answer; when it is late, the connection is closed. */
export function inTime<T>(
  answer: Promise<T>,
  { world, timeoutMs }: Server,
  close: () => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = world.setTimer(timeoutMs, () => {
      const cure =
        "See that it runs and that nobody holds a lock on the table; if it is only slow, raise query.timeout.ms";
      reject(
        Object.assign(new Error(`The database did not answer within ${timeoutMs} ms. ${cure}`), {
          code: "ETIMEDOUT",
        }),
      );
      close();
    });
    void answer.then(resolve, reject).finally(() => timer.cancel());
  });
}
