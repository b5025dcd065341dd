// A plot over time, as SVG in the style sheet's colours, with a text for those who do not see it.
//
// Several series are stacked. Why no library: uPlot weighs a fifth of what the whole console may.

import { useState } from "preact/hooks";
import { dateTime } from "../format.ts";
import { added, max } from "../series.ts";

export interface Series {
  readonly name: string;
  /** A class of the style sheet that sets --own: "hue-0". */
  readonly hue: string;
  /** The last belongs to the last of the plot's times; there may be fewer than those. */
  readonly values: readonly number[];
}

interface PlotProps {
  readonly label: string;
  /** ms since the epoch, rising. */
  readonly times: readonly number[];
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  /** Distances between ticks of the value axis to choose from, rising. */
  readonly steps?: readonly number[];
  /** Ticks on an axis, at most. */
  readonly ticks?: number;
  /** Name of the series that stands out. */
  readonly highlighted?: string | null;
}

const decimalSteps = Array.from(
  { length: 33 },
  (_, i) => [1, 2, 5][i % 3] * 10 ** Math.floor(i / 3),
);

export const durationSteps = [
  ...[1, 2, 5, 10, 15, 30].flatMap((n) => [n * 1_000, n * 60_000]),
  ...[1, 2, 6, 12].map((hours) => hours * 3_600_000),
  ...decimalSteps.map((days) => days * 86_400_000),
].sort((a, b) => a - b);

export function Plot(props: PlotProps) {
  const { label, times, series, format, steps = decimalSteps, ticks = 5.5 } = props;
  const [pointer, point] = useState<number | null>(null);
  if (times.length < 2) return <p class="plot waiting">The plot begins with the next samples.</p>;
  const [from, to] = [times[0], times.at(-1)!];
  const zeros = times.map(() => 0);
  const layers = series.map((_, i) =>
    added([zeros, ...series.slice(0, i + 1).map((one) => one.values)]),
  );
  const top = Math.max(max(layers.at(-1) ?? []), steps[0]) * 1.12;
  const x = (time: number): number => ((time - from) / (to - from)) * 100;
  const y = (value: number): number => 100 - (value / top) * 100;
  const pointOf = (value: number, k: number): string =>
    `${x(times[k]).toFixed(2)},${y(value).toFixed(2)}`;
  const words = series.map(
    ({ name, values }) =>
      `${name} ${format(values.at(-1) ?? 0)} now, at most ${format(max(values))}`,
  );
  const timeTicks = ticksOf({ from, to }, durationSteps, ticks);
  const digits = timeTicks.every((time) => time % 60_000 === 0) ? 16 : 19;
  const pointed = pointer === null ? -1 : times.findIndex((time) => x(time) >= pointer * 100);
  return (
    <div
      class={series.length > 1 ? "plot stacked" : "plot"}
      role="img"
      aria-label={`${label}: ${words.join("; ")}`}
      onPointerMove={(event) => point(shareOfWidth(event))}
      onPointerLeave={() => point(null)}
    >
      {ticksOf({ from: 0, to: top }, steps, ticks).map((value) => (
        <span key={value} class="y" style={{ top: `${y(value)}%` }}>
          <span>{format(value)}</span>
        </span>
      ))}
      {timeTicks.map((time) => (
        <span key={time} class="x" style={{ left: `${x(time)}%` }}>
          {dateTime(time).slice(11, digits)}
        </span>
      ))}
      <Layers {...props} lines={layers.map((values) => values.map(pointOf).join(" "))} />
      {pointed >= 0 && <Tooltip {...props} index={pointed} left={x(times[pointed])} />}
    </div>
  );
}

/** From the top layer down: each covers the lower part of the one above it. */
function Layers({ series, highlighted, lines }: PlotProps & { readonly lines: readonly string[] }) {
  const layers = series.map(({ name, hue }, i) => (
    <g key={name} class={(highlighted ?? name) === name ? hue : `${hue} dimmed`}>
      <polygon points={`0,100 ${lines[i]} 100,100`} />
      <polyline points={lines[i]} />
    </g>
  ));
  return (
    <svg viewBox="0 0 100 100" preserveAspectRatio="none">
      {layers.reverse()}
    </svg>
  );
}

function Tooltip(props: PlotProps & { readonly index: number; readonly left: number }) {
  const { times, series, format, index, left } = props;
  return (
    <div class="cursor" style={{ left: `${left}%` }}>
      <div class={left > 50 ? "tip left" : "tip"}>
        <b>{dateTime(times[index]).slice(11, 19)}</b>
        {series.toReversed().map(({ name, hue, values }) => (
          <span key={name} class={hue}>
            {name} <em>{format(values.at(index - times.length) ?? 0)}</em>
          </span>
        ))}
      </div>
    </div>
  );
}

/** Multiples of the smallest step that gives at most `most`; none so near an end that its label would be cut. */
function ticksOf(
  { from, to }: { from: number; to: number },
  steps: readonly number[],
  most: number,
): number[] {
  const step = steps.find((one) => (to - from) / one <= most) ?? Infinity;
  const margin = (to - from) * 0.04;
  const ticks: number[] = [];
  for (let at = Math.ceil((from + margin) / step) * step; at < to - margin; at += step)
    ticks.push(at);
  return ticks;
}

/** Where the pointer is on the element that listens: 0 at its left, 1 at its right. */
export function shareOfWidth(event: MouseEvent): number {
  const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
  return Math.min(1, Math.max(0, (event.clientX - left) / width));
}

/** Times of the last `length` steps. */
export function stepTimes(
  { at, stepMs }: { at: number; stepMs: number },
  length: number,
): number[] {
  return Array.from({ length }, (_, i) => at - (length - 1 - i) * stepMs);
}
