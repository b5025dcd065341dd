// Values as people read them: bytes, times, tables, text.

import { plural } from "../plural.ts";

const units = ["B", "kB", "MB", "GB", "TB"] as const;

/** "512 B", "1.5 GB"; a thousand makes the next unit, as disks are sold. */
export function byteText(bytes: number): string {
  let [amount, unit] = [bytes, 0];
  while (amount >= 999.5 && unit < units.length - 1) [amount, unit] = [amount / 1_000, unit + 1];
  const digits = unit === 0 || amount >= 99.95 ? 0 : 1;
  return `${amount.toFixed(digits)} ${units[unit]}`;
}

/** "0.35 s", "12 s", "3 min 5 s", "2 h 5 min" */
export function timeText(ms: number): string {
  const seconds = ms / 1_000;
  if (seconds < 10) return `${seconds.toFixed(2)} s`;
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 120) return `${minutes} min ${Math.floor(seconds) % 60} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** "none", "not known", "12 records, the first for 3.10 s" */
export function waitingText(of: { readonly lag: number; readonly lagMs: number | null }): string {
  if (of.lag === 0) return of.lagMs === null ? "not known" : "none";
  const first = of.lagMs === null ? "" : `, the first for ${timeText(of.lagMs)}`;
  return plural(of.lag, "record") + first;
}

/** Columns as wide as their widest cell, two blanks between them. */
export function tableLines(rows: readonly (readonly string[])[]): readonly string[] {
  const widths: number[] = [];
  for (const row of rows)
    for (const [at, cell] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, cell.length);
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at]))
      .join("  ")
      .trimEnd(),
  );
}

/** For a terminal: control and direction characters as JSON escapes, so that a stranger's text cannot send it commands. */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** The same for a table's cell, where a tab or a line feed would forge a column or a row. */
export function escapeCell(text: string): string {
  return escapeControls(text).replaceAll("\t", "\\u0009").replaceAll("\n", "\\u000a");
}
