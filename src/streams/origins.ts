// What an Avro value was before an app saw it. The app's 1 says neither "int" nor "double", and its decimals are rounded.
//
// Promise: an object that is written as it was read keeps its branches and digits. A copy has no origin, so neither has state.

import { Buffer } from "node:buffer";
import type { SchemaId } from "../records/schema-id.ts";
import type { Codec } from "../registry/codec.ts";
import { jsonText, parseJson } from "./serde.ts";

/** A schema of the registry. */
export interface Registered {
  readonly id: SchemaId;
  readonly codec: Codec;
}

/** By the value. A string is the cheapest copy of a few bytes; a view would keep its whole batch alive. */
const origins = new WeakMap<object, { readonly reader: Registered; readonly latin1: string }>();

/** Throws as `codec.decode` and `parseJson` do. */
export function decodeWithOrigin(reader: Registered, payload: Uint8Array): unknown {
  const value = parseJson(reader.codec.decode(payload));
  if (reader.codec.exact && typeof value === "object" && value !== null)
    origins.set(value, { reader, latin1: Buffer.from(payload).toString("latin1") });
  return value;
}

/** The bytes are borrowed until the next call. Throws Mismatch. */
export function encodeByOrigin({ id, codec }: Registered, value: unknown): Uint8Array {
  const text = jsonText(value);
  const plain = codec.encode(text);
  const origin = codec.exact && origins.get(value as object);
  if (origin === undefined) return plain;
  const seen = (bytes: Uint8Array): string => jsonText(parseJson(codec.decode(bytes)));
  const payload = Buffer.from(origin.latin1, "latin1");
  // Only saves time: the guess was right, or the app has changed the object.
  if (origin.reader.id === id && (payload.equals(plain) || seen(payload) !== text)) return plain;
  const guessed = Buffer.from(plain);
  try {
    const exact = codec.exact!.encode(origin.reader.codec.exact!.decode(payload));
    // The app may have changed the object, and another schema may take a branch's name for a key of a map.
    return guessed.equals(exact) || seen(exact) === seen(guessed) ? exact : guessed;
  } catch {
    // This schema lacks the branch, or the branches' names make the text too long.
    return guessed;
  }
}

/** A key, windowed or not, must have the same bytes whether it comes from a record or from state. */
export function forgetOrigin(key: unknown): void {
  origins.delete(key as object);
  origins.delete((key as { key: object } | null)?.key as object);
}
