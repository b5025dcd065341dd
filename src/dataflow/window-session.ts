// Sessions: the records of a key that follow each other within a gap. A record between two sessions makes them one.
//
// A session is named by its first and last time, so one that grows is deleted, and another takes its place.

import { folded } from "./aggregate.ts";
import { inWindow, type Window } from "./change.ts";
import { Deadlines } from "./clock.ts";
import { keyBytes } from "./key-bytes.ts";
import type { Windowing, WindowingParts } from "./window.ts";

interface Session<T> extends Window {
  readonly total: T;
}

export function sessionWindows<V, T>(
  { gapMs }: { readonly gapMs: number },
  { aggregator, closing, context, send }: WindowingParts<V, T>,
): Windowing<V> {
  /** The open sessions of each key, oldest first: at most grace / gap + 2, but for records from the future. */
  const open = context.rows<readonly Session<T>[]>();
  const expiry = new Deadlines(context.rows<true>("expiry"));

  const keep = (id: string, sessions: Session<T>[]): void =>
    open.set(id, sessions.length === 0 ? undefined : sessions.sort((a, b) => a.start - b.start));

  return {
    expire(now) {
      for (const [id] of expiry.takeDue(now))
        keep(
          id,
          (open.get(id) ?? []).filter((session) => closing.at(session) > now),
        );
    },

    add(record, now) {
      const { key, time } = record;
      const id = keyBytes(key);
      const sessions = open.get(id) ?? [];
      const near = sessions.filter(
        ({ start, end }) => start - gapMs <= time && time <= end + gapMs,
      );
      const window = {
        start: Math.min(time, near[0]?.start ?? time),
        end: Math.max(time, near.at(-1)?.end ?? time),
      };
      if (closing.at(window) <= now) return false;

      const merged = near.reduce(
        (sum, { total }) => aggregator.merge!(sum, total),
        aggregator.init(),
      );
      const after = folded(aggregator, merged, inWindow(record, window));
      const others = sessions.filter((session) => !near.includes(session));
      keep(id, after === undefined ? others : [...others, { ...window, total: after }]);
      for (const session of near) expiry.set(closing.at(session), id, undefined);
      expiry.set(closing.at(window), id, true);

      // Kafka deletes and writes again also a session that keeps its ends, unless that is a single moment.
      const isMoment = window.start === window.end;
      for (const { start, end, total } of isMoment ? [] : near)
        send({ key, before: total, after: undefined, time: end, window: { start, end } });
      send({ key, before: isMoment ? near[0]?.total : undefined, after, time: window.end, window });
      return true;
    },
  };
}
