// CAST: which types become which, and the text of each value. Texts are those of ksqlDB, which are Java's.

import { exactOf, isNumeral, rounded } from "./decimal.ts";
import { fail } from "./errors.ts";
import {
  dateText,
  dayMs,
  parseDate,
  parseTime,
  parseTimestamp,
  timeOfDay,
  timestampText,
  timeText,
} from "./time-text.ts";
import { isNumeric, sameType, typeText, type SqlType, type Value } from "./types.ts";
import { distinctEntries, long, quoted, type Entries, type List, type Long } from "./values.ts";

/** Null stays null. Throws SqlError (invalid_value) for a value that the other type lacks. */
export type Conversion = (value: Value) => Value;

/** What to do with a value that is not null; undefined where there is no way. */
export type SimpleRule = (from: SqlType, to: SqlType) => ((value: never) => Value) | undefined;

export const unchanged: Conversion = (value) => value;

/** Throws SqlError (type_mismatch) where ksqlDB has no such cast. */
export function castOf(from: SqlType | null, to: SqlType): Conversion {
  return (
    conversionOf(from, to, simpleCast) ??
    fail("type_mismatch", `Cast of ${typeText(from)} to ${typeText(to)} is not supported`)
  );
}

/** Applies a rule to the items, entries and fields of arrays, maps and structs. Fields are matched by name. */
export function conversionOf(
  from: SqlType | null,
  to: SqlType,
  rule: SimpleRule,
): Conversion | undefined {
  if (from === null || sameType(from, to)) return unchanged;
  const convert = (nestedConversion(from, to, rule) ?? rule(from, to)) as Conversion | undefined;
  if (convert === unchanged) return convert;
  return convert && ((value) => (value === null ? null : convert(value)));
}

function nestedConversion(from: SqlType, to: SqlType, rule: SimpleRule): ReturnType<SimpleRule> {
  if (from.kind === "ARRAY" && to.kind === "ARRAY") {
    const item = conversionOf(from.item, to.item, rule);
    return item && ((items: List) => items.map(item));
  }
  if (from.kind === "MAP" && to.kind === "MAP") {
    const key = conversionOf(from.key, to.key, rule);
    const value = conversionOf(from.value, to.value, rule);
    if (key === undefined || value === undefined) return undefined;
    return (entries: Entries) =>
      distinctEntries(
        entries.map((entry) => [key(entry[0]), value(entry[1])]),
        to.key,
      );
  }
  if (from.kind !== "STRUCT" || to.kind !== "STRUCT") return undefined;
  const fields = to.fields.map(({ name, type }) => {
    const at = from.fields.findIndex((field) => field.name === name);
    return { at, convert: conversionOf(from.fields[at]?.type ?? null, type, rule) };
  });
  if (fields.some(({ convert }) => convert === undefined)) return undefined;
  return (values: List) => fields.map(({ at, convert }) => convert!(values[at] ?? null));
}

export const simpleCast: SimpleRule = (from, to) => {
  if (to.kind === "STRING" && from.kind !== "BYTES") return (value: Value) => textOf(value, from);
  if (to.kind === "DECIMAL" && from.kind === "STRING")
    return (text: string) => rounded(exactOf(text.trim()), to);
  if (to.kind === "DECIMAL" && isNumeric(from))
    return (value: Long | string) => rounded(exactOf(String(value)), to);
  if (from.kind !== "STRING") return casts[`${from.kind} ${to.kind}`];
  const read = readers[to.kind];
  return read && ((text: string) => read(text.trim()));
};

/** Integers lose their high bits; a DOUBLE beyond an integer's range becomes its end. */
const casts: Readonly<Record<string, ReturnType<SimpleRule>>> = {
  "INTEGER BIGINT": unchanged,
  "INTEGER DOUBLE": unchanged,
  "BIGINT INTEGER": (value: Long) => Number(BigInt.asIntN(32, BigInt(value))),
  "BIGINT DOUBLE": Number,
  "DECIMAL INTEGER": (value: string) => Number(BigInt.asIntN(32, BigInt(value.split(".")[0]))),
  "DECIMAL BIGINT": (value: string) => long(BigInt(value.split(".")[0])),
  "DECIMAL DOUBLE": Number,
  "DOUBLE INTEGER": (value: number) => Math.max(-(2 ** 31), Math.min(2 ** 31 - 1, value)) | 0,
  "DOUBLE BIGINT": truncated,
  "TIMESTAMP DATE": (ms: number) => Math.floor(ms / dayMs),
  "TIMESTAMP TIME": timeOfDay,
  "DATE TIMESTAMP": (days: number) => days * dayMs,
};

