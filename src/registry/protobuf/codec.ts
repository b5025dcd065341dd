// Protobuf data as Confluent's serializers write it, to and from ProtoJSON with the field names of the schema.
//
//   | n | n indexes | message |      zigzag varints: the message's place in its file. The first one is a single 0.
//
// JSON is of the file's first message unless its "@type" names another.

import { Buffer } from "node:buffer";
import {
  fromBinary,
  fromJson,
  ScalarType,
  toBinary,
  toJson,
  type DescExtension,
  type DescField,
  type DescFile,
  type DescMessage,
  type JsonObject,
  type JsonValue,
  type Registry,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { AnySchema, hasCustomJsonRepresentation, isWrapperDesc } from "@bufbuild/protobuf/wkt";
import { scaled } from "../../bytes/decimal.ts";
import { messageOf } from "../../errors.ts";
import { parseIsoTime } from "../../iso-time.ts";
import {
  Mismatch,
  parseValue,
  valueBytesMax,
  valueDepthMax,
  within,
  type Codec,
} from "../codec.ts";
import { isJsonObject, isRawNumber, shown } from "../exact-json.ts";
import type { SchemaSource } from "../format.ts";
import { protobuf } from "./format.ts";
import { messagesIn } from "./wire.ts";

/** Many digits, or an exponent. */
const mayRound = /[\d.]{16}|\de\+?\d+\s*[,\]}]/i;
const longInteger = /^-?\d{16,}$/;
const fieldsByName = new WeakMap<DescMessage, Map<string, DescField>>();

export function protobufCodec(source: SchemaSource): Codec {
  const { file, registry: types } = protobuf.parse(source);
  for (const type of types) if (type.kind === "message") separateNames(type);
  const messages = [...nestedTypes(file)].filter((type) => type.kind === "message");
  const prefixes = new Map(messages.map((message) => [message, prefixOf(message)]));
  const widest = [...types].reduce(
    (most, type) => Math.max(most, type.kind === "message" ? type.fields.length : 0),
    0,
  );
  return {
    encode(text) {
      const json = parseValue(text, undefined, mayRound);
      if (!isJsonObject(json)) throw new Mismatch(`must be an object, got ${shown(json)}`);
      // The library sets every field of every message.
      if (text.split("{").length * widest > valueBytesMax)
        throw new Mismatch("has too many messages");
      const { "@type": name, ...fields } = json as JsonObject;
      const message = messages.find(({ typeName }) => name === undefined || typeName === name);
      if (message === undefined)
        throw new Mismatch(`must name a message of the schema, got ${shown(name)}`, "/@type");
      try {
        prepare(fields, message, types);
        return Buffer.concat([
          prefixes.get(message)!,
          toBinary(message, fromJson(message, fields, { registry: types })),
        ]);
      } catch (thrown) {
        throw thrown instanceof Mismatch
          ? thrown
          : (locate(message, fields, types) ?? invalid(thrown));
      }
    },
    decode(payload) {
      const { message, bytes } = unframe(payload, file);
      weigh(message, bytes, { types, chars: 0, depth: 0 });
      const json = toJson(message, fromBinary(message, bytes, { recursionLimit: valueDepthMax }), {
        registry: types,
        useProtoFieldName: true,
        alwaysEmitImplicit: true,
      });
      // One byte can be an enum's name of a thousand characters, and nothing can stop JSON.stringify.
      checkLength(charsOf(json));
      return JSON.stringify(
        message === messages[0] ? json : { "@type": message.typeName, ...(json as JsonObject) },
      );
    },
  };
}

/** The library lets a field's name in JSON hide another field's own. */
function separateNames({ fields }: DescMessage): void {
  const names = new Set(fields.map(({ name }) => name));
  for (const field of fields)
    if (names.has(field.jsonName)) Object.assign(field, { jsonName: field.name });
}

type Field = DescField | DescExtension;
/** A field stands for its list or map; undefined: left to the library. */
type JsonType = DescMessage | Field | ScalarType | undefined;

