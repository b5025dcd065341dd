// Aggregates whose state is a few numbers. All but COUNT(*) pass over nulls.

import { operationOf, type Operation } from "../arithmetic.ts";
import { Exact, rounded } from "../decimal.ts";
import { type SqlType, type Value } from "../types.ts";
import type { List, Long } from "../values.ts";
import {
  aggregate,
  extremeOf,
  forTypes,
  likeFirst,
  type Fold,
  type Recipe,
  type Site,
} from "./definition.ts";

export const aggregates = [
  aggregate(
    "AVG",
    "The mean; 0 of no values.",
    forTypes("BIGINT DOUBLE", "x # -> DOUBLE", { make: average }),
  ),
  aggregate("CORRELATION", "Pearson's correlation of the pairs without a null.", {
    "x DOUBLE, y DOUBLE -> DOUBLE": { make: () => finiteOnly(correlation()) },
  }),
  aggregate("COUNT", "The number of rows, or of values that are not null.", {
    "-> BIGINT": { make: count },
    "value T -> BIGINT": { make: count },
  }),
  aggregate("MAX", "The greatest value.", extreme(1)),
  aggregate("MIN", "The least value.", extreme(-1)),
  aggregate("STDDEV_SAMP", "The sample's variance, as ksqlDB has it: STDDEV_SAMPLE is its root.", {
    "x DOUBLE -> DOUBLE": { make: () => finiteOnly(spread((variance) => variance)) },
  }),
  aggregate("STDDEV_SAMPLE", "The sample's standard deviation.", {
    "x DOUBLE -> DOUBLE": { make: () => finiteOnly(spread(Math.sqrt)) },
  }),
  aggregate(
    "SUM",
    "The sum, in the type of the values; 0 of none.",
    forTypes("INTEGER BIGINT DECIMAL DOUBLE", "x # -> #", {
      returns: likeFirst,
      make: ({ result }: Site) => sum(result),
    }),
  ),
  aggregate(
    "SUM_LIST",
    "The sum of the items of all arrays.",
    forTypes("INTEGER BIGINT DOUBLE", "items ARRAY<#> -> #", { make: sumOfItems }),
  ),
];

function count(): Fold<number> {
  return {
    init: () => 0,
    add: (state, args) => (args[0] === null ? state : state + 1),
    remove: (state, args) => (args[0] === null ? state : state - 1),
    merge: (one, other) => one + other,
    result: (state) => state,
  };
}

function sum(type: SqlType): Required<Fold> {
  if (type.kind === "DOUBLE") return doubleSum();
  const zero = type.kind === "DECIMAL" ? rounded(new Exact(0), type) : 0;
  return summing({ zero, plus: operationOf("+", type), minus: operationOf("-", type) });
}

function summing({
  zero,
  plus,
  minus,
}: {
  zero: Value;
  plus: Operation;
  minus: Operation;
}): Required<Fold> {
  return {
    init: () => zero,
    add: (state, args) => (args[0] === null ? state : plus(state, args[0])),
    remove: (state, args) => (args[0] === null ? state : minus(state, args[0])),
    merge: plus,
    result: (state) => state,
  };
}

/** No subtraction takes an infinity back. So while there are some, the state is the finite sum and a count of each sign. */
function doubleSum(): Required<Fold> {
  return {
    ...summing({ zero: 0, plus: doubleStep(1), minus: doubleStep(-1) }),
    result(state) {
      const [finite, up, down] = termsOf(state);
      return finite + (up > 0 ? Infinity : 0) - (down > 0 ? Infinity : 0);
    },
  };
}

function doubleStep(sign: 1 | -1): Operation {
  return (one, other) => {
    if (Number.isFinite(one) && Number.isFinite(other))
      return (one as number) + sign * (other as number);
    const terms = termsOf(one).map((term, at) => term + sign * termsOf(other)[at]);
    return terms[1] === 0 && terms[2] === 0 ? terms[0] : terms;
  };
}

/** NaN counts as both infinities. */
function termsOf(x: Value): readonly number[] {
  if (typeof x !== "number") return x as readonly number[];
  return Number.isFinite(x) ? [x, 0, 0] : [0, Number(x !== -Infinity), Number(x !== Infinity)];
}

/** It does not wrap around: six times in nanoseconds are beyond 64 bits. */
function wholeStep(sign: 1 | -1): Operation {
  return (one, other) => {
    const small = typeof one === "number" && typeof other === "number" ? one + sign * other : NaN;
    return Number.isSafeInteger(small)
      ? small
      : BigInt(one as Long) + BigInt(sign) * BigInt(other as Long);
  };
}

function sumOfItems({ result }: Site): Fold {
  const fold = sum(result);
  const total = (items: Value) =>
    ((items ?? []) as List).reduce<Value>((state, item) => fold.add(state, [item]), 0);
  return {
    ...fold,
    add: (state, [items]) => fold.add(state, [total(items)]),
    remove: (state, [items]) => fold.remove(state, [total(items)]),
  };
}

