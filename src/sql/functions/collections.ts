// Functions of arrays and maps, those that take a lambda, and those that make rows of an array.

import { operationOf } from "../arithmetic.ts";
import { textOf } from "../cast.ts";
import { fail } from "../errors.ts";
import {
  BIGINT,
  STRING,
  type ArrayType,
  type MapType,
  type SqlType,
  type Value,
} from "../types.ts";
import {
  checkItems,
  distinctEntries,
  identityOf,
  isSame,
  type Entries,
  type List,
  type Long,
} from "../values.ts";
import {
  extremeOf,
  forTypes,
  orderOf,
  scalar,
  tableFunction,
  withNulls,
  type Computation,
  type Recipe,
  type Site,
} from "./definition.ts";
import { joinTexts } from "./strings.ts";

type Lambda = (...args: Value[]) => Value;
type Identity = (value: Value) => Value;

const twoArrays = "left ARRAY<T>, right ARRAY<T> -> ARRAY<T>";

export const collections = [
  scalar("ARRAY_CONCAT", "The items of both; a null array counts as empty.", {
    [twoArrays]: withNulls((left: List | null, right: List | null) => {
      checkItems((left?.length ?? 0) + (right?.length ?? 0));
      return left === null || right === null ? (left ?? right) : [...left, ...right];
    }),
  }),
  scalar("ARRAY_CONTAINS", "Whether the value is among the items.", {
    "items ARRAY<T>, value T -> BOOLEAN": {
      compares: true,
      takesNulls: true,
      ...byIdentity(
        (identity) => (items: List | null, value: Value) =>
          items?.map(identity).includes(identity(value)) ?? false,
      ),
    },
  }),
  scalar("ARRAY_DISTINCT", "Each item once, in the order of their first places.", {
    "items ARRAY<T> -> ARRAY<T>": byIdentity(
      (identity) => (items: List) => distinct(items, identity),
    ),
  }),
  scalar("ARRAY_EXCEPT", "The distinct items of the left array that the right one lacks.", {
    [twoArrays]: selecting((isInBoth) => !isInBoth),
  }),
  scalar("ARRAY_INTERSECT", "The distinct items that both have.", {
    [twoArrays]: selecting((isInBoth) => isInBoth),
  }),
  scalar(
    "ARRAY_JOIN",
    "The items as one text, with a comma between them unless a delimiter is given.",
    {
      "items ARRAY<T>, delimiter? STRING -> STRING": {
        takesNulls: true,
        make:
          (site) =>
          (items: List | null, delimiter: string | null = ",") =>
            items &&
            joinTexts(
              items.map((item) => textOf(item, itemOf(site))),
              delimiter ?? "",
            ),
      },
    },
  ),
  scalar("ARRAY_LENGTH", "The number of items.", {
    "items ARRAY<T> -> INTEGER": (items: List) => items.length,
  }),
  scalar("ARRAY_MAX", "The greatest item that is not null.", { "items ARRAY<T> -> T": extreme(1) }),
  scalar("ARRAY_MIN", "The least item that is not null.", { "items ARRAY<T> -> T": extreme(-1) }),
  scalar("ARRAY_REMOVE", "Without the items that equal the value.", {
    "items ARRAY<T>, value T -> ARRAY<T>": {
      compares: true,
      takesNulls: true,
      ...byIdentity((identity) => (items: List | null, value: Value) => {
        const unwanted = identity(value);
        return items && items.filter((item) => !isSame(identity(item), unwanted));
      }),
    },
  }),
  scalar("ARRAY_SORT", "In order, 'ASC' unless the direction is 'DESC'; nulls come last.", {
    "items ARRAY<T>, direction? STRING -> ARRAY<T>": { make: sorting },
  }),
  scalar("ARRAY_UNION", "The distinct items of both.", {
    [twoArrays]: byIdentity(
      (identity) => (left: List, right: List) => distinct([...left, ...right], identity),
    ),
  }),
  scalar("AS_MAP", "A map of the keys and the values at the same places.", {
    "keys ARRAY<STRING>, values ARRAY<T> -> MAP<STRING, T>": (keys: List, values: List) =>
      distinctEntries(
        keys.map((key, at) => [key, values[at] ?? null]),
        STRING,
      ),
  }),
  scalar("ENTRIES", "The entries of a map as structs, by their keys if sorted.", {
    "map MAP<STRING, T>, sorted BOOLEAN -> ARRAY<STRUCT<K STRING, V T>>": (
      entries: Entries,
      isSorted: boolean,
    ) => (isSorted ? entries.toSorted(([one], [other]) => orderOf(STRING)(one, other)) : entries),
  }),
  scalar("FILTER", "The items or entries for which the lambda is true.", {
    "items ARRAY<T>, keep (T) => BOOLEAN -> ARRAY<T>": (items: List, keep: Lambda) =>
      items.filter((item) => keep(item)),
    "map MAP<K, V>, keep (K, V) => BOOLEAN -> MAP<K, V>": (entries: Entries, keep: Lambda) =>
      entries.filter(([key, value]) => keep(key, value)),
  }),
  scalar(
    "GENERATE_SERIES",
    "The numbers from start to end, both included, in steps of 1 or -1 unless given.",
    forTypes("INTEGER BIGINT", "start #, end #, step? INTEGER -> ARRAY<#>", series),
  ),
  scalar("MAP_KEYS", "The keys of a map.", {
    "map MAP<K, V> -> ARRAY<K>": (entries: Entries) => entries.map(([key]) => key),
  }),
  scalar(
    "MAP_UNION",
    "The entries of both; the right map's value wins. A null map counts as empty.",
    {
      "left MAP<K, V>, right MAP<K, V> -> MAP<K, V>": {
        takesNulls: true,
        make:
          ({ result }) =>
          (left: Entries | null, right: Entries | null) =>
            left && right
              ? distinctEntries([...left, ...right], (result as MapType).key)
              : (left ?? right),
      },
    },
  ),
  scalar("MAP_VALUES", "The values of a map.", {
    "map MAP<K, V> -> ARRAY<V>": (entries: Entries) => entries.map(([, value]) => value),
  }),
  scalar(
    "REDUCE",
    "One value of all items or entries: the lambda gets the state so far and the next of them.",
    {
      "items ARRAY<T>, state S, next (S, T) => S -> S": withNulls(
        (items: List | null, start: Value, next: Lambda) =>
          start === null
            ? null
            : (items ?? []).reduce<Value>((state, item) => next(state, item), start),
      ),
      "map MAP<K, V>, state S, next (S, K, V) => S -> S": withNulls(
        (entries: Entries | null, start: Value, next: Lambda) =>
          start === null
            ? null
            : (entries ?? []).reduce<Value>((state, entry) => next(state, ...entry), start),
      ),
    },
  ),
  scalar("SLICE", "The items from one place to another, both included; null stands for an end.", {
    "items ARRAY<T>, from INTEGER, to INTEGER -> ARRAY<T>": withNulls(slice),
  }),
  scalar(
    "TRANSFORM",
    "What the lambda makes of each item; of a map, one lambda for keys and one for values.",
    {
      "items ARRAY<T>, change (T) => R -> ARRAY<R>": (items: List, change: Lambda) =>
        items.map((item) => change(item)),
      "map MAP<K, V>, key (K, V) => R, value (K, V) => T -> MAP<R, T>": { make: transformingMap },
    },
  ),
];

