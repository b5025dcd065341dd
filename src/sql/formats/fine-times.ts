// Avro's times in microseconds and nanoseconds. A BIGINT has their count as it is, a TIME or TIMESTAMP their milliseconds.

import { digitsOf, parseExact } from "../../registry/exact-json.ts";
import { BIGINT, type SqlType } from "../types.ts";
import { ByType } from "./json-values.ts";
import type { Shape } from "./shape.ts";

/** Of a long with these properties; undefined: it is no such time. */
export function fineTimeShape(properties: Readonly<Record<string, unknown>>): Shape | undefined {
  const perMs = unitsPerMs.get(properties.logicalType ?? properties["connect.name"]);
  if (perMs === undefined) return undefined;
  return {
    type: BIGINT,
    toPlain: (json: unknown) =>
      new ByType((kind) => (isTime(kind) ? floored(BigInt(digitsOf(json)!), perMs) : json), {
        needsDigits: !Number.isSafeInteger(json),
      }),
    fromPlain: (json: unknown) =>
      json instanceof Time ? parseExact(String(BigInt(json.toJSON()) * perMs)) : json,
  };
}

const unitsPerMs = new Map<unknown, bigint>([
  ["time-micros", 1_000n],
  ["timestamp-micros", 1_000n],
  ["local-timestamp-micros", 1_000n],
  ["timestamp-nanos", 1_000_000n],
  ["local-timestamp-nanos", 1_000_000n],
  ["io.debezium.time.MicroTime", 1_000n],
  ["io.debezium.time.MicroTimestamp", 1_000n],
  ["io.debezium.time.NanoTime", 1_000_000n],
  ["io.debezium.time.NanoTimestamp", 1_000_000n],
]);

/** Tells times from other numbers for that shape, in plain JSON of the type, which it changes. Its text stays the same. */
export function markTimes(json: unknown, type: SqlType): unknown {
  if (json === null) return null;
  if (isTime(type.kind)) return new Time(Number(digitsOf(json)));
  if (type.kind === "ARRAY") return (json as unknown[]).map((item) => markTimes(item, type.item));
  const members = json as Record<string, unknown>;
  if (type.kind === "MAP")
    for (const key of Object.keys(members)) members[key] = markTimes(members[key], type.value);
  if (type.kind === "STRUCT")
    for (const { name, type: part } of type.fields) members[name] = markTimes(members[name], part);
  return json;
}

class Time {
  readonly #ms: number;

  constructor(ms: number) {
    this.#ms = ms;
  }

  toJSON(): number {
    return this.#ms;
  }
}

const isTime = (kind: string | undefined): boolean => kind === "TIME" || kind === "TIMESTAMP";

const floored = (count: bigint, unit: bigint): number =>
  Number(count / unit) - Number(count % unit < 0n);
