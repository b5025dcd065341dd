// Numbers and times as text. Times are in the reader's time zone.

import type { Topic } from "./shapes.ts";

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** "88,247" */
export const exact = (n: number): string => whole.format(n);
/** "88,247", "261K", "6bn": a B would read as bytes. */
export const count = (n: number): string =>
  n < 100_000 ? exact(n) : compact.format(n).replace("B", "bn");
/** "0", "4.8", "72" */
export const rate = (n: number): string => (n > 0 && n < 9.95 ? n.toFixed(1) : count(n));
export const percent = (share: number): string => `${Math.round(share * 100)}%`;
export const plural = (n: number, noun: string): string => (n === 1 ? noun : `${noun}s`);
/** "1 record", "1,200 records" */
export const counted = (n: number, noun: string): string => `${exact(n)} ${plural(n, noun)}`;

/** Stands before a topic's number of records, which is a difference of offsets: compaction leaves fewer. */
export const keptQualifier = ({ configs }: Topic): string =>
  configs["cleanup.policy"]?.includes("compact") ? "up to " : "";

export function bytes(n: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  let unit = 0;
  for (; n >= 999.5 && unit < units.length - 1; unit++) n /= 1_000;
  return `${n < 9.95 && unit > 0 ? n.toFixed(1) : Math.round(n)} ${units[unit]}`;
}

/** "2026-12-17 14:03:07.482"; "" for a record without a timestamp, or with one that is no date. */
export function dateTime(at: number): string {
  if (!(at >= 0 && at < 250e12)) return "";
  const local = new Date(at - new Date(at).getTimezoneOffset() * 60_000);
  return local.toISOString().slice(0, 23).replace("T", " ");
}

/** A time as exact as tells it from others within `rangeMs`: "14:03:07", "14:03", "Dec 17 14:03", "2026-12-17". */
export function timeWithin(at: number, rangeMs: number): string {
  const text = dateTime(at);
  if (rangeMs <= 86_400_000) return text.slice(11, rangeMs < 1_200_000 ? 19 : 16);
  if (rangeMs > 180 * 86_400_000) return text.slice(0, 10);
  return `${new Date(at).toDateString().slice(4, 10)} ${text.slice(11, 16)}`;
}

const units = [
  ["d", 86_400],
  ["h", 3_600],
  ["min", 60],
  ["s", 1],
] as const;

/** "1 min 38 s": the two largest units. */
export function duration(ms: number): string {
  let seconds = Math.round(ms / 1_000);
  if (ms < 1_000) return ms <= 0 ? "0 s" : `${Math.round(ms)} ms`;
  const first = units.findIndex(([, size]) => seconds >= size);
  const parts: string[] = [];
  for (const [unit, size] of units.slice(first, first + 2)) {
    if (seconds >= size) parts.push(`${exact(Math.floor(seconds / size))} ${unit}`);
    seconds %= size;
  }
  return parts.join(" ");
}

/** What the value of a topic's config means, where its name tells the unit: "7 d", "1.0 MB", "no limit"; else "". */
export function configMeaning(name: string, value: string): string {
  if (value === "-2" && name.startsWith("local.")) return `as ${name.slice("local.".length)}`;
  const format = name.endsWith(".ms") ? duration : name.endsWith(".bytes") ? bytes : null;
  if (format === null || !/^(?:-1|\d+)$/.test(value)) return "";
  return value === "-1" || value.length > 18 ? "no limit" : format(Number(value));
}
