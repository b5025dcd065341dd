// What a value means beyond its type, by the names that Connect and Debezium give to schemas: for targets with types of their own.

import { isStruct, logical, scaleOf, type Schema } from "./data.ts";
import { decimalFromBytes } from "./decimal.ts";
import { nestedSchema } from "./infer.ts";

export type Meaning =
  | { readonly kind: "date" | "zoned timestamp" | "zoned time" | "json" | "uuid" }
  /** `digits`: of a second, behind the point: 3 is ms. */
  | { readonly kind: "time" | "timestamp"; readonly digits: 3 | 6 | 9 }
  /** `scale` null: each value has its own. */
  | { readonly kind: "decimal"; readonly scale: number | null; readonly precision: number | null };

const meanings = new Map<string | undefined, Meaning>([
  [logical.date, { kind: "date" }],
  [logical.time, { kind: "time", digits: 3 }],
  [logical.timestamp, { kind: "timestamp", digits: 3 }],
  [nestedSchema.name, { kind: "json" }],
  ["io.debezium.time.Date", { kind: "date" }],
  ["io.debezium.time.Time", { kind: "time", digits: 3 }],
  ["io.debezium.time.MicroTime", { kind: "time", digits: 6 }],
  ["io.debezium.time.NanoTime", { kind: "time", digits: 9 }],
  ["io.debezium.time.Timestamp", { kind: "timestamp", digits: 3 }],
  ["io.debezium.time.MicroTimestamp", { kind: "timestamp", digits: 6 }],
  ["io.debezium.time.NanoTimestamp", { kind: "timestamp", digits: 9 }],
  ["io.debezium.time.ZonedTimestamp", { kind: "zoned timestamp" }],
  ["io.debezium.time.ZonedTime", { kind: "zoned time" }],
  ["io.debezium.data.Json", { kind: "json" }],
  ["io.debezium.data.Uuid", { kind: "uuid" }],
  ["io.debezium.data.VariableScaleDecimal", { kind: "decimal", scale: null, precision: null }],
]);

export function meaningOf(schema: Schema): Meaning | undefined {
  if (schema.name !== logical.decimal) return meanings.get(schema.name);
  const precision = Number(schema.parameters?.["connect.decimal.precision"]) || null;
  return { kind: "decimal", scale: scaleOf(schema), precision };
}

/** The text of a value that means a decimal. */
export const digitsOfDecimal = (value: unknown): string =>
  isStruct(value)
    ? decimalFromBytes(value["value"] as Uint8Array, value["scale"] as number)
    : (value as string);
