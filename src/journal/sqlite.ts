// The one door to libSQL: every native call of the program goes through here.
//
// Promise: no argument reaches the native code that could abort the process. A statement bound with one object that is
// no array, or with a boolean, ends the whole process there (libsql 0.5.29, statement.rs), so each call binds one
// array of values that were checked. Rows come back as arrays of columns. Errors are Faults with a code. Left to
// others: what is stored, who may open what.
//
//   "rw"          reads and writes; creates the file
//   "ro"          reads a file that another connection of this process writes. Closing it never checkpoints (it cannot
//                 take the exclusive lock), and while one is open no other close does: files keep their WAL
//   "immutable"   reads a file that nobody will ever write: no locks, no -shm, opens in under 2 ms. It is attached to an
//                 empty database, so that close() frees its descriptor and its pages at once: a loop may read any number of files
//
// A selected text that is not UTF-8 ends the process too, and so does such a name or declared type of a bare column. One flipped
// bit makes either, so what comes from a file is selected through a CAST to a number or a blob, or through hexIfText().
//
// Not for a user's file or SQL: libSQL has readfile() and writefile() built in, and a file's schema can call them.
//
// While a file is open here, nothing of this process may open it, its -wal or its -shm by other means: that close()
// would drop every POSIX lock of the process on it.

import process from "node:process";
import Database from "libsql";
import { assert } from "../assert.ts";
import { Fault, messageOf, type Code } from "../errors.ts";

export type SqlValue = number | bigint | string | Uint8Array | null;
export type SqlRow = readonly SqlValue[];
type Method = "run" | "get" | "all";
export type OpenMode = "rw" | "ro" | "immutable";

/** Opens a database file. Throws Fault: storage_full, storage_failed (I/O), storage_damaged (no database). */
export function openSqlite(path: string, mode: OpenMode): Connection {
  return new Connection(path, mode);
}

/** SQL that selects a value of any type safely. The rows go through Connection.decode(). */
export const hexIfText = (value: string): string =>
  `iif(typeof(${value}) = 'text', hex(${value}), ${value})`;

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
export const decodeRow = (row: SqlRow, decoder: typeof strictUtf8): SqlRow =>
  row.map((cell) => (typeof cell === "string" ? decoder.decode(Buffer.from(cell, "hex")) : cell));

/** Waits for a lock that another connection holds for a moment: without it, one start after kill -9 in about a hundred
 *  ended with "database is locked". */
export const busyMs = 5_000;

/** libSQL does not tell an EIO from corruption, so a read is tried so often before a file is doubted. */
export const readTries = 3;

export class Connection {
  readonly path: string;
  /** The file's name in SQL. Only PRAGMAs and sqlite_schema need it. */
  readonly schema: "main" | "attached";
  readonly #db: Database.Database;
  /** Prepared once, by text. One never serves both get() and all(): libsql 0.5.29 would answer get() for the values of all(). */
  readonly #statements = new Map<string, Partial<Record<Method, Database.Statement>>>();

