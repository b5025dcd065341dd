// Schemas for values that came without one, where a target needs types: a table, a Parquet file, the registry.

import { isStruct, optional, timestampSchema, type Schema } from "./data.ts";

const [boolean, string, bytes, int64, float64] = (
  ["boolean", "string", "bytes", "int64", "float64"] as const
).map((type): Schema => ({ type }));

/** Marks an object or an array that a target keeps as its JSON text. */
export const nestedSchema: Schema = { type: "string", name: "rivulet.Nested" };

/** The same object for the same kind of value; undefined for null. */
export function schemaOfValue(value: unknown): Schema | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value === "string") return string;
  if (typeof value === "boolean") return boolean;
  if (typeof value === "number") return Number.isSafeInteger(value) ? int64 : float64;
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value ? int64 : float64;
  if (value instanceof Uint8Array) return bytes;
  return value instanceof Date ? timestampSchema : nestedSchema;
}

/** One flat struct for all these objects. Whole numbers beside others are float64, other mixtures JSON text; a member
 *  that is always null is left out. */
export function schemaOfRows(rows: readonly unknown[]): Schema {
  const found = new Map<string, Schema>();
  for (const row of rows)
    for (const [name, value] of Object.entries(isStruct(row) ? row : {})) {
      const schema = schemaOfValue(value);
      if (schema !== undefined) found.set(name, wider(found.get(name) ?? schema, schema));
    }
  const fields = Array.from(found, ([name, schema]) => ({ name, schema: optional(schema) }));
  return { type: "struct", fields };
}

/** It is a whole number of which a float64 would lose digits. */
export function isRoundedByDouble(value: unknown): boolean {
  if (typeof value !== "bigint") return false;
  const double = Number(value);
  const isExact = Number.isFinite(double) && BigInt(double) === value;
  // JSON has a large double as its shortest digits, and zeros.
  return !isExact && String(double) !== String(value);
}

function wider(one: Schema, other: Schema): Schema {
  if (one === other) return one;
  return [one, other].every((it) => it === int64 || it === float64) ? float64 : nestedSchema;
}
