// What turns JSON into a schema's data and back. One for each format; all run in a Worker, because a stranger's schema or
// data may take any time.

import { parseAnyNames } from "../bytes/numeric-names.ts";
import { messageOf } from "../errors.ts";
import { parseExact } from "./exact-json.ts";

/** Both methods throw Mismatch. */
export interface Codec {
  /** What follows the schema's id in a record. The bytes are borrowed until the next call. */
  encode(json: string): Uint8Array;
  /** JSON text. */
  decode(payload: Uint8Array): string;
  /** Where the JSON, once parsed, may lack a union's branch or a decimal's digits: a codec whose text has both. */
  readonly exact?: Codec;
}

/** Of one value, as data or as JSON. A few bytes of Avro can stand for a list of 2^60 nulls. */
export const valueBytesMax = 16 * 1_048_576;
export const valueDepthMax = 200;

/** A value that does not fit its schema. The message goes on from the value's name: "must be a string, got 5". */
export class Mismatch extends Error {
  override readonly name = "Mismatch";
  /** JSON Pointer (RFC 6901) of the part that does not fit. */
  path: string;

  constructor(message: string, path = "") {
    super(message);
    this.path = path;
  }
}

/** parseExact(), at the speed of JSON.parse where no number can lose a digit. Throws Mismatch. */
export function parseValue(
  json: string,
  keep?: (digits: string) => unknown,
  mayRound = /[\d.]{16}/,
): unknown {
  try {
    return mayRound.test(json) ? parseExact(json, keep) : parseAnyNames(json);
  } catch (thrown) {
    throw new Mismatch(`must be JSON (${messageOf(thrown)})`);
  }
}

/** What was thrown for a member or an item, as its parent throws it on. */
export function within(step: string | number, thrown: unknown): unknown {
  if (thrown instanceof Mismatch) thrown.path = pointerTo(step) + thrown.path;
  return thrown;
}

export const pointerTo = (step: string | number): string =>
  `/${String(step).slice(0, 100).replaceAll("~", "~0").replaceAll("/", "~1")}`;