export const tableFunctions = [
  tableFunction("CUBE_EXPLODE", "A row for each way to replace some of the items by null.", {
    "items ARRAY<T> -> ARRAY<T>": cube,
  }),
  tableFunction("EXPLODE", "A row for each item.", {
    "items ARRAY<T> -> T": (items: List) => items,
  }),
];

/** Of the first argument. */
function itemOf({ types }: Site): SqlType {
  return (types[0] as ArrayType).item ?? STRING;
}

function byIdentity(make: (identity: Identity) => Computation): Recipe<Computation> {
  return { make: (site) => make(identityOf(itemOf(site))) };
}

function distinct(items: List, identity: Identity): List {
  return [...new Map(items.map((item) => [identity(item), item])).values()];
}

function selecting(keep: (isInBoth: boolean) => boolean): Recipe<Computation> {
  return byIdentity((identity) => (left: List, right: List) => {
    const others = new Set(right.map(identity));
    return distinct(left, identity).filter((item) => keep(others.has(identity(item))));
  });
}

function extreme(sign: 1 | -1): Recipe<Computation> {
  return {
    make(site) {
      const better = extremeOf(itemOf(site), sign);
      return (items: List) => items.reduce(better, null);
    },
  };
}

function sorting(site: Site): Computation {
  const compare = orderOf(itemOf(site));
  return (items: List, direction = "ASC") => {
    if (!/^(?:ASC|DESC)(?:ENDING)?$/i.test(direction)) return null;
    const sign = /^A/i.test(direction) ? 1 : -1;
    return items.toSorted((one, other) =>
      one === null || other === null
        ? Number(one === null) - Number(other === null)
        : sign * compare(one, other),
    );
  };
}

function series(start: Long, end: Long, step = end > start ? 1 : -1): List {
  if (step === 0) fail("invalid_value", "GENERATE_SERIES step cannot be zero");
  if (step > 0 ? end < start : end > start)
    fail("invalid_value", "GENERATE_SERIES step has wrong sign");
  const length = Number((BigInt(end) - BigInt(start)) / BigInt(step)) + 1;
  checkItems(length);
  const add = operationOf("+", BIGINT);
  return Array.from({ length }, (_none, at) => add(start, at * step));
}

function slice(items: List | null, from: number | null, to: number | null): List | null {
  if (items === null) return null;
  const [start, end] = [(from ?? 1) - 1, to ?? items.length];
  return start < 0 || end > items.length || start > end ? null : items.slice(start, end);
}

function transformingMap({ result }: Site): Computation {
  return (entries: Entries, key: Lambda, value: Lambda) => {
    const changed: Entries = entries.map((entry) => [key(...entry), value(...entry)]);
    if (distinctEntries(changed, (result as MapType).key).length < changed.length)
      fail("invalid_value", "TRANSFORM gave two entries the same key");
    return changed;
  };
}

function cube(items: List): List {
  // Nulls add no row, but each row is a copy of them all.
  checkItems(2 ** items.filter((item) => item !== null).length * Math.ceil(items.length / 64));
  let rows: Value[][] = [items.map(() => null)];
  for (const [at, item] of items.entries())
    if (item !== null) rows = rows.flatMap((row) => [row, row.with(at, item)]);
  return rows;
}
