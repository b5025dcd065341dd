// What an Avro value was before an app saw it. The app's 1 says neither "int" nor "double", and its decimals are rounded.
//
// Promise: an object that is written as it was read keeps its branches and digits. A copy has no origin, so neither has state.

import { Buffer } from "node:buffer";
import type { Codec } from "../registry/codec.ts";
import { jsonText, parseJson } from "./serde.ts";

/** By the value: its JSON from `Codec.exact`. */
const origins = new WeakMap<object, string>();

/** Throws as `codec.decode` and `parseJson` do. */
export function decodeWithOrigin(codec: Codec, payload: Uint8Array): unknown {
  const value = parseJson(codec.decode(payload));
  if (codec.exact && typeof value === "object" && value !== null)
    origins.set(value, codec.exact.decode(payload));
  return value;
}

/** The bytes are borrowed until the next call. Throws Mismatch. */
export function encodeByOrigin(codec: Codec, value: unknown): Uint8Array {
  const plain = codec.encode(jsonText(value));
  const origin = codec.exact && origins.get(value as object);
  if (origin === undefined) return plain;
  const guessed = new Uint8Array(plain);
  const seen = (payload: Uint8Array): string => jsonText(parseJson(codec.decode(payload)));
  try {
    const exact = codec.exact!.encode(origin);
    // The app may have changed the object, and another schema may take a branch's name for a key of a map.
    return Buffer.compare(exact, guessed) === 0 || seen(exact) === seen(guessed) ? exact : guessed;
  } catch {
    // This schema lacks the branch.
    return guessed;
  }
}

/** A key, windowed or not, must have the same bytes whether it comes from a record or from state. */
export function forgetOrigin(key: unknown): void {
  origins.delete(key as object);
  origins.delete((key as { key: object } | null)?.key as object);
}
