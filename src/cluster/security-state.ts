// The security part of the cluster's metadata: tables of rows by key, and an epoch that counts their changes.
//
// Promise: pure; the changes of one command apply together or not at all; every table is bounded. Left to others: what a
// row means (src/security, one file a table).

import { refuse, type Refusal } from "../errors.ts";

/** Every table, with the first level that has it (levels.ts). */
export const securityTables = {
  facts: { since: 2, rowsMax: 100 },
  acls: { since: 2, rowsMax: 50_000 },
  apiKeys: { since: 2, rowsMax: 10_000 },
  scramUsers: { since: 2, rowsMax: 10_000 },
  delegationTokens: { since: 2, rowsMax: 10_000 },
  quotas: { since: 2, rowsMax: 10_000 },
  signingKeys: { since: 2, rowsMax: 1_000 },
  revocations: { since: 2, rowsMax: 50_000 },
  webhooks: { since: 3, rowsMax: 1_000 },
  providers: { since: 2, rowsMax: 100 },
  mirrors: { since: 2, rowsMax: 100 },
  mirrorReports: { since: 2, rowsMax: 100 },
  mirrorStalls: { since: 4, rowsMax: 1_000 },
  mirroredAcls: { since: 2, rowsMax: 50_000 },
} as const;
export type TableName = keyof typeof securityTables;

/** As JSON: one key with its row, and all changes of one command. */
const rowCharsMax = 4_096;
const commandCharsMax = 512 * 1_024;

export interface RowChange {
  readonly table: TableName;
  readonly key: string;
  /** A JSON value; null removes the row. */
  readonly row: unknown;
  /** The row that must be there now, null for none; left out: any. */
  readonly expected?: unknown;
}

/** A table with the type of its rows, which are JSON values. */
export interface Table<Row> {
  readonly name: TableName;
  put(key: string, row: Row): RowChange;
  remove(key: string): RowChange;
  /** Refused unless `expected` is there: duplicate_resource where none was expected, else precondition_failed. */
  replace(key: string, expected: Row | null, row: Row | null): RowChange;
}

export function table<Row>(name: TableName): Table<Row> {
  return {
    name,
    put: (key, row) => ({ table: name, key, row }),
    remove: (key) => ({ table: name, key, row: null }),
    replace: (key, expected, row) => ({ table: name, key, row, expected }),
  };
}

/** Why the changes are too large to be submitted; null: they are not. */
export function sizeRefusal(changes: readonly RowChange[]): Refusal | null {
  const large = changes.find(({ key, row }) => JSON.stringify([key, row]).length > rowCharsMax);
  if (large !== undefined)
    return refuse("invalid_request", `A row of ${large.table} may have ${rowCharsMax} characters`);
  if (JSON.stringify(changes).length <= commandCharsMax) return null;
  const detail = `Cannot make ${changes.length} changes at once: together they may have ${commandCharsMax} characters`;
  return refuse("invalid_request", detail);
}

/** As a snapshot holds it: rows in the order of table and key. */
export type SecurityData = readonly [
  epoch: number,
  rows: readonly (readonly [table: TableName, key: string, row: unknown])[],
];

export const noSecurity: SecurityData = [0, []];

export class SecurityState {
  #epoch: number;
  readonly #tables = new Map<TableName, Map<string, unknown>>();
  /** Of derived(), by table and by what made it. */
  readonly #derived = new Map<TableName, Map<unknown, unknown>>();

  constructor([epoch, rows]: SecurityData = noSecurity) {
    this.#epoch = epoch;
    for (const [name, key, row] of rows) this.#rows(name).set(key, row);
  }

  get epoch(): number {
    return this.#epoch;
  }

  /** Borrowed, valid until the next change. */
  rows<Row>({ name }: Table<Row>): ReadonlyMap<string, Row> {
    return this.#rows(name) as Map<string, Row>;
  }

  /** What `make` gives for the table's rows, kept until one of them changes. `make` must be a constant. Not by the epoch: any
   *  user can move that, by a delegation token. */
  derived<Row, Made>(of: Table<Row>, make: (rows: ReadonlyMap<string, Row>) => Made): Made {
    const known = this.#derived.get(of.name) ?? new Map<unknown, unknown>();
    if (!known.has(make)) this.#derived.set(of.name, known.set(make, make(this.rows(of))));
    return known.get(make) as Made;
  }

  /** null: all were applied. */
  apply(changes: readonly RowChange[]): Refusal | null {
    const refusal = this.#unexpected(changes) ?? this.#overflow(changes);
    if (refusal !== null) return refusal;
    for (const { table: name, key, row } of changes) {
      this.#derived.delete(name);
      if (row === null) this.#rows(name).delete(key);
      else this.#rows(name).set(key, row);
    }
    this.#epoch += 1;
    return null;
  }

  data(): SecurityData {
    const rows = [...this.#tables.keys()].sort().flatMap((name) => {
      const held = this.#rows(name);
      return [...held.keys()].sort().map((key) => [name, key, held.get(key)] as const);
    });
    return [this.#epoch, rows];
  }

  #unexpected(changes: readonly RowChange[]): Refusal | null {
    for (const { table: name, key, expected } of changes) {
      const found = this.#rows(name).get(key) ?? null;
      if (expected === undefined || JSON.stringify(found) === JSON.stringify(expected)) continue;
      return expected === null
        ? refuse("duplicate_resource", `Cannot add ${key} to ${name}: it is already there`)
        : refuse("precondition_failed", `Cannot change ${key} in ${name}: it changed meanwhile`);
    }
    return null;
  }

  #overflow(changes: readonly RowChange[]): Refusal | null {
    for (const [name, own] of Map.groupBy(changes, (change) => change.table)) {
      const rows = this.#rows(name);
      let { size } = rows;
      for (const [key, row] of new Map(own.map((change) => [change.key, change.row])))
        size += Number(row !== null) - Number(rows.has(key));
      const { rowsMax } = securityTables[name];
      if (size > rowsMax)
        return refuse("policy_violation", `Cannot add to ${name}: ${rowsMax} rows are allowed`);
    }
    return null;
  }

  #rows(name: TableName): Map<string, unknown> {
    let rows = this.#tables.get(name);
    if (rows === undefined) this.#tables.set(name, (rows = new Map()));
    return rows;
  }
}
