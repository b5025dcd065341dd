// What a screen keeps of the rows of a query.

import type { RowLine } from "../contract/sql-lines.ts";

export const cellText = (cell: unknown): string =>
  typeof cell === "string" ? cell : JSON.stringify(cell);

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
