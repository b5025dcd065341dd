// A topic over time: how many records lie where, and where each group that is behind stands. A click reads from there.

import { useState } from "preact/hooks";
import { behindMs } from "../diagnosis.ts";
import { counted, dateTime, timeWithin } from "../format.ts";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import { max } from "../series.ts";
import type { GroupRow, Histogram } from "../shapes.ts";
import { shareOfWidth } from "./plot.tsx";

interface TimelineProps {
  readonly topic: string;
  /** Furthest behind first. */
  readonly groups: readonly GroupRow[];
  /** Where the list begins, ms since the epoch; null: it is live. */
  readonly at: number | null;
  readonly seek: (at: number | null) => void;
}

const noRecords = "The time line begins with the first record.";

export function Timeline({ topic, groups, at, seek }: TimelineProps) {
  const path = v1(["topics", topic, "histogram"]);
  const { value, problem } = useAnswer<Histogram>(path, 5_000);
  const [pointer, point] = useState<number | null>(null);
  if (value === null || max(value.counts) === 0)
    return (
      <p class="timeline waiting">{value === null ? problem && "No time line now." : noRecords}</p>
    );
  const { from, to, counts } = value;
  const range = Math.max(1, to - from);
  const timeAt = (share: number): number => Math.round(from + share * range);
  const seekTo = (share: number): void => seek(share > 0.995 ? null : timeAt(Math.max(0, share)));
  const position = Math.min(1, Math.max(0, ((at ?? to) - from) / range));
  const pointed =
    pointer === null ? -1 : Math.min(counts.length - 1, Math.floor(pointer * counts.length));
  return (
    <div class="timeline">
      <div
        class="bars"
        role="slider"
        tabIndex={0}
        aria-label="Read from this time"
        aria-valuenow={Math.round(position * 100)}
        aria-valuetext={at === null ? "now" : dateTime(at)}
        onPointerMove={(event) => point(shareOfWidth(event))}
        onPointerLeave={() => point(null)}
        onClick={(event) => seekTo(shareOfWidth(event))}
        onKeyDown={({ key }) => {
          const step = { ArrowLeft: -0.01, ArrowRight: 0.01, Home: -1, End: 1 }[key];
          if (step !== undefined) seekTo(position + step);
        }}
      >
        <Bars counts={counts} pointed={pointed} />
        <Flags groups={groups} range={range} />
        <span class={at === null ? "now live" : "now"} style={{ left: `${position * 100}%` }} />
        {pointer !== null && (
          <span
            class={pointer > 0.6 ? "reading left" : "reading"}
            style={{ left: `${pointer * 100}%` }}
          >
            {timeWithin(timeAt(pointer), range)} <em>{counted(counts[pointed], "record")}</em>
          </span>
        )}
      </div>
      <Scale from={from} range={range} />
    </div>
  );
}

function Scale({ from, range }: { readonly from: number; readonly range: number }) {
  return (
    <div class="scale" aria-hidden="true">
      {[0, 0.25, 0.5, 0.75].map((share) => (
        <span key={share}>{timeWithin(from + share * range, range)}</span>
      ))}
      <span>now</span>
    </div>
  );
}

function Bars({
  counts,
  pointed,
}: {
  readonly counts: readonly number[];
  readonly pointed: number;
}) {
  const top = max(counts);
  return (
    <svg viewBox={`0 0 ${counts.length * 4} 44`} preserveAspectRatio="none" aria-hidden="true">
      {counts.map((count, i) => {
        const height = count === 0 ? 0.6 : 1.5 + (count / top) * 42;
        return (
          <rect
            key={i}
            class={i === pointed ? "under" : ""}
            x={i * 4}
            y={44 - height}
            width="3"
            height={height}
          />
        );
      })}
    </svg>
  );
}

/** Each name on a line of its own, so that none covers another. */
function Flags({
  groups,
  range,
}: {
  readonly groups: readonly GroupRow[];
  readonly range: number;
}) {
  return groups
    .filter(({ lagMs }) => (lagMs ?? 0) >= behindMs)
    .slice(0, 3)
    .map(({ name, lagMs }, i) => {
      const share = Math.max(0, 1 - lagMs! / range);
      return (
        <span
          key={name}
          class={share > 0.6 ? "flag left" : "flag"}
          style={{ left: `${share * 100}%`, top: `${i * 17}px` }}
        >
          <span>{name}</span>
        </span>
      );
    });
}
