// Which alerts have begun and ended, and have been told: every node keeps this book, and copies what is newer from the others.
//
//   holds for `for`  ->  firing  ->  clear for clearSeconds  ->  resolved  ->  forgotten after a day
//
// Why not in the log, like all other state: the gravest alert is that the log cannot be written.
// Promise: pure; merging in any order gives the same book. Left to others: who tells, and how (alert-watch.ts).

import type { Finding } from "./evaluation.ts";
import type { Rule } from "./rules.ts";

export interface Alert {
  readonly key: string;
  readonly name: string;
  readonly severity: Rule["severity"];
  readonly labels: Readonly<Record<string, string>>;
  readonly summary: string;
  /** ms since the epoch: since when its condition holds, ... */
  readonly startsAt: number;
  /** ... and since when it does no more; null: it fires. */
  readonly endsAt: number | null;
  /** When this was written down: the later entry counts. */
  readonly notedAt: number;
}

/** One round's findings. */
export interface Round {
  readonly findings: readonly Finding[];
  /** Every node has answered: what has no finding is gone, and not merely unheard of, ... */
  readonly isWhole: boolean;
  /** ... but for the groups of which this says so. */
  readonly isUnheard?: (group: string) => boolean;
  /** ms since the epoch. */
  readonly now: number;
}

/** A node that comes up and dies again is one alert. */
const clearSeconds = 15;
/** From when it was noted: the others must copy an end however late it is told. A node that was cut off for longer may
 *  bring an alert back that has ended; it then ends once more. */
const endedKeptMs = 86_400_000;

export class AlertBook {
  readonly #alerts = new Map<string, Alert>();
  /** By key: since when an alert that fires has had no finding, ms since the epoch. */
  #missingSince = new Map<string, number>();

  get entries(): readonly Alert[] {
    return [...this.#alerts.values()];
  }

  get firing(): readonly Alert[] {
    return this.entries.filter(({ endsAt }) => endsAt === null);
  }

  note(alerts: readonly Alert[], now: number): void {
    for (const alert of alerts)
      if (alert.notedAt > (this.#alerts.get(alert.key)?.notedAt ?? -Infinity))
        this.#alerts.set(alert.key, alert);
    for (const { key, endsAt, notedAt } of this.entries)
      if (endsAt !== null && now - notedAt > endedKeptMs) this.#alerts.delete(key);
  }

  /** What begins or ends in this round, and again in the next ones until it is noted. */
  news(round: Round): readonly Alert[] {
    const { findings, now } = round;
    const begun = findings.filter(
      ({ key, rule, verdict, seconds }) =>
        verdict === "holds" && seconds >= rule.forSeconds && this.#alerts.get(key)?.endsAt !== null,
    );
    const news = [...begun.map((finding) => alertOf(finding, now)), ...this.#ended(round)];
    // Whoever noted the entry before may have a clock that is ahead.
    return news.map((alert) => {
      const before = this.#alerts.get(alert.key)?.notedAt ?? 0;
      return { ...alert, notedAt: Math.max(now, before + 1) };
    });
  }

  #ended({ findings, isWhole, isUnheard, now }: Round): readonly Alert[] {
    const byKey = new Map(findings.map((finding) => [finding.key, finding]));
    const isGone = ({ key, labels }: Alert): boolean =>
      !byKey.has(key) && !("group" in labels && isUnheard?.(labels["group"]) === true);
    const missing = isWhole ? this.firing.filter(isGone) : [];
    const before = this.#missingSince;
    this.#missingSince = new Map(missing.map(({ key }) => [key, before.get(key) ?? now]));
    return this.firing.flatMap((alert) => {
      const finding = byKey.get(alert.key);
      const missingMs = now - (this.#missingSince.get(alert.key) ?? now);
      const clearMs = finding?.verdict === "clear" ? finding.seconds * 1_000 : missingMs;
      if (clearMs < clearSeconds * 1_000) return [];
      // What the other side of a split saw may never have held here, and Alertmanager refuses an end before the start.
      const clearAt = Math.round(now - clearMs);
      const endsAt = clearAt >= alert.startsAt ? clearAt : Math.max(now, alert.startsAt);
      return [{ ...alert, endsAt }];
    });
  }
}

/** As it would be told now. */
export function alertOf({ key, rule, labels, summary, seconds }: Finding, now: number): Alert {
  const { name, severity } = rule;
  const startsAt = Math.round(now - seconds * 1_000);
  return { key, name, severity, labels, summary, startsAt, endsAt: null, notedAt: now };
}
