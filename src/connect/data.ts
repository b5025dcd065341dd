// Connect's data model: schemas as plain data, values as plain JavaScript, and the record that holds them.
//
//   schema type             value
//   boolean, string         boolean, string
//   int8 int16 int32        number
//   int64                   number; a bigint where a number would lose a digit (either is taken everywhere)
//   float32 float64         number
//   bytes                   Uint8Array
//   array                   array
//   struct                  object by the fields' names; a member that is absent is null
//   map                     object where the keys are strings, else Map
//   logical Decimal         its text, with `scale` digits behind the point: "-12.50"
//   logical Date            days since 1970      Time: ms since midnight      Timestamp: ms since 1970
//
// Without a schema a value is what JSON.parse makes, besides bigint, Uint8Array and Date.
//
// Promise: a value costs no more to make than an object literal. Left to others: that a value fits its schema
// (converters check). Make a schema once and use it for many records: converters and transforms keep their work by
// its identity. Neither schemas nor values are ever changed in place.

export type SchemaType =
  | "boolean"
  | "int8"
  | "int16"
  | "int32"
  | "int64"
  | "float32"
  | "float64"
  | "string"
  | "bytes"
  | "array"
  | "map"
  | "struct";

export interface Schema {
  readonly type: SchemaType;
  /** Absent: null is no value of it. */
  readonly optional?: boolean | undefined;
  /** Of a struct, or of a logical type: "io.debezium.time.MicroTimestamp". */
  readonly name?: string | undefined;
  readonly version?: number | undefined;
  readonly doc?: string | undefined;
  readonly parameters?: Readonly<Record<string, string>> | undefined;
  /** A value of this schema, which stands for null. */
  readonly default?: unknown;
  /** Of a struct. */
  readonly fields?: readonly Field[] | undefined;
  /** Of an array. */
  readonly items?: Schema | undefined;
  /** Of a map. */
  readonly keys?: Schema | undefined;
  readonly values?: Schema | undefined;
}

export interface Field {
  readonly name: string;
  readonly schema: Schema;
}

/** The value of a struct, or of a map with strings as keys. */
export type Struct = Readonly<Record<string, unknown>>;

export interface Header {
  readonly key: string;
  readonly value: unknown;
  readonly schema?: Schema | undefined;
}

/** What sources make, transforms change and sinks take. */
export interface ConnectRecord {
  readonly topic: string;
  /** Absent: the key decides. */
  readonly partition?: number | undefined;
  /** Absent or null: none. */
  readonly key?: unknown;
  readonly keySchema?: Schema | undefined;
  /** null: a tombstone. */
  readonly value: unknown;
  readonly valueSchema?: Schema | undefined;
  /** ms since the Unix epoch; absent: the node's clock. */
  readonly timestamp?: number | undefined;
  readonly headers?: readonly Header[] | undefined;
}

/** Where a record lies in the log. */
export interface Origin {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** A record that was read from the log. Transforms may change `topic`; `origin` stays. */
export interface SinkRecord extends ConnectRecord {
  readonly origin: Origin;
  /** Of a dead letter that is tried again, where it lay at first; else the same as `origin`, or absent. */
  readonly first?: Origin | undefined;
}

/** This record cannot be converted, transformed or stored, however often it is tried: a case for dead letters. */
export class DataError extends Error {
  override readonly name = "DataError";
}

/** Names of Connect's logical types. */
export const logical = {
  decimal: "org.apache.kafka.connect.data.Decimal",
  date: "org.apache.kafka.connect.data.Date",
  time: "org.apache.kafka.connect.data.Time",
  timestamp: "org.apache.kafka.connect.data.Timestamp",
} as const;

export const dateSchema: Schema = { type: "int32", name: logical.date, version: 1 };
export const timeSchema: Schema = { type: "int32", name: logical.time, version: 1 };
export const timestampSchema: Schema = { type: "int64", name: logical.timestamp, version: 1 };

/** `scale`: digits behind the point. `precision`: digits in all, where that is known. */
export function decimalSchema(scale: number, precision?: number): Schema {
  const parameters: Record<string, string> = { scale: String(scale) };
  if (precision !== undefined) parameters["connect.decimal.precision"] = String(precision);
  return { type: "bytes", name: logical.decimal, version: 1, parameters };
}

/** Of a Decimal's schema. */
export const scaleOf = (schema: Schema): number => Number(schema.parameters?.["scale"] ?? 0);

/** A struct's schema from pairs of name and schema, in their order. */
export function structSchema(
  name: string | undefined,
  fields: Iterable<readonly [string, Schema]>,
): Schema {
  const list = Array.from(fields, ([field, schema]) => ({ name: field, schema }));
  return { type: "struct", name, fields: list };
}

export const optional = (schema: Schema): Schema => ({ ...schema, optional: true });

/** An int64 in its usual form, from a bigint or its digits: a number where that is exact. */
export function int64(value: bigint | string): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : BigInt(value);
}

export function isStruct(value: unknown): value is Struct {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

/** A member, or null. A field may be named "constructor". */
export const memberOf = (struct: Struct, name: string): unknown =>
  Object.hasOwn(struct, name) ? (struct[name] ?? null) : null;

/** `make`, called once for each schema. */
export function oncePerSchema<T>(make: (schema: Schema) => T): (schema: Schema) => T {
  const made = new WeakMap<Schema, T>();
  return (schema) => {
    if (!made.has(schema)) made.set(schema, make(schema));
    return made.get(schema) as T;
  };
}

/** A value's kind, for a message. */
export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return "null";
  if (value instanceof Uint8Array) return "bytes";
  if (Array.isArray(value)) return "an array";
  if (value instanceof Date) return "a date";
  if (typeof value === "object") return "an object";
  return typeof value === "bigint" ? "a number" : `a ${typeof value}`;
}

/** Of all floats' shortest texts, one reads as the double just between two floats, which would be rounded to the wrong one. */
export function float32Of(text: string): number {
  const value = Number(text);
  return Math.abs(value) === 7.038531e-26 ? Math.sign(value) * 7.0385307e-26 : value;
}
