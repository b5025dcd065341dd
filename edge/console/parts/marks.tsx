// Small marks that are drawn and not written: icons, sparklines, the partition strip, the partition's dot.

import { max, mean, sum, thinned } from "../series.ts";

const icons = {
  topics: "M2 4h12M2 8h12M2 12h8",
  groups:
    "M5.5 7.5a2 2 0 1 0 0-4 2 2 0 0 0 0 4ZM1.8 13c.3-2.3 1.7-3.5 3.7-3.5S8.9 10.7 9.2 13M10.8 3.7a2 2 0 0 1 0 3.8M11.4 9.7c1.6.4 2.5 1.5 2.8 3.3",
  schemas: "M3.5 2h6l3 3v9h-9ZM6 8h4M6 11h4",
  sql: "M3 4l4 4-4 4M8.5 12H13",
  push: "M14 2 2 7l4.5 2.5L9 14ZM14 2 6.5 9.5",
  connectors: "M6 2v3M10 2v3M4 5h8v2.5a4 4 0 0 1-8 0ZM8 11.5V14",
  cluster: "M6 2h4v4H6ZM1.5 10h4v4h-4ZM10.5 10h4v4h-4ZM8 6v2M3.5 10V8h9v2",
  access: "M3.5 7h9v6.5h-9ZM5.5 7V5a2.5 2.5 0 0 1 5 0v2M8 9.5V11",
  clock: "M8 14A6 6 0 1 0 8 2a6 6 0 0 0 0 12ZM8 5v3l2 1.5",
  down: "M8 2.5v8M4.5 7 8 10.5 11.5 7M3 13.5h10",
  api: "M5.5 2.5c-2 0-2 1-2 2.5S3.5 8 2 8c1.5 0 1.5 1.5 1.5 3s0 2.5 2 2.5M10.5 2.5c2 0 2 1 2 2.5s0 3 1.5 3c-1.5 0-1.5 1.5-1.5 3s0 2.5-2 2.5",
  search: "M7 11.5a4.5 4.5 0 1 0 0-9 4.5 4.5 0 0 0 0 9ZM10.5 10.5 14 14",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  play: "M5 3.2v9.6L12.5 8Z",
  close: "M4 4l8 8M12 4l-8 8",
  link: "M6.8 9.2a2.6 2.6 0 0 0 3.7 0l2.2-2.2a2.6 2.6 0 0 0-3.7-3.7l-.8.8M9.2 6.8a2.6 2.6 0 0 0-3.7 0L3.3 9a2.6 2.6 0 0 0 3.7 3.7l.8-.8",
  up: "M8 13V3.5M4 7.5l4-4 4 4",
  plus: "M8 3v10M3 8h10",
  copy: "M5.5 5.5v-3h8v8h-3M2.5 5.5h8v8h-8Z",
  moon: "M13 9.5A5.5 5.5 0 0 1 6.5 3a5.5 5.5 0 1 0 6.5 6.5Z",
} as const;

export type IconName = keyof typeof icons;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={icons[name]} />
    </svg>
  );
}

/** The product's mark: three streams that become one. */
export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
      <path d="M3 5c6 0 6 7 18 7" />
      <path d="M3 12h18" />
      <path d="M3 19c6 0 6-7 18-7" />
    </svg>
  );
}

/** A line over time, scaled to its own highest point. What it says stands beside it as a number. */
export function Sparkline({ values }: { readonly values: readonly number[] }) {
  const shown = values.length < 2 ? [0, 0] : thinned(values, 48);
  const top = max(shown);
  const points = shown
    .map((value, i) => `${(i * 96) / (shown.length - 1)},${20.5 - (value / (top || 1)) * 19}`)
    .join(" ");
  return (
    <svg
      class={top === 0 ? "spark flat" : "spark"}
      viewBox="0 0 96 22"
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {top > 0 && <polygon class="fill" points={`0,22 ${points} 96,22`} />}
      <polyline points={points} />
    </svg>
  );
}

/** One bar a partition, as tall as its share of the records: a hot partition stands out. Nothing for more than 32. */
export function PartitionStrip({ records }: { readonly records: readonly number[] }) {
  if (records.length === 0 || records.length > 32) return null;
  const top = max(records);
  const step = records.length > 16 ? 3 : 6;
  // A few records are uneven by chance.
  const isUneven = sum(records) > 20 * records.length && top > 1.8 * mean(records);
  const hot = isUneven ? records.indexOf(top) : -1;
  return (
    <svg class="strip" width={records.length * step} height="18" role="img">
      <title>{hot < 0 ? "Records by partition" : `Partition ${hot} gets the most records`}</title>
      {records.map((own, i) => {
        const height = 2 + (own / (top || 1)) * 16;
        const box = { x: i * step, y: 18 - height, width: step - 1, height };
        return <rect key={i} class={i === hot ? "hot" : ""} rx="1" {...box} />;
      })}
    </svg>
  );
}

export function PartitionDot({ partition }: { readonly partition: number }) {
  return <span class={`dot hue-${partition % 8}`}>{partition}</span>;
}
