// The names of one SELECT of a pull query, and the one row in which all its values pass by.
//
// A column gets a slot of the row when an expression first names it, so only such columns are read.

import type { ViewTable } from "../../views/table.ts";
import { typeOfColumn } from "../cells.ts";
import type { Slot } from "../compile.ts";
import { fail } from "../errors.ts";
import { arrowHint, printExpression, printName, printSomeNames } from "../printer.ts";
import type { ColumnReference } from "../syntax.ts";
import type { Column, Row, Value } from "../types.ts";

export interface ResultColumn extends Column {
  /** It is a key column of its view, or a bound of its window, as it stands. */
  readonly isKey: boolean;
}

/** A SELECT that is ready to run. */
export interface Selection {
  readonly columns: readonly ResultColumn[];
  /** Each row is owned. */
  rows(): Iterable<Row>;
}

/** A view or a subquery in FROM. */
export interface Input {
  readonly alias: string;
  readonly columns: readonly ResultColumn[];
  readonly origin: { readonly table: ViewTable } | { readonly selection: Selection };
  /** The slots of the columns that are named, by their places. */
  readonly slots: Map<number, number>;
}

export const viewInput = (table: ViewTable, alias: string): Omit<Input, "slots"> => ({
  alias,
  columns: table.columns.map((of) => ({ name: of.name, type: typeOfColumn(of), isKey: of.key })),
  origin: { table },
});

export interface Found {
  readonly input: Input;
  readonly at: number;
}

/** Stands for the JSON of a view's row. No statement can spell it. */
export const jsonColumn: ColumnReference = { kind: "column", name: "" };

export class Frame {
  readonly row: Value[];
  readonly inputs: Input[] = [];
  /** Whether it names a column of a SELECT around it. */
  isCorrelated = false;
  readonly #outer: ((node: ColumnReference) => Slot) | undefined;

  /** `outer` gives the columns of the SELECTs around this one. */
  constructor(outer: ((node: ColumnReference) => Slot) | undefined, row: Value[] = []) {
    this.#outer = outer;
    this.row = row;
  }

  /** The same row as the ON of that input sees it: without what is joined later. */
  upTo(place: number): Frame {
    const part = new Frame(this.#outer && ((node) => this.#outerSlot(node)), this.row);
    part.inputs.push(...this.inputs.slice(0, place + 1));
    return part;
  }

  #outerSlot(node: ColumnReference): Slot {
    this.isCorrelated = true;
    return this.#outer!(node);
  }

  /** Throws SqlError (invalid_statement). */
  add(input: Omit<Input, "slots">): void {
    if (this.inputs.some(({ alias }) => alias === input.alias))
      fail(
        "invalid_statement",
        `${printName(input.alias)} stands twice in FROM: give each a name of its own with AS`,
      );
    this.inputs.push({ ...input, slots: new Map() });
  }

  newSlot(): number {
    return this.row.push(null) - 1;
  }

  /** An app's columns keep their case, so TOTAL finds `total` too. Throws SqlError (unknown_column) where several fit. */
  find({ source, name }: ColumnReference): Found | undefined {
    if (name === jsonColumn.name) return { input: this.inputs[0], at: -1 };
    const found = this.inputs.flatMap((input) => {
      if (source !== undefined && source !== input.alias) return [];
      const exact = input.columns.findIndex((column) => column.name === name);
      const at =
        exact >= 0
          ? exact
          : input.columns.findIndex((column) => column.name.toUpperCase() === name);
      return at < 0 ? [] : [{ input, at }];
    });
    if (found.length < 2) return found[0];
    const choices = found.map(({ input }) =>
      printExpression({ kind: "column", source: input.alias, name }),
    );
    return fail(
      "unknown_column",
      `Column ${printName(name)} is ambiguous: write ${choices.join(" or ")}`,
    );
  }

  /** Throws SqlError (unknown_column). */
  slotOf(node: ColumnReference): Slot {
    const found = this.find(node);
    if (found === undefined && this.#outer !== undefined) return this.#outerSlot(node);
    if (found === undefined) {
      const there = this.inputs.flatMap(({ columns }) => columns.map(({ name }) => name));
      const isField = node.source !== undefined && there.includes(node.source);
      fail(
        "unknown_column",
        `Column ${printExpression(node)} cannot be resolved: there are ${printSomeNames(there)}${isField ? arrowHint(node) : ""}`,
      );
    }
    const { input, at } = found;
    if (!input.slots.has(at)) input.slots.set(at, this.newSlot());
    return { index: input.slots.get(at)!, type: input.columns[at]?.type ?? { kind: "STRING" } };
  }
}
