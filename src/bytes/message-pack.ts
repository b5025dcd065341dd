// MessagePack from another machine: read only after a look at its lengths.
//
// Why: a decoder makes room for what a length says before it sees that nothing follows, and a hello is read before anybody
// has proved anything. What that costs is the engine's affair: arrays of 10^7 announced items, 200 deep, cost neither Bun
// 1.4 nor Deno 2.9 any memory to speak of, and 55 ms at most; we do not want to depend on it. Promise: what is read takes
// room in proportion to its own bytes; what cannot be read is told, never thrown.
//
// msgpackr's own extensions are refused. They read beyond their lengths, and with its references 800 bytes make a list of 2^40
// items, which the decoder itself turns into text.

import { unpack, Unpackr } from "msgpackr/unpack";

import { uint32At } from "./big-endian.ts";
import { setMember } from "./numeric-names.ts";

export type Unpacked = { readonly ok: true; readonly value: unknown } | { readonly ok: false };

/** undefined and dates: pack() writes no others. */
const plainExtensions: readonly number[] = [0, 0xff];

const withMaps = new Unpackr({ useRecords: false, mapsAsObjects: false });

/** What a peer sent; its shape is the reader's to check. Refers to the bytes. */
export const unpackFromPeer = (bytes: Uint8Array): Unpacked => checked(bytes, unpack);

/** The same from anybody who is not a proven member. Slower, but safe from numeric names (numeric-names.ts).
 *  Names count as values. One byte can be a value, and then costs 125 bytes and 0.7 µs. */
export const unpackFromStranger = (bytes: Uint8Array, valuesMax = 200_000): Unpacked =>
  checked(bytes, () => withObjects(withMaps.unpack(bytes)), valuesMax);

/** What a log holds, without the look at its lengths; its shape is the reader's to check. null: nothing, or no MessagePack. */
export function unpackOrNull(bytes: Uint8Array | null): unknown {
  try {
    return bytes && unpack(bytes);
  } catch {
    return null;
  }
}

/** What was read, if it is a list; else an empty one. */
export const itemsOf = (read: Unpacked): readonly unknown[] =>
  read.ok && Array.isArray(read.value) ? read.value : [];

export const isCount = (value: unknown): value is number =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0;

function checked(
  bytes: Uint8Array,
  read: (bytes: Uint8Array) => unknown,
  valuesMax?: number,
): Unpacked {
  if (!lengthsFit(bytes, valuesMax)) return { ok: false };
  try {
    return { ok: true, value: read(bytes) };
  } catch {
    return { ok: false };
  }
}

function withObjects(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withObjects);
  if (!(value instanceof Map)) return value;
  const object = {};
  for (const [name, member] of value) {
    if (typeof name === "object") throw new TypeError("Not a member's name");
    setMember(object, String(name), withObjects(member));
  }
  return object;
}

/** One value that ends where the bytes end, with no length beyond them and only plain extensions. Cost: O(values). */
export function lengthsFit(bytes: Uint8Array, valuesMax = Infinity): boolean {
  let at = 0;
  // Values that are announced and have yet to come: each takes a byte at least.
  let awaited = 1;
  for (let values = 0; awaited > 0; values++) {
    if (awaited > bytes.length - at || values >= valuesMax) return false;
    const type = bytes[at];
    const [header, follows, items] = extentOf(bytes, at, type);
    if (isExtension(type) && !plainExtensions.includes(bytes[at + header])) return false;
    at += header + follows;
    awaited += items - 1;
    if (!(at <= bytes.length)) return false;
  }
  return at === bytes.length;
}

function isExtension(type: number): boolean {
  return (type >= 0xc7 && type <= 0xc9) || (type >= 0xd4 && type <= 0xd8);
}

/** Of the value at `at`: bytes of its type and length, raw bytes behind them, values in it. */
function extentOf(
  bytes: Uint8Array,
  at: number,
  type: number,
): readonly [header: number, follows: number, items: number] {
  if (type <= 0x7f || type >= 0xe0) return [1, 0, 0];
  if (type <= 0x8f) return [1, 0, 2 * (type & 15)];
  if (type <= 0x9f) return [1, 0, type & 15];
  if (type <= 0xbf) return [1, type & 31, 0];
  const { size, kind, fixed } = rows[type - 0xc0];
  const length = size === 0 ? 0 : lengthAt(bytes, at + 1, size);
  if (kind === "array") return [1 + size, 0, length];
  if (kind === "map") return [1 + size, 0, 2 * length];
  return [1 + size, fixed + length, 0];
}

function lengthAt(bytes: Uint8Array, at: number, size: number): number {
  if (size === 1) return bytes[at];
  if (size === 2) return (bytes[at] << 8) | bytes[at + 1];
  return uint32At(bytes, at);
}

interface TypeRow {
  readonly kind: "raw" | "array" | "map";
  /** Bytes of the length that is told. */
  readonly size: number;
  /** Raw bytes that follow beside what the length tells. */
  readonly fixed: number;
}

const raw = (size: number, fixed = 0): TypeRow => ({ kind: "raw", size, fixed });
const told = (...sizes: readonly number[]): TypeRow[] => sizes.map((size) => raw(size));
const fixed = (...lengths: readonly number[]): TypeRow[] => lengths.map((one) => raw(0, one));

/** 0xc0 to 0xdf, as the specification lists them. */
const rows: readonly TypeRow[] = [
  fixed(0, 0, 0, 0), // nil, never used, false, true
  told(1, 2, 4), // bin
  [raw(1, 1), raw(2, 1), raw(4, 1)], // ext: a type behind the length
  fixed(4, 8), // float
  fixed(1, 2, 4, 8), // uint
  fixed(1, 2, 4, 8), // int
  fixed(2, 3, 5, 9, 17), // fixext
  told(1, 2, 4), // str
  [
    { kind: "array", size: 2, fixed: 0 } as const,
    { kind: "array", size: 4, fixed: 0 } as const,
    { kind: "map", size: 2, fixed: 0 } as const,
    { kind: "map", size: 4, fixed: 0 } as const,
  ],
].flat();
