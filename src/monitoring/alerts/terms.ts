// What a rule can ask of a metric, each in two forms side by side: as PromQL, and as the node reckons it.
//
// Left to others: comparing, and for how long (rules.ts, evaluation.ts).

export interface Point {
  /** Monotonic seconds. */
  readonly at: number;
  readonly value: number;
}

/** The points of a metric with the labels in question, oldest first; the last one is of now. */
export type PointsOf = (metric: string) => readonly Point[];

export interface Term {
  readonly promql: string;
  /** The first one says which series there are. */
  readonly metrics: readonly string[];
  /** How far back it looks. */
  readonly seconds: number;
  /** null: there is too little to tell. */
  valueOf(pointsOf: PointsOf): number | null;
}

export function now(metric: string): Term {
  const valueOf = (pointsOf: PointsOf) => pointsOf(metric).at(-1)?.value ?? null;
  return { promql: metric, metrics: [metric], seconds: 0, valueOf };
}

/** The first metric, and the second where that has no series. */
export function either(...metrics: readonly [string, string]): Term {
  const [first, second] = metrics.map(now);
  const valueOf = (pointsOf: PointsOf) => first.valueOf(pointsOf) ?? second.valueOf(pointsOf);
  return { promql: `(${metrics.join(" or ")})`, metrics, seconds: 0, valueOf };
}

/** By how much a gauge has risen. */
export function delta(metric: string, seconds: number): Term {
  const promql = `delta(${metric}[${timeOf(seconds)}])`;
  return overWindow({ promql, metric, seconds }, (all) => all.at(-1)!.value - all[0].value);
}

/** By how much a counter has grown, through restarts. */
export function increase(metric: string, seconds: number): Term {
  const promql = `increase(${metric}[${timeOf(seconds)}])`;
  return overWindow({ promql, metric, seconds }, (points) =>
    points.slice(1).reduce((sum, { value }, i) => {
      const before = points[i].value;
      return sum + (value < before ? value : value - before);
    }, 0),
  );
}

/** Of what two counters have grown, the first one's part, in percent. */
export function percent([part, rest]: readonly [string, string], seconds: number): Term {
  const [some, others] = [increase(part, seconds), increase(rest, seconds)];
  return {
    promql: `100 * ${some.promql} / (${some.promql} + ${others.promql})`,
    metrics: [part, rest],
    seconds,
    valueOf(pointsOf) {
      const [a, b] = [some.valueOf(pointsOf), others.valueOf(pointsOf)];
      if (a === null || b === null) return null;
      return a === 0 ? 0 : (100 * a) / (a + b);
    },
  };
}

/** Where a gauge will be `ahead` seconds from now, by the line of least squares. */
export function predicted(metric: string, span: { seconds: number; ahead: number }): Term {
  const { seconds, ahead } = span;
  const promql = `predict_linear(${metric}[${timeOf(seconds)}], ${ahead})`;
  return overWindow({ promql, metric, seconds }, (points) => {
    const mean = (of: (point: Point) => number): number =>
      points.reduce((sum, point) => sum + of(point), 0) / points.length;
    const [x, y] = [mean(({ at }) => at), mean(({ value }) => value)];
    const slope = mean(({ at, value }) => (at - x) * (value - y)) / mean(({ at }) => (at - x) ** 2);
    return y + slope * (points.at(-1)!.at + ahead - x);
  });
}

/** "30s", "5m", "2h" */
export function timeOf(seconds: number): string {
  if (seconds === 0 || seconds % 60 !== 0) return `${seconds}s`;
  return seconds % 3_600 === 0 ? `${seconds / 3_600}h` : `${seconds / 60}m`;
}

/** As in Prometheus, two points are enough. */
function overWindow(
  { promql, metric, seconds }: { promql: string; metric: string; seconds: number },
  reckon: (points: readonly Point[]) => number,
): Term {
  const valueOf = (pointsOf: PointsOf): number | null => {
    const all = pointsOf(metric);
    const within = all.filter(({ at }) => at >= all.at(-1)!.at - seconds);
    return within.length < 2 ? null : reckon(within);
  };
  return { promql, metrics: [metric], seconds, valueOf };
}
