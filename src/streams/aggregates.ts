// What a group's values are folded by: the usual aggregates, and the shape of one's own.
//
//   orders.groupBy((order) => order.country).aggregate({ revenue: sum((order) => order.total), orders: count() })

import { Fault } from "../errors.ts";
import { synchronous } from "../synchronous.ts";

/** Of the built-in ones: throws where `add` would. A table must not keep such a value, or it would be removed without having been added. */
export const check: unique symbol = Symbol("check");

/** `T` is the running total, plain data; `R` is what the table shows of it. A total of null deletes the group. */
export interface Aggregate<V, T, R = T> {
  init(): T;
  /** May alter `total` and give it back: it gets a copy. */
  add(total: T, value: V): T | null;
  /** Needed over a table, whose rows change and go. */
  remove?(total: T, value: V): T | null;
  /** Needed for sessions, two of which may become one. */
  merge?(earlier: T, later: T): T;
  /** Default: the total itself. */
  result?(total: T): R;
  /** No function alters a total, so none needs a copy. A copy costs as much as the total is large. */
  readonly pure?: boolean;
  /** To be used in its place over a table. */
  readonly overTable?: Aggregate<V, unknown, R>;
  [check]?(value: V): void;
}

/** Several aggregates side by side; the result has a member for each. */
export type Aggregates<V> = Readonly<Record<string, Aggregate<V, unknown, unknown>>>;
export type Results<A> = {
  [Name in keyof A]: A[Name] extends Aggregate<never, infer T, infer R>
    ? unknown extends R
      ? T
      : R
    : never;
};

export const count = (): Aggregate<unknown, number> => sum(() => 1);

/** In floating point: over a table, fractions that are added and removed leave a residue. Count money in cents. */
export function sum<V>(of: (value: V) => number): Aggregate<V, number> {
  return {
    pure: true,
    init: () => 0,
    add: (total, value) => total + summand(of(value)),
    [check]: (value) => summand(of(value)),
    remove: (total, value) => total - of(value),
    merge: (earlier, later) => earlier + later,
  };
}

/** null for a group that has become empty. */
export function average<V>(of: (value: V) => number): Aggregate<V, unknown, number | null> {
  const mean: Aggregate<V, readonly [sum: number, count: number], number | null> = {
    pure: true,
    init: () => [0, 0],
    add: ([sum, count], value) => [sum + summand(of(value)), count + 1],
    [check]: (value) => summand(of(value)),
    remove: ([sum, count], value) => [sum - of(value), count - 1],
    merge: (earlier, later) => [earlier[0] + later[0], earlier[1] + later[1]],
    result: ([sum, count]) => (count === 0 ? null : sum / count),
  };
  return mean;
}

type Comparable = number | bigint | string;

/** Over a table it keeps the group's distinct values, and a change costs as much as there are. null for an empty group. */
export function min<V, C extends Comparable>(of: (value: V) => C): Aggregate<V, unknown, C | null> {
  return extreme(of, (a, b) => (b < a ? b : a));
}

/** As `min`. */
export function max<V, C extends Comparable>(of: (value: V) => C): Aggregate<V, unknown, C | null> {
  return extreme(of, (a, b) => (b > a ? b : a));
}

/** Kafka's `reduce`: the first value is the first total. */
export function reducing<V>(
  add: (total: V, value: V) => V | null,
  remove?: (total: V, value: V) => V | null,
): Aggregate<V, V | null, V> {
  const next = (total: V | null, value: V): V | null =>
    total === null ? value : add(total, value);
  return {
    init: () => null,
    add: next,
    merge: (earlier, later) => next(earlier, later!),
    ...(remove && { remove: (total: V, value: V) => remove(total, value) }),
  };
}

export function sideBySide<V>(aggregates: Aggregates<V>): Aggregate<V, Record<string, unknown>> {
  const parts = Object.entries(aggregates);
  const each = (of: (part: Aggregate<V, unknown, unknown>, name: string) => unknown) => {
    // A copy has every name as its own, also "__proto__".
    const totals: Record<string, unknown> = { ...aggregates };
    for (const [name, part] of parts) totals[name] = synchronous(of(part, name));
    return totals;
  };
  const all = (ability: "remove" | "merge" | "pure"): boolean =>
    parts.every(([, part]) => part[ability]);
  const any = (ability: "result" | "overTable"): boolean => parts.some(([, part]) => part[ability]);
  const whole: Aggregate<V, Record<string, unknown>> = {
    pure: all("pure"),
    init: () => each((part) => part.init()),
    add: (totals, value) => each((part, name) => part.add(totalOf(totals, name), value)),
    [check]: (value) => parts.forEach(([, part]) => part[check]?.(value)),
    ...(any("overTable") && {
      overTable: sideBySide(each((part) => part.overTable ?? part) as Aggregates<V>),
    }),
  };
  if (all("remove"))
    whole.remove = (totals, value) =>
      each((part, name) => part.remove!(totalOf(totals, name), value));
  if (all("merge"))
    whole.merge = (a, b) => each((part, name) => part.merge!(totalOf(a, name), totalOf(b, name)));
  if (any("result"))
    whole.result = (totals) =>
      each((part, name) =>
        part.result ? part.result(totalOf(totals, name)) : totalOf(totals, name),
      );
  return whole;
}

/** Of an aggregate that is newer than the state, the total would be NaN for good, or lack the values so far. */
function totalOf(totals: Record<string, unknown>, name: string): unknown {
  if (Object.hasOwn(totals, name)) return totals[name];
  throw new Fault(
    "state_mismatch",
    `Cannot aggregate "${name}": the state is of a version without it. Take it out, run \`rivulet apps reset APP\`, or give the app a new name`,
  );
}

function extreme<V, C>(of: (value: V) => C, pick: (a: C, b: C) => C): Aggregate<V, C | null> {
  const better = (a: C | null, b: C | null): C | null =>
    isPresent(b) ? (isPresent(a) ? pick(a, b) : b) : a;
  const counted = (counts: ReadonlyMap<C, number>, value: V, step: number): Map<C, number> => {
    const next = new Map(counts);
    const count = (counts.get(synchronous(of(value))) ?? 0) + step;
    if (count > 0) next.set(of(value), count);
    else next.delete(of(value));
    return next;
  };
  const overTable: Aggregate<V, Map<C, number>, C | null> = {
    pure: true,
    init: () => new Map(),
    add: (counts, value) => counted(counts, value, 1),
    remove: (counts, value) => counted(counts, value, -1),
    result: (counts) => counts.keys().reduce(better, null),
  };
  return {
    pure: true,
    init: () => null,
    add: (total, value) => better(total, synchronous(of(value))),
    merge: better,
    overTable,
  };
}

/** Records may belie their type, and one text or NaN would spoil a total for good. null and booleans add up as in JavaScript. */
function summand(value: number): number {
  const added: unknown = typeof value === "bigint" ? value : 0 + synchronous(value);
  if (typeof added === "number" && !Number.isNaN(added)) return added;
  const found = Number.isNaN(value) ? "NaN" : typeof value;
  throw new TypeError(`Cannot add to a sum or average: the value must be a number, got ${found}`);
}

/** Nothing is below or above undefined and NaN, so as an extreme they would stay. */
function isPresent<C>(value: C | null | undefined): value is C {
  return value !== null && value !== undefined && !Number.isNaN(value);
}
