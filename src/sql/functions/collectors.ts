// Aggregates that keep values. Each holds a bounded number of them.

import { fail } from "../errors.ts";
import { arrayOf, structOf, type SqlType, type Value } from "../types.ts";
import { checkItems, identityOf, isSame, itemsMax, type List } from "../values.ts";
import { aggregate, forTypes, orderOf, type Fold, type Recipe, type Site } from "./definition.ts";
import { distinctCount } from "./distinct-count.ts";

const ordered = "INTEGER BIGINT DECIMAL DOUBLE STRING BYTES DATE TIME TIMESTAMP";

export const collectors = [
  aggregate("ATTR", "The value that all rows have; null where they differ.", {
    "value T -> T": {
      make: ({ result }) => ({
        ...tally(result, itemsMax),
        result: (counts: Counts) => (counts.length === 1 ? counts[0][0] : null),
      }),
    },
  }),
  aggregate("COLLECT_LIST", "All values, in the order of their rows.", {
    "value T -> ARRAY<T>": { make: list },
  }),
  aggregate("COLLECT_SET", "The distinct values.", { "value T -> ARRAY<T>": { make: set } }),
  aggregate(
    "COUNT_DISTINCT",
    "The number of distinct values: exact up to 1,000, then within about 1%.",
    {
      "value T -> BIGINT": { make: ({ types }) => distinctCount(types[0]) },
    },
  ),
  aggregate(
    "EARLIEST_BY_OFFSET",
    "The first value, or the first n; nulls are passed over unless ignoreNulls is false.",
    byOffset("first"),
  ),
  aggregate("HISTOGRAM", "How often each of the first 1,000 distinct values came.", {
    "value STRING -> MAP<STRING, BIGINT>": { make: histogram },
  }),
  aggregate(
    "LATEST_BY_OFFSET",
    "The last value, or the last n; nulls are passed over unless ignoreNulls is false.",
    byOffset("last"),
  ),
  aggregate(
    "TOPK",
    "The k greatest values; with other columns, structs of sort_col, col0, col1 and so on.",
    {
      ...forTypes(ordered, "value #, const k INTEGER -> ARRAY<#>", top({ isDistinct: false })),
      "value T, other ANY, others... ANY, const k INTEGER -> ARRAY<ANY>": top({
        isDistinct: false,
      }),
    },
  ),
  aggregate(
    "TOPKDISTINCT",
    "The k greatest distinct values.",
    forTypes(ordered, "value #, const k INTEGER -> ARRAY<#>", top({ isDistinct: true })),
  ),
];

/** What the user asked to keep at most. Beyond it values are left out; beyond itemsMax they are errors as well. */
function limitOf({ properties }: Site, name: string): number {
  const limit = Number(properties[`ksql.functions.${name}.limit`] ?? -1);
  return limit >= 0 ? limit : Infinity;
}

function list(site: Site): Fold<List> {
  const [limit, identity] = [limitOf(site, "collect_list"), identityOf(site.types[0])];
  const merge = (one: List, other: List) => {
    checkItems(Math.min(limit, one.length + other.length));
    return one.concat(other.slice(0, Math.max(0, limit - one.length)));
  };
  return {
    init: () => [],
    add: merge,
    remove(state, [value]) {
      const wanted = identity(value);
      const at = state.findLastIndex((item) => isSame(identity(item), wanted));
      return at < 0 ? state : state.toSpliced(at, 1);
    },
    merge,
    result: (state) => state,
  };
}

function set(site: Site): Fold<List> {
  const [limit, identity] = [limitOf(site, "collect_set"), identityOf(site.types[0])];
  const merge = (one: List, other: List) => {
    const unknown = new Map(other.map((item) => [identity(item), item]));
    for (const item of one) unknown.delete(identity(item));
    if (unknown.size === 0) return one;
    checkItems(Math.min(limit, one.length + unknown.size));
    return [...one, ...unknown.values()].slice(0, limit);
  };
  return { init: () => [], add: merge, merge, result: (state) => state };
}

type Counts = readonly (readonly [value: Value, count: number])[];

