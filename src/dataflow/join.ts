// What all joins share: which rows without a partner count, and how two values become one.

import type { Change } from "./change.ts";
import type { Named } from "./graph.ts";

export type JoinType = "inner" | "left" | "outer";

export interface Join<L, R, V> extends Named {
  readonly type: JoinType;
  /** A side is undefined only where `type` allows it. `at` has the key and window of the result. undefined is no result. */
  join(
    left: L | undefined,
    right: R | undefined,
    at: Pick<Change, "key" | "window">,
  ): V | undefined;
}

/** The result for two sides, of which either may be missing. */
export function joined<L, R, V>(
  spec: Join<L, R, V>,
  [left, right]: readonly [L | undefined, R | undefined],
  at: Pick<Change, "key" | "window">,
): V | undefined {
  if (left === undefined && (right === undefined || spec.type !== "outer")) return undefined;
  if (right === undefined && spec.type === "inner") return undefined;
  return spec.join(left, right, at);
}

/** Whether a value of that side has a result without a partner. */
export const standsAlone = (type: JoinType, side: "left" | "right"): boolean =>
  type === "outer" || type === side;