/** Gives each raw number the form that its type takes, in place, and refuses what the library would change or drop. */
function prepare(json: unknown, type: JsonType, types: Registry): unknown {
  if (typeof json === "string") checkText(json, type);
  if (typeof json !== "object" || json === null) return json;
  if (isRawNumber(json)) return numberFor(json.rawJSON, type);
  if (typeof type !== "object") return json;
  const members = json as Record<string, unknown>;
  for (const name of Array.isArray(json) ? json.keys() : Object.keys(json)) {
    try {
      members[name] = prepare(members[name], memberType(type, { members, name }, types), types);
    } catch (thrown) {
      throw within(name, thrown);
    }
  }
  return json;
}

/** The library takes February 30 for March 2, "1s500ms" for a second, " " for 0 and "hello world" for base64. */
function checkText(text: string, type: JsonType): void {
  const name = typeof type === "object" && type.kind === "message" && type.typeName;
  if (name === "google.protobuf.Timestamp" && parseIsoTime(text.slice(0, 10)) === null)
    throw new Mismatch(`must be a time of RFC 3339, got ${shown(text)}`);
  if (name === "google.protobuf.Duration" && !/^-?\d+(\.\d{1,9})?s$/.test(text))
    throw new Mismatch(`must be seconds like "1.5s", got ${shown(text)}`);
  if (is64Bits(type) && text.trim() === "") throw new Mismatch("must be a number, got a blank");
  if (type === ScalarType.BYTES && /[^\w+/=\r\n-]|=[\w+/-]/.test(text))
    throw new Mismatch(`must be base64, got ${shown(text)}`);
}

/** As a string, an integer keeps its digits. In a Value it is one only if a double would be printed with others. */
function numberFor(text: string, type: JsonType): string | number {
  const double = Number(text);
  if (isFree(type) && longInteger.test(text) && String(double) !== text) return text;
  if (!Number.isFinite(double)) throw new Mismatch("is too large a number");
  return is64Bits(type) && Math.abs(double) >= 2 ** 53 ? String(scaled(text, 0) ?? text) : double;
}

function memberType(
  type: DescMessage | Field,
  member: { members: Record<string, unknown>; name: string | number },
  types: Registry,
): JsonType {
  if (type.kind !== "message") return type.scalar ?? unwrapped(type.message);
  if (isFree(type)) return type;
  if (typeof member.name === "number") return undefined;
  if (type.typeName === AnySchema.typeName) {
    const packed = types.getMessage(String(member.members["@type"]).split("/").pop()!);
    if (packed === undefined || member.name === "@type") return undefined;
    return hasCustomJsonRepresentation(packed)
      ? unwrapped(packed)
      : memberType(packed, member, types);
  }
  const field = fieldNamed(type, member.name, types);
  if (field === undefined) throw new Mismatch(`is not a field of ${type.typeName}`);
  return field.fieldKind === "list" || field.fieldKind === "map"
    ? field
    : memberType(field, member, types);
}

const unwrapped = (type?: DescMessage): JsonType =>
  type && isWrapperDesc(type) ? type.fields[0].scalar : type;

const is64Bits = (type: JsonType) => typeof type === "number" && ScalarType[type].endsWith("64");

/** Value, Struct and ListValue hold any JSON. */
const isFree = (type: JsonType): boolean =>
  typeof type === "object" &&
  type.kind === "message" &&
  type.file.name === "google/protobuf/struct";

function fieldNamed(type: DescMessage, name: string, types: Registry): Field | undefined {
  const extension = name.startsWith("[") ? types.getExtension(name.slice(1, -1)) : undefined;
  if (extension?.extendee.typeName === type.typeName) return extension;
  if (!fieldsByName.has(type)) {
    const byName = new Map<string, DescField>();
    for (const field of type.fields) byName.set(field.name, field).set(field.jsonName, field);
    fieldsByName.set(type, byName);
  }
  return fieldsByName.get(type)!.get(name);
}

function prefixOf(message: DescMessage): Uint8Array {
  const indexes = [];
  for (let one: DescMessage | undefined = message; one !== undefined; one = one.parent)
    indexes.unshift(
      (one.parent?.proto.nestedType ?? one.file.proto.messageType).indexOf(one.proto),
    );
  const numbers = indexes.join() === "0" ? [0] : [indexes.length, ...indexes];
  return numbers.reduce((writer, number) => writer.sint32(number), new BinaryWriter()).finish();
}

