// How both versions read the members of a record that is to be written, and other bodies in which no member may be lost.

import { clipped } from "../../../../src/clipped.ts";
import { members, objectOf, text, type Reader } from "../../../../src/registry/json-fields.ts";
import { parseTime } from "../../positions.ts";
import { decodeBase64 } from "../../record-json.ts";
import { fail } from "./errors.ts";

/** objectOf(), but an unknown member is refused: a misspelt `value` must not become a tombstone, nor a misspelt
 *  `offsets` a commit of everything. */
export function exactObjectOf<T extends object>(readers: {
  readonly [K in keyof T]: Reader<T[K]>;
}): Reader<Readonly<Partial<T>>> {
  const read = objectOf<T>(readers);
  return (value, at) => {
    const strange = Object.keys(members(value, at)).find((name) => !Object.hasOwn(readers, name));
    if (strange !== undefined) fail("unprocessable", `Unrecognized field: ${clipped(strange)}`);
    return read(value, at);
  };
}

/** The last moment that a Date can hold. */
const timeMax = 8.64e15;

/** Ms since the epoch. Confluent takes a number for seconds: as ms it would lie in 1970, and retention would delete its record.
 *  One of over 11 digits is ms, for as seconds it would lie beyond the year 5000. */
export const instant: Reader<number> = (value, at) => {
  const given = text(value, at);
  if (/^\d{1,11}(?:\.\d+)?$/.test(given)) return Math.round(1_000 * Number(given));
  const time = parseTime(given) ?? Infinity;
  return time <= timeMax ? time : fail("bad_request", `${at} must be a time as in RFC 3339`);
};

/** `given` null: it was no string. `at` names the place for the message. */
export function bytesOfBase64(given: string | null, at: string): Uint8Array {
  const bytes =
    given === null ? null : decodeBase64(given.padEnd(Math.ceil(given.length / 4) * 4, "="));
  return bytes ?? fail("bad_request", `${at} must be a string in base64`);
}
