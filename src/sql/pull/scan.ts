// All that a pull query asks of SQLite: the rows of one view, within bounds, in an order.
//
// Promise: the text of a statement is made here, of the table's own names and fixed words; every value is bound. A bound
// may be dropped, so the caller checks each row again. A glance, which runs on the node's thread, reads an index's range
// alone, and little of it.

import {
  hexIfText,
  openSqlite,
  type Connection,
  type SqlRow,
  type SqlValue,
} from "../../journal/sqlite.ts";
import { rowBytesText, type ViewTable } from "../../views/table.ts";

/** Columns are places in the table's list; -1 is the row's JSON. "=" with several cells is IN. */
export interface Bound {
  readonly column: number;
  readonly operator: "=" | "<" | "<=" | ">" | ">=";
  readonly cells: readonly SqlValue[];
}

export interface Sort {
  readonly column: number;
  readonly descending: boolean;
  readonly nullsFirst: boolean;
}

export interface Scan {
  readonly table: ViewTable;
  readonly columns: readonly number[];
  readonly bounds: readonly Bound[];
  /** "index": that of the index which serves the bounds, else the key's. */
  readonly order: readonly Sort[] | "index" | "any";
  /** How many rows will probably be taken. */
  readonly expected: number;
}

/** A glance has met more than it may read. */
export class TooMuch extends Error {
  override readonly name = "TooMuch";
}

export const glanceRowsMax = 500;
const glanceRowBytesMax = 16_384;
const pageRows = 200;
/** A connection keeps each statement that it has prepared. */
const statementsMax = 200;

/** Its methods throw the Faults of SQLite. */
export class Scanner {
  #db: Connection | null = null;
  readonly #statements = new Set<string>();
  #isInSnapshot = false;

  /** The scans within `read` see one state of the file. The node goes on writing it, and a changed row gets a new rowid. */
  inSnapshot<T>(path: string, read: (db: Connection) => T): T {
    const db = this.#open(path);
    db.exec("BEGIN");
    this.#isInSnapshot = true;
    try {
      return read(db);
    } finally {
      this.#isInSnapshot = false;
      db.rollBack();
    }
  }

  /** Each row: its rowid, then the columns' cells. Throws TooMuch. */
  *glance(scan: Scan): Generator<SqlRow> {
    const { table } = scan;
    const { bounds, order, isSorted } = accessOf(scan);
    const bytes = rowBytesText(
      scan.columns.filter((at) => at >= 0).map((at) => table.columns[at].column),
    );
    const cells = ["t.rowid", ...scan.columns.map((at) => hexIfText(cellText(table, at)))]
      .map((cell) => `iif(small, ${cell}, NULL)`)
      .join();
    // The join measures each row once for all its cells.
    const select = `SELECT ${cells} FROM ${table.table} AS t LEFT JOIN (SELECT 1 AS small) ON ${bytes} <= ${glanceRowBytesMax}`;
    const where = whereText(table, bounds);
    const text = isSorted
      ? `${select} ${where} ${orderText(table, order)} LIMIT ?`
      : `${select} WHERE t.rowid IN (SELECT rowid FROM ${table.table} ${where} LIMIT ?) ${orderText(table, order)}`;
    let taken = 0;
    for (const limit of new Set([
      isSorted ? Math.min(scan.expected, glanceRowsMax) : glanceRowsMax,
      glanceRowsMax,
    ])) {
      const values = [...bounds.flatMap((bound) => bound.cells), limit];
      const found = this.#all(table, text, values);
      if (!isSorted && found.length === limit) break;
      for (; taken < found.length; taken++) {
        if (found[taken][0] === null) throw new TooMuch();
        yield found[taken];
      }
      if (found.length < limit) return;
    }
    throw new TooMuch();
  }

