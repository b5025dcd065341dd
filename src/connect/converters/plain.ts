// The converters of single values: text, bytes, and numbers and booleans as Kafka's serializers write them (big end first).

import { bytesOf, decodeUtf8Lenient } from "../../bytes/unicode.ts";
import { Mismatch } from "../../registry/codec.ts";
import { int64, isStruct, memberOf, type Schema } from "../data.ts";
import { anyJson, wrong, writersOf } from "./json-writer.ts";
import { valueText } from "./value-text.ts";
import type { Converter, Wire } from "./wire.ts";

/** A struct is Java's `Struct{id=1}`, so that keys find the partitions they had; without a schema it is JSON. */
export const stringConverter = converter(
  "string",
  (value, schema) => javaText(schema, value),
  (wire) => (typeof wire === "string" ? wire : decodeUtf8Lenient(wire)),
);

export const bytesConverter = converter(
  "bytes",
  (value) => {
    if (value instanceof Uint8Array) return value;
    throw wrong("bytes", value);
  },
  bytesOf,
);

interface Layout {
  readonly size: number;
  set(view: DataView, value: number | bigint): void;
  get(view: DataView): unknown;
}

const layouts = {
  boolean: { size: 1, set: (v, n) => v.setUint8(0, Number(n)), get: (v) => v.getUint8(0) !== 0 },
  int16: { size: 2, set: (v, n) => v.setInt16(0, Number(n)), get: (v) => v.getInt16(0) },
  int32: { size: 4, set: (v, n) => v.setInt32(0, Number(n)), get: (v) => v.getInt32(0) },
  int64: {
    size: 8,
    set: (v, n) => v.setBigInt64(0, BigInt(n)),
    get: (v) => int64(v.getBigInt64(0)),
  },
  float32: { size: 4, set: (v, n) => v.setFloat32(0, Number(n)), get: (v) => v.getFloat32(0) },
  float64: { size: 8, set: (v, n) => v.setFloat64(0, Number(n)), get: (v) => v.getFloat64(0) },
} satisfies Record<string, Layout>;

export function primitiveConverter(type: keyof typeof layouts): Converter {
  const layout: Layout = layouts[type];
  const check = writersOf({ defaults: false, decimals: "NUMERIC", entries: "pairs" })({ type });
  const write = (value: unknown): Uint8Array => {
    check(value);
    const bytes = new Uint8Array(layout.size);
    layout.set(new DataView(bytes.buffer), value as number);
    return bytes;
  };
  return converter(type, write, (wire) => {
    const { buffer, byteOffset, length } = bytesOf(wire);
    if (length !== layout.size) throw new Mismatch(`must be ${layout.size} bytes, got ${length}`);
    return layout.get(new DataView(buffer, byteOffset, length));
  });
}

function converter(
  type: Schema["type"],
  write: (value: unknown, schema: Schema | undefined) => Wire,
  read: (wire: string | Uint8Array) => unknown,
): Converter {
  const own: Schema = { type, optional: true };
  return {
    encode: (_topic, schema, value) =>
      value === null || value === undefined ? null : write(value, schema),
    decode: (_topic, wire) => ({ schema: own, value: wire === null ? null : read(wire) }),
  };
}

function javaText(schema: Schema | undefined, value: unknown): string {
  if (!isStruct(value)) return valueText(schema, value);
  if (schema?.fields === undefined) return anyJson(value);
  const given = schema.fields.filter(({ name }) => memberOf(value, name) !== null);
  return `Struct{${given.map((f) => `${f.name}=${javaText(f.schema, value[f.name])}`).join()}}`;
}
