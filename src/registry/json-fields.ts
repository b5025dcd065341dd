// Readers of JSON values, for request bodies and stored records. As lenient as Confluent's server: null is the same as
// absent, unknown members are dropped, and numbers and booleans may come as text.

import { objectFrom } from "../bytes/numeric-names.ts";
import { fail, type ErrorKind } from "./errors.ts";
import { isJsonObject } from "./exact-json.ts";

/** Throws RegistryError. `at` names the place for the message. */
export type Reader<T> = (value: unknown, at: string) => T;

const wrong = (at: string, wanted: string): never => fail("bad_request", `${at} must be ${wanted}`);

export const text: Reader<string> = (value, at) => {
  if (typeof value === "string") return value;
  return typeof value === "number" || typeof value === "boolean"
    ? String(value)
    : wrong(at, "a string");
};

export const int32: Reader<number> = (value, at) => {
  const number = typeof value === "string" ? Number(value) : value;
  return typeof number === "number" && (number | 0) === number
    ? number
    : wrong(at, "a 32-bit integer");
};

export const flag: Reader<boolean> = (value, at) => {
  if (value === true || value === "true") return true;
  return value === false || value === "false" ? false : wrong(at, "true or false");
};

/** In any case of letters. */
export function oneOf<const T extends string>(names: readonly T[], kind: ErrorKind): Reader<T> {
  return (value, at) => {
    const given = text(value, at).toUpperCase();
    return (
      names.find((name) => name.toUpperCase() === given) ??
      fail(kind, `Invalid ${at} '${given.slice(0, 80)}': it must be one of ${names.join(", ")}`)
    );
  };
}

export function listOf<T>(item: Reader<T>): Reader<readonly T[]> {
  return (value, at) =>
    Array.isArray(value) ? value.map((one) => item(one, `an item of ${at}`)) : wrong(at, "a list");
}

export const sortedSet: Reader<readonly string[]> = (value, at) =>
  [...new Set(listOf(text)(value, at))].sort();

export function mapOf<T>(item: Reader<T>): Reader<Readonly<Record<string, T>>> {
  return (value, at) =>
    objectFrom(
      sortedEntries(members(value, at)).map(([key, one]) => [key, item(one, `a value of ${at}`)]),
    );
}

/** Every member is optional. Empty lists are left out. */
export function objectOf<T extends object>(readers: {
  readonly [K in keyof T]: Reader<T[K]>;
}): Reader<Readonly<Partial<T>>> {
  const names = Object.keys(readers) as (keyof T & string)[];
  return (value, at) => {
    const given = members(value, at);
    const read: Partial<T> = {};
    for (const name of names) {
      if (given[name] === undefined || given[name] === null) continue;
      const one = readers[name](given[name], name);
      if (!Array.isArray(one) || one.length > 0) read[name] = one;
    }
    return read;
  };
}

export const members: Reader<Readonly<Record<string, unknown>>> = (value, at) =>
  isJsonObject(value) ? value : wrong(at, "an object");

export function sortedEntries<T>(map: Readonly<Record<string, T>> = {}): [string, T][] {
  return Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1));
}