function average({ types }: Site): Fold<readonly [total: Value, count: number]> {
  const fold =
    types[0].kind === "DOUBLE"
      ? doubleSum()
      : summing({ zero: 0, plus: wholeStep(1), minus: wholeStep(-1) });
  return {
    init: () => [0, 0],
    add: (state, args) => (args[0] === null ? state : [fold.add(state[0], args), state[1] + 1]),
    remove: (state, args) =>
      args[0] === null ? state : [fold.remove(state[0], args), state[1] - 1],
    merge: (one, other) => [fold.merge(one[0], other[0]), one[1] + other[1]],
    result: ([total, count]) => (count === 0 ? 0 : Number(fold.result(total)) / count),
  };
}

function extreme(sign: 1 | -1): Record<string, Recipe<Fold>> {
  const make = ({ result }: Site): Fold => {
    const merge = extremeOf(result, sign);
    return {
      init: () => null,
      add: (state, args) => merge(state, args[0]),
      merge,
      result: (state) => state,
    };
  };
  const types = "INTEGER BIGINT DECIMAL DOUBLE STRING BYTES DATE TIME TIMESTAMP";
  return forTypes(types, "x # -> #", { returns: likeFirst, make });
}

/** Its state is the number of rows, then sums. `finiteOnly()` keeps nulls from it. */
type Moments = Required<Fold<readonly number[]>>;

/** No subtraction takes an infinity or NaN back. So such rows are only counted: behind the state, while there are some. */
function finiteOnly(fold: Moments): Moments {
  const width = fold.init().length;
  const apart = (state: readonly number[]) => state[width] ?? 0;
  const joined = (state: readonly number[], rows: number) =>
    rows === 0 && state.length === width
      ? state
      : state.toSpliced(width, 1, ...(rows > 0 ? [rows] : []));
  const step = (name: "add" | "remove", sign: 1 | -1) => (state: readonly number[], args: List) => {
    if (args.includes(null)) return state;
    // Below 0: an older version has put the row into the sums.
    return args.every(Number.isFinite) || apart(state) + sign < 0
      ? joined(fold[name](state, args), apart(state))
      : joined(state, apart(state) + sign);
  };
  return {
    ...fold,
    add: step("add", 1),
    remove: step("remove", -1),
    merge: (one, other) => joined(fold.merge(one, other), apart(one) + apart(other)),
    result: (state) => (apart(state) > 0 && state[0] + apart(state) > 1 ? NaN : fold.result(state)),
  };
}

/** Youngs and Cramer's updates of the summed squares of the distances from the mean. */
function spread(finish: (variance: number) => number): Moments {
  return {
    init: () => [0, 0, 0],
    add(state, [value]) {
      const [[count, total, squares], x] = [state, value as number];
      const more = count === 0 ? 0 : (x * (count + 1) - (total + x)) ** 2 / (count * (count + 1));
      return [count + 1, total + x, squares + more];
    },
    remove(state, [value]) {
      const [[count, total, squares], x] = [state, value as number];
      if (count === 1) return [0, 0, 0];
      return [
        count - 1,
        total - x,
        Math.max(0, squares - (x * count - total) ** 2 / (count * (count - 1))),
      ];
    },
    merge(one, other) {
      if (one[0] === 0 || other[0] === 0) return one[0] === 0 ? other : one;
      const count = one[0] + other[0];
      const between = (one[0] * other[0] * (one[1] / one[0] - other[1] / other[0]) ** 2) / count;
      return [count, one[1] + other[1], one[2] + other[2] + between];
    },
    result: ([count, , squares]) => (count < 2 ? 0 : finish(squares / (count - 1))),
  };
}

/** The state: the sums of 1, x, y, xx, yy and xy. */
function correlation(): Moments {
  return {
    init: () => [0, 0, 0, 0, 0, 0],
    add: pairStep(1),
    remove: pairStep(-1),
    merge: (one, other) => one.map((term, at) => term + other[at]),
    result: ([n, x, y, xx, yy, xy]) =>
      (n * xy - x * y) / Math.sqrt(scatter(n, x, xx) * scatter(n, y, yy)),
  };
}

/** The variance times n squared. NaN for 0, and where rounding may be a hundredth of it; whole numbers below 2^53 have none. */
function scatter(n: number, total: number, squares: number): number {
  const difference = n * squares - total * total;
  const isExact = Number.isInteger(total) && Number.isSafeInteger(n * squares);
  return difference > (isExact ? 0 : n * squares * Math.sqrt(n) * 2 ** -46) ? difference : NaN;
}

function pairStep(sign: 1 | -1) {
  return (state: readonly number[], args: List) => {
    const [x, y] = args as readonly number[];
    return [1, x, y, x * x, y * y, x * y].map((term, at) => state[at] + sign * term);
  };
}
