// Folds a stream's values by key and by window of time. Windows are counted from the Unix epoch, in UTC.
//
//   tumbling   [0,10) [10,20) ..                 hopping   [0,10) [5,15) [10,20) ..
//   sliding    a window for each set of records that lie within its size (window-sliding.ts)
//   session    records that follow each other within a gap (window-session.ts)
//
// A window closes when stream time has passed its end and the grace. Its state is then deleted, and a record that comes for it
// is left out. No change says so: the table's row stays what it last was.

import { folded, type Aggregator } from "./aggregate.ts";
import { hasKey, inWindow, type Change, type Receiver, type Stamped } from "./change.ts";
import { Deadlines } from "./clock.ts";
import type { Closing, Context, Flow, Named } from "./graph.ts";
import { keyBytes } from "./key-bytes.ts";
import { byKey } from "./repartition.ts";
import { sessionWindows } from "./window-session.ts";
import { slidingWindows } from "./window-sliding.ts";

/** Whole milliseconds. */
export type Windows = { readonly graceMs: number } & (
  | { readonly type: "tumbling"; readonly sizeMs: number }
  | { readonly type: "hopping"; readonly sizeMs: number; readonly advanceMs: number }
  | { readonly type: "sliding"; readonly sizeMs: number }
  | { readonly type: "session"; readonly gapMs: number }
);

/** A kind of windows at work. */
export interface Windowing<V> {
  /** Puts a record into its windows that are open at `now`, and gives whether there was one. */
  add(record: Change<V>, now: number): boolean;
  expire(now: number): void;
}

/** What each kind is made from. */
export interface WindowingParts<V, T> {
  readonly aggregator: Aggregator<V, T>;
  readonly closing: Closing;
  readonly context: Context;
  readonly send: Receiver<T>;
}

/** So many results may one record have in hopping windows. */
export const overlapMax = 100_000;

/**
 * Gives a table whose rows are named by key and window. Records without a key or a value are left out. Throws RangeError for
 * windows that cannot be, TypeError for sessions with an aggregate that cannot merge.
 */
export function window<V, T>(
  stream: Flow<V>,
  windows: Windows,
  aggregator: Aggregator<V, T> & Named,
): Flow<T> {
  check(windows);
  if (windows.type === "session" && aggregator.merge === undefined)
    throw new TypeError(
      "Cannot aggregate by session: the aggregate must be able to merge two totals",
    );
  const closing = closingOf(windows);
  return stream.graph.add<T>({
    kind: "window",
    name: aggregator.name,
    inputs: [byKey(stream)],
    layout: described(windows),
    closing,
    start(context, send) {
      const windowing = windowingOf(windows, { aggregator, closing, context, send });
      const clock = context.clock((now) => windowing.expire(now));
      const receive = (record: Change<V>): void => {
        if (!hasKey(record) || record.after === undefined) return;
        if (!windowing.add(record, clock.observe(record.time))) context.late();
      };
      return [receive];
    },
  });
}

function check(windows: Windows): void {
  const { type, ...spans } = windows;
  for (const [name, ms] of Object.entries(spans)) {
    const min = name === "graceMs" || type === "sliding" ? 0 : 1;
    if (!Number.isSafeInteger(ms) || ms < min)
      throw new RangeError(
        `Cannot make ${type} windows: ${name} must be a whole number from ${min}, got ${ms}`,
      );
  }
  if (windows.type !== "hopping") return;
  const { sizeMs, advanceMs } = windows;
  if (advanceMs > sizeMs || sizeMs / advanceMs > overlapMax)
    throw new RangeError(
      `Cannot make hopping windows of ${sizeMs} ms: they must advance by ${Math.ceil(sizeMs / overlapMax)} to ${sizeMs} ms, got ${advanceMs}`,
    );
}

function described(windows: Windows): string {
  const span = windows.type === "session" ? `gap ${windows.gapMs}` : windows.sizeMs;
  const every = windows.type === "hopping" ? ` every ${windows.advanceMs} ms` : "";
  return `${windows.type} ${span} ms${every}, grace ${windows.graceMs} ms`;
}

function closingOf(windows: Windows): Closing {
  const { graceMs } = windows;
  if (windows.type === "session") {
    const waitMs = windows.gapMs + graceMs + 1;
    return { at: ({ end }) => end + waitMs, delayMs: waitMs };
  }
  const waitMs = windows.type === "sliding" ? graceMs + 1 : graceMs;
  return { at: ({ end }) => end + waitMs, delayMs: windows.sizeMs + waitMs };
}

function windowingOf<V, T>(windows: Windows, parts: WindowingParts<V, T>): Windowing<V> {
  switch (windows.type) {
    case "tumbling":
      return fixedWindows({ sizeMs: windows.sizeMs, advanceMs: windows.sizeMs }, parts);
    case "hopping":
      return fixedWindows(windows, parts);
    case "sliding":
      return slidingWindows(windows, parts);
    default:
      return sessionWindows(windows, parts);
  }
}

/** Totals lie under the time at which their window closes: to expire them needs no second row. */
function fixedWindows<V, T>(
  { sizeMs, advanceMs }: { readonly sizeMs: number; readonly advanceMs: number },
  { aggregator, closing, context, send }: WindowingParts<V, T>,
): Windowing<V> {
  const totals = new Deadlines(context.rows<Stamped<T>>());
  return {
    expire: (now) => void totals.takeDue(now),
    add(record, now) {
      const id = keyBytes(record.key);
      // As in Kafka, no window starts before 1970.
      const first =
        Math.floor(Math.max(0, record.time - sizeMs + advanceMs) / advanceMs) * advanceMs;
      let isTaken = false;
      for (let start = first; start <= record.time; start += advanceMs) {
        const window = { start, end: start + sizeMs };
        const due = closing.at(window);
        if (due <= now) continue;
        const row = totals.get(due, id);
        const after = folded(aggregator, row?.[0], inWindow(record, window));
        const time = Math.max(record.time, row?.[1] ?? record.time);
        totals.set(due, id, after === undefined ? undefined : [after, time]);
        send({ key: record.key, before: row?.[0], after, time, window });
        isTaken = true;
      }
      return isTaken;
    },
  };
}
