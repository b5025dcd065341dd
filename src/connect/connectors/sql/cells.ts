// Connect's types as a database's, and its values as that database takes them.

import { infiniteDays, infiniteUnits } from "../../change-event.ts";
import { readableJson } from "../../converters/readable.ts";
import { dayMs } from "../../converters/value-text.ts";
import { DataError, type Schema } from "../../data.ts";
import { digitsOfDecimal, meaningOf } from "../../meaning.ts";
import type { Cell, ColumnKind, Dialect } from "./database.ts";

const infinities = new Map<number, string>([
  [infiniteDays[0], "-infinity"],
  [infiniteDays[1], "infinity"],
]);

/** For CREATE TABLE. */
export function typeOf(dialect: Dialect, schema: Schema, use: "key" | "value"): string {
  const meaning = meaningOf(schema);
  if (meaning?.kind === "decimal") return dialect.decimalType(meaning.precision, meaning.scale);
  if (isArray(dialect, schema)) return `${typeOf(dialect, schema.items!, use)}[]`;
  const isNested = ["array", "map", "struct"].includes(schema.type);
  const kind = meaning?.kind ?? (isNested ? "json" : (schema.type as ColumnKind));
  return (use === "key" ? dialect.keyTypes?.[kind] : undefined) ?? dialect.types[kind];
}

/** Throws DataError. */
export function cellOf(dialect: Dialect, schema: Schema | undefined, value: unknown): Cell {
  if (value === null || value === undefined) return null;
  if (value instanceof Date) return timestampText(BigInt(+value), 3);
  const meaning = schema && meaningOf(schema);
  if (meaning?.kind === "decimal") return digitsOfDecimal(value);
  if (meaning?.kind === "date") return infinities.get(Number(value)) ?? dateText(Number(value));
  if (meaning?.kind === "time") return timeText(BigInt(value as number), meaning.digits);
  if (meaning?.kind === "timestamp") return timestampText(BigInt(value as number), meaning.digits);
  if (meaning?.kind === "zoned timestamp" && dialect.lacksZones) return inUtc(value as string);
  if (meaning?.kind === "zoned timestamp" && dialect.hasEras) return withEra(value as string);
  // MySQL takes "0" for the year 2000.
  if (value === 0 && schema?.name === "io.debezium.time.Year") return "0000";
  if (typeof value !== "object" || value instanceof Uint8Array) return value as Cell;
  if (!schema || !isArray(dialect, schema)) return readableJson({ value, valueSchema: schema });
  return `{${(value as unknown[]).map((item) => elementOf(cellOf(dialect, schema.items, item))).join()}}`;
}

function isArray({ hasArrays }: Dialect, { items }: Schema): boolean {
  if (!hasArrays || items === undefined) return false;
  return meaningOf(items) !== undefined || !["array", "map", "struct"].includes(items.type);
}

/** In PostgreSQL's text of an array. */
function elementOf(cell: Cell): string {
  if (cell === null) return "NULL";
  const text = cell instanceof Uint8Array ? `\\x${cell.toHex()}` : String(cell);
  return `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

/** A Date ends long before PostgreSQL's dates do; the calendar repeats itself every 400 years. */
function dateText(days: number): string {
  const date = new Date((days % 146_097) * dayMs);
  const year = date.getUTCFullYear() + 400 * Math.trunc(days / 146_097);
  const text =
    String(year > 0 ? year : 1 - year).padStart(4, "0") + date.toISOString().slice(-20, -14);
  return year > 0 ? text : `${text} BC`;
}

/** `units`: of 10^-digits seconds. MySQL's times may be negative, or longer than a day. */
function timeText(units: bigint, digits: number): string {
  if (units < 0n) return `-${timeText(-units, digits)}`;
  const second = 10n ** BigInt(digits);
  const seconds = units / second;
  const clock = [seconds / 3_600n, (seconds / 60n) % 60n, seconds % 60n].map((part) =>
    String(part).padStart(2, "0"),
  );
  return `${clock.join(":")}.${String(units % second).padStart(digits, "0")}`;
}

function timestampText(units: bigint, digits: number): string {
  if (digits < 9 && units >= infiniteUnits) return "infinity";
  if (digits < 9 && units <= -infiniteUnits) return "-infinity";
  const day = 86_400n * 10n ** BigInt(digits);
  const time = ((units % day) + day) % day;
  const [date, era = ""] = dateText(Number((units - time) / day)).split(/(?= BC)/);
  return `${date} ${timeText(time, digits)}${era}`;
}

function withEra(text: string): string {
  return text.replace(/^([+-]\d{4,}|0000)(-.*)/, (_, year: string, rest: string) =>
    Number(year) > 0
      ? year.slice(1) + rest
      : `${String(1 - Number(year)).padStart(4, "0")}${rest} BC`,
  );
}

function inUtc(text: string): string {
  const [fraction = ""] = /\.\d+/.exec(text) ?? [];
  // Without an offset, Date would take the node's zone.
  const date = new Date(text.replace(fraction, "").replace(/[T ]\d+:[\d:]+$/, "$&Z"));
  if (Number.isNaN(+date)) throw new DataError("A timestamp is not one that the database can hold");
  return date.toISOString().slice(0, -5).replace("T", " ") + fraction;
}
