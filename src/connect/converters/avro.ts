// Connect's schemas as Avro's and back, as Confluent's AvroConverter has them: what Avro cannot say stands in `connect.*`.
//
// A union of several types becomes a struct with a field for each. A recursive or huge type has no Connect schema: its
// values come without one.

import { Buffer } from "node:buffer";
import { objectFrom } from "../../bytes/numeric-names.ts";
import { avroCodec } from "../../registry/avro/codec.ts";
import { checkNames, parseAvro } from "../../registry/avro/parse.ts";
import {
  decimalOf,
  entryName,
  isEntry,
  longName,
  membersOf,
  partsOf,
  simpleName,
  type AvroType,
} from "../../registry/avro/schema.ts";
import { parseExact } from "../../registry/exact-json.ts";
import { dateSchema, decimalSchema, logical, optional, scaleOf, structSchema } from "../data.ts";
import { timeSchema, timestampSchema, type Schema, type SchemaType, type Struct } from "../data.ts";
import { decimalToBytes } from "../decimal.ts";
import { readerOf, textReadersOf, withDefault } from "./json-reader.ts";
import type { Reader, ReaderDialect } from "./json-reader.ts";
import { member, wrong, writersOf, type Writer } from "./json-writer.ts";
import { partsMax, type Format } from "./registry.ts";

const unionName = "io.confluent.connect.avro.Union";
const defaultName = "io.confluent.connect.avro.ConnectDefault";

const primitives: Readonly<Record<string, SchemaType>> = {
  boolean: "boolean",
  int: "int32",
  long: "int64",
  float: "float32",
  double: "float64",
  string: "string",
  bytes: "bytes",
  fixed: "bytes",
  enum: "string",
  null: "string",
};

/** The first three are written too. Connect has no types finer than ms: Debezium's stand for them. */
const logicalTypes = new Map<unknown, Schema>([
  ["date", dateSchema],
  ["time-millis", timeSchema],
  ["timestamp-millis", timestampSchema],
  ["time-micros", { type: "int64", name: "io.debezium.time.MicroTime" }],
  ["timestamp-micros", { type: "int64", name: "io.debezium.time.MicroTimestamp" }],
  ["timestamp-nanos", { type: "int64", name: "io.debezium.time.NanoTimestamp" }],
]);

const isDecimal = ({ type, name }: Schema) => type === "bytes" && name === logical.decimal;
const isRawBytes = ({ type, name }: Schema) => type === "bytes" && name !== logical.decimal;

const latin1: Writer = (value) => {
  if (!(value instanceof Uint8Array)) throw wrong("bytes", value);
  return JSON.stringify(Buffer.from(value).toString("latin1"));
};

const fromLatin1 = (json: unknown) => new Uint8Array(Buffer.from(json as string, "latin1"));

const writing = { defaults: false, decimals: "NUMERIC", entries: "objects" } as const;
const writerOf = writersOf({ ...writing, own: (one) => (isRawBytes(one) ? latin1 : undefined) });

/** In a default, a decimal is its bytes. */
const defaultWriterOf = writersOf({
  ...writing,
  own(schema) {
    if (!isDecimal(schema)) return isRawBytes(schema) ? latin1 : undefined;
    return (value) => latin1(decimalToBytes(value as string, scaleOf(schema)));
  },
});

const reading: ReaderDialect = {
  defaults: false,
  own(schema) {
    if (schema.name === unionName && schema.fields) return unionReader(schema);
    if (schema.keys?.type === "string") return mapReader(schema);
    if (schema.type !== "bytes") return undefined;
    return isRawBytes(schema) ? fromLatin1 : decimalReader(schema);
  },
};
const textReaderOf = textReadersOf(reading);

export const avro: Format = {
  type: "AVRO",
  validate: (source) => checkNames(parseAvro(source)),
  codecOf(source) {
    const plain = avroCodec(source);
    if (!hasSchema(parseAvro(source).root)) return plain;
    const named = avroCodec({ ...source, jsonForm: "named" });
    return { encode: (json) => plain.encode(json), decode: (payload) => named.decode(payload) };
  },
  // Null is a tombstone, so the whole is never a union with it.
  print: (schema) => JSON.stringify(typeOf(schema, new Map())),
  writerOf,
  readerOf(source) {
    const { root } = parseAvro(source);
    const schema = hasSchema(root) ? schemaOf(root, new Map()) : undefined;
    const read = textReaderOf(schema);
    return (json) => ({ schema, value: read(json) });
  },
};

