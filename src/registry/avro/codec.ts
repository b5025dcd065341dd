// Avro data as Confluent's serializers write it.

import { Buffer } from "node:buffer";
import { Mismatch, parseValue, type Codec } from "../codec.ts";
import type { JsonForm, SchemaSource } from "../format.ts";
import { decodeAvro, partsMax } from "./decode.ts";
import { AvroEncoder } from "./encode.ts";
import { parseAvro } from "./parse.ts";
import { decimalOf, membersOf, partsOf, type AvroType } from "./schema.ts";

const encoder = new AvroEncoder();

export function avroCodec(source: SchemaSource): Codec {
  const { root } = parseAvro(source);
  const codec = codecOf(root, source.jsonForm ?? "plain");
  return isLossy(root) ? { ...codec, exact: codecOf(root, "named") } : codec;
}

function isLossy(root: AvroType): boolean {
  const types = new Set([root]);
  for (const type of types) {
    if (type.kind === "union" && membersOf(type).length > 1) return true;
    // A double holds 15 digits.
    if ((decimalOf(type)?.precision ?? 0) > 15) return true;
    for (const part of partsOf(type)) types.add(part);
  }
  return false;
}

function codecOf(root: AvroType, form: JsonForm): Codec {
  const encode = (json: string): Uint8Array => {
    const bytes = encoder.encode(root, parseValue(json), form);
    if (encoder.parts > partsMax) throw new Mismatch(`has more than ${partsMax} parts`);
    return bytes;
  };
  if (root.kind !== "bytes")
    return { encode, decode: (payload) => decodeAvro(root, payload, form) };
  // Where the whole value is bytes, they write no length.
  return {
    encode(json) {
      const bytes = encode(json);
      return bytes.subarray(bytes.findIndex((byte) => byte < 128) + 1);
    },
    decode(payload) {
      const length = encoder.encode({ kind: "int", properties: {} }, payload.length);
      return decodeAvro(root, Buffer.concat([length, payload]), form);
    },
  };
}
