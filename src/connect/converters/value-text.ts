// Values as the texts that Java's Connect makes of them, and back: for headers, casts and the StringConverter.
//
// Source: Kafka's class Values, and Java's Double.toString().

import { valueDepthMax } from "../../registry/codec.ts";
import { DataError, dateSchema, int64, isStruct, logical, memberOf, timeSchema } from "../data.ts";
import { decimalSchema, timestampSchema, type Schema, type SchemaType } from "../data.ts";
import type { Typed } from "./wire.ts";

export const dayMs = 86_400_000;

/** The shortest digits that give the number again: 1.0, 0.1, 1.0E7. */
export function floatText(value: number, type: "float32" | "float64"): string {
  if (value === 0) return Object.is(value, -0) ? "-0.0" : "0.0";
  const number = type === "float32" ? shortestFloat(value) : value;
  if (!Number.isFinite(number)) return String(number);
  const size = Math.abs(number);
  if (size >= 1e-3 && size < 1e7) return Number.isInteger(number) ? `${number}.0` : String(number);
  const [digits, exponent] = number.toExponential().split("e");
  return `${digits.includes(".") ? digits : `${digits}.0`}E${Number(exponent)}`;
}

/** 0.1 rather than 0.10000000149011612. */
export function shortestFloat(value: number): number {
  const float = Math.fround(value);
  for (let digits = 6; digits < 9; digits++) {
    const rounded = Number(float.toPrecision(digits));
    if (Math.fround(rounded) === float) return rounded;
  }
  return Number(float.toPrecision(9));
}

/** The ms since 1970 of a Date, Time or Timestamp; null for any other value. */
export function instantOf(schema: Schema | undefined, value: unknown): number | null {
  if (value instanceof Date) return value.getTime();
  if (schema?.name === logical.date) return Number(value) * dayMs;
  return schema?.name === logical.time || schema?.name === logical.timestamp ? Number(value) : null;
}

/** A string as it is; bytes in base64; times as in ISO 8601; arrays, maps and structs as JSON. Throws DataError. */
export function valueText(schema: Schema | undefined, value: unknown, depth = 0): string {
  if (depth > valueDepthMax)
    throw new DataError(`A value that is nested deeper than ${valueDepthMax} has no text`);
  const ms = instantOf(schema, value);
  if (ms !== null) {
    const text: string | null = new Date(ms).toJSON();
    if (text === null) throw new DataError("A time beyond the year 275760 has no text");
    return ms >= 0 && ms < dayMs ? text.slice(11) : ms % dayMs === 0 ? text.slice(0, -14) : text;
  }
  if (value instanceof Uint8Array) return value.toBase64();
  const inner = (own: Schema | undefined, part: unknown) => partText(own, part, depth + 1);
  if (Array.isArray(value)) return `[${value.map((item) => inner(schema?.items, item)).join()}]`;
  if (schema?.fields !== undefined && isStruct(value)) {
    const members = schema.fields.map(
      (field) => `"${field.name}":${inner(field.schema, memberOf(value, field.name))}`,
    );
    return `{${members.join()}}`;
  }
  if (value instanceof Map || isStruct(value)) {
    const entries = (value instanceof Map ? [...value] : Object.entries(value)).map(
      ([key, item]) => `${inner(schema?.keys, key)}:${inner(schema?.values, item)}`,
    );
    return `{${entries.join()}}`;
  }
  const type = schema?.type ?? (Number.isInteger(value) ? "int64" : "float64");
  const isFloat = typeof value === "number" && (type === "float32" || type === "float64");
  return isFloat ? floatText(value, type) : String(value);
}

function partText(schema: Schema | undefined, value: unknown, depth: number): string {
  if (value === null || value === undefined) return "null";
  const isText = typeof value === "string" && schema?.name !== logical.decimal;
  const text = valueText(schema, value, depth);
  return isText || value instanceof Uint8Array ? JSON.stringify(text) : text;
}

const plain = (type: SchemaType): Schema => ({ type });
const [string, boolean, float32, float64] = (
  ["string", "boolean", "float32", "float64"] as const
).map(plain);
const integers = (["int8", "int16", "int32", "int64"] as const).map(plain);
const hugeInteger = decimalSchema(0);

/** The narrowest type that the text may be of. Unlike in Java, only one that valueText() turns into the same text again:
 *  "007" stays a string, and so do arrays and maps. */
export function parseValueText(text: string): Typed {
  const typed = guess(text);
  const isSame = typed !== null && valueText(typed.schema, typed.value) === text;
  return isSame ? typed : { schema: string, value: text };
}

function guess(text: string): Typed | null {
  if (text.length > 40) return null;
  if (text === "true" || text === "false") return { schema: boolean, value: text === "true" };
  if (/^-?\d+$/.test(text)) {
    const value = BigInt(text);
    const schema = integers.find((_, index) => BigInt.asIntN(8 << index, value) === value);
    return schema ? { schema, value: int64(value) } : { schema: hugeInteger, value: String(value) };
  }
  if (/^-?\d+\.\d+(E-?\d+)?$/.test(text))
    return { schema: shortestFloat(+text) === +text ? float32 : float64, value: +text };
  const isTime = /^\d\d:\d\d:\d\d\.\d{3}Z$/.test(text);
  if (!isTime && !/^\d{4}-\d\d-\d\d(T|$)/.test(text)) return null;
  const ms = Date.parse(isTime ? `1970-01-01T${text}` : text);
  if (Number.isNaN(ms)) return null;
  if (text.length === 10) return { schema: dateSchema, value: ms / dayMs };
  return { schema: isTime ? timeSchema : timestampSchema, value: ms };
}
