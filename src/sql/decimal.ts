// DECIMAL: its values as digits at their type's scale, and the types that its arithmetic gives (SQL Server's rules,
// which ksqlDB took).

import { Decimal } from "decimal.js";
import { fail } from "./errors.ts";
import type { ArithmeticOperator } from "./syntax.ts";
import { decimal, precisionMax, typeText, type DecimalType, type SqlType } from "./types.ts";

/** Wide enough that no sum or product of two DECIMALs is rounded. */
export const Exact = Decimal.clone({
  precision: 3 * precisionMax,
  rounding: Decimal.ROUND_HALF_UP,
});

const numeral = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,9})?$/;

/** Whether the text is a number in decimal digits, with or without point and exponent. */
export const isNumeral = (text: string): boolean =>
  text.length <= 3 * precisionMax && numeral.test(text);

/** Throws SqlError (invalid_value) for what is no numeral. */
export function exactOf(text: string): Decimal {
  if (!isNumeral(text)) fail("invalid_value", `Cannot read '${text.slice(0, 60)}' as a DECIMAL`);
  return new Exact(text);
}

/** As a value of the type; a half is rounded away from zero. Throws SqlError (invalid_value) where it is too large. */
export function rounded(value: Decimal, type: DecimalType): string {
  const near = value.toDecimalPlaces(type.scale);
  const digits = type.precision - type.scale;
  if (!near.isZero() && near.e >= digits)
    fail(
      "invalid_value",
      `Numeric field overflow: a ${typeText(type)} must round to an absolute value less than 10^${digits}, got ${value.toSignificantDigits(40).toString()}`,
    );
  return near.toFixed(type.scale);
}

/** As rounded(), but throws SqlError (invalid_value) where a digit would be lost. */
export function fitted(value: Decimal, type: DecimalType): string {
  if (value.decimalPlaces() > type.scale)
    fail(
      "invalid_value",
      `Cannot fit decimal '${value.toSignificantDigits(40).toString()}' into ${typeText(type)} without rounding`,
    );
  return rounded(value, type);
}

/** The narrowest type that holds a numeral with the digits that it shows: "0.50" is a DECIMAL(3, 2). */
export function typeOfNumeral(text: string): DecimalType {
  const [mantissa, exponent = "0"] = text.split(/e/i);
  const scale = Math.max(0, (mantissa.split(".")[1]?.length ?? 0) - Number(exponent));
  return decimal(Math.max(1, exactOf(text).e + 1) + scale, scale);
}

/** The DECIMAL that holds every INTEGER, every BIGINT, or the type itself. */
export function asDecimalType(type: SqlType): DecimalType {
  return type.kind === "DECIMAL" ? type : decimal(type.kind === "INTEGER" ? 10 : 19, 0);
}

/** The narrowest DECIMAL that holds the values of both. */
export function widest(one: SqlType, other: SqlType): DecimalType {
  const [left, right] = [asDecimalType(one), asDecimalType(other)];
  const scale = Math.max(left.scale, right.scale);
  return decimal(Math.max(wholeDigits(left), wholeDigits(right)) + scale, scale);
}

export function resultType(
  operator: ArithmeticOperator,
  [left, right]: readonly DecimalType[],
): DecimalType {
  const { precision, scale } = widest(left, right);
  if (operator === "+" || operator === "-") return decimal(precision + 1, scale);
  if (operator === "*")
    return decimal(left.precision + right.precision + 1, left.scale + right.scale);
  if (operator === "%")
    return decimal(Math.max(1, Math.min(wholeDigits(left), wholeDigits(right)) + scale), scale);
  const fraction = Math.max(6, left.scale + right.precision + 1);
  return decimal(wholeDigits(left) + right.scale + fraction, fraction);
}

const wholeDigits = ({ precision, scale }: DecimalType): number => precision - scale;

/** Scales may differ. Doubles decide where they can: rounding to one keeps the order. */
export function compareDecimals(one: string, other: string): number {
  if (one === other) return 0;
  return Math.sign(Number(one) - Number(other)) || new Exact(one).comparedTo(other);
}

/** "12.50" is 1250n. */
export const unscaledOf = (value: string): bigint => BigInt(value.replace(".", ""));
