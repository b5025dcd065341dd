// What holds for values of every type: their order, their equality, their size, and BIGINT's one form.

import { Buffer } from "node:buffer";
import { clipped } from "../clipped.ts";
import { SizedCache } from "../sized-cache.ts";
import { compareDecimals } from "./decimal.ts";
import { fail } from "./errors.ts";
import type { SqlType, Value } from "./types.ts";

/** A BIGINT. */
export type Long = number | bigint;
export type List = readonly Value[];
/** A MAP. */
export type Entries = readonly (readonly [Value, Value])[];

/** Of one computed string or BYTES value. */
const lengthMax = 8 * 1_048_576;
/** Of one computed array or map. */
export const itemsMax = 100_000;

/** Throws SqlError (limit_exceeded) before a result of that length is made. */
export function checkLength(length: number): void {
  if (length > lengthMax)
    fail("limit_exceeded", `A result may be ${lengthMax} characters or bytes long, got ${length}`);
}

/** Throws SqlError (limit_exceeded) before a result of that many items is made. */
export function checkItems(count: number): void {
  if (count > itemsMax) fail("limit_exceeded", `A result may have ${itemsMax} items, got ${count}`);
}

/** The low 64 bits as a BIGINT: overflow wraps around, as in ksqlDB. */
export function long(value: bigint): Long {
  const wrapped = BigInt.asIntN(64, value);
  const rounded = Number(wrapped);
  return Number.isSafeInteger(rounded) ? rounded : wrapped;
}

export type Comparator = (one: Value, other: Value) => number;

/** The order of values that are not null; undefined for arrays, maps and structs. NaN is the greatest DOUBLE. */
export function comparatorOf({ kind }: SqlType): Comparator | undefined {
  if (kind === "ARRAY" || kind === "MAP" || kind === "STRUCT") return undefined;
  if (kind === "DECIMAL") return compareDecimals as Comparator;
  if (kind === "BYTES")
    return (one, other) => Buffer.compare(one as Uint8Array, other as Uint8Array);
  return comparePlain;
}

function comparePlain(one: Value, other: Value): number {
  if (one! < other!) return -1;
  if (one! > other!) return 1;
  return Number(Number.isNaN(one)) - Number(Number.isNaN(other));
}

/** For `===`, a Set or a Map: what equal values of the type, and no others, have in common. null stays null. */
export function identityOf(type: SqlType): (value: Value) => Value {
  if (comparatorOf(type) !== undefined && type.kind !== "BYTES") return (value) => value;
  return (value) => (value === null ? null : fingerprint(value, type));
}

/** Of two identities, as a Set has it: NaN is itself. */
export const isSame = (one: Value, other: Value): boolean => one === other || Object.is(one, other);

/** A text that equal values of the type, and no others, have. The order of a map's entries does not count. */
export function fingerprint(value: Value, type: SqlType): string {
  if (value === null) return "null";
  switch (type.kind) {
    case "ARRAY":
      return `[${(value as List).map((item) => fingerprint(item, type.item)).join()}]`;
    case "STRUCT":
      return `[${type.fields.map((field, at) => fingerprint((value as List)[at], field.type)).join()}]`;
    case "MAP": {
      const entries = (value as Entries).map(
        ([key, item]) => `${fingerprint(key, type.key)}:${fingerprint(item, type.value)}`,
      );
      return `{${entries.toSorted().join()}}`;
    }
    case "BYTES":
      return `x${(value as Uint8Array).toHex()}`;
    case "STRING":
      return JSON.stringify(value);
    default:
      return (value as number).toString();
  }
}

/** With the entries of its maps in one order and no -0, so that equal values have equal bytes. Keys in changelogs have this order. */
export function canonical(value: Value, type: SqlType): Value {
  if (value === null) return null;
  if (type.kind === "ARRAY") return (value as List).map((item) => canonical(item, type.item));
  if (type.kind === "STRUCT")
    return type.fields.map((field, at) => canonical((value as List)[at], field.type));
  if (type.kind !== "MAP") return value === 0 ? 0 : value;
  return (value as Entries)
    .map(([key, item]) => [canonical(key, type.key), canonical(item, type.value)])
    .toSorted(([one], [other]) =>
      comparePlain(fingerprint(one, type.key), fingerprint(other, type.key)),
    );
}

/** A MAP of these entries: of those with one key, the last value stands in the first place. */
export function distinctEntries(entries: Entries, keyType: SqlType): Entries {
  const identity = identityOf(keyType);
  return [...new Map(entries.map((entry) => [identity(entry[0]), entry])).values()];
}

/** Roughly the bytes that a value takes when it is written. */
export function sizeOf(value: Value): number {
  if (typeof value === "string" || value instanceof Uint8Array) return 8 + value.length;
  if (!Array.isArray(value)) return 8;
  let size = 8;
  for (const item of value as List) size += sizeOf(item);
  return size;
}

/** A stranger's text for a message. */
export const quoted = (text: string): string => `'${clipped(text, 60)}'`;

/** `make`, which remembers its results for the last few texts: patterns, paths and zones are mostly literals. */
export function remembering<T>(make: (text: string) => T): (text: string) => T {
  const known = new SizedCache<string, T>({ count: 100, size: 1_000_000 });
  return (text) => known.get(text) ?? known.keep(text, make(text), text.length);
}
