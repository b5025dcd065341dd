// Times that begin with an ISO 8601 date.

/** ms since the Unix epoch; null for any other text, and for the 31st of February, which Date.parse takes for a day in March. */
export function parseIsoTime(text: string): number | null {
  const day = text.slice(0, 10);
  const ms = Date.parse(text);
  if (!/^\d{4}-\d\d-\d\d$/.test(day) || Number.isNaN(ms)) return null;
  return new Date(day).getUTCDate() === Number(day.slice(8)) ? ms : null;
}

/** As parseIsoTime, for what a person types; a day alone begins in UTC. A time of day without a zone is null: Date.parse takes this
 *  machine's, while Kafka's tools and SQL's PRINT mean UTC. */
export function parseZonedTime(text: string): number | null {
  return /^.{10}(.+(Z|[+-]\d\d:?\d\d))?$/i.test(text) ? parseIsoTime(text) : null;
}

/** Days since 1970; the month counts from 1. undefined: the calendar has no such day. */
export function calendarDay(year: number, month: number, day: number): number | undefined {
  const date = new Date(0);
  const ms = date.setUTCFullYear(year, month - 1, day);
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day
    ? ms / 86_400_000
    : undefined;
}
