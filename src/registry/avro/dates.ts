// RFC 3339 texts, which JSON.stringify makes of a Date, as the numbers of Avro's date and timestamps.

import { parseIsoTime } from "../../iso-time.ts";
import type { AvroType } from "./schema.ts";

const nanosByUnit = new Map([
  ["int date", 86_400_000_000_000n],
  ["long timestamp-millis", 1_000_000n],
  ["long timestamp-micros", 1_000n],
  ["long timestamp-nanos", 1n],
]);
const form = /^(\d{4}-\d\d-\d\d)(?:(T\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d))?$/;

/** Nanoseconds of the type's unit; undefined: it is neither a date nor a timestamp. */
export function timeUnitOf(type: AvroType): bigint | undefined {
  const name = type.kind === "union" ? undefined : type.properties.logicalType;
  return typeof name === "string" ? nanosByUnit.get(`${type.kind} ${name}`) : undefined;
}

/** Units since 1970; null unless the value is such a text and a whole number of them. A date with a time of day is refused:
 *  a local midnight is the day before in UTC. */
export function timeOf(type: AvroType, value: unknown): bigint | null {
  const unit = timeUnitOf(type);
  const parts = typeof value === "string" ? form.exec(value) : null;
  if (unit === undefined || parts === null) return null;
  const ms = parseIsoTime(parts[1] + (parts.at(2) ?? "") + (parts.at(4) ?? ""));
  if (ms === null) return null;
  const nanos = BigInt(ms) * 1_000_000n + BigInt((parts.at(3) ?? "").padEnd(9, "0"));
  return nanos % unit === 0n ? nanos / unit : null;
}
