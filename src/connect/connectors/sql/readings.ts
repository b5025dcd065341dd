// The types of result columns as Connect's, and their values from the texts that databases send.

import { parseIsoTime } from "../../../iso-time.ts";
import { dayMs } from "../../converters/value-text.ts";
import {
  DataError,
  dateSchema,
  decimalSchema,
  float32Of,
  int64,
  optional,
  timeSchema,
  timestampSchema,
  type Schema,
} from "../../data.ts";
import type { Rows } from "./database.ts";

export interface Reading {
  readonly schema: Schema | undefined;
  /** Of what is not null. undefined: the schema cannot hold it. */
  readonly read: (value: never) => unknown;
}

/** A result does not say which columns are never null. */
const reading = (schema: Schema, read: Reading["read"] = (value) => value): Reading => ({
  schema: optional(schema),
  read,
});

export const readings = {
  boolean: reading({ type: "boolean" }, booleanOf),
  int16: reading({ type: "int16" }, Number),
  int32: reading({ type: "int32" }, Number),
  int64: reading({ type: "int64" }, int64),
  float32: reading({ type: "float32" }, float32Of),
  float64: reading({ type: "float64" }, Number),
  string: reading({ type: "string" }, (value: string | number | bigint | object) =>
    typeof value === "object" ? undefined : String(value),
  ),
  bytes: reading({ type: "bytes" }),
  date: reading(dateSchema, (text: string) => {
    const ms = msOfText(text);
    return ms && ms / dayMs;
  }),
  time: reading(timeSchema, msOfTime),
  timestamp: reading(timestampSchema, msOfText),
};

export const decimalReading = (scale: number, precision?: number): Reading =>
  reading(decimalSchema(scale, precision), (text: string) => (text === "NaN" ? undefined : text));

/** Throws DataError. */
export function rowsOf(
  columns: readonly (Reading & { readonly name: string })[],
  rows: readonly (readonly unknown[])[],
): Rows {
  return {
    columns,
    rows: rows.map((row) =>
      row.map((value, at) => (value === null ? null : valueOf(columns[at], value))),
    ),
  };
}

function valueOf({ name, read }: Reading & { readonly name: string }, given: unknown): unknown {
  const value = read(given as never);
  if (value !== undefined) return value;
  throw new DataError(
    `Cannot read a value of the column ${name}, which its field cannot hold (such as NaN, a date BC, or bytes for a text): make it a text in a view or in the setting query`,
  );
}

/** In SQLite any column may hold any value. */
function booleanOf(value: unknown): boolean | undefined {
  if (typeof value === "bigint") return value !== 0n;
  if (typeof value !== "string") return undefined;
  return /^(t|true|f|false)$/i.test(value) ? /^t/i.test(value) : undefined;
}

/** The ms since 1970 of "2026-01-31 12:00:00.5+01" or a date, in UTC unless it says otherwise; null for zero and infinite dates. */
function msOfText(text: string): number | null | undefined {
  if (/^\d{4}(-\d\d)?-00|infinity$/.test(text)) return null;
  const [, day, time = "00:00:00", zone = "+00"] =
    /^(\d{4}-\d\d-\d\d)(?: ([\d:.]+)([+-][\d:]+)?)?$/.exec(text) ?? [];
  return parseIsoTime(`${day}T${time}${zone.length === 3 ? `${zone}:00` : zone}`) ?? undefined;
}

/** The ms of "-838:59:59.5". */
function msOfTime(text: string): number {
  const [hours, minutes, seconds] = text.split(":").map((part) => Math.abs(Number(part)));
  return (
    (text.startsWith("-") ? -1 : 1) *
    Math.floor((hours * 3_600 + minutes * 60) * 1_000 + seconds * 1_000 + 1e-6)
  );
}
