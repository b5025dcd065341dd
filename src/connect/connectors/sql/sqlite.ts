// A SQLite or libSQL file for the SQL sink and source. Dates and times are texts, as SQLite's own functions write them.
//
// The file may be hostile: the file sink can write a whole database. So the runtime's own SQLite opens it, which has no function
// that reaches another file. libSQL's cannot be taken away, and a search of the schema for their names failed (2026-12): a
// CHECK calls them too, and an index on sqlite_master hides the schema.

import { DatabaseSync, type StatementSync } from "node:sqlite";
import { Fault } from "../../../errors.ts";
import {
  busyMs,
  decodeRow,
  guarded,
  hexIfText,
  type SqlRow,
  type SqlValue,
} from "../../../journal/sqlite.ts";
import { DataError, int64 } from "../../data.ts";
import { onConflictOfPostgres, type Cell, type Database, type Dialect } from "./database.ts";
import { readings, rowsOf, type Reading } from "./readings.ts";

const dialect: Dialect = {
  quote: '"',
  placeholder: () => "?",
  // A call costs little, and each text of a statement is kept.
  rowsMax: 1,
  columnsMax: 2_000,
  unaddableColumns: ["oid", "rowid", "_rowid_"],
  begin: ["BEGIN IMMEDIATE"],
  end: [],
  types: {
    boolean: "BOOLEAN",
    int8: "INTEGER",
    int16: "INTEGER",
    int32: "INTEGER",
    int64: "INTEGER",
    float32: "REAL",
    float64: "REAL",
    string: "TEXT",
    bytes: "BLOB",
    date: "TEXT",
    time: "TEXT",
    timestamp: "TEXT",
    "zoned time": "TEXT",
    "zoned timestamp": "TEXT",
    json: "TEXT",
    uuid: "TEXT",
  },
  // NUMERIC would round to 15 digits.
  decimalType: () => "TEXT",
  hasArrays: false,
  onConflict: onConflictOfPostgres,
  // An INTEGER PRIMARY KEY has no index.
  uniqueIndexes: (_schema, table) => [
    `SELECT one.name, part.name FROM pragma_index_list(?) one, pragma_index_info(one.name) part WHERE one."unique" AND NOT one.partial
      UNION ALL SELECT 0, name FROM pragma_table_info(?) WHERE pk > 0
      UNION ALL SELECT NULL, NULL FROM sqlite_schema WHERE type = 'view' AND name = ?`,
    [table, table, table],
  ],
  tables: `SELECT 'main', name, 1, upper(type) FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite!_%' ESCAPE '!'`,
  // A number beyond the year 9999 in seconds is ms, as JavaScript and the JDBC driver write them.
  asText: (time) =>
    `strftime('%Y-%m-%d %H:%M:%f', iif(${time} + 0 > 253402300799, ${time} / 1000.0, ${time}), 'auto')`,
  comparable: (expression) => dialect.asText(expression),
  ago: (seconds) => `strftime('%Y-%m-%d %H:%M:%S.000', 'now', '${-seconds} seconds')`,
};

/** By what a declared type has in it, in SQLite's own order. */
const declared: readonly (readonly [RegExp, Reading])[] = [
  [/INT/i, { ...readings.int64, read: plain }],
  [/CHAR|CLOB|TEXT|DATE|TIME|JSON|UUID|NUMERIC|DECIMAL/i, readings.string],
  [/BLOB/i, { ...readings.bytes, read: plain }],
  [/REAL|FLOA|DOUB/i, { ...readings.float64, read: plain }],
  [/BOOL/i, readings.boolean],
];

/** Records without a schema make one for each set of members. */
const statementsMax = 1_000;

/** TOOBIG, CONSTRAINT, MISMATCH. */
const rowErrors = new Set<unknown>([18, 19, 20]);

