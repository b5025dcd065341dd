// DATE, TIME and TIMESTAMP as ISO 8601 text, and the offsets of time zones. A text without an offset is in UTC.

import { fail } from "./errors.ts";
import { quoted, remembering } from "./values.ts";

export const dayMs = 86_400_000;

/** What is left of `ms` behind its last whole day: never negative. */
export const timeOfDay = (ms: number): number => ms - Math.floor(ms / dayMs) * dayMs;

/** Throws SqlError (invalid_value) beyond the years that a calendar is kept for, about 270,000 from 1970. */
export function dateAt(ms: number): Date {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? fail("invalid_value", `Time ${ms} is out of range`) : date;
}

export const timestampText = (ms: number): string => dateAt(ms).toISOString().slice(0, -1);

export const dateText = (days: number): string => timestampText(days * dayMs).slice(0, -13);

/** As ksqlDB has it: no milliseconds, and no seconds where they are 0. */
export const timeText = (ms: number): string => timestampText(ms).slice(11, 19).replace(/:00$/, "");

/** Days since 1970; the month counts from 1. A day that the month lacks runs over into the next. */
export const daysOf = (year: number, month: number, day: number): number =>
  new Date(0).setUTCFullYear(year, month - 1, day) / dayMs;

export const daysInMonth = (year: number, month: number): number =>
  daysOf(year, month + 1, 1) - daysOf(year, month, 1);

/** "2020-05-26", "2020-05" or "2020". Throws SqlError (invalid_value). */
export function parseDate(text: string): number {
  return dateIn(text) ?? unreadable(text, { what: "date", form: "yyyy-MM-dd" });
}

/** "01:34", "01:34:20" or "01:34:20.123". Throws SqlError (invalid_value). */
export function parseTime(text: string): number {
  const ms = text.includes(":") ? timeIn(text) : undefined;
  return ms ?? unreadable(text, { what: "time", form: "HH:mm:ss.SSS" });
}

/** "2020-05-26T23:59:58.000+0200", or any beginning of it. Throws SqlError (invalid_value). */
export function parseTimestamp(text: string): number {
  const [, date = "", time, offset] =
    /^([^T ]+)(?:[T ]([\d:.]*)(Z|[-+][\d:]+)?)?$/.exec(text) ?? [];
  const [days, ms, offsetMs] = [dateIn(date), timeIn(time || "00"), offsetIn(offset ?? "Z")];
  if (days === undefined || ms === undefined || offsetMs === undefined)
    unreadable(text, { what: "timestamp", form: "yyyy-MM-dd'T'HH:mm:ss.SSS[+HHmm]" });
  return days * dayMs + ms - offsetMs;
}

function dateIn(text: string): number | undefined {
  const parts = /^(\d{4}|[-+]\d{4,6})(?:-(\d\d)(?:-(\d\d))?)?$/.exec(text);
  if (parts === null) return undefined;
  const [year, month, day] = parts.slice(1).map((part) => Number(part ?? 1));
  const exists = month >= 1 && month <= 12 && day >= 1 && day <= daysInMonth(year, month);
  return exists ? daysOf(year, month, day) : undefined;
}

function timeIn(text: string): number | undefined {
  const parts = /^([01]\d|2[0-3])(?::([0-5]\d)(?::([0-5]\d)(?:\.(\d{0,9}))?)?)?$/.exec(text);
  if (parts === null) return undefined;
  const [, hour, minute = "0", second = "0", fraction = ""] = parts;
  const seconds = Number(hour) * 3600 + Number(minute) * 60 + Number(second);
  return seconds * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3));
}

/** Milliseconds ahead of UTC of "Z", "+02", "-0530", "+05:30" or "GMT+2"; undefined for any other text. */
export function offsetIn(text: string): number | undefined {
  if (/^(?:Z|UTC?|GMT)$/.test(text)) return 0;
  const parts = /^(?:UTC?|GMT)?([-+])(\d\d?)(?::?([0-5]\d)(?::?([0-5]\d))?)?$/.exec(text);
  if (parts === null || Number(parts[2]) > 18) return undefined;
  const [, sign, hours, minutes = "0", seconds = "0"] = parts;
  const ms = (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)) * 1000;
  return sign === "-" ? 0 - ms : ms;
}

function unreadable(text: string, { what, form }: { what: string; form: string }): never {
  fail("invalid_value", `Failed to parse ${what} ${quoted(text)}: the form is ${form}`);
}

export interface Zone {
  readonly id: string;
  /** Whether its offset never changes. */
  readonly isFixed: boolean;
  /** Milliseconds ahead of UTC at an instant. */
  offsetAt(ms: number): number;
  /** When its clocks show `localMs`: the earlier of two; in a gap, later by the gap. */
  instantOf(localMs: number): number;
}

/** The abbreviations that have one common meaning. As in Java they name a region, whose clocks decide. */
const regions = Object.entries({
  "America/Los_Angeles": "PST PDT PT",
  "America/Denver": "MST MDT MT",
  "America/Chicago": "CST CDT CT",
  "America/New_York": "EST EDT ET",
  "America/Anchorage": "AKST AKDT",
  "America/Halifax": "AST ADT",
  "America/Sao_Paulo": "BRT",
  "Pacific/Honolulu": "HST",
  "Pacific/Auckland": "NZST NZDT",
  "Europe/London": "BST",
  "Europe/Lisbon": "WET WEST",
  "Europe/Paris": "CET CEST",
  "Europe/Bucharest": "EET EEST",
  "Europe/Moscow": "MSK",
  "Africa/Johannesburg": "SAST",
  "Asia/Kolkata": "IST",
  "Asia/Singapore": "SGT",
  "Asia/Hong_Kong": "HKT",
  "Asia/Seoul": "KST",
  "Asia/Tokyo": "JST",
  "Australia/Sydney": "AEST AEDT",
}).flatMap(([region, names]) => names.split(" ").map((name) => [name, region] as const));
export const regionOf = new Map(regions);

const zoned = (ms: number, zone: string) =>
  Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(zone);

/** An IANA name, an offset, or an abbreviation such as PST, which stands for its region. Throws SqlError (invalid_value). */
export const zoneOf = remembering((id: string): Zone => {
  const offset = offsetIn(id);
  if (offset !== undefined)
    return { id, isFixed: true, offsetAt: () => offset, instantOf: (localMs) => localMs - offset };
  try {
    zoned(0, id);
  } catch {
    return zoneOf(regionOf.get(id) ?? fail("invalid_value", `Unknown time zone ${quoted(id)}`));
  }
  return {
    id,
    isFixed: false,
    offsetAt: (ms) => zoned(ms, id).offsetNanoseconds / 1e6,
    instantOf: (localMs) =>
      zoned(localMs, "UTC").toPlainDateTime().toZonedDateTime(id).epochMilliseconds,
  };
});

export const utc = zoneOf("UTC");