  /**
   * As glance(), of any number of rows. No statement stays open between two rows, where it could not serve a join of a view
   * with itself: beyond a first page, rowids are listed in growing runs. So the file must stand still: see inSnapshot().
   */
  *scan(scan: Scan): Generator<SqlRow> {
    const { table, bounds } = scan;
    const cells = scan.columns.map((at) => `, ${hexIfText(cellText(table, at))}`).join("");
    const rows = `${table.table} ${whereText(table, bounds)} ${orderText(table, accessOf(scan).order)}`;
    const values = bounds.flatMap((bound) => bound.cells);
    const limit = Math.min(scan.expected, pageRows);
    const first = this.#all(table, `SELECT rowid${cells} FROM ${rows} LIMIT ?`, [...values, limit]);
    yield* first;
    if (first.length < limit) return;
    const taken = new Set(first.map(([rowid]) => rowid));
    const listing = `SELECT hex(json_group_array(rowid)) FROM (SELECT rowid FROM ${rows} LIMIT ? OFFSET ?)`;
    const page = `SELECT t.rowid${cells} FROM json_each(?) AS ids CROSS JOIN ${table.table} AS t ON t.rowid = ids.value`;
    for (
      let [offset, count] = [0, 4_000];
      ;
      offset += count, count = Math.min(count * 16, 1_000_000)
    ) {
      const run = JSON.parse(
        this.#all(table, listing, [...values, count, offset])[0][0] as string,
      ) as number[];
      for (let at = 0; at < run.length; at += pageRows) {
        const ids = run.slice(at, at + pageRows).filter((rowid) => !taken.has(rowid));
        yield* cells === ""
          ? ids.map((rowid) => [rowid])
          : this.#all(table, page, [JSON.stringify(ids)]);
      }
      if (run.length < count) return;
    }
  }

  close(): void {
    this.#db?.close();
    this.#db = null;
    this.#statements.clear();
  }

  /** Texts must be selected as hex: libSQL would cut them off at a zero character. */
  #all({ path }: ViewTable, text: string, values: readonly SqlValue[]): SqlRow[] {
    const db = this.#isInSnapshot ? this.#db! : this.#open(path);
    this.#statements.add(text);
    return db.all(text, values).map((row) => db.decode(row));
  }

  #open(path: string): Connection {
    if (this.#db?.path !== path || this.#statements.size >= statementsMax) this.close();
    return (this.#db ??= openSqlite(path, "ro"));
  }
}

/** Each by the places of its columns. */
export const indexesOf = ({ indexes, columns }: ViewTable): number[][] =>
  indexes.map((names) => names.map((name) => columns.findIndex((column) => column.name === name)));

/** The bounds that the best index serves, the order to ask for, and whether that index has it. */
function accessOf({ table, bounds, order }: Scan): {
  bounds: Bound[];
  order: readonly Sort[];
  isSorted: boolean;
} {
  const choices = [...indexesOf(table), []].map((index) => {
    const equalities = index.map((at) =>
      bounds.find(({ column, operator }) => column === at && operator === "="),
    );
    const pinned = equalities.slice(0, [...equalities, undefined].indexOf(undefined)) as Bound[];
    const range = bounds.filter(({ column }) => column === index[pinned.length]);
    const free = index.filter((_column, at) => pinned[at]?.cells.length !== 1);
    const own = free.map((column) => ({ column, descending: false, nullsFirst: true }));
    const wanted = order === "index" ? own : order === "any" ? [] : order;
    const isSorted = wanted.every(
      ({ column, descending, nullsFirst }, at) =>
        column === free[at] && descending === wanted[0].descending && nullsFirst !== descending,
    );
    const score = 4 * pinned.length + (range.length > 0 ? 2 : 0) + Number(isSorted);
    return { bounds: [...pinned, ...range], order: wanted, isSorted, score };
  });
  return choices.reduce((best, choice) => (choice.score > best.score ? choice : best));
}

/** libSQL rounds integers beyond 2^53. It aborts the process at a text that is not UTF-8, so a forged blob must not be cast. */
function cellText(table: ViewTable, at: number): string {
  if (at < 0) return "_row";
  const { column, type } = table.columns[at];
  const safe = Number.MAX_SAFE_INTEGER;
  return type === "integer"
    ? `iif(${column} BETWEEN -${safe} AND ${safe}, ${column}, iif(typeof(${column}) = 'integer', CAST(${column} AS TEXT), NULL))`
    : column;
}

const operators = new Map(["<", "<=", ">", ">="].map((operator) => [operator, `${operator} ?`]));

function whereText(table: ViewTable, bounds: readonly Bound[]): string {
  const conditions = bounds.map(
    ({ column, operator, cells }) =>
      `${table.columns[column].column} ${operators.get(operator) ?? `IN (${cells.map(() => "?").join()})`}`,
  );
  return bounds.length === 0 ? "" : `WHERE ${conditions.join(" AND ")}`;
}

function orderText(table: ViewTable, order: readonly Sort[]): string {
  const sorts = order.map(
    ({ column, descending, nullsFirst }) =>
      `${table.columns[column].column} ${descending ? "DESC" : "ASC"} NULLS ${nullsFirst ? "FIRST" : "LAST"}`,
  );
  return order.length === 0 ? "" : `ORDER BY ${sorts.join()}`;
}