/** The BIGINT next to a DOUBLE on the way to zero. */
export function truncated(value: number): Long {
  if (Math.abs(value) < 2 ** 53) return Math.trunc(value) + 0;
  if (Number.isNaN(value)) return 0;
  if (value >= 2 ** 63) return 2n ** 63n - 1n;
  return BigInt(Math.max(value, -(2 ** 63)));
}

const readers: Readonly<Partial<Record<string, (text: string) => Value>>> = {
  BOOLEAN: (text) => booleanIn(text) ?? false,
  INTEGER: (text) => parseInteger(text, 32),
  BIGINT: (text) => parseInteger(text, 64),
  DOUBLE: parseDouble,
  BYTES: parseBase64,
  DATE: parseDate,
  TIME: parseTime,
  TIMESTAMP: parseTimestamp,
};

/** Any beginning of true, yes, false or no. */
export function booleanIn(text: string): boolean | undefined {
  const word = text.trim().toLowerCase();
  if (word === "") return undefined;
  if ("true".startsWith(word) || "yes".startsWith(word)) return true;
  return "false".startsWith(word) || "no".startsWith(word) ? false : undefined;
}

/** Throws SqlError (invalid_value) for what is no integer of that many bits. */
export function parseInteger(text: string, bits: 32 | 64): Long {
  if (/^[-+]?\d{1,9}$/.test(text)) return Number(text) + 0;
  const value = /^[-+]?\d{1,40}$/.test(text) ? BigInt(text) : undefined;
  if (value === undefined || BigInt.asIntN(bits, value) !== value)
    fail("invalid_value", `Cannot read ${quoted(text)} as ${bits === 32 ? "INTEGER" : "BIGINT"}`);
  return long(value);
}

/** Throws SqlError (invalid_value) for what is no finite number. */
export function parseDouble(text: string): number {
  const value = isNumeral(text) ? Number(text) : NaN;
  if (!Number.isFinite(value)) fail("invalid_value", `Cannot read ${quoted(text)} as DOUBLE`);
  return value;
}

/** Throws SqlError (invalid_value). */
export function parseBase64(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    return fail("invalid_value", `Cannot read ${quoted(text)} as base64`);
  }
}

/** What CAST(value AS STRING) gives; "null" for null, base64 for BYTES. */
export function textOf(value: Value, type: SqlType): string {
  if (value === null) return "null";
  switch (type.kind) {
    case "DOUBLE":
      return doubleText(value as number);
    case "BYTES":
      return (value as Uint8Array).toBase64();
    case "DATE":
      return dateText(value as number);
    case "TIME":
      return timeText(value as number);
    case "TIMESTAMP":
      return timestampText(value as number);
    case "ARRAY":
      return `[${(value as List).map((item) => textOf(item, type.item)).join(", ")}]`;
    case "MAP": {
      const entries = (value as Entries).map(
        ([key, item]) => `${textOf(key, type.key)}=${textOf(item, type.value)}`,
      );
      return `{${entries.join(", ")}}`;
    }
    case "STRUCT": {
      const fields = type.fields.flatMap(({ name, type }, at) => {
        const field = (value as List)[at];
        return field === null ? [] : [`${name}=${textOf(field, type)}`];
      });
      return `Struct{${fields.join(",")}}`;
    }
    default:
      return (value as Long).toString();
  }
}

/** Always with a point; with an exponent below 0.001 and from 10,000,000 on: 1.0, 1.5E7. */
export function doubleText(value: number): string {
  if (!Number.isFinite(value)) return String(value);
  if (value === 0) return Object.is(value, -0) ? "-0.0" : "0.0";
  const size = Math.abs(value);
  if (size >= 1e-3 && size < 1e7) return Number.isInteger(value) ? `${value}.0` : String(value);
  const [mantissa, exponent] = value
    .toExponential(/^-?\de/.test(value.toExponential()) ? 1 : undefined)
    .split("e");
  return `${mantissa}E${Number(exponent)}`;
}