  constructor(path: string, mode: OpenMode) {
    this.path = path;
    this.schema = mode === "immutable" ? "attached" : "main";
    const file = sqliteUri(path, mode);
    this.#db = guarded(
      `open ${path}`,
      () => new Database(mode === "immutable" ? ":memory:" : file),
    );
    // Not prepared: a statement would keep the connection of each failed try, 75 KB, until it is collected.
    const sql =
      mode === "immutable" ? `ATTACH '${file}' AS attached` : `PRAGMA busy_timeout=${busyMs}`;
    try {
      this.#db.exec(sql);
    } catch (error) {
      this.#db.close();
      throw faultOf(error, `open ${path}`);
    }
  }

  /** Runs statements that return nothing. For schema, PRAGMA and transactions; no values. */
  exec(sql: string): void {
    // A whole schema would bury the cause.
    const [firstLine] = sql.trim().split("\n");
    guarded(`run ${firstLine} on ${this.path}`, () => this.#db.exec(sql));
  }

  /** Ends the transaction, unless SQLite has done so by itself, as it does on a full disk. */
  rollBack(): void {
    // Asked of a closed connection, inTransaction ends the process.
    if (this.#db.open && this.#db.inTransaction) this.exec("ROLLBACK");
  }

  /** One statement that returns nothing. */
  run(sql: string, values: readonly SqlValue[]): void {
    this.#execute("run", sql, values);
  }

  /** The first row, or undefined. */
  get(sql: string, values: readonly SqlValue[] = []): SqlRow | undefined {
    return this.#execute("get", sql, values) as SqlRow | undefined;
  }

  /** All rows. Fetches a hundred at a time: select blobs only with a bound on how many. Unlike get(), each call holds
   *  0.8 KB of native memory until it is collected, and the process keeps the peak: 49 MB after 60,000 calls in a row. */
  all(sql: string, values: readonly SqlValue[] = []): SqlRow[] {
    return this.#execute("all", sql, values) as SqlRow[];
  }

  /** As all(), but integers come as bigint. The same text must not go to both. */
  allExact(sql: string, values: readonly SqlValue[]): SqlRow[] {
    if (!this.#statements.has(sql)) {
      const all = guarded(`read ${this.path}`, () => this.#db.prepare(sql).safeIntegers(true));
      this.#statements.set(sql, { all });
    }
    return this.all(sql, values);
  }

  /** Restores the texts of a row that was selected through hexIfText(). Throws Fault storage_damaged. */
  decode(row: SqlRow): SqlRow {
    try {
      return decodeRow(row, strictUtf8);
    } catch (cause) {
      throw new Fault("storage_damaged", `Cannot read ${this.path}: a text is not UTF-8`, {
        cause,
      });
    }
  }

  /** First column of the first row; null where there is none. */
  scalar(sql: string, values: readonly SqlValue[] = []): SqlValue {
    return this.get(sql, values)?.[0] ?? null;
  }

  /** Lets the file go. Unless it is immutable, it really closes in a turn after its statements were collected; a deleted file
   *  is never checkpointed by that late close, because SQLite sees that its path is no longer the same file. */
  close(): void {
    this.#statements.clear();
    try {
      if (this.schema === "attached") this.#db.exec("DETACH attached");
    } catch {
      // A statement that has failed may still hold the file, which then closes late.
    }
    guarded(`close ${this.path}`, () => this.#db.close());
  }

  #execute(method: Method, sql: string, values: readonly SqlValue[]): unknown {
    assertValues(values);
    const prepared = this.#statements.get(sql) ?? {};
    this.#statements.set(sql, prepared);
    try {
      const statement = (prepared[method] ??= this.#db.prepare(sql));
      return method === "run" ? statement.run(values) : statement.raw()[method](values);
    } catch (error) {
      const fault = faultOf(error, `${method === "run" ? "write to" : "read"} ${this.path}`);
      // libsql 0.5.29 keeps a bad page in its cache, and the statement that failed answers
      // its next get() for the old values. So both are let go.
      this.#statements.delete(sql);
      if (fault.code === "storage_damaged") this.exec("PRAGMA shrink_memory");
      throw fault;
    }
  }
}

/** The values are what the native code can take; anything else would end the process. */
function assertValues(values: readonly SqlValue[]): void {
  assert(Array.isArray(values), () => `Values must be one array, got ${typeof values}`);
  for (const value of values) {
    const fits =
      value === null ||
      typeof value === "number" ||
      typeof value === "string" ||
      typeof value === "bigint" ||
      value instanceof Uint8Array;
    assert(fits, () => `Cannot bind a ${typeof value}: ${String(value)}`);
  }
}

const uriModes = { rw: "mode=rwc", ro: "mode=ro", immutable: "mode=ro&immutable=1" } as const;

/** How libSQL is told of a file. The default VFS of 0.5.29 is a layer for ciphers that drops the error of a read, so that the page
 *  is what its memory held before: a query would answer with rows of another file, and a checkpoint would write them. */
export function sqliteUri(path: string, mode: OpenMode): string {
  // It would end the process, and escaped it would end the path.
  if (path.includes("\0"))
    throw new Fault("storage_failed", `Cannot open ${JSON.stringify(path)}: it has a NUL`);
  const vfs = process.platform === "win32" ? "win32" : "unix";
  const escaped = path.replace(/[%?#']|^\/(?=\/)/g, (c) => `%${c.charCodeAt(0).toString(16)}`);
  return `file:${escaped}?vfs=${vfs}&${uriModes[mode]}`;
}

export function guarded<T>(action: string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw faultOf(error, action);
  }
}

/** SQLite's primary result codes and what they mean to us; all others are failures of the storage. */
const faultCodes: Readonly<Record<number, Code>> = {
  1: "storage_damaged", // SQLITE_ERROR: our statements are fixed, so a table or a column is gone
  5: "overloaded", // SQLITE_BUSY
  11: "storage_damaged", // SQLITE_CORRUPT
  13: "storage_full", // SQLITE_FULL
  26: "storage_damaged", // SQLITE_NOTADB
};

/** A Fault of libSQL's error, by its number. */
function faultOf(error: unknown, action: string): Fault {
  const number = resultCode(error);
  const code = (number === null ? undefined : faultCodes[number]) ?? "storage_failed";
  const detail = `Cannot ${action}: ${messageOf(error)}`;
  return new Fault(code, detail, { cause: error, members: { sqlite: number } });
}

/** Primary result code (the low byte) of libSQL or node:sqlite, or null when the error is none of SQLite's. */
function resultCode(error: unknown): number | null {
  if (!(error instanceof Error)) return null;
  const code = "rawCode" in error ? error.rawCode : "errcode" in error ? error.errcode : null;
  // Within a statement SQLite calls a read's EIO (SQLITE_IOERR_CORRUPTFS) corruption. It must be so at an open too, where libSQL has
  // the number in its text alone: else a file that is made anew when damaged would keep its bad sector for ever.
  if (code === 8458 || /^ConnectionFailed\(.*: 10"\)$/.test(error.message)) return 11;
  return typeof code === "number" ? code & 0xff : null;
}
