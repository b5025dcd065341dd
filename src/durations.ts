// How long things took, counted in buckets: what a Prometheus histogram is made from.
//
// Promise: add() allocates nothing. Left to others: names and text (src/monitoring).

/** Upper bounds, inclusive, ms. */
export const durationBoundsMs = [1, 2.5, 5, 10, 20, 50, 100, 250, 500, 1_000, 2_500, 10_000];

export class Durations {
  /** One for each bound, and one for what took longer; not cumulative. */
  readonly counts = new Float64Array(durationBoundsMs.length + 1);
  sumMs = 0;

  add(ms: number): void {
    let bucket = 0;
    while (bucket < durationBoundsMs.length && ms > durationBoundsMs[bucket]) bucket += 1;
    this.counts[bucket] += 1;
    this.sumMs += ms;
  }
}
