// Avro data as Confluent's serializers write it.

import { Buffer } from "node:buffer";
import { Mismatch, parseValue, valueBytesMax, type Codec } from "../codec.ts";
import type { JsonForm, SchemaSource } from "../format.ts";
import { decodeAvro, partsMax } from "./decode.ts";
import { AvroEncoder } from "./encode.ts";
import { parseAvro } from "./parse.ts";
import { decimalOf, membersOf, nameOf, partsOf, type AvroType } from "./schema.ts";

const encoder = new AvroEncoder();

export function avroCodec(source: SchemaSource): Codec {
  const { root } = parseAvro(source);
  const types = new Set([root]);
  for (const type of types) for (const part of partsOf(type)) types.add(part);
  // A part stands behind the name of its field and that of its branch.
  const partChars = 3 * [...types].flatMap(textLengths).reduce((a, b) => Math.max(a, b), 16);
  const inForm = (form: JsonForm) => codecOf(root, form, partChars);
  const codec = inForm(source.jsonForm ?? "plain");
  return [...types].some(isLossy) ? { ...codec, exact: inForm("named") } : codec;
}

/** A double holds 15 digits. */
const isLossy = (type: AvroType): boolean =>
  type.kind === "union" ? membersOf(type).length > 1 : (decimalOf(type)?.precision ?? 0) > 15;

function textLengths(type: AvroType): number[] {
  const names = type.kind === "record" ? type.fields.map(({ name }) => name) : [];
  const texts = [nameOf(type), ...(type.kind === "enum" ? type.symbols : names)];
  return texts.map(({ length }) => length + 5 + (decimalOf(type)?.scale ?? 0));
}

function codecOf(root: AvroType, form: JsonForm, partChars: number): Codec {
  const encode = (json: string): Uint8Array => {
    const bytes = encoder.encode(root, parseValue(json), form);
    if (encoder.parts > partsMax) throw new Mismatch(`has more than ${partsMax} parts`);
    // Defaults must not make it longer than is read. A byte takes up to six characters.
    const charsMax = 6 * bytes.length + partChars * encoder.parts;
    if (json.length <= valueBytesMax && charsMax > valueBytesMax) decodeAvro(root, bytes, form);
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