/** Records that were printed: the Connect schema, as text, by the name that it got. */
type Printed = Map<string, string>;

/** A default must be of a union's first branch. */
function nullableOf(schema: Schema, printed: Printed): unknown {
  const type = typeOf(schema, printed);
  if (!schema.optional) return type;
  return defaultOf(schema) === null ? ["null", type] : [type, "null"];
}

/** null: it has none, or one for which other readers would refuse the schema. */
function defaultOf(schema: Schema): unknown {
  const given = schema.default ?? null;
  return given !== null && isLegalDefault(schema, given) ? given : null;
}

/** Java refuses "NaN" and "Infinity" for a union; avsc, at any depth, what is not of a union's first branch. */
function isLegalDefault(schema: Schema, value: unknown): boolean {
  const { fields, items, keys, values } = schema;
  if (typeof value === "number") return !schema.optional || Number.isFinite(value);
  if (fields) return fields.every((one) => isLegalMember(one.schema, (value as Struct)[one.name]));
  if (items) return (value as unknown[]).every((item) => isLegalMember(items, item));
  if (!keys) return true;
  const entries = value instanceof Map ? [...value] : Object.entries(value as Struct);
  return entries.every(
    ([key, item]) =>
      (keys.type === "string" || isLegalMember(keys, key)) && isLegalMember(values!, item),
  );
}

function isLegalMember(schema: Schema, value: unknown = null): boolean {
  if (schema.optional && defaultOf(schema) === null) return value === null;
  return value !== null && isLegalDefault(schema, value);
}

function typeOf(schema: Schema, printed: Printed): unknown {
  const own = {
    "connect.doc": schema.doc,
    "connect.version": schema.version,
    "connect.parameters": schema.parameters,
    "connect.name": schema.name,
  };
  const type = bareTypeOf(schema, printed);
  const isBare = typeof type === "string" && Object.values(own).every((one) => one === undefined);
  if (isBare || (typeof type === "string" && schema.type === "struct")) return type;
  return { ...(typeof type === "string" ? { type } : type), ...own };
}

function bareTypeOf(schema: Schema, printed: Printed): string | object {
  const { type, keys, values } = schema;
  if (type === "struct") return recordOf(schema, printed);
  if (type === "array") return { type, items: nullableOf(schema.items!, printed) };
  if (type === "map") {
    if (keys!.type === "string") return { type, values: nullableOf(values!, printed) };
    const entry = structSchema(entryName, Object.entries({ key: keys!, value: values! }));
    return { type: "array", items: recordOf(entry, printed) };
  }
  if (type === "int8" || type === "int16") return { type: "int", "connect.type": type };
  if (isDecimal(schema)) {
    const precision = Number(schema.parameters?.["connect.decimal.precision"] ?? 64);
    return { type, scale: scaleOf(schema), precision, logicalType: "decimal" };
  }
  const kind = Object.keys(primitives).find((name) => primitives[name] === type)!;
  const known = [...logicalTypes].slice(0, 3).find(([, { name }]) => name === schema.name);
  return known === undefined ? kind : { type: kind, logicalType: known[0] };
}

/** A name may be defined once: the same struct again is that name, another one gets a number. */
function recordOf({ name = defaultName, fields = [] }: Schema, printed: Printed): string | object {
  const legal = name.replaceAll(/[^\w.]/g, "_").replaceAll(/(?<=^|\.)(?=[\d.]|$)/g, "_");
  const shape = JSON.stringify(fields, withDigits);
  let full = legal;
  for (let count = 2; printed.has(full); full = `${legal}${count++}`)
    if (printed.get(full) === shape) return full;
  printed.set(full, shape);
  const namespace = full.slice(0, Math.max(0, full.lastIndexOf(".")));
  const members = fields.map((field) => {
    const { schema } = field;
    const standIn = defaultOf(schema);
    const hasDefault = standIn !== null || schema.optional;
    const fallback = hasDefault ? parseExact(defaultWriterOf(schema)(standIn)) : undefined;
    return { name: field.name, type: nullableOf(schema, printed), default: fallback };
  });
  return { type: "record", name: simpleName(full), namespace, fields: members };
}

const withDigits = (_name: string, value: unknown) =>
  typeof value === "bigint" ? String(value) : value;

const hasSchema = (root: AvroType): boolean => countParts(root, new Map()) <= partsMax;

