// A record's value as the JSON that a sink hands on to others: no schema beside it, and decimals as numbers.

import { Mismatch } from "../../registry/codec.ts";
import { DataError, type ConnectRecord } from "../data.ts";
import { digitsOfDecimal, meaningOf } from "../meaning.ts";
import { writersOf } from "./json-writer.ts";

const writerOf = writersOf({
  defaults: false,
  decimals: "NUMERIC",
  entries: "pairs",
  own: (schema) =>
    schema.type === "struct" && meaningOf(schema)?.kind === "decimal" ? digitsOfDecimal : undefined,
});

/** Throws DataError. */
export function readableJson({ valueSchema, value }: Omit<ConnectRecord, "topic">): string {
  return asDataError(() => writerOf(valueSchema)(value));
}

/** What `convert` returns; a Mismatch becomes a DataError, in a promise too. */
export function asDataError<T>(convert: () => T, action = "write the value"): T {
  try {
    const made = convert();
    return made instanceof Promise ? (made.catch((thrown) => refuse(action, thrown)) as T) : made;
  } catch (thrown) {
    return refuse(action, thrown);
  }
}

function refuse(action: string, thrown: unknown): never {
  if (!(thrown instanceof Mismatch)) throw thrown;
  throw new DataError(`Cannot ${action}: ${thrown.path || "it"} ${thrown.message}`);
}