/** The message that the indexes name, and the bytes behind them. */
function unframe(payload: Uint8Array, file: DescFile): { message: DescMessage; bytes: Uint8Array } {
  const reader = new BinaryReader(payload);
  const message = readIndexes(reader, file);
  if (message) return { message, bytes: payload.subarray(reader.pos) };
  // @kafkajs/confluent-schema-registry writes no indexes. A message cannot begin with a byte below 8, which is field 0.
  if (payload[0] < 8 || file.messages.length === 0)
    throw new Mismatch("has message indexes that name no message of its schema");
  return { message: file.messages[0], bytes: payload };
}

function readIndexes(reader: BinaryReader, file: DescFile): DescMessage | undefined {
  const next = (): number => {
    try {
      return reader.sint32();
    } catch {
      // No varint: the bytes may be a message without indexes.
      return -1;
    }
  };
  const count = next();
  if (count < 0) return undefined;
  let message: DescMessage | undefined = file.messages[count === 0 ? 0 : next()];
  for (let depth = 1; message && depth < count; depth += 1) message = nestedAt(message, next());
  return message;
}

/** Clients differ in whether they count the entries of maps. Beside a single message, an entry's index can only mean that one. */
function nestedAt({ proto, nestedMessages }: DescMessage, index: number): DescMessage | undefined {
  if (nestedMessages.length === 1 && index in proto.nestedType) return nestedMessages[0];
  return nestedMessages.find((nested) => nested.proto === proto.nestedType[index]);
}

function checkLength(chars: number): void {
  if (chars > valueBytesMax)
    throw new Mismatch(`is longer than ${valueBytesMax} characters as JSON`);
}

/** Of its strings and names. */
function charsOf(json: JsonValue): number {
  if (typeof json === "string") return json.length;
  let chars = 0;
  if (Array.isArray(json)) for (const item of json) chars += charsOf(item);
  else if (typeof json === "object")
    for (const name in json) chars += name.length + charsOf(json[name]);
  return chars;
}

interface Weight {
  readonly types: Registry;
  chars: number;
  depth: number;
}

/** Throws before the library builds too much: two bytes can be a message of a thousand empty fields. */
function weigh(message: DescMessage, bytes: Uint8Array, weight: Weight): void {
  for (const { name } of message.fields) weight.chars += name.length + 6;
  checkLength(weight.chars);
  if (++weight.depth > valueDepthMax) throw new Mismatch(`is nested deeper than ${valueDepthMax}`);
  if (message.typeName === AnySchema.typeName) {
    const { typeUrl, value } = fromBinary(AnySchema, bytes);
    const packed = weight.types.getMessage(typeUrl.slice(typeUrl.lastIndexOf("/") + 1));
    if (packed !== undefined) weigh(packed, value, weight);
  }
  for (const inner of messagesIn(bytes, message, weight.types))
    weigh(inner.message, inner.bytes, weight);
  weight.depth -= 1;
}

/** The library's errors name a field but no path: each member is tried by itself. null: none fails alone. */
function locate(message: DescMessage, json: JsonValue, types: Registry): unknown {
  if (!isJsonObject(json) || message.typeName.startsWith("google.protobuf.")) return null;
  for (const [name, value] of Object.entries(json)) {
    const field = fieldNamed(message, name, types);
    if (field === undefined) return null;
    for (const { step, item, alone } of itemsOf(field, value)) {
      try {
        fromJson(message, { [name]: alone }, { registry: types });
      } catch (thrown) {
        const found = (field.message && locate(field.message, item, types)) ?? invalid(thrown);
        return within(name, step === null ? found : within(step, found));
      }
    }
  }
  return null;
}

/** `alone`: the field's value with only that item. */
function itemsOf(
  { fieldKind }: Field,
  value: JsonValue,
): { step: string | number | null; item: JsonValue; alone: JsonValue }[] {
  if (fieldKind === "list" && Array.isArray(value))
    return value.map((item, step) => ({ step, item, alone: [item] }));
  if (fieldKind === "map" && isJsonObject(value))
    return Object.entries(value).map(([step, item]) => ({ step, item, alone: { [step]: item } }));
  return [{ step: null, item: value, alone: value }];
}

const invalid = (thrown: unknown): Mismatch => new Mismatch(`is invalid: ${messageOf(thrown)}`);
