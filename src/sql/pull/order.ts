// ORDER BY of a pull query, where SQLite cannot do it. The order is SQLite's all the same: null is the least value unless
// NULLS says otherwise, and strings go by their code points.

import { orderOf } from "../functions/definition.ts";
import type { Ordering } from "../syntax.ts";
import { BOOLEAN, type Row, type SqlType } from "../types.ts";
import type { Comparator } from "../values.ts";

export const nullsFirst = ({ nulls, descending }: Ordering): boolean =>
  nulls === undefined ? !descending : nulls === "first";

/** Of rows whose values from `start` on are those of the orderings. Throws SqlError (type_mismatch). */
export function rowOrder(
  orderings: readonly Ordering[],
  { types, start }: { types: readonly (SqlType | null)[]; start: number },
): (one: Row, other: Row) => number {
  const steps = orderings.map((ordering, at) => {
    const type = types[start + at] ?? BOOLEAN;
    const compare = type.kind === "STRING" ? (byCodePoints as Comparator) : orderOf(type);
    return {
      at: start + at,
      compare,
      sign: ordering.descending ? -1 : 1,
      ofNull: nullsFirst(ordering) ? -1 : 1,
    };
  });
  return (one, other) => {
    for (const { at, compare, sign, ofNull } of steps) {
      if (one[at] === other[at]) continue;
      const order =
        one[at] === null
          ? ofNull
          : other[at] === null
            ? -ofNull
            : sign * compare(one[at], other[at]);
      if (order !== 0) return order;
    }
    return 0;
  };
}

function byCodePoints(one: string, other: string): number {
  let at = 0;
  while (at < one.length && one.charCodeAt(at) === other.charCodeAt(at)) at++;
  return (one.codePointAt(at) ?? -1) - (other.codePointAt(at) ?? -1);
}

/** The first `count` rows in the order. It holds at most twice as many, or a thousand more. */
export function firstInOrder(
  rows: Iterable<Row>,
  compare: (one: Row, other: Row) => number,
  count: number,
): Row[] {
  let kept: Row[] = [];
  for (const row of rows)
    if (kept.push(row) > 2 * count + 1_000) kept = kept.sort(compare).slice(0, count);
  return kept.sort(compare).slice(0, count);
}
