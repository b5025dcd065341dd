// Records of __consumer_offsets as bytes, and back.
//
// Promise: a type or a version that this program does not know reads as null; bytes in what is read are views of the record. Left to
// others: which fields there are (record-types.ts).

import type { LogRecord } from "../coordinator/machine.ts";
import {
  compileDecoder,
  compileEncoder,
  encodeVersioned,
  type Decode,
  type Encode,
} from "../schema/compiler.ts";
import type { Fields, Write } from "../schema/field.ts";
import { WireReader } from "../schema/wire-reader.ts";
import { recordTypes, type GroupRecord, type RecordName } from "./record-types.ts";

const nameOf = new Map(
  Object.entries(recordTypes).flatMap(([name, { numbers }]) =>
    numbers.map((number) => [number, name as RecordName] as const),
  ),
);

export function encodeRecord({ type, key, value }: GroupRecord): LogRecord {
  const { numbers, version } = recordTypes[type];
  return {
    key: encodeVersioned(numbers[0], codecOf(type, "key", 0).encode, key as Write<Fields>),
    value:
      value === null
        ? null
        : encodeVersioned(version, codecOf(type, "value", version).encode, value as Write<Fields>),
  };
}

/** Throws WireFault for bytes that are no such record. */
export function decodeRecord({ key, value }: LogRecord): GroupRecord | null {
  const ofKey = new WireReader(key);
  const type = nameOf.get(ofKey.int16());
  if (type === undefined) return null;
  const readKey = codecOf(type, "key", 0).decode(ofKey);
  if (value === null) return { type, key: readKey, value } as GroupRecord;
  const ofValue = new WireReader(value);
  const version = ofValue.int16();
  if (version < 0 || version > recordTypes[type].version) return null;
  const readValue = codecOf(type, "value", version).decode(ofValue);
  return { type, key: readKey, value: readValue } as GroupRecord;
}

interface Codec {
  readonly encode: Encode<Fields>;
  readonly decode: Decode<Fields>;
}

const codecs = new Map<string, Codec>();

/** Compiled on first use. */
function codecOf(type: RecordName, part: "key" | "value", version: number): Codec {
  const name = `${type} ${part} ${version}`;
  const known = codecs.get(name);
  if (known !== undefined) return known;
  const fields: Fields = recordTypes[type][part];
  const isFlexible = part === "value" && version >= recordTypes[type].flexible;
  const made = {
    encode: compileEncoder(fields, { version, isFlexible }),
    decode: compileDecoder(fields, { version, isFlexible }),
  };
  codecs.set(name, made);
  return made;
}
