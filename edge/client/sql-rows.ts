// What a screen keeps of the rows of a query.

import type { RowLine } from "../contract/sql-lines.ts";

/** `type`: of its column, if it has one. */
export const cellText = (cell: unknown, type = ""): string =>
  typeof cell === "string" ? cell : (sqlTime(cell, type) ?? JSON.stringify(cell));

const sqlTimes = new Map([
  ["TIMESTAMP", { unitMs: 1, part: /.+/ }],
  ["DATE", { unitMs: 86_400_000, part: /[^T]+/ }],
  ["TIME", { unitMs: 1, part: /(?<=T)[^Z]+/ }],
]);

/** A cell of one of SQL's types of time, in UTC as SQL reads it; null: it is none. */
function sqlTime(cell: unknown, type: string): string | null {
  const kind = sqlTimes.get(type);
  if (kind === undefined || typeof cell !== "number") return null;
  return kind.part.exec(new Date(cell * kind.unitMs).toJSON() ?? "")?.[0] ?? null;
}

/** The newest rows of a result, at most `rowsMax`. A table's row keeps its place when it changes. */
export class ShownRows {
  readonly #rows = new Map<string | number, readonly unknown[]>();
  readonly #rowsMax: number;
  #next = 0;
  /** Some were dropped for newer ones. */
  isCut = false;

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax;
  }

  take({ row, key, deleted }: RowLine): void {
    if (deleted === true) return void this.#rows.delete(key!);
    this.#rows.set(key ?? this.#next++, row);
    if (this.#rows.size <= this.#rowsMax) return;
    this.#rows.delete(this.#rows.keys().next().value!);
    this.isCut = true;
  }

  get rows(): (readonly unknown[])[] {
    return [...this.#rows.values()];
  }
}
