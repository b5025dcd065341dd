// Joins two tables by their key.
//
// It keeps both sides' rows itself, as they were when they reached it. So one record may change both sides, and each result's
// `before` is still the `after` of the one before it: totals further down stay right, also for a table joined with itself.

import type { Receiver, Stamped } from "./change.ts";
import type { Context, Flow } from "./graph.ts";
import { joined, standsAlone, type Join } from "./join.ts";
import { rowBytes } from "./key-bytes.ts";
import { byHash } from "./repartition.ts";

/** A result's time is the higher of its sides'. */
export function joinTables<L, R, V>(left: Flow<L>, right: Flow<R>, spec: Join<L, R, V>): Flow<V> {
  const isGlobal = left.placement === "all" || right.placement === "all";
  return left.graph.add<V>({
    kind: "joinTables",
    name: spec.name,
    inputs: [byHash(left), byHash(right)],
    layout: spec.type,
    closing: null,
    needsOneShard: isGlobal ? "it joins a global table by its key" : undefined,
    start: (context, send) => [
      receiverOf("left", spec, { context, send }),
      receiverOf("right", spec, { context, send }),
    ],
  });
}

function receiverOf<V>(
  side: "left" | "right",
  spec: Join<unknown, unknown, V>,
  { context, send }: { context: Context; send: Receiver<V> },
): Receiver<unknown> {
  const mine = context.rows<Stamped<unknown>>(side);
  const others = context.rows<Stamped<unknown>>(side === "left" ? "right" : "left");
  return (change) => {
    const { key, window, before, after } = change;
    const id = rowBytes(change);
    mine.set(id, after === undefined ? undefined : [after, change.time]);
    const [other, otherTime] = others.get(id) ?? [];
    const isNothing = before === undefined && after === undefined;
    if (other === undefined && (isNothing || !standsAlone(spec.type, side))) return;
    const result = (value: unknown): V | undefined =>
      joined(spec, side === "left" ? [value, other] : [other, value], change);
    const time = context.resultTime(change, otherTime);
    send({ key, before: result(before), after: result(after), time, window });
  };
}
