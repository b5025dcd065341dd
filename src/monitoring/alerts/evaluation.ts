// The rules over the samples of all nodes, round after round: which conditions hold, and since when.
//
// Promise: pure; time is given. Memory: of each series the points that some rule looks back on. Unlike Prometheus it tells
// "does not hold" from "cannot be told", so that nobody hears "resolved" because the node that knew is gone.
// Left to others: whether that makes an alert begin or end (alert-book.ts).

import type { Labels, Sample } from "../samples.ts";
import { summaryOf, type Condition, type Rule } from "./rules.ts";
import type { Point, PointsOf } from "./terms.ts";

/** What a rule says of one of its subjects in one round. */
export interface Finding {
  readonly rule: Rule;
  /** The rule's name and the value of its label. */
  readonly key: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly summary: string;
  /** "unknown": too few points, a graver cause, or the condition holds and `also` does not. */
  readonly verdict: Verdict;
  /** The value in the summary is beyond the threshold, whatever `also` says. */
  readonly isBeyond: boolean;
  /** For how long the verdict has been the same; 0 while it is unknown. */
  readonly seconds: number;
}

type Verdict = "holds" | "clear" | "unknown";

interface Judged {
  readonly labels: Labels;
  readonly value: number;
  readonly verdict: Verdict;
}

/** Rounds without a verdict do not begin the wait anew: in a cluster that struggles, a rule would never fire. */
const gapSecondsMax = 45;

/** All that the rules read, with how many seconds back. */
export function metricsOf(rules: readonly Rule[]): ReadonlyMap<string, number> {
  const seconds = new Map<string, number>();
  for (const { term, also, unless = [] } of rules) {
    const asked = [term, also?.term ?? [], { metrics: unless, seconds: 0 }].flat();
    for (const one of asked)
      for (const metric of one.metrics)
        seconds.set(metric, Math.max(seconds.get(metric) ?? 0, one.seconds));
  }
  return seconds;
}

export class Evaluation {
  readonly #rules: readonly Rule[];
  /** By metric: how far back some rule looks. */
  readonly #keptSeconds: ReadonlyMap<string, number>;
  readonly #series = new Map<string, { readonly name: string; readonly points: Point[] }>();
  /** By key: the last verdict that was known, since when it was the same, and when it was last given. */
  readonly #streaks = new Map<string, { verdict: Verdict; since: number; at: number }>();

  constructor(rules: readonly Rule[]) {
    this.#rules = rules;
    this.#keptSeconds = metricsOf(rules);
  }

  /** `samples`: each with the label `instance`. `at`: monotonic seconds. */
  step(samples: readonly Sample[], at: number): readonly Finding[] {
    this.#note(samples, at);
    const byName = Map.groupBy(samples, ({ name }) => name);
    const found = this.#rules.flatMap((rule) => {
      const all = (byName.get(rule.term.metrics[0]) ?? []).map((one) => this.#judge(rule, one));
      const subjects = Map.groupBy(all, ({ labels }) => String(labels[rule.by ?? ""] ?? ""));
      return [...subjects].map(([subject, judged]) => findingOf(rule, subject, judged));
    });
    for (const [key, streak] of this.#streaks)
      if (at - streak.at > gapSecondsMax) this.#streaks.delete(key);
    return found.map((finding) => {
      const { key, verdict } = finding;
      if (verdict === "unknown") return { ...finding, seconds: 0 };
      const last = this.#streaks.get(key);
      const since = last?.verdict === verdict ? last.since : at;
      this.#streaks.set(key, { verdict, since, at });
      return { ...finding, seconds: at - since };
    });
  }

  /** A series outlasts rounds without a sample: else what a node counts as it starts again would be no increase. */
  #note(samples: readonly Sample[], at: number): void {
    for (const { name, labels, value } of samples) {
      const key = seriesKey(name, labels);
      if (!this.#series.has(key)) this.#series.set(key, { name, points: [] });
      this.#series.get(key)!.points.push({ at, value });
    }
    for (const [key, { name, points }] of this.#series) {
      const from = at - (this.#keptSeconds.get(name) ?? 0);
      while (points.length > 0 && points[0].at < from) points.shift();
      if (points.length === 0) this.#series.delete(key);
    }
  }

  #judge(rule: Rule, { labels }: Sample): Judged {
    const pointsWith = (own: Labels): PointsOf => {
      return (metric) => this.#series.get(seriesKey(metric, own))?.points ?? [];
    };
    const ofNode = pointsWith({ instance: labels["instance"] });
    const isSilenced = rule.unless?.some((metric) => (ofNode(metric).at(-1)?.value ?? 0) > 0);
    const value = rule.term.valueOf(pointsWith(labels));
    if (value === null || isSilenced === true) return { labels, value: 0, verdict: "unknown" };
    if (!meets(rule, value)) return { labels, value, verdict: "clear" };
    const { also } = rule;
    const holds = also === undefined || meets(also, also.term.valueOf(pointsWith(labels)));
    return { labels, value, verdict: holds ? "holds" : "unknown" };
  }
}

const seriesKey = (name: string, labels: Labels): string => name + JSON.stringify(labels);

function meets({ is, threshold }: Condition, value: number | null): boolean {
  return value !== null && (is === ">" ? value > threshold : value < threshold);
}

function findingOf(rule: Rule, subject: string, all: readonly Judged[]): Omit<Finding, "seconds"> {
  const order = rule.atEveryNode ? ["clear", "holds"] : ["holds", "clear"];
  const deciding = order.map((verdict) => all.filter((one) => one.verdict === verdict));
  const judged = deciding.find(({ length }) => length > 0) ?? all;
  const worst = (rule.is === ">" ? Math.max : Math.min)(...judged.map(({ value }) => value));
  return {
    rule,
    key: `${rule.name} ${subject}`,
    labels: rule.by === undefined ? {} : { [rule.by]: subject },
    summary: summaryOf(rule, (name) => (name === "value" ? worst.toFixed(0) : subject)),
    verdict: judged[0].verdict,
    isBeyond: meets(rule, worst),
  };
}
