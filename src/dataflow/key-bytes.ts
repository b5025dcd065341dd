// Keys as bytes that sort, so that state finds a window, a deadline or the rows of a foreign key by range.
//
// Promise: equal keys give equal bytes, and no key's bytes begin with another's. So parts are joined with `+`, and all that
// begins with some parts lies between them and `endOf()` them. Times sort as numbers, strings and bytes as their bytes do.
// These bytes lie in changelogs: they never change.
//
//   null  _      booleans  f t      string  s UTF-8 00      bytes  b .. 00      (00 and 01 inside become 01 01 and 01 02)
//   number, bigint  n digits 00     Date  d digits 00       array  [ .. 00      object, Map  { name value .. 00, sorted

import type { Change, Key } from "./change.ts";

/** Bytes, one to a character (Latin-1): a Map hashes them, and `<` compares them as SQLite compares blobs. */
export type KeyBytes = string;

/** 5 and 5n are one key, and so are objects that differ in the order of their members. Throws TypeError for what is no data. */
export function keyBytes(key: Key): KeyBytes {
  if (typeof key === "string") return `s${isPlain.test(key) ? key : escaped(utf8.encode(key))}\0`;
  if (key === null || key === undefined) return "_";
  if (typeof key === "number" || typeof key === "bigint") return `n${key}\0`;
  if (typeof key === "boolean") return key ? "t" : "f";
  if (typeof key === "object") return objectBytes(key);
  throw new TypeError(`Cannot use a ${typeof key} as a key: it must be plain data`);
}

/** Seven bytes for a whole number within ±2^53. */
export function timeBytes(time: number): KeyBytes {
  const top = Math.floor(time / 2 ** 32);
  const high = top + 2 ** 23;
  const low = time - top * 2 ** 32;
  return String.fromCharCode(
    high >>> 16,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
  );
}

/** The time that `bytes` begin with. */
export function timeIn(bytes: KeyBytes): number {
  let time = bytes.charCodeAt(0) - 128;
  for (let at = 1; at < 7; at++) time = time * 256 + bytes.charCodeAt(at);
  return time;
}

/** What names a table's row: its key, and its window if it has one. */
export function rowBytes({ key, window }: Pick<Change, "key" | "window">): KeyBytes {
  const bytes = keyBytes(key);
  return window === undefined ? bytes : bytes + timeBytes(window.start) + timeBytes(window.end);
}

/** Sorts behind all that goes on from `parts`: no part begins with byte 255. */
export const endOf = (parts: KeyBytes): KeyBytes => `${parts}\xff`;

/** Owned by the caller. */
export function toArray(bytes: KeyBytes): Uint8Array {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at++) array[at] = bytes.charCodeAt(at);
  return array;
}

export function fromArray(array: Uint8Array): KeyBytes {
  let bytes = "";
  for (const byte of array) bytes += String.fromCharCode(byte);
  return bytes;
}

const utf8 = new TextEncoder();
const isPlain = /^[ -~]*$/;

function objectBytes(key: object): KeyBytes {
  if (Array.isArray(key)) return `[${key.map(keyBytes).join("")}\0`;
  if (key instanceof Uint8Array) return `b${escaped(key)}\0`;
  if (key instanceof Date) return `d${key.getTime()}\0`;
  if (key instanceof Set) return objectBytes(new Map([...key].map((member) => [member, true])));
  if ("toJSON" in key && typeof key.toJSON === "function") return keyBytes(key.toJSON());
  const members = key instanceof Map ? [...key] : Object.entries(key);
  const present = members.filter(([, value]) => value !== undefined);
  const parts = present.map(([name, value]) => keyBytes(name) + keyBytes(value));
  return `{${parts.sort().join("")}\0`;
}

function escaped(array: Uint8Array): KeyBytes {
  let bytes = "";
  for (const byte of array)
    bytes += byte < 2 ? String.fromCharCode(1, byte + 1) : String.fromCharCode(byte);
  return bytes;
}
