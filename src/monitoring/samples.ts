// A sample is one number with a name and labels; a page is samples as Prometheus reads them (text format 0.0.4).
//
// Promise: each name has a HELP and a TYPE, and its samples stand together; no label's value can break out of its quotes.

import type { MetricRow } from "../../edge/contract/metric-rows.ts";
import type { Broker } from "../broker/broker.ts";
import { durationBoundsMs, type Durations } from "../durations.ts";

export type Labels = Readonly<Record<string, string | number>>;

export interface Sample {
  readonly name: string;
  readonly labels: Labels;
  readonly value: number;
}

/** Numbers by name that share their labels. */
export function samplesOf(
  values: Readonly<Record<string, number>>,
  labels: Labels = {},
): readonly Sample[] {
  return Object.entries(values).map(([name, value]) => ({ name, labels, value }));
}

/** The broker gives its names without the prefix. */
export function brokerSamples(broker: Pick<Broker, "metrics">): readonly Sample[] {
  return samplesOf(broker.metrics()).map((one) => ({ ...one, name: `rivulet_${one.name}` }));
}

/** Buckets, sum and count, in seconds. */
export function histogramOf(name: string, took: Durations, labels: Labels = {}): readonly Sample[] {
  const bounds = [...durationBoundsMs.map((ms) => ms / 1_000), "+Inf"];
  let count = 0;
  const buckets = bounds.map((le, i) => {
    count += took.counts[i];
    return { name: `${name}_bucket`, labels: { ...labels, le }, value: count };
  });
  const sums = { [`${name}_sum`]: took.sumMs / 1_000, [`${name}_count`]: count };
  return [...buckets, ...samplesOf(sums, labels)];
}

/** A name without a row is still told; the tests fail on it. */
export function pageOf(
  samples: Iterable<Sample>,
  rows: Readonly<Record<string, MetricRow>>,
): string {
  const families = Map.groupBy(samples, (sample) => familyOf(sample, rows));
  return [...linesOf([...families.values()].flat(), rows)].join("");
}

/** As pageOf(), line by line, of samples whose families stand together. */
export function* linesOf(
  samples: Iterable<Sample>,
  rows: Readonly<Record<string, MetricRow>>,
): Generator<string> {
  let before = "";
  for (const sample of samples) {
    const name = familyOf(sample, rows);
    const { help, type } = rows[name] ?? { help: "Not described yet", type: "untyped" };
    if (name !== before) yield `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    before = name;
    yield lineOf(sample);
  }
}

function familyOf({ name }: Sample, rows: Readonly<Record<string, MetricRow>>): string {
  return name in rows ? name : name.replace(/_(?:bucket|sum|count)$/, "");
}

/** What pageOf() has printed. */
export function readPage(page: string): readonly Sample[] {
  // Not by the flag m: for it \r and U+2028 end a line too, and a group's name may have them.
  const lines = page.split("\n").map((line) => /^(\w+)(?:\{(.*)\})? (\S+)$/s.exec(line));
  return lines
    .filter((line) => line !== null)
    .map(([, name, inside = "", value]) => {
      const pairs = [...inside.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)];
      const labels = Object.fromEntries(pairs.map(([, label, text]) => [label, unescaped(text)]));
      return { name, labels, value: Number(value) };
    });
}

function lineOf({ name, labels, value }: Sample): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`);
  return pairs.length === 0 ? `${name} ${value}\n` : `${name}{${pairs.join(",")}} ${value}\n`;
}

function escaped(value: string | number): string {
  if (typeof value === "number") return String(value);
  return value.replaceAll(/[\\"\n]/g, (found) => (found === "\n" ? "\\n" : `\\${found}`));
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(.)/g, (_, found: string) => (found === "n" ? "\n" : found));
}
