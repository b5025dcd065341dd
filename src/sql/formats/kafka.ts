// KAFKA: one value as Kafka's own serializers write it: numbers big end first, strings in UTF-8, bytes as they are.

import { Buffer } from "node:buffer";
import { fail } from "../errors.ts";
import type { Column, Value } from "../types.ts";
import { long, type Long } from "../values.ts";
import type { RowCodec } from "./format.ts";
import { textOfBytes } from "./text.ts";

interface Primitive {
  read(bytes: Uint8Array): Value;
  write(value: never): Uint8Array | string;
}

const primitives: Readonly<Partial<Record<string, Primitive>>> = {
  STRING: { read: textOfBytes, write: (text: string) => text },
  BYTES: { read: (bytes) => new Uint8Array(bytes), write: (bytes: Uint8Array) => bytes },
  INTEGER: fixed(
    4,
    (bytes) => bytes.readInt32BE(),
    (bytes, value: number) => bytes.writeInt32BE(value),
  ),
  BIGINT: fixed(
    8,
    (bytes) => long(bytes.readBigInt64BE()),
    (bytes, value: Long) => bytes.writeBigInt64BE(BigInt(value)),
  ),
  DOUBLE: fixed(
    8,
    (bytes) => bytes.readDoubleBE(),
    (bytes, value: number) => bytes.writeDoubleBE(value),
  ),
};

/** Throws SqlError (invalid_format). */
export function kafka(columns: readonly Column[]): RowCodec {
  if (columns.length > 1)
    fail(
      "invalid_format",
      `The 'KAFKA' format only supports a single field. Got: ${columns.map(({ name }) => name).join(", ")}`,
    );
  const { kind } = columns[0].type;
  const primitive =
    primitives[kind] ??
    fail("invalid_format", `The 'KAFKA' format does not support type '${kind}'`);
  return {
    decode: (bytes) => [primitive.read(bytes)],
    encode: ([value]) => (value === null ? null : primitive.write(value as never)),
  };
}

function fixed(
  size: number,
  read: (bytes: Buffer) => Value,
  write: (bytes: Buffer, value: never) => void,
): Primitive {
  return {
    read(bytes) {
      if (bytes.length !== size)
        fail("invalid_record", `The number must have ${size} bytes, got ${bytes.length}`);
      return read(Buffer.from(bytes.buffer, bytes.byteOffset, size));
    },
    write(value) {
      const bytes = Buffer.allocUnsafe(size);
      write(bytes, value);
      return bytes;
    },
  };
}
