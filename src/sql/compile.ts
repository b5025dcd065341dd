// Expressions as functions of a row, with ksqlDB's types and rules:
//
// - An operator or function of a null is null, but a comparison, BETWEEN and IN are false. AND, OR and NOT have three values.
// - What fails for one row is null there and goes to the processing log; the other columns stand.
// - What can be known to fail for every row is refused here, with an SqlError.

import { clipped } from "../clipped.ts";
import { coercionOf } from "./coerce.ts";
import { fail, type SqlError } from "./errors.ts";
import type { Functions } from "./functions/catalogue.ts";
import type { Clock } from "./functions/definition.ts";
import { Generator } from "./generate.ts";
import { printExpression } from "./printer.ts";
import type { Expression } from "./syntax.ts";
import { typeText, type Row, type SqlType, type Value } from "./types.ts";

/** A place in the row, or what gives the value when it is needed. */
export type Slot = { readonly type: SqlType } & (
  { readonly index: number } | { readonly read: () => Value }
);

/** What an expression may refer to. */
export interface Scope {
  /**
   * Asked first for every node but a lambda's parameter: answers for columns, and for whatever else the row holds
   * already, as an aggregate. `hidden`: the parameters of the lambdas around it. May throw SqlError.
   */
  slotOf(node: Expression, hidden?: readonly string[]): Slot | undefined;
  /** Default: those that are built in. */
  readonly functions?: Functions;
  /** The processing log. */
  readonly log?: (error: SqlError) => void;
  /** Default: the real one. */
  readonly clock?: Clock;
  /** What SET has set. */
  readonly properties?: Readonly<Record<string, unknown>>;
  /** An earlier version may have accepted it, so a literal that overflows is null and logged, not refused. */
  readonly isStored?: true;
}

export interface Compiled {
  /** null: a bare NULL. */
  readonly type: SqlType | null;
  /** Never throws. */
  readonly evaluate: (row: Row) => Value;
}

export function compile(node: Expression, scope: Scope): Compiled {
  const generator = new Generator(scope);
  const code = generator.code(node);
  return { type: code.type, evaluate: generator.program.finish([code], "value") };
}

export const typeOf = (node: Expression, scope: Scope): SqlType | null =>
  new Generator(scope).code(node).type;

/** For WHERE, HAVING and ON: whether it is true. Refuses what is no BOOLEAN. */
export function compileCondition(node: Expression, scope: Scope): (row: Row) => boolean {
  const generator = new Generator(scope);
  const evaluate = generator.program.finish([generator.condition(node, "A condition")], "value");
  return (row) => evaluate(row) === true;
}

/** Several expressions as one function. Each result is a new array. */
export function compileRow(
  nodes: readonly Expression[],
  scope: Scope,
): { readonly types: readonly (SqlType | null)[]; readonly evaluate: (row: Row) => Value[] } {
  const generator = new Generator(scope);
  const codes = nodes.map((node) => generator.code(node));
  const evaluate = generator.program.finish(codes, "array") as (row: Row) => Value[];
  return { types: codes.map(({ type }) => type), evaluate };
}

/** For INSERT VALUES: an expression without columns as a value of the type. Nothing is rounded, and every error is thrown. */
export function constantOf(
  node: Expression,
  type: SqlType,
  scope: Omit<Scope, "slotOf"> = {},
): Value {
  const errors: SqlError[] = [];
  const blanks = new Map(blanksIn(node, type));
  const compiled = compile(node, {
    ...scope,
    slotOf: (part) =>
      blanks.has(part)
        ? { type: blanks.get(part)!, read: () => (part.kind === "null" ? null : []) }
        : undefined,
    log: (error) => errors.push(error),
  });
  const value = compiled.evaluate([]);
  if (errors.length > 0) throw errors[0];
  if (value === null) return null;
  const convert =
    coercionOf(compiled.type, type) ??
    fail(
      "type_mismatch",
      `Expected type ${typeText(type)} but got ${typeText(compiled.type)} (${clipped(printExpression(node))})`,
    );
  return convert(value);
}

/** The NULLs and empty collections that nothing beside them gives a type, with the type that is wanted in their place. */
function blanksIn(node: Expression, type: SqlType): [Expression, SqlType][] {
  const among = (members: readonly Expression[], wanted: SqlType): [Expression, SqlType][] => {
    if (members.length === 0) return [[node, type]];
    const present = members.filter(({ kind }) => kind !== "null");
    return (present.length > 0 ? present : [members[0]]).flatMap((one) => blanksIn(one, wanted));
  };
  if (node.kind === "array" && type.kind === "ARRAY") return among(node.items, type.item);
  if (node.kind === "map" && type.kind === "MAP")
    return among(
      node.entries.map(({ value }) => value),
      type.value,
    );
  if (node.kind === "struct" && type.kind === "STRUCT")
    return node.fields.flatMap(({ name, value }) => {
      const field = type.fields.find((one) => one.name === name);
      // A conversion would drop its value.
      if (!field) fail("unknown_column", `${typeText(type)} has no field ${name}`);
      return blanksIn(value, field.type);
    });
  return node.kind === "null" ? [[node, type]] : [];
}
