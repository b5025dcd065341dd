// Avro data as Confluent's serializers write it.

import { Buffer } from "node:buffer";
import { parseValue, type Codec } from "../codec.ts";
import type { SchemaSource } from "../format.ts";
import { decodeAvro } from "./decode.ts";
import { AvroEncoder } from "./encode.ts";
import { parseAvro } from "./parse.ts";

const encoder = new AvroEncoder();

export function avroCodec(source: SchemaSource): Codec {
  const { root } = parseAvro(source);
  const form = source.jsonForm ?? "plain";
  const encode = (json: string): Uint8Array => encoder.encode(root, parseValue(json), form);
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
