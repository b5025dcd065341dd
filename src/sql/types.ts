// SQL's types, and how a value of each is held. Every value is made of null, booleans, numbers, bigints, strings, bytes and
// arrays, and has one form only: so it survives msgpack as a state row, and equal values give equal keys.
//
//   BOOLEAN    boolean                        DATE       number: days since 1970-01-01
//   INTEGER    number, 32 bits                TIME       number: milliseconds since midnight
//   BIGINT     number; bigint beyond 2^53     TIMESTAMP  number: milliseconds since 1970, UTC
//   DOUBLE     number                         ARRAY      its items
//   DECIMAL    digits at its scale: "-1.50"   MAP        [key, value] pairs, each key once
//   STRING     string                         STRUCT     its fields' values, in the type's order
//   BYTES      Uint8Array
//
// Values are never changed in place: rows share them.

import { fail } from "./errors.ts";

export type Value = null | boolean | number | bigint | string | Uint8Array | readonly Value[];

/** The values of columns, by position. */
export type Row = readonly Value[];

/** A column, or a field of a struct. */
export interface Column {
  readonly name: string;
  readonly type: SqlType;
}

export interface DecimalType {
  readonly kind: "DECIMAL";
  /** Digits in all, at least 1. */
  readonly precision: number;
  /** Digits behind the point, 0 to precision. */
  readonly scale: number;
}

export interface ArrayType {
  readonly kind: "ARRAY";
  readonly item: SqlType;
}

export interface MapType {
  readonly kind: "MAP";
  readonly key: SqlType;
  readonly value: SqlType;
}

export interface StructType {
  readonly kind: "STRUCT";
  readonly fields: readonly Column[];
}

export type SimpleKind =
  "BOOLEAN" | "INTEGER" | "BIGINT" | "DOUBLE" | "STRING" | "BYTES" | "DATE" | "TIME" | "TIMESTAMP";

export type SqlType =
  { readonly kind: SimpleKind } | DecimalType | ArrayType | MapType | StructType;

export const BOOLEAN: SqlType = { kind: "BOOLEAN" };
export const INTEGER: SqlType = { kind: "INTEGER" };
export const BIGINT: SqlType = { kind: "BIGINT" };
export const DOUBLE: SqlType = { kind: "DOUBLE" };
export const STRING: SqlType = { kind: "STRING" };
export const BYTES: SqlType = { kind: "BYTES" };
export const DATE: SqlType = { kind: "DATE" };
export const TIME: SqlType = { kind: "TIME" };
export const TIMESTAMP: SqlType = { kind: "TIMESTAMP" };

/** Of a DECIMAL, as in PostgreSQL. The cost of arithmetic grows with its square. */
export const precisionMax = 1_000;

/** Throws SqlError (invalid_type) unless 1 <= precision <= precisionMax and 0 <= scale <= precision. */
export function decimal(precision: number, scale: number): DecimalType {
  if (precision < 1) fail("invalid_type", `DECIMAL precision must be >= 1: ${precision}`);
  if (precision > precisionMax)
    fail("invalid_type", `DECIMAL precision must be <= ${precisionMax}: ${precision}`);
  if (scale < 0) fail("invalid_type", `DECIMAL scale must be >= 0: ${scale}`);
  if (scale > precision)
    fail("invalid_type", `DECIMAL precision must be >= scale: DECIMAL(${precision},${scale})`);
  return { kind: "DECIMAL", precision, scale };
}

export const arrayOf = (item: SqlType): ArrayType => ({ kind: "ARRAY", item });

export const mapOf = (key: SqlType, value: SqlType): MapType => ({ kind: "MAP", key, value });

/** Throws SqlError (invalid_type) where two fields have one name. */
export function structOf(fields: readonly Column[]): StructType {
  const names = new Set<string>();
  for (const { name } of fields) {
    if (names.has(name)) fail("invalid_type", `Duplicate field names found in STRUCT: ${name}`);
    names.add(name);
  }
  return { kind: "STRUCT", fields };
}

/** As ksqlDB prints it, and as the parser reads it: ARRAY<STRUCT<`A` DECIMAL(4, 2)>>. null: the type of a bare NULL. */
export function typeText(type: SqlType | null): string {
  if (type === null) return "NULL";
  if (type.kind === "DECIMAL") return `DECIMAL(${type.precision}, ${type.scale})`;
  if (type.kind === "ARRAY") return `ARRAY<${typeText(type.item)}>`;
  if (type.kind === "MAP") return `MAP<${typeText(type.key)}, ${typeText(type.value)}>`;
  if (type.kind !== "STRUCT") return type.kind;
  const fields = type.fields.map(
    ({ name, type }) => `\`${name.replaceAll("`", "``")}\` ${typeText(type)}`,
  );
  return `STRUCT<${fields.join(", ")}>`;
}

export const sameType = (one: SqlType | null, other: SqlType | null): boolean =>
  one === other || typeText(one) === typeText(other);

export const isNumeric = ({ kind }: SqlType): boolean =>
  kind === "INTEGER" || kind === "BIGINT" || kind === "DECIMAL" || kind === "DOUBLE";

export const isTemporal = ({ kind }: SqlType): boolean =>
  kind === "DATE" || kind === "TIME" || kind === "TIMESTAMP";

/** The type itself and every type inside it. No recursion, which would hand each up through every level. */
export function* typesIn(whole: SqlType): Generator<SqlType> {
  for (const left = [whole]; left.length > 0;) {
    const type = left.pop()!;
    yield type;
    if (type.kind === "ARRAY") left.push(type.item);
    if (type.kind === "MAP") left.push(type.value, type.key);
    if (type.kind === "STRUCT") for (const field of type.fields.toReversed()) left.push(field.type);
  }
}
