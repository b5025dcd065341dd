// Sliding windows (KIP-450): one for each set of a key's records that a window of that size holds as it slides along.
//
// The set changes when a record enters and when it leaves. So a record at t makes the window that ends with it, and the one that
// starts just behind it, as soon as that holds anything:
//
//        [t - size, t]  [t + 1, t + 1 + size]
//
// Recent records are kept, and a new window is folded from them. A record costs a step for each window that it lies in.

import { folded } from "./aggregate.ts";
import type { Change, Stamped, Window } from "./change.ts";
import { keyBytes, timeBytes } from "./key-bytes.ts";
import { Timeline, type Timed } from "./timeline.ts";
import type { Windowing, WindowingParts } from "./window.ts";

export function slidingWindows<V, T>(
  { sizeMs, graceMs }: { readonly sizeMs: number; readonly graceMs: number },
  { aggregator, closing, context, send }: WindowingParts<V, T>,
): Windowing<V> {
  // A record is needed until the window behind it closes; a total, which lies under its start, until its own does.
  const records = new Timeline<V>(context, "records", sizeMs + graceMs + 2);
  const totals = new Timeline<Stamped<T | undefined>>(context, "totals", sizeMs + graceMs + 1);
  const from = (start: number): Window => ({ start, end: start + sizeMs });

  function update(
    record: Change<V>,
    start: number,
    values: readonly Pick<Timed<V>, "time" | "value">[],
    old?: Stamped<T | undefined>,
  ): void {
    const { key } = record;
    const window = from(start);
    let [after, time] = old ?? [undefined, start];
    for (const next of values) {
      after = folded(aggregator, after, { key, after: next.value, time: next.time, window });
      time = Math.max(time, next.time);
    }
    totals.replace({ id: keyBytes(key) + timeBytes(start), time: start, value: [after, time] });
    send({ key, before: old?.[0], after, time, window });
  }

  return {
    expire(now) {
      records.expire(now);
      totals.expire(now);
    },

    add(record, now) {
      const { time } = record;
      const value = record.after!;
      const id = keyBytes(record.key);
      if (closing.at(from(time)) <= now) return false;
      records.add(id, time, value);

      const known = totals.between(id, time - sizeMs, time + 1);
      for (const total of known.toReversed())
        if (total.time <= time) update(record, total.time, [{ time, value }], total.value);

      const near = records.between(id, time - sizeMs - 1, time + sizeMs + 1);
      const previous = near.findLast((other) => other.time < time);
      const starts = new Set([(previous?.time ?? time - sizeMs - 1) + 1, time - sizeMs, time + 1]);
      for (const start of starts) {
        if (closing.at(from(start)) <= now || known.some((total) => total.time === start)) continue;
        const values = near.filter((other) => start <= other.time && other.time <= start + sizeMs);
        if (values.length > 0) update(record, start, values);
      }
      return true;
    },
  };
}
