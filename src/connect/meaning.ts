// What a value means beyond its type, by the names that Connect and Debezium give to schemas: for targets with types of their own.

import { DataError, isStruct, logical, scaleOf, type Schema } from "./data.ts";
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

/** How the type of a schema with that meaning begins. */
const bearers: Readonly<Record<Meaning["kind"], string>> = {
  date: "int",
  time: "int",
  timestamp: "int",
  "zoned timestamp": "string",
  "zoned time": "string",
  json: "string",
  uuid: "string",
  decimal: "struct",
};

/** Whoever writes a record names its types: a name on a type that cannot bear it means nothing. */
export function meaningOf(schema: Schema): Meaning | undefined {
  if (schema.name === logical.decimal) return decimalOf(schema);
  const meaning = meanings.get(schema.name);
  return meaning && schema.type.startsWith(bearers[meaning.kind]) ? meaning : undefined;
}

function decimalOf(schema: Schema): Meaning | undefined {
  const scale = scaleOf(schema);
  if (schema.type !== "bytes" || !Number.isSafeInteger(scale)) return undefined;
  const digits = Number(schema.parameters?.["connect.decimal.precision"]);
  const precision = Number.isSafeInteger(digits) && digits > 0 ? digits : null;
  return { kind: "decimal", scale, precision };
}

/** The text of a value that means a decimal. Throws DataError. */
export function digitsOfDecimal(decimal: unknown): string {
  if (!isStruct(decimal)) return decimal as string;
  const { value, scale } = decimal;
  if (value instanceof Uint8Array && typeof scale === "number")
    return decimalFromBytes(value, scale);
  throw new DataError("A VariableScaleDecimal must have a number in scale, and bytes in value");
}
