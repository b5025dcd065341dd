// The names of one SELECT: which source a column belongs to, what `*` stands for, and what a column without AS is called.

import { pseudoColumns, windowBounds } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { arrowHint, printExpression, printName, printSomeNames } from "../printer.ts";
import type { ColumnReference, Expression } from "../syntax.ts";
import { rewrite } from "../walk.ts";
import { column, type Step } from "./steps.ts";

/** A source or a subquery in FROM. */
export interface Input {
  readonly alias: string;
  readonly step: Step;
  /** What `*` gives, in its order. */
  readonly star: readonly string[];
}

/** What is left for one statement. Planning runs in the node, and some of its work grows with the square of this. */
export interface Budget {
  terms: number;
}

/** Columns, operators and calls, where a WITH counts each time that it is used, and ten literals count as one. */
export const termsMax = 5_000;

export function spend(budget: Budget, terms: number): void {
  budget.terms -= terms;
  if (budget.terms < 0)
    fail("limit_exceeded", `A query may have ${termsMax} columns, operators and calls in all`);
}

export class Names {
  readonly inputs: readonly Input[];
  readonly #budget: Budget;
  /** For each name, the aliases of the inputs that have such a column. */
  readonly #owners = new Map<string, string[]>();

  constructor(inputs: readonly Input[], budget: Budget) {
    this.inputs = inputs;
    this.#budget = budget;
    for (const [at, { alias, step }] of inputs.entries()) {
      if (inputs.findIndex((other) => other.alias === alias) < at)
        fail(
          "invalid_statement",
          `${printName(alias)} stands twice in FROM: give each a name of its own with AS`,
        );
      for (const { expression } of step.slots) {
        const { name } = expression as ColumnReference;
        this.#owners.set(name, [...(this.#owners.get(name) ?? []), alias]);
      }
    }
  }

  /**
   * The expression with its source at every column. `made`: columns that the query itself makes, which get none.
   * Throws SqlError (unknown_column).
   */
  resolve(expression: Expression, made: readonly string[] = []): Expression {
    return this.#resolve(expression, { made, variables: [] });
  }

  #resolve(
    expression: Expression,
    known: { made: readonly string[]; variables: readonly string[] },
  ): Expression {
    return rewrite(expression, (node) => {
      spend(this.#budget, "text" in node || "value" in node ? 0.1 : 1);
      if (node.kind === "subquery" || node.kind === "exists" || node.kind === "inQuery")
        fail(
          "unsupported",
          "Only a pull query can have a subquery in an expression: put it in FROM and join it",
        );
      if (node.kind === "lambda") {
        const variables = [...known.variables, ...node.parameters];
        const taken = variables.find(
          (name, at) => this.#owners.has(name) || variables.indexOf(name) < at,
        );
        if (taken !== undefined)
          fail(
            "invalid_statement",
            `A lambda cannot call its argument ${printName(taken)}: a column or another argument has that name`,
          );
        return { ...node, body: this.#resolve(node.body, { ...known, variables }) };
      }
      if (node.kind !== "column") return undefined;
      if (node.source === undefined && known.variables.includes(node.name)) return node;
      if (node.source !== undefined)
        this.input(node.source, this.#owners.has(node.source) ? arrowHint(node) : "");
      const isMade =
        known.made.includes(node.name) && (node.source === undefined || this.inputs.length === 1);
      return isMade ? column(node.name) : this.#owned(node);
    });
  }

  #owned(reference: ColumnReference): ColumnReference {
    const { name, source } = reference;
    const owners = (this.#owners.get(name) ?? []).filter(
      (alias) => source === undefined || alias === source,
    );
    if (owners.length === 1) return column(name, owners[0]);
    const choices = owners.map((alias) => printExpression(column(name, alias))).join(" or ");
    if (owners.length > 1)
      fail("unknown_column", `Column ${printName(name)} is ambiguous: write ${choices}`);
    const there = this.inputs
      .filter(({ alias }) => source === undefined || alias === source)
      .flatMap(({ star }) => star);
    return fail(
      "unknown_column",
      `Column ${printExpression(reference)} cannot be resolved: there are ${printSomeNames(there)}`,
    );
  }

  input(alias: string, hint = ""): Input {
    return (
      this.inputs.find((input) => input.alias === alias) ??
      fail(
        "unknown_source",
        `${printName(alias)} is not the name of a stream or table in FROM${hint}`,
      )
    );
  }

  /** What `*` calls a column: in a join, each has its source before it. */
  starName({ source, name }: ColumnReference): string {
    return this.inputs.length > 1 && source !== undefined ? `${source}_${name}` : name;
  }

  /**
   * Gives a function that names resolved expressions, as ksqlDB does: a column by its name, with its source where
   * several have it; a struct's field by the field; the rest KSQL_COL_0, KSQL_COL_1, ...
   */
  namer(): (expression: Expression) => string {
    const fresh = this.freshNames();
    return (expression) => {
      if (expression.kind === "field") return fresh(expression.name.replace(/_\d+$/, ""));
      if (expression.kind !== "column") return fresh("KSQL_COL");
      const { name } = expression;
      const isShared = pseudoColumns.includes(name) || (this.#owners.get(name)?.length ?? 0) > 1;
      return isShared && !windowBounds.includes(name) ? this.starName(expression) : name;
    };
  }

  /** Gives a function that counts STEM, STEM_1, STEM_2 and leaves out the numbers that the inputs' columns have. */
  freshNames(): (stem: string) => string {
    const counts = new Map<string, number>();
    const isTaken = (stem: string, count: number): boolean =>
      this.#owners.has(`${stem}_${count}`) || (count === 0 && this.#owners.has(stem));
    return (stem) => {
      let count = counts.get(stem) ?? 0;
      while (isTaken(stem, count)) count++;
      counts.set(stem, count + 1);
      return count === 0 && stem !== "KSQL_COL" ? stem : `${stem}_${count}`;
    };
  }
}
