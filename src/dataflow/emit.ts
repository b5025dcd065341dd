// Decides which of a table's changes the world gets to see.
//
//   "every"   each, as it comes: also the steps between two states that were true
//   "net"     at the end of the epoch, for each row its first `before` and its last `after`: only states that were true
//   "final"   a window's last result, when the window has closed
//   waitMs    a row's net change, once stream time is so far past the first change that was held back

import { withValues, type Change, type Receiver } from "./change.ts";
import { Deadlines } from "./clock.ts";
import type { Closing, Context, Flow, Named } from "./graph.ts";
import { rowBytes } from "./key-bytes.ts";

export interface EmitOptions extends Named {
  /** Default: the topology's `changes`. */
  readonly when?: "every" | "net" | "final" | { readonly waitMs: number } | undefined;
}

/** Throws TypeError for "final" on a table without windows. */
export function emit<V>(table: Flow<V>, { name, when }: EmitOptions = {}): Flow<V> {
  const { graph, closing } = table;
  const base = { name, inputs: [table] };
  if (typeof when === "object")
    return graph.add<V>({
      ...base,
      kind: "suppress",
      layout: `for ${when.waitMs} ms`,
      delayMs: when.waitMs,
      start: (context, send) => [afterWait(when.waitMs, context, send)],
    });
  if (when !== "final")
    return graph.add<V>({
      ...base,
      kind: "emit",
      ...(when && { detail: when }),
      start: (context, send) => [(when ?? context.changes) === "net" ? net(context, send) : send],
    });
  if (closing === null)
    throw new TypeError(`Cannot wait for final results of ${table.name}: it must have windows`);
  return graph.add<V>({
    ...base,
    kind: "suppress",
    layout: "until the window closes",
    delayMs: closing.delayMs,
    start: (context, send) => [whenClosed(closing, context, send)],
  });
}

function net<V>(context: Context, send: Receiver<V>): Receiver<V> {
  const held = context.hold<V>((change) => {
    if (change.before !== undefined || change.after !== undefined) send(change);
  });
  return (change) => {
    const id = rowBytes(change);
    held.set(id, combined(held.get(id), change));
  };
}

/** A window that was deleted, as a session that grew, has no result. */
function whenClosed<V>(closing: Closing, context: Context, send: Receiver<V>): Receiver<V> {
  const held = new Deadlines(context.rows<Change<V>>());
  const release = (now: number): void => {
    for (const [, change] of held.takeDue(now)) send(change);
  };
  const clock = context.clock(release);
  return (change) => {
    const { key, after, time, window } = change;
    const result = after === undefined ? undefined : { key, after, time, window };
    held.set(closing.at(window!), rowBytes(change), result);
    release(clock.observe(time));
  };
}

function afterWait<V>(waitMs: number, context: Context, send: Receiver<V>): Receiver<V> {
  const held = context.rows<Change<V>>();
  const waits = new Deadlines(context.rows<true>("waits"));
  const release = (now: number): void => {
    for (const [id] of waits.takeDue(now)) {
      const change = held.get(id)!;
      held.set(id, undefined);
      send(change);
    }
  };
  const clock = context.clock(release);
  return (change) => {
    const id = rowBytes(change);
    const first = held.get(id);
    const time = context.isCredible(change.time) ? change.time : Math.max(0, clock.now);
    if (first === undefined) waits.set(time + waitMs, id, true);
    held.set(id, combined(first, { ...change, time }));
    release(clock.observe(time));
  };
}

/** Two changes of a row as one. */
function combined<V>(first: Change<V> | undefined, last: Change<V>): Change<V> {
  return first === undefined ? last : withValues(last, first.before, last.after);
}
