// What a converter is: the way between a value with its schema and the bytes of a record.

import { decodeUtf8 } from "../../bytes/unicode.ts";
import { Mismatch } from "../../registry/codec.ts";
import type { Schema } from "../data.ts";

/** A key, a value or a header's value as it lies in the log. A string stands for its UTF-8. */
export type Wire = string | Uint8Array | null;

export interface Typed {
  readonly schema?: Schema | undefined;
  readonly value: unknown;
}

/** A promise comes only where the registry must be asked, once for a schema. What is returned is owned by the caller. */
export interface Converter {
  encode(topic: string, schema: Schema | undefined, value: unknown): Wire | Promise<Wire>;
  decode(
    topic: string,
    wire: Wire,
    headers?: readonly (readonly [string, Wire])[],
  ): Typed | Promise<Typed>;
}

/** Throws Mismatch. */
export function textOf(wire: string | Uint8Array): string {
  const text = typeof wire === "string" ? wire : decodeUtf8(wire);
  if (text !== null) return text;
  throw new Mismatch("is not UTF-8. Name the converter that wrote it, such as AvroConverter");
}
