// How both versions read the members of a record that is to be written, and other bodies in which no member may be lost.

import { clipped } from "../../../../src/clipped.ts";
import { members, objectOf, type Reader } from "../../../../src/registry/json-fields.ts";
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

/** `text` null: it was no string. `at` names the place for the message. */
export function bytesOfBase64(text: string | null, at: string): Uint8Array {
  const bytes =
    text === null ? null : decodeBase64(text.padEnd(Math.ceil(text.length / 4) * 4, "="));
  return bytes ?? fail("bad_request", `${at} must be a string in base64`);
}
