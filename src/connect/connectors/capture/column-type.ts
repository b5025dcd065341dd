// How a column's values become those of an event, for the types that SQL databases share.
//
// Promise: values are read from the database's own text, so no digit is lost to a Date or a float on the way.

import { Buffer } from "node:buffer";
import { calendarDay } from "../../../iso-time.ts";
import { dayMs } from "../../converters/value-text.ts";
import {
  DataError,
  dateSchema,
  decimalSchema,
  int64,
  timeSchema,
  timestampSchema,
  type Schema,
} from "../../data.ts";
import { named, string } from "./envelope.ts";
import type { TableConfig } from "./settings.ts";

/** A value as the driver gives it. */
export type Cell = string | number | Uint8Array;

export interface ColumnType {
  readonly schema: Schema;
  /** Throws for a value that the schema cannot hold. */
  convert(cell: Cell): unknown;
  /** Stands in a required field whose value the database does not tell: 0, "", the epoch. */
  readonly zero: unknown;
}

export const textType = (schema: Schema = string): ColumnType => ({
  schema,
  convert: (cell) => cell,
  zero: "",
});

export const numberType = (schema: Schema): ColumnType => ({ schema, convert: Number, zero: 0 });

export const bigintType: ColumnType = {
  schema: { type: "int64" },
  convert: (cell) => (typeof cell === "number" ? cell : int64(cell as string)),
  zero: 0,
};

const specialDecimals: Readonly<Record<string, string>> = {
  NaN: "NAN",
  Infinity: "POSITIVE_INFINITY",
  "-Infinity": "NEGATIVE_INFINITY",
};

export function decimalType(
  config: TableConfig,
  digits: { readonly scale: number; readonly precision?: number },
): ColumnType {
  const zero = digits.scale > 0 ? `0.${"0".repeat(digits.scale)}` : "0";
  switch (config["decimal.handling.mode"]) {
    case "double":
      return numberType({ type: "float64" });
    case "string":
      return { schema: string, convert: (text: string) => specialDecimals[text] ?? text, zero };
    default:
      return { schema: decimalSchema(digits.scale, digits.precision), convert: finite, zero };
  }
}

/** The same text. Throws DataError for NaN and the infinities. */
export function finite(text: string): string {
  if (!text.endsWith("N") && !text.endsWith("y")) return text;
  throw new DataError(`${text} is no decimal: set decimal.handling.mode to string or double`);
}

/** Takes bytes. */
export function binaryType(config: TableConfig): ColumnType {
  const mode = config["binary.handling.mode"];
  if (mode === "bytes")
    return { schema: { type: "bytes" }, convert: (cell) => cell, zero: new Uint8Array() };
  const convert = (bytes: Uint8Array): string => {
    const text = Buffer.from(bytes).toString(mode === "hex" ? "hex" : "base64");
    return mode === "base64-url-safe" ? text.replaceAll("+", "-").replaceAll("/", "_") : text;
  };
  return { schema: string, convert, zero: "" };
}

export function dateType(config: TableConfig): ColumnType {
  const schema =
    config["time.precision.mode"] === "connect" ? dateSchema : named("int32", "time.Date");
  return { schema, convert: daysOf, zero: 0 };
}

/** `precision`: digits behind the seconds' point. */
export function timeType(config: TableConfig, precision: number): ColumnType {
  const mode = config["time.precision.mode"];
  if (mode === "adaptive_time_microseconds" || (mode === "adaptive" && precision > 3))
    return { schema: named("int64", "time.MicroTime"), convert: microsOf, zero: 0 };
  const schema = mode === "connect" ? timeSchema : named("int32", "time.Time");
  const convert = (text: string): number => {
    const ms = Math.floor(microsOf(text) / 1_000);
    if (ms >= 0 && ms <= dayMs) return ms;
    throw new DataError(
      `${text} is no time of day: set time.precision.mode=adaptive_time_microseconds`,
    );
  };
  return { schema, convert, zero: 0 };
}

const epochMillisOf = (text: string): number =>
  daysOf(text) * dayMs + Math.floor(microsOf(clockOf(text)) / 1_000);

/** Without a zone: it is read as UTC. */
export function timestampType(config: TableConfig, precision: number): ColumnType {
  const isConnects = config["time.precision.mode"] === "connect";
  if (!isConnects && precision > 3)
    return { schema: named("int64", "time.MicroTimestamp"), convert: epochMicrosOf, zero: 0 };
  return {
    schema: isConnects ? timestampSchema : named("int64", "time.Timestamp"),
    convert: epochMillisOf,
    zero: 0,
  };
}

function epochMicrosOf(text: string): number | bigint {
  const [days, micros] = [daysOf(text), microsOf(clockOf(text))];
  const sum = days * dayMs * 1_000 + micros;
  return Number.isSafeInteger(sum) ? sum : BigInt(days) * 86_400_000_000n + BigInt(micros);
}

const clockOf = (timestamp: string): string => timestamp.split(" ", 2)[1];

/** Days since 1970 of a text that begins "2026-01-02" and may end in " BC". */
export function daysOf(text: string): number {
  const dash = text.indexOf("-");
  const written = Number(text.slice(0, dash));
  const year = text.endsWith(" BC") ? 1 - written : written;
  const month = Number(text.slice(dash + 1, dash + 3));
  const day = Number(text.slice(dash + 4, dash + 6));
  // A Date ends in the year 275,760; the calendar repeats itself every 400 years.
  const cycles = Math.floor(year / 400) - 5;
  const days = calendarDay(year - cycles * 400, month, day);
  // MySQL may hold a 30th of February.
  if (days === undefined) throw new DataError(`${text} is no date`);
  return days + cycles * 146_097;
}

/** Microseconds of "10:11:12.5" or "-838:59:59". */
export function microsOf(text: string): number {
  const [hours, minutes, seconds] = text.split(":");
  const whole = (Math.abs(Number(hours)) * 60 + Number(minutes)) * 60;
  const micros = whole * 1_000_000 + Math.round(Number(seconds) * 1_000_000);
  return text.startsWith("-") ? -micros : micros;
}

/** "2026-01-02 10:11:12.5" in UTC as ISO 8601, with so many digits behind the point. */
export function isoTimestamp(text: string, precision: number): string {
  const blank = text.indexOf(" ");
  const seconds = `${text.slice(0, blank)}T${text.slice(blank + 1, blank + 9)}`;
  const fraction = text.slice(blank + 10);
  return precision === 0
    ? `${seconds}Z`
    : `${seconds}.${fraction.padEnd(precision, "0").slice(0, precision)}Z`;
}
