// Reading what another node sent, field by field: the head of a question or an answer becomes a value of a known type.
//
//   const readBounds = shape<Bounds>({ logStartOffset: offset, leaderEpoch: number, ... })
//
// Promise: what does not fit is a Fault invalid_request that names the field, never a guess; fields that nobody asks for
// are passed over. Left to others: the bytes of heads (transport).

import { Fault } from "../errors.ts";
import { isObject } from "../parsed-json.ts";

export type Reader<T> = (value: unknown, name: string) => T;
type Fields = Readonly<Record<string, unknown>>;

/** An object with these fields. */
export function shape<T extends object>(readers: {
  readonly [K in keyof T]-?: Reader<T[K]>;
}): Reader<T> {
  const rows = Object.entries(readers) as readonly [string, Reader<unknown>][];
  return (value) => {
    const given = fieldsOf(value);
    const found: Record<string, unknown> = {};
    for (const [name, read] of rows) found[name] = read(given[name], name);
    return found as T;
  };
}

export function fieldsOf(head: unknown): Fields {
  if (isObject(head)) return head;
  throw unreadable("an object is wanted");
}

export const text: Reader<string> = (value, name) => {
  if (typeof value === "string") return value;
  throw unreadable(`${name} must be text`);
};

export const number: Reader<number> = (value, name) => {
  if (typeof value === "number" && Number.isFinite(value)) return value;
  throw unreadable(`${name} must be a number`);
};

export const offset: Reader<number> = (value, name) => {
  const n = number(value, name);
  if (Number.isSafeInteger(n) && n >= -1) return n;
  throw unreadable(`${name} must be an offset, got ${n}`);
};

/** What was left out is false. */
export const flag: Reader<boolean> = (value) => value === true;

export const yes: Reader<true> = (value, name) => {
  if (value === true) return true;
  throw unreadable(`${name} must be true`);
};

/** Borrowed from the message. */
export const bytes: Reader<Uint8Array> = (value, name) => {
  if (value instanceof Uint8Array) return value;
  throw unreadable(`${name} must be bytes`);
};

/** A copy: what the caller keeps must not hold the whole message. */
export const hash: Reader<Uint8Array> = (value, name) => {
  if (value instanceof Uint8Array && value.length === 16) return Uint8Array.from(value);
  throw unreadable(`${name} must have 16 bytes`);
};

export const oneOf =
  <T extends string>(...known: readonly T[]): Reader<T> =>
  (value, name) => {
    const found = known.find((one) => one === value);
    if (found !== undefined) return found;
    throw unreadable(`${name} must be ${known.join(" or ")}`);
  };

/** undefined becomes null on its way: either is undefined here. */
export const optional =
  <T>(read: Reader<T>): Reader<T | undefined> =>
  (value, name) =>
    value === undefined || value === null ? undefined : read(value, name);

export const nullable =
  <T>(read: Reader<T>): Reader<T | null> =>
  (value, name) =>
    value === undefined || value === null ? null : read(value, name);

/** At most `max`; what lies between nothing and it is taken as it is. */
export const upTo =
  (max: number): Reader<number> =>
  (value, name) =>
    Math.min(max, Math.max(0, number(value, name)));

/** More than `max` are not looked at. */
export const list =
  <T>(read: Reader<T>, max = Infinity): Reader<readonly T[]> =>
  (value, name) => {
    if (!Array.isArray(value)) throw unreadable(`${name} must be a list`);
    return value.slice(0, max).map((one) => read(one, name));
  };

export const pair =
  <A, B>(first: Reader<A>, second: Reader<B>): Reader<readonly [A, B]> =>
  (value, name) => {
    if (!Array.isArray(value) || value.length !== 2) throw unreadable(`${name} must be pairs`);
    return [first(value[0], name), second(value[1], name)];
  };

export function unreadable(what: string): Fault {
  return new Fault("invalid_request", `Cannot read what another node sent: ${what}`);
}
