// The table of one view: its columns, declared or inferred, its indexes, and its rows. Beside it lies a second one, of the
// keys that were deleted lately, from which live tails learn of them.
//
// Promise: whatever a changelog holds, nothing but numbers of our own reaches SQL text. The caller has begun a transaction.

import type { Connection } from "../journal/sqlite.ts";
import type { Cell, ViewDefinition, StoredRow } from "../streams/runtime/view-row.ts";
import { membersOf, stringOf } from "./row-members.ts";
import type { CellType, ViewColumn, ViewTable } from "./table.ts";

/** What is kept of it beside its table. */
export interface RowsState {
  readonly definition: ViewDefinition;
  /** The table's name. */
  readonly table: string;
  readonly columns: ViewColumn[];
}

export interface RowChange {
  readonly key: Uint8Array;
  readonly row: StoredRow | null;
  readonly shard: number;
  readonly offset: number;
}

export class TooNarrow extends Error {
  override readonly name = "TooNarrow";
}

/** Further members of rows are in their JSON alone. */
export const columnsMax = 500;
/** So are those with longer names: each transaction writes the names of all columns. */
const nameCharsMax = 255;
/** Of one view, and the columns of each. */
export const indexesMax = 16;
const inferredKeys = new Set(["key", "windowStart", "windowEnd"]);
/** SQL reads `key` as KEY: one row with such a member would hide the keys of all. */
const shadowedBy = new Map([...inferredKeys].map((name) => [name.toUpperCase(), name]));

const affinities: Readonly<Record<CellType, string>> = {
  boolean: "INTEGER",
  integer: "INTEGER",
  real: "REAL",
  text: "TEXT",
  json: "TEXT",
  blob: "BLOB",
};

export class ViewRows {
  readonly state: RowsState;
  readonly #db: Connection;
  #insert: string;
  readonly #names: Set<string>;

  constructor(db: Connection, state: RowsState) {
    this.#db = db;
    this.state = state;
    this.#names = new Set(state.columns.map(({ name }) => name));
    this.#insert = this.#insertText();
  }

  static create(db: Connection, table: string, definition: ViewDefinition): ViewRows {
    const columns = definition.columns?.slice(0, columnsMax) ?? [];
    const affinityOf = new Map(Object.entries(affinities));
    const cells = columns.map(({ type }, at) => `, c${at} ${affinityOf.get(type) ?? ""}`).join("");
    db.exec(`CREATE TABLE ${table} (_key BLOB PRIMARY KEY, _shard INTEGER, _offset INTEGER, _row TEXT${cells});
      CREATE INDEX ${table}_changes ON ${table} (_shard, _offset);
      CREATE TABLE ${table}_gone (_shard INTEGER, _offset INTEGER, _key BLOB, PRIMARY KEY (_shard, _offset)) WITHOUT ROWID`);
    const rows = new ViewRows(db, { definition, table, columns });
    rows.#index();
    return rows;
  }

  get shape(): Omit<ViewTable, "path" | "asOf"> {
    const { definition, table, columns } = this.state;
    return {
      name: definition.name,
      table,
      columns: columns.map((column, at) => ({ ...column, column: `c${at}` })),
      lacksColumns: (definition.columns?.length ?? 0) > columns.length,
      indexes: this.#indexes.filter((names) => names.every((name) => this.#names.has(name))),
    };
  }

  /** The members of an inferred row that are to become columns. */
  lacking({ json }: StoredRow): ViewColumn[] {
    return this.state.definition.columns === undefined ? this.#read(json).lacking : [];
  }

  /** SQLite then reads the schema of the whole file anew, which takes a ms for each thousand columns in it. */
  add(column: ViewColumn): void {
    const { table, columns } = this.state;
    this.#db.exec(`ALTER TABLE ${table} ADD COLUMN c${columns.length}`);
    columns.push(column);
    this.#names.add(column.name);
    this.#index();
    this.#insert = this.#insertText();
  }

  /** Throws TooNarrow while the row is lacking() a column. */
  apply({ key, row, shard, offset }: RowChange): void {
    const { table, columns, definition } = this.state;
    if (row === null) {
      this.#db.run(`DELETE FROM ${table} WHERE _key = ?`, [key]);
      this.#db.run(`INSERT OR REPLACE INTO ${table}_gone VALUES (?, ?, ?)`, [shard, offset, key]);
      return;
    }
    const cells =
      definition.columns === undefined
        ? this.#inferred(row.json)
        : columns.map((_, at) => row.cells?.[at] ?? null);
    this.#db.run(this.#insert, [key, shard, offset, row.json, ...cells]);
  }

  forgetGone(shard: number, before: number): void {
    this.#db.run(`DELETE FROM ${this.state.table}_gone WHERE _shard = ? AND _offset < ?`, [
      shard,
      before,
    ]);
  }

  drop(): void {
    this.#db.exec(`DROP TABLE ${this.state.table}; DROP TABLE ${this.state.table}_gone`);
  }

  get #indexes(): readonly (readonly string[])[] {
    const keys = this.state.columns.filter(({ key }) => key).map(({ name }) => name);
    const indexes = [keys, ...this.state.definition.indexes.slice(0, indexesMax)];
    // SQLite stores a cell as often as an index names it, up to 2,000 times.
    return indexes.map((names) => [...new Set(names)]);
  }

  #inferred(json: string): Cell[] {
    const { texts, lacking } = this.#read(json);
    if (lacking.length > 0) throw new TooNarrow();
    return this.state.columns.map(({ name }) => cellOf(texts.get(name) ?? "null"));
  }

  /** The members that have a column, or are to get one. */
  #read(json: string): { texts: Map<string, string>; lacking: ViewColumn[] } {
    const texts = new Map<string, string>();
    const lacking: ViewColumn[] = [];
    const room = columnsMax - this.state.columns.length;
    for (const [name, text] of membersOf(json)) {
      if (!this.#names.has(name) && !texts.has(name)) {
        if (text === "null" || lacking.length >= room || name.length > nameCharsMax) continue;
        if (shadowedBy.has(name) && texts.has(shadowedBy.get(name)!)) continue;
        lacking.push({ name, type: typeOf(text), key: inferredKeys.has(name) });
      }
      texts.set(name, text);
    }
    return { texts, lacking };
  }

  /** Makes those indexes whose columns are there. */
  #index(): void {
    const { table, columns } = this.state;
    for (const names of this.#indexes) {
      const places = names.map((name) => columns.findIndex((column) => column.name === name));
      if (places.length === 0 || places.includes(-1)) continue;
      const list = places.map((at) => `c${at}`);
      this.#db.exec(
        `CREATE INDEX IF NOT EXISTS ${table}_${list.join("")} ON ${table} (${list.join(", ")})`,
      );
    }
  }

  #insertText(): string {
    return `INSERT OR REPLACE INTO ${this.state.table} VALUES (?, ?, ?, ?${", ?".repeat(this.state.columns.length)})`;
  }
}

function typeOf(text: string): CellType {
  if (text === "true" || text === "false") return "boolean";
  if (text.startsWith('"')) return "text";
  return text.startsWith("{") || text.startsWith("[") ? "json" : "real";
}

/** Integers of 64 bits keep their digits. */
function cellOf(text: string): Cell {
  if (text === "null") return null;
  const type = typeOf(text);
  if (type === "boolean") return Number(text === "true");
  if (type !== "real") return type === "text" ? stringOf(text) : text;
  const isLong = /^-?\d{16,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
  return isLong ? BigInt(text) : Number(text);
}
