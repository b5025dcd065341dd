// What a function is: a name, a sentence, and for each signature what computes it. The families are tables of these.

import { fail } from "../errors.ts";
import { typeText, type SqlType, type Value } from "../types.ts";
import { comparatorOf, type Comparator, type List } from "../values.ts";
import { parseSignature, type Signature } from "./signature.ts";

export interface Clock {
  /** Milliseconds since 1970. */
  now(): number;
  /** In [0, 1). */
  random(): number;
}

/** One call in a statement, as far as it is known before any row. */
export interface Site {
  /** Of the arguments, after widening. Those of a lambda, a unit and a NULL that nothing gives a type are not to be read. */
  readonly types: readonly SqlType[];
  readonly result: SqlType;
  /** The values of the `const` parameters. */
  readonly constants: List;
  readonly clock: Clock;
  /** What SET has set. */
  readonly properties: Readonly<Record<string, unknown>>;
}

/** Gets values as types.ts has them, a lambda as a function, a unit as its milliseconds. May throw. */
export type Computation = (...args: never[]) => Value;

/** A state is never changed in place. `args` are the values of the parameters that are not `const`. */
export interface Fold<State = Value> {
  init(): State;
  add(state: State, args: List): State;
  /** Absent where a row cannot be taken back: such a function does not aggregate tables. */
  remove?(state: State, args: List): State;
  /** For two sessions that grow together. */
  merge(one: State, other: State): State;
  result(state: State): Value;
}

export interface Recipe<Made> {
  /** Of a scalar or table function: without it, a null argument gives null and nothing is called. */
  readonly takesNulls?: boolean;
  /** Its last argument is only compared, so a literal there may be too large for the DECIMAL before it. */
  readonly compares?: boolean;
  /** For a result whose type the signature cannot say, as a DECIMAL's precision. A NULL without a type is a STRING. */
  readonly returns?: (types: readonly SqlType[]) => SqlType;
  /** May refuse the call with an SqlError. */
  readonly make: (site: Site) => Made;
}

export interface Overload<Made> extends Recipe<Made> {
  readonly signature: Signature;
}

interface Named<Kind, Made> {
  readonly kind: Kind;
  /** In upper case. */
  readonly name: string;
  readonly description: string;
  /** Of those that fit, the first is taken. */
  readonly overloads: readonly Overload<Made>[];
}

/** A table function's computation gives a list: a row for each item. */
export type Definition = Named<"scalar" | "table", Computation> | Named<"aggregate", Fold>;

/** Computations by their signatures. */
export type Computations = Readonly<Record<string, Computation | Recipe<Computation>>>;

export function scalar(name: string, description: string, table: Computations): Definition {
  return { kind: "scalar", name, description, overloads: computationsOf(table) };
}

export function tableFunction(name: string, description: string, table: Computations): Definition {
  return { kind: "table", name, description, overloads: computationsOf(table) };
}

export function aggregate(
  name: string,
  description: string,
  table: Readonly<Record<string, Recipe<Fold<unknown>>>>,
): Definition {
  const overloads = Object.entries(table).map(([text, recipe]) => ({
    ...(recipe as Recipe<Fold>),
    signature: parseSignature(text),
  }));
  return { kind: "aggregate", name, description, overloads };
}

function computationsOf(table: Computations): Overload<Computation>[] {
  return Object.entries(table).map(([text, entry]) => ({
    ...(typeof entry === "function" ? { make: () => entry } : entry),
    signature: parseSignature(text),
  }));
}

/** A computation that is called with nulls too. */
export const withNulls = (compute: Computation): Recipe<Computation> => ({
  takesNulls: true,
  make: () => compute,
});

/** One entry for each of the types, which stands where the signature has a #. */
export function forTypes<Entry>(
  types: string,
  signature: string,
  entry: Entry,
): Record<string, Entry> {
  return Object.fromEntries(
    types.split(" ").map((type) => [signature.replaceAll("#", type), entry]),
  );
}

/** The type of the first argument, as a recipe's `returns`. */
export const likeFirst = ([first]: readonly SqlType[]): SqlType => first;

/** Throws SqlError (type_mismatch) for a type whose values have no order. */
export const orderOf = (type: SqlType): Comparator =>
  comparatorOf(type) ?? fail("type_mismatch", `Values of ${typeText(type)} have no order`);

/** What gives the greater of two values, or with -1 the lesser; null only of two nulls. Throws as orderOf(). */
export function extremeOf(type: SqlType, sign: 1 | -1): (one: Value, other: Value) => Value {
  const compare = orderOf(type);
  return (one, other) =>
    other !== null && (one === null || sign * compare(other, one) > 0) ? other : one;
}
