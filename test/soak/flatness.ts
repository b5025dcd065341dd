// Whether a series of samples is flat: its first third is warm-up, and its last third is held against the middle one.
//
// Medians, so that a collection, a file that is sealed or a neighbour's burst decides nothing.

import { quantile } from "../bench/report.ts";

/** By how much each figure may grow: a part of itself, or the amount, whichever is more. */
export const growthMax = {
  "RSS MB": { part: 0.1, amount: 10 },
  // The journal frees whole files.
  "disk MB": { part: 0.1, amount: 64 },
  "open files": { part: 0.1, amount: 10 },
  "write p50 ms": { part: 0.5, amount: 1 },
  "write p99 ms": { part: 1, amount: 10 },
  "delivery p99 ms": { part: 1, amount: 10 },
} as const;

export type Figure = keyof typeof growthMax;

/** `series`: three samples or more, evenly spaced. */
export function flatness(figure: Figure, series: readonly number[]) {
  const third = Math.floor(series.length / 3);
  const middle = quantile(series.slice(-2 * third, -third), 0.5);
  const last = quantile(series.slice(-third), 0.5);
  const { part, amount } = growthMax[figure];
  return { middle, last, isFlat: last - middle <= Math.max(part * middle, amount) };
}
