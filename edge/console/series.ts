// Arithmetic on the node's counts: one number a step, oldest first, the last one now.

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
/** 0 of none. */
export const max = (values: readonly number[]): number =>
  values.reduce((a, b) => Math.max(a, b), 0);
/** 0 of none. */
export const mean = (values: readonly number[]): number => sum(values) / Math.max(1, values.length);

/** rateNow() as it was at each step. */
export function rates(counts: readonly number[], stepMs: number): number[] {
  return counts.map((_, i) => rateNow(counts.slice(Math.max(0, i - 9), i + 1), stepMs));
}

/** Per second now: over the last ten seconds, or the last step where that is longer. */
export function rateNow(counts: readonly number[], stepMs: number): number {
  return mean(counts.slice(-Math.ceil(10_000 / stepMs))) / (stepMs / 1_000);
}

/** Step by step; a shorter series began later. */
export function added(series: readonly (readonly number[])[]): number[] {
  const length = max(series.map((values) => values.length));
  return Array.from({ length }, (_, i) => sum(series.map((values) => values.at(i - length) ?? 0)));
}

/** At most `length` means of neighbouring values. */
export function thinned(values: readonly number[], length: number): number[] {
  const size = Math.ceil(values.length / length) || 1;
  const parts = { length: Math.ceil(values.length / size) };
  return Array.from(parts, (_, i) => mean(values.slice(i * size, (i + 1) * size)));
}
