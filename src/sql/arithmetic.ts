// + - * / % over numbers that are not null. Integers wrap around and their division truncates, as in ksqlDB; a DECIMAL
// quotient is rounded to its scale, where ksqlDB gives null for 1.0 / 3.0.

import type { Decimal } from "decimal.js";
import { asDecimalType, Exact, resultType, rounded } from "./decimal.ts";
import { fail } from "./errors.ts";
import type { ArithmeticOperator } from "./syntax.ts";
import { isNumeric, typeText, type SqlType, type Value } from "./types.ts";
import { long, type Long } from "./values.ts";

/** Throws SqlError (invalid_value) for a division by zero, but of DOUBLEs, and for a DECIMAL that overflows. */
export type Operation = (left: Value, right: Value) => Value;

type Operations<T> = Readonly<Record<ArithmeticOperator, (left: T, right: T) => T>>;

/** A number of an earlier kind is taken where one of a later kind is wanted. */
export const numericKinds: readonly string[] = ["INTEGER", "BIGINT", "DECIMAL", "DOUBLE"];

/** Throws SqlError (type_mismatch) unless both are numbers. */
export function arithmeticType(
  operator: ArithmeticOperator,
  operands: readonly (SqlType | null)[],
): SqlType {
  const [left, right] = operands;
  if (left === null || right === null || !isNumeric(left) || !isNumeric(right))
    fail(
      "type_mismatch",
      `Arithmetic on types ${typeText(left)} and ${typeText(right)} is not supported: ${operator} takes numbers`,
    );
  const wider = numericKinds.indexOf(left.kind) > numericKinds.indexOf(right.kind) ? left : right;
  return wider.kind === "DECIMAL" ? resultType(operator, [left, right].map(asDecimalType)) : wider;
}

/** Takes numbers of the result's kind or an earlier one. */
export function operationOf(operator: ArithmeticOperator, result: SqlType): Operation {
  if (result.kind === "INTEGER") return integers[operator] as Operation;
  if (result.kind === "BIGINT") return longs[operator] as Operation;
  if (result.kind !== "DECIMAL") {
    const operation = doubles[operator];
    return (left, right) => operation(Number(left), Number(right));
  }
  const operation = operator === "/" ? quotientTo(result.scale + 1) : decimals[operator];
  return (left, right) => rounded(operation(exact(left), exact(right)), result);
}

const exact = (value: Value): Decimal => new Exact((value as Long | string).toString());

const integers: Operations<number> = {
  "+": (left, right) => (left + right) | 0,
  "-": (left, right) => (left - right) | 0,
  "*": Math.imul,
  "/": (left, right) => (right === 0 ? byZero() : (left / right) | 0),
  "%": (left, right) => (right === 0 ? byZero() : (left % right) | 0),
};

const doubles: Operations<number> = {
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  "*": (left, right) => left * right,
  "/": (left, right) => left / right,
  "%": (left, right) => left % right,
};

const longs: Operations<Long> = {
  "+": longOperation(doubles["+"], (left, right) => left + right),
  "-": longOperation(doubles["-"], (left, right) => left - right),
  "*": longOperation(doubles["*"], (left, right) => left * right),
  "/": longOperation(
    (left, right) => (left - (left % right)) / right,
    (left, right) => (right === 0n ? byZero() : left / right),
  ),
  "%": longOperation(doubles["%"], (left, right) => (right === 0n ? byZero() : left % right)),
};

/** With doubles as long as they are exact. Adding 0 turns -0 into 0. */
function longOperation(
  small: (left: number, right: number) => number,
  large: (left: bigint, right: bigint) => bigint,
): (left: Long, right: Long) => Long {
  return (left, right) => {
    const result = typeof left === "number" && typeof right === "number" ? small(left, right) : NaN;
    return Number.isSafeInteger(result) ? result + 0 : long(large(BigInt(left), BigInt(right)));
  };
}

const decimals: Omit<Operations<Decimal>, "/"> = {
  "+": (left, right) => left.plus(right),
  "-": (left, right) => left.minus(right),
  "*": (left, right) => left.times(right),
  "%": (left, right) => (right.isZero() ? byZero() : left.modulo(right)),
};

/** Cut off behind that many places: a plain division would work out thousands. */
function quotientTo(places: number): (left: Decimal, right: Decimal) => Decimal {
  const [up, down] = [new Exact(`1e${places}`), new Exact(`1e-${places}`)];
  return (left, right) =>
    right.isZero() ? byZero() : left.times(up).dividedToIntegerBy(right).times(down);
}

function byZero(): never {
  fail("invalid_value", "Division by zero");
}