/** Infinity for a recursive type. */
function countParts(type: AvroType, counts: Map<AvroType, number>): number {
  if (counts.has(type)) return counts.get(type)!;
  counts.set(type, Infinity);
  const count = partsOf(type).reduce((sum, part) => sum + countParts(part, counts), 1);
  counts.set(type, count);
  return count;
}

function schemaOf(type: AvroType, made: Map<AvroType, Schema>): Schema {
  if (!made.has(type)) made.set(type, newSchemaOf(type, made));
  return made.get(type)!;
}

function newSchemaOf(type: AvroType, made: Map<AvroType, Schema>): Schema {
  if (type.kind === "union") {
    const branches = membersOf(type);
    const fields = branches.map((one) => [one.name, optional(schemaOf(one.type, made))] as const);
    const schema =
      branches.length === 1 ? schemaOf(branches[0].type, made) : structSchema(unionName, fields);
    return branches.length < type.branches.length ? optional(schema) : schema;
  }
  const own = Object.entries(type.properties).flatMap(([name, value]) => {
    const part = /^connect\.(name|version|doc|parameters)$/.exec(name)?.[1];
    if (part === undefined) return [];
    return [[part, part === "parameters" ? parametersIn(value) : value] as const];
  });
  const bare = bareSchemaOf(type, made);
  const schema: Schema = { ...bare, ...Object.fromEntries(own) };
  if (bare.name !== logical.decimal) return schema;
  // The codec reads it by Avro's own scale, whatever stands beside that.
  const parameters = { ...schema.parameters, scale: String(scaleOf(bare)) };
  return { ...schema, name: bare.name, parameters };
}

/** Number() may throw at an object. */
const parametersIn = (given: unknown) =>
  objectFrom(Object.entries(given ?? {}).filter(([, one]) => typeof one !== "object"));

function bareSchemaOf(
  type: Exclude<AvroType, { kind: "union" }>,
  made: Map<AvroType, Schema>,
): Schema {
  if (type.kind === "record") {
    const fields = type.fields.map(({ name, type: part, default: given = null }) => {
      const schema = schemaOf(part, made);
      const isPlain = typeof given !== "object" && schema.type !== "bytes";
      return [name, isPlain && !schema.fields ? withDefault(schema, given) : schema] as const;
    });
    return structSchema(type.name.startsWith(defaultName) ? undefined : type.name, fields);
  }
  if (type.kind === "map")
    return { type: "map", keys: { type: "string" }, values: schemaOf(type.values, made) };
  if (type.kind === "array") {
    const items = schemaOf(type.items, made);
    if (!isEntry(type.items)) return { type: "array", items };
    const [keys, values] = items.fields!.map(({ schema }) => schema);
    return { type: "map", keys: keys.type === "string" ? { type: "string" } : keys, values };
  }
  const decimal = decimalOf(type);
  if (decimal !== null) return decimalSchema(decimal.scale, decimal.precision);
  const { "connect.type": narrow, logicalType } = type.properties;
  if (narrow === "int8" || narrow === "int16") return { type: narrow };
  const known = logicalTypes.get(logicalType);
  if (known?.type === primitives[type.kind]) return known;
  return type.kind === "null"
    ? { type: "string", optional: true }
    : { type: primitives[type.kind] };
}

/** The value comes wrapped in its branch's name. */
function unionReader({ fields = [] }: Schema): Reader {
  const readers = new Map(fields.map(({ name, schema }) => [name, readerOf(schema, reading)]));
  return (json) => {
    const [branch = "", value] =
      Object.entries(json as object).find((one) => one[1] !== null) ?? [];
    const name = [longName(branch), simpleName(branch)].find((one) => readers.has(one));
    if (name === undefined) throw wrong("of a branch of its union", json);
    return { [name]: readers.get(name)!(value) };
  };
}

/** One that only `connect.name` calls a decimal comes as its bytes, which are no base64. */
function decimalReader(schema: Schema): Reader {
  const read = readerOf(schema, { defaults: false });
  return (json) => read(typeof json === "string" ? fromLatin1(json).toBase64() : json);
}

/** Keys that are strings may come in a list of entries too. */
function mapReader({ keys, values }: Schema): Reader {
  const [readKey, read] = [readerOf(keys!, reading), readerOf(values!, reading)];
  return (json) => {
    const entries = Array.isArray(json)
      ? json.map(({ key, value }: Record<string, unknown>) => [member("key", readKey, key), value])
      : Object.entries(json as object);
    return objectFrom(entries.map(([key, item]) => [String(key), member(key, read, item)]));
  };
}