export function openFile(path: string, access: "read" | "write"): Database {
  // A journal's last bytes, which a row's blob could be, may name any file as its super-journal, and SQLite 3.53.2 deletes that.
  // The file sink cannot write them: they are not UTF-8.
  if (/-journal$/i.test(path))
    throw new Error(`Cannot open ${path}: a database's name must not end in -journal`);
  const db = guarded(
    `open ${path}`,
    () => new DatabaseSync(path, { readOnly: access === "read", timeout: busyMs }),
  );
  // These take native code or its address. Each count of parameters is a function of its own.
  for (const name of ["fts3_tokenizer", "load_extension"]) {
    db.function(name, (_first) => refuse(name));
    db.function(name, (_first, _second) => refuse(name));
  }
  const statements = new Map<string, StatementSync>();
  return {
    dialect,
    async run(sql, cells = []) {
      if (cells.includes(NaN))
        throw new DataError("SQLite would store NaN as NULL: cast the field to a string");
      if (sql === "ROLLBACK" && !db.isTransaction) return 0;
      try {
        return guarded(`write to ${path}`, () => {
          if (statements.size >= statementsMax) statements.clear();
          if (!statements.has(sql)) statements.set(sql, db.prepare(sql));
          return Number(statements.get(sql)!.run(...cells.map(bound)).changes);
        });
      } catch (cause) {
        const isOfRow = cause instanceof Fault && rowErrors.has(cause.members["sqlite"]);
        throw isOfRow ? new DataError(cause.message, { cause }) : cause;
      }
    },
    async *scan(sql, cells, rowsMax) {
      const action = `read ${path}`;
      // prepare() alone would not notice that another connection has changed the schema.
      guarded(action, () => db.exec("SELECT 1 FROM sqlite_schema LIMIT 1"));
      const columns = guarded(action, () => db.prepare(sql).columns()).map(({ name, type }) => {
        const reading = declared.find(([form]) => form.test(type ?? ""))?.[1];
        const isText = /CHAR|CLOB|TEXT/i.test(type ?? "");
        return { name, isText, ...(reading ?? { schema: undefined, read: plain }) };
      });
      const all = readRows(db, { sql, cells, width: columns.length });
      const rest = { next: () => all.next() };
      for (let count = rowsMax; count === rowsMax;) {
        const rows = guarded(action, () => Iterator.from(rest).take(rowsMax).toArray());
        count = rows.length;
        yield rowsOf(columns, rows);
      }
    },
    close() {
      if (!db.isOpen) return;
      if (db.isTransaction) db.exec("ROLLBACK");
      db.close();
    },
  };
}

/** Integers are bigints; bytes that are no character are U+FFFD. Deno 2.9 cuts a text at a zero, so texts come as hex; and
 *  it ends the rows at an error without a word, so a last row says that they are whole. */
function* readRows(
  db: DatabaseSync,
  { sql, cells, width }: { sql: string; cells: readonly Cell[]; width: number },
): Generator<SqlRow> {
  const encoding = String(db.prepare("PRAGMA encoding").get()!["encoding"]);
  const decoder = new TextDecoder(encoding, { ignoreBOM: true });
  const names = Array.from({ length: width }, (_, at) => `c${at}`);
  // OFFSET keeps SQLite from flattening the query, which would compute a cell again after its type was tested.
  const statement =
    db.prepare(`WITH rivulet_scan(${names.join()}) AS (SELECT * FROM (${sql}\n) LIMIT -1 OFFSET 0)
    SELECT ${names.map(hexIfText).join()} FROM rivulet_scan UNION ALL SELECT ${names.map(() => "'end'").join()}`);
  statement.setReadBigInts(true);
  statement.setReturnArrays(true);
  for (const row of statement.iterate(
    ...cells.map(bound),
  ) as Iterable<unknown> as Iterable<SqlRow>) {
    if (row[0] === "end") return;
    yield decodeRow(row, decoder);
  }
  throw new Error("the query failed before its last row");
}

function refuse(name: string): never {
  throw new Error(`${name}() is not allowed`);
}

/** The driver binds a number as a float, which a text column would show as 1.0, and no bigint beyond 64 bits. */
function bound(cell: Cell): SqlValue {
  if (typeof cell === "bigint" && BigInt.asIntN(64, cell) !== cell) return String(cell);
  return typeof cell === "boolean" || Number.isSafeInteger(cell) ? BigInt(cell as number) : cell;
}

/** Any column may hold any value; one that does not fit its schema is refused by the converter. */
function plain(value: unknown): unknown {
  return typeof value === "bigint" ? int64(value) : value;
}