function tally(type: SqlType, limit: number): Fold<Counts> {
  const identity = identityOf(type);
  const changed = (counts: Counts, [value, by]: Counts[number]): Counts => {
    const wanted = identity(value);
    const at = counts.findIndex(([known]) => isSame(identity(known), wanted));
    if (at < 0) return by > 0 && counts.length < limit ? [...counts, [value, by]] : counts;
    const count = counts[at][1] + by;
    return count > 0 ? counts.with(at, [value, count]) : counts.toSpliced(at, 1);
  };
  return {
    init: () => [],
    add: (counts, [value]) => changed(counts, [value, 1]),
    remove: (counts, [value]) => changed(counts, [value, -1]),
    merge: (one, other) => other.reduce(changed, one),
    result: (counts) => counts,
  };
}

/** Every format writes a null key as 'null'. Beside that text, a reader would keep only one of the two counts. */
function histogram({ types }: Site): Fold<Counts> {
  const fold = tally(types[0], 1_000);
  return {
    ...fold,
    result(counts) {
      const nulls = counts.find(([value]) => value === null);
      if (nulls === undefined || !counts.some(([value]) => value === "null")) return counts;
      return fold.merge(counts.toSpliced(counts.indexOf(nulls), 1), [["null", nulls[1]]]);
    },
  };
}

function countIn(value: Value): number {
  if (typeof value !== "number" || value < 1 || value > itemsMax)
    fail(
      "invalid_statement",
      `The number of values to keep must be 1 to ${itemsMax}, got ${value as number}`,
    );
  return value;
}

type Arrivals = readonly (readonly [sequence: number, value: Value])[];

/** Sequences order the values of two sessions that merge. They start from the clock, so that they rise across restarts. */
function byOffset(end: "first" | "last"): Record<string, Recipe<Fold<Arrivals>>> {
  const make = ({ constants, clock }: Site): Fold<Arrivals> => {
    const isList = constants.length > 0 && typeof constants[0] !== "boolean";
    const count = isList ? countIn(constants[0]) : 1;
    const ignoresNulls = constants.at(-1) !== false;
    const kept = (all: Arrivals) => (end === "first" ? all.slice(0, count) : all.slice(-count));
    let sequence = Math.floor(clock.now()) * 2_000;
    return {
      init: () => [],
      add(state, [value]) {
        if ((value === null && ignoresNulls) || (end === "first" && state.length === count))
          return state;
        sequence = Math.max(sequence, state.at(-1)?.[0] ?? 0) + 1;
        return kept([...state, [sequence, value]]);
      },
      merge: (one, other) =>
        kept([...one, ...other].toSorted(([first], [second]) => first - second)),
      result: (state) => (isList ? state.map(([, value]) => value) : (state[0]?.[1] ?? null)),
    };
  };
  return {
    "value T, const ignoreNulls? BOOLEAN -> T": { make },
    "value T, const n INTEGER, const ignoreNulls? BOOLEAN -> ARRAY<T>": { make },
  };
}

/** The state: the rows of arguments, greatest first; of equal ones the earlier stays. */
function top({ isDistinct }: { isDistinct: boolean }): Recipe<Fold<readonly List[]>> {
  const make = ({ types, constants }: Site): Fold<readonly List[]> => {
    const [compare, count] = [orderOf(types[0]), countIn(constants[0])];
    const add = (rows: readonly List[], row: List) => {
      if (row[0] === null) return rows;
      const at = rows.findLastIndex(([value]) => compare(value, row[0]) >= 0) + 1;
      if (at === count || (isDistinct && at > 0 && compare(rows[at - 1][0], row[0]) === 0))
        return rows;
      return rows.toSpliced(at, 0, row).slice(0, count);
    };
    return {
      init: () => [],
      add,
      merge: (one, other) => other.reduce(add, one),
      result: (rows) => (types.length === 2 ? rows.map(([value]) => value) : rows),
    };
  };
  return { returns: topType, make };
}

function topType(types: readonly SqlType[]) {
  const fields = types
    .slice(0, -1)
    .map((type, at) => ({ name: at === 0 ? "sort_col" : `col${at - 1}`, type }));
  return arrayOf(fields.length === 1 ? types[0] : structOf(fields));
}
