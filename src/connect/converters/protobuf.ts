// Connect's schemas as Protobuf's and back, with the well-known types that Confluent's ProtobufConverter uses.
//
// Fields are numbered in their order. An optional field is proto3's `optional`, so that null comes back as null. A
// recursive message has no Connect schema: its values come without one.

import { ScalarType, type DescField, type DescMessage } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { calendarDay } from "../../iso-time.ts";
import { Mismatch } from "../../registry/codec.ts";
import { digitsOf } from "../../registry/exact-json.ts";
import { protobufCodec } from "../../registry/protobuf/codec.ts";
import { link } from "../../registry/protobuf/link.ts";
import { dateSchema, decimalSchema, int64, logical, optional, scaleOf } from "../data.ts";
import { oncePerSchema, structSchema, timeSchema, timestampSchema } from "../data.ts";
import type { Field, Schema, SchemaType } from "../data.ts";
import { decimalFromBytes, decimalText, decimalToBytes, unscaledOf } from "../decimal.ts";
import { parseJson, textReadersOf, type Reader } from "./json-reader.ts";
import { fail, writersOf } from "./json-writer.ts";
import { partsMax, type Format } from "./registry.ts";
import { dayMs, shortestFloat } from "./value-text.ts";

type Parts = Record<string, number>;

interface WellKnown {
  readonly message: string;
  readonly file: string;
  readonly schema: Schema;
  write(value: never, schema: Schema): unknown;
  read(json: never, schema: Schema): unknown;
}

/** The scale of a decimal stands in its field's options; where it does not, it is this one. */
const scaleUnsaid = 18;

const wellKnown: readonly WellKnown[] = [
  {
    message: "google.protobuf.Timestamp",
    file: "google/protobuf/timestamp.proto",
    schema: timestampSchema,
    write: (ms: number | bigint) => dateOf(Number(ms)),
    read: (text: string) => Date.parse(text),
  },
  {
    message: "google.type.Date",
    file: "google/type/date.proto",
    schema: dateSchema,
    write(days: number) {
      const date = dateOf(days * dayMs);
      return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() };
    },
    read({ year, month, day }: Parts) {
      if (!year && !month && !day) return null;
      return (
        calendarDay(year, month, day) ??
        fail("a month and a day of the calendar", `${year}-${month}-${day}`)
      );
    },
  },
  {
    message: "google.type.TimeOfDay",
    file: "google/type/timeofday.proto",
    schema: timeSchema,
    write(ms: number) {
      if (ms < 0 || ms >= dayMs) fail("a time within a day", ms);
      const time = new Date(ms);
      const [hours, minutes] = [time.getUTCHours(), time.getUTCMinutes()];
      return { hours, minutes, seconds: time.getUTCSeconds(), nanos: (ms % 1_000) * 1e6 };
    },
    read: ({ hours, minutes, seconds, nanos }: Parts) =>
      Date.UTC(1970, 0, 1, hours, minutes, seconds, nanos / 1e6),
  },
  {
    message: "confluent.type.Decimal",
    file: "confluent/type/decimal.proto",
    schema: decimalSchema(scaleUnsaid),
    write(text: string, schema) {
      return { value: decimalToBytes(text, scaleOf(schema)).toBase64(), scale: scaleOf(schema) };
    },
    read({ value, scale }: { value: string; scale: number }, schema) {
      const text = decimalFromBytes(Uint8Array.fromBase64(value || "AA=="), scale);
      return decimalText(unscaledOf(text, scaleOf(schema)), scaleOf(schema));
    },
  },
];

/** An invalid Date would be written as null. */
function dateOf(ms: number): Date {
  const date = new Date(ms);
  return Number.isNaN(+date) ? fail("a date of the calendar", ms) : date;
}

const knownOf = ({ name }: Schema) => wellKnown.find(({ schema }) => schema.name === name);

const scalarNames: Partial<Record<SchemaType, string>> = {
  boolean: "bool",
  int8: "int32",
  int16: "int32",
  float32: "float",
  float64: "double",
};

const scalarTypes: Partial<Record<ScalarType, SchemaType>> = {
  [ScalarType.BOOL]: "boolean",
  [ScalarType.STRING]: "string",
  [ScalarType.BYTES]: "bytes",
  [ScalarType.FLOAT]: "float32",
  [ScalarType.DOUBLE]: "float64",
  [ScalarType.INT32]: "int32",
  [ScalarType.SINT32]: "int32",
  [ScalarType.SFIXED32]: "int32",
};

/** Enums, and Google's messages with a JSON of their own (Duration, Struct, Any), are texts. */
const asText: Schema = { type: "string" };

/** A Struct's large numbers were parsed as bigints. */
const withDoubles = (_name: string, value: unknown) =>
  typeof value === "bigint" ? Number(value) : value;

const textReaderOf = textReadersOf({
  defaults: false,
  own(schema): Reader | undefined {
    const known = knownOf(schema);
    if (known !== undefined) return (json) => known.read(json as never, schema);
    if (schema.type === "int64") return (json) => int64(json as string);
    if (schema.type === "float32") return (json) => shortestFloat(Number(digitsOf(json) ?? json));
    if (schema.type !== "string") return undefined;
    return (json) => (typeof json === "string" ? json : JSON.stringify(json, withDoubles));
  },
});

