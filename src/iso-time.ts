// Times that begin with an ISO 8601 date.

/** ms since the Unix epoch; null for any other text, and for the 31st of February, which Date.parse takes for a day in March. */
export function parseIsoTime(text: string): number | null {
  const day = text.slice(0, 10);
  const ms = Date.parse(text);
  if (!/^\d{4}-\d\d-\d\d$/.test(day) || Number.isNaN(ms)) return null;
  return new Date(day).getUTCDate() === Number(day.slice(8)) ? ms : null;
}