export const protobuf: Format = {
  type: "PROTOBUF",
  codecOf: protobufCodec,
  print(schema) {
    if (schema.type !== "struct") throw new Mismatch("must be a struct to be a Protobuf message");
    const names = (schema.name ?? "ConnectDefault1").split(".").map(identifierOf);
    const files = new Set<string>();
    const message = messageOf(names.pop()!, schema.fields!, files);
    const head = names.length === 0 ? [] : [`package ${names.join(".")};`];
    const imports = [...files].map((file) => `import "${file}";`);
    return ['syntax = "proto3";', ...head, ...imports, message].join("\n");
  },
  writerOf: writersOf({
    defaults: false,
    decimals: "NUMERIC",
    entries: "objects",
    own(schema) {
      const known = knownOf(schema);
      return known && ((value) => JSON.stringify(known.write(value as never, schema)));
    },
  }),
  readerOf(source) {
    const messages = [...nestedTypes(link(source).file)].filter((type) => type.kind === "message");
    const made = new Map<DescMessage, Schema | null>();
    return (json) => {
      const name = json.startsWith('{"@type"') && (parseJson(json) as Parts)["@type"];
      const message = messages.find(({ typeName }) => name === false || typeName === String(name));
      const schema = structOf(message!, made) ?? undefined;
      return { schema, value: textReaderOf(schema)(json) };
    };
  },
};

const identifierOf = (name: string): string =>
  name.replaceAll(/\W/g, "_").replace(/^(?![A-Za-z])/, "x");

/** The messages of its fields are nested in it, each named after its field. */
function messageOf(name: string, fields: readonly Field[], files: Set<string>): string {
  const nested: string[] = [];
  const typeOf = (schema: Schema, field: string): string => {
    const known = knownOf(schema);
    if (known !== undefined) files.add(known.file);
    if (schema.type === "array" || schema.type === "map")
      throw new Mismatch(`has arrays or maps within each other in ${field}, which Protobuf lacks`);
    if (schema.type !== "struct") return known?.message ?? scalarNames[schema.type] ?? schema.type;
    nested.push(messageOf(`${field}Message`, schema.fields!, files));
    return `${field}Message`;
  };
  const lines = fields.map(({ name: field, schema }, index) => {
    const { keys, values } = schema;
    const isMap = keys?.type === "string";
    const entry = keys && structSchema(undefined, Object.entries({ key: keys, value: values! }));
    const item = isMap ? values! : (entry ?? schema.items ?? schema);
    const type = typeOf(item, field);
    const label = item !== schema ? "repeated " : schema.optional ? "optional " : "";
    const isDecimal = item.name === logical.decimal;
    if (isDecimal) files.add("confluent/meta.proto");
    const meta = ` [(confluent.field_meta) = { params: [{ key: "scale", value: "${scaleOf(item)}" }] }]`;
    const declared = isMap ? `map<string, ${type}>` : label + type;
    return `${declared} ${field} = ${index + 1}${isDecimal ? meta : ""};`;
  });
  return [`message ${name} {`, ...lines, ...nested, "}"].join("\n");
}

const countParts = oncePerSchema(({ items, values, fields = [] }): number => {
  const parts = [items, values, ...fields.map(({ schema }) => schema)];
  return parts.reduce((sum, part) => sum + (part ? countParts(part) : 0), 1);
});

/** null: it is recursive, or has too many parts. */
function structOf(message: DescMessage, made: Map<DescMessage, Schema | null>): Schema | null {
  if (made.has(message)) return made.get(message)!;
  made.set(message, null);
  const fields = message.fields.map((field) => [field.name, fieldOf(field, made)] as const);
  if (fields.some(([, schema]) => schema === null)) return null;
  const schema = structSchema(message.typeName, fields as [string, Schema][]);
  if (countParts(schema) <= partsMax) made.set(message, schema);
  return made.get(message)!;
}

function fieldOf(field: DescField, made: Map<DescMessage, Schema | null>): Schema | null {
  const schema = itemOf(field, made);
  if (schema === null) return null;
  if (field.fieldKind === "list") return { type: "array", items: optional(schema), optional: true };
  if (field.fieldKind !== "map") return optional(schema);
  return { type: "map", keys: asText, values: optional(schema), optional: true };
}

function itemOf(field: DescField, made: Map<DescMessage, Schema | null>): Schema | null {
  const { scalar, message } = field;
  if (scalar !== undefined) return { type: scalarTypes[scalar] ?? "int64" };
  if (message === undefined) return asText;
  if (message.typeName === "confluent.type.Decimal") return decimalSchema(scaleIn(field));
  const known = wellKnown.find((one) => one.message === message.typeName);
  if (known !== undefined) return known.schema;
  if (message.file.name === "google/protobuf/wrappers") return itemOf(message.fields[0], made);
  return message.typeName.startsWith("google.protobuf.") ? asText : structOf(message, made);
}

/** Of the options' bytes: the entry { 1: "scale", 2: digits }. */
function scaleIn({ proto }: DescField): number {
  const options = (proto.options?.$unknown ?? []).map(({ data }) => String.fromCharCode(...data));
  // oxlint-disable-next-line no-control-regex -- tags and lengths are control characters
  const found = /\n\x05scale\x12([\x01-\x06])(.*)/s.exec(options.join(""));
  return found === null ? scaleUnsaid : Number(found[2].slice(0, found[1].charCodeAt(0)));
}
