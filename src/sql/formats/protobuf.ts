// PROTOBUF: schemas as ksqlDB writes and reads them. Fields are numbered in the order of the columns. A null is written
// as proto3's default, and so comes back as 0 or '', unless the nullable representation is OPTIONAL or WRAPPER.

import { ScalarType, type DescField, type DescMessage, type DescOneof } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { fromTwosComplement, toTwosComplement } from "../../bytes/decimal.ts";
import { calendarDay } from "../../iso-time.ts";
import { digitsOf, parseExact } from "../../registry/exact-json.ts";
import type { SchemaSource } from "../../registry/format.ts";
import { protobufCodec } from "../../registry/protobuf/codec.ts";
import { link } from "../../registry/protobuf/link.ts";
import { exactOf, fitted, unscaledOf } from "../decimal.ts";
import { fail } from "../errors.ts";
import { dateAt, dayMs } from "../time-text.ts";
import {
  BIGINT,
  BOOLEAN,
  BYTES,
  DATE,
  decimal,
  DOUBLE,
  INTEGER,
  STRING,
  TIME,
  TIMESTAMP,
  type Column,
  type SqlType,
  type StructType,
} from "../types.ts";
import { widenedFloat } from "./avro.ts";
import { ByType } from "./json-values.ts";
import {
  arrayShape,
  entriesShape,
  fromPlain,
  mapShape,
  objectTextShape,
  shaping,
  structShape,
  toPlain,
  type Language,
  type Member,
  type Shape,
} from "./shape.ts";

export const protobuf: Language = {
  type: "PROTOBUF",
  codecOf: protobufCodec,
  print(type, { fullSchemaName, nullableRepresentation = "" }) {
    const nulls = nullableRepresentation.toUpperCase();
    if (!["", "OPTIONAL", "WRAPPER"].includes(nulls))
      fail(
        "invalid_property",
        `The nullable representation must be OPTIONAL or WRAPPER, got '${nullableRepresentation}'`,
      );
    const names = (fullSchemaName?.trim() || "ConnectDefault1").split(".");
    const printer = new Printer(nulls);
    const message = printer.message(names.pop()!, (type as StructType).fields);
    const head = names.length === 0 ? [] : [`package ${names.map(identifier).join(".")};`];
    return [
      'syntax = "proto3";',
      ...head,
      ...[...printer.imports].map((file) => `import "${file}.proto";`),
      ...message,
      "",
    ].join("\n");
  },
  shapeOf(source, name) {
    const messages = [...nestedTypes(link(withMeta(source)).file)].filter(
      (type) => type.kind === "message",
    );
    const isDefault = name === undefined || name.startsWith("ConnectDefault");
    const meant =
      messages.find(({ typeName }) => isDefault || typeName === name) ??
      fail(
        "invalid_format",
        `The schema has no message ${name ?? ""}; it has: ${messages.map(({ typeName }) => typeName).join(", ")}`,
      );
    const shapes = new Map<DescMessage, Shape>();
    const shapeOf = (message: DescMessage) =>
      shapes.get(message) ?? shapes.set(message, shaping(messageShape)(message)).get(message)!;
    return {
      type: shapeOf(meant).type,
      toPlain: (json: Members) =>
        toPlain(
          shapeOf(messages.find(({ typeName }) => typeName === json["@type"]) ?? messages[0]),
          json,
        ),
      fromPlain: (json: Members) => ({
        "@type": meant.typeName,
        ...(fromPlain(shapeOf(meant), json) as Members),
      }),
    };
  },
};

/** A decimal's precision stands in an option, whose import people leave out. */
function withMeta(source: SchemaSource): SchemaSource {
  const lacks =
    source.text.includes("confluent.field_meta") && !source.text.includes("confluent/meta.proto");
  return lacks ? { ...source, text: `${source.text}\nimport "confluent/meta.proto";` } : source;
}

type Members = Record<string, unknown>;

/** The plain type, and the wrapper or other message. */
const simpleTypes = {
  BOOLEAN: ["bool", "google.protobuf.BoolValue", "google/protobuf/wrappers"],
  INTEGER: ["int32", "google.protobuf.Int32Value", "google/protobuf/wrappers"],
  BIGINT: ["int64", "google.protobuf.Int64Value", "google/protobuf/wrappers"],
  DOUBLE: ["double", "google.protobuf.DoubleValue", "google/protobuf/wrappers"],
  STRING: ["string", "google.protobuf.StringValue", "google/protobuf/wrappers"],
  BYTES: ["bytes", "google.protobuf.BytesValue", "google/protobuf/wrappers"],
  DECIMAL: [undefined, "confluent.type.Decimal", "confluent/type/decimal"],
  DATE: [undefined, "google.type.Date", "google/type/date"],
  TIME: [undefined, "google.type.TimeOfDay", "google/type/timeofday"],
  TIMESTAMP: [undefined, "google.protobuf.Timestamp", "google/protobuf/timestamp"],
} as const;

class Printer {
  readonly imports = new Set<string>();
  readonly #nulls: string;
  #messages = 1;

  constructor(nulls: string) {
    this.#nulls = nulls;
  }

  /** Its lines, with the messages of its fields nested in it. */
  message(name: string, fields: readonly Column[]): string[] {
    const nested: string[] = [];
    const lines = fields.map(({ name, type }, at) => {
      const item = type.kind === "ARRAY" ? type.item : type;
      const isRepeated = type.kind === "ARRAY" || type.kind === "MAP";
      const isOptional = this.#nulls === "OPTIONAL" && type.kind !== "STRUCT";
      const typeName = this.#typeName(item, { nested, isItem: type.kind === "ARRAY" });
      return `${isRepeated ? "repeated " : isOptional ? "optional " : ""}${typeName} ${identifier(name)} = ${at + 1}${this.#options(item)};`;
    });
    return [
      `message ${identifier(name)} {`,
      ...[...lines, ...nested].map((line) => `  ${line}`),
      "}",
    ];
  }

  #typeName(type: SqlType, { nested, isItem }: { nested: string[]; isItem: boolean }): string {
    const define = (suffix: string, fields: readonly Column[]) => {
      const name = `ConnectDefault${++this.#messages}${suffix}`;
      nested.push(...this.message(name, fields));
      return name;
    };
    if (type.kind === "STRUCT") return define("", type.fields);
    // Protobuf has no list of lists.
    if (type.kind === "ARRAY" || (type.kind === "MAP" && isItem))
      return define("Items", [{ name: "items", type }]);
    if (type.kind === "MAP")
      return define("Entry", [
        { name: "key", type: type.key },
        { name: "value", type: type.value },
      ]);
    const [plain, message, file] = simpleTypes[type.kind];
    if (plain !== undefined && this.#nulls !== "WRAPPER") return plain;
    this.imports.add(file);
    return message;
  }

  #options(type: SqlType): string {
    if (type.kind !== "DECIMAL") return "";
    this.imports.add("confluent/meta");
    const params = `{ key: "precision", value: "${type.precision}" }, { key: "scale", value: "${type.scale}" }`;
    return ` [(confluent.field_meta) = { params: [${params}] }]`;
  }
}

function identifier(name: string): string {
  return /^[a-z_]\w*$/i.test(name)
    ? name
    : fail("invalid_format", `Protobuf does not allow the name '${name}'`);
}

/** A oneof is a struct of its fields, named as Kafka Connect names it. */
function messageShape(message: DescMessage, shapeOf: (message: DescMessage) => Shape): Shape {
  const memberOf = (field: DescField): Member => ({
    name: field.name,
    shape: fieldShape(field, shapeOf),
  });
  const oneofName = (oneof: DescOneof) => `${oneof.name}_${message.oneofs.indexOf(oneof)}`;
  const shape = structShape([
    ...message.oneofs.map((oneof) => ({
      name: oneofName(oneof),
      shape: structShape(oneof.fields.map(memberOf)),
    })),
    ...message.fields.filter(({ oneof }) => oneof === undefined).map(memberOf),
  ]);
  if (message.oneofs.length === 0) return shape;
  return {
    type: shape.type,
    toPlain(json: Members) {
      for (const oneof of message.oneofs) {
        const set = oneof.fields.find(({ name }) => Object.hasOwn(json, name));
        if (set !== undefined) json[oneofName(oneof)] = { [set.name]: json[set.name] };
      }
      return toPlain(shape, json);
    },
    fromPlain(json: Members) {
      const names = new Set(message.oneofs.map(oneofName));
      const members = Object.entries(fromPlain(shape, json) as Members).flatMap(([name, value]) =>
        names.has(name) ? Object.entries(value ?? {}) : [[name, value]],
      );
      return Object.fromEntries(members.filter(([, value]) => value !== null)) as Members;
    },
  };
}

function fieldShape(field: DescField, shapeOf: (message: DescMessage) => Shape): Shape {
  const { message } = field;
  const names = message?.fields.map(({ name }) => name).join();
  const parts = () => message!.fields.map((part) => fieldShape(part, shapeOf));
  const isOurs = message?.name.startsWith("ConnectDefault") && field.fieldKind === "list";
  if (
    isOurs &&
    message!.name.endsWith("Entry") &&
    names === "key,value" &&
    message!.parent === field.parent
  ) {
    const [key, value] = parts();
    return entriesShape(key, value);
  }
  const item = itemShape(field, shapeOf);
  if (field.fieldKind !== "list" && field.fieldKind !== "map") return item;
  // Neither holds a null.
  const filled = { ...item, forNull: { json: item.type && emptyOf(item.type, field) } };
  if (field.fieldKind === "map") return mapShape(filled);
  if (!isOurs || names !== "items" || !message!.name.endsWith("Items")) return arrayShape(filled);
  return arrayShape({
    type: (item.type as StructType | undefined)?.fields[0]?.type,
    toPlain: (json: Members) => (toPlain(item, json) as Members).items,
    fromPlain: (items: unknown) => fromPlain(item, { items }),
    forNull: { json: {} },
  });
}

function emptyOf({ kind }: SqlType, field: DescField): unknown {
  if (kind === "TIMESTAMP") return dateAt(0);
  if (field.message?.typeName === "google.protobuf.Value") return null;
  if (field.enum !== undefined) return field.enum.values[0].name;
  if (kind === "STRING" || kind === "BYTES") return "";
  if (kind === "INTEGER" || kind === "BIGINT" || kind === "DOUBLE") return 0;
  return kind === "BOOLEAN" ? false : {};
}

/** All others have 64 bits, or 32 without a sign. */
const scalarShapes: Readonly<Partial<Record<ScalarType, Shape>>> = {
  [ScalarType.BOOL]: { type: BOOLEAN },
  [ScalarType.STRING]: { type: STRING },
  [ScalarType.BYTES]: { type: BYTES },
  [ScalarType.FLOAT]: { type: DOUBLE, toPlain: widenedFloat },
  [ScalarType.DOUBLE]: { type: DOUBLE },
  [ScalarType.INT32]: { type: INTEGER },
  [ScalarType.SINT32]: { type: INTEGER },
  [ScalarType.SFIXED32]: { type: INTEGER },
};

type Parts = Record<string, number>;

/** Any JSON, as its text. A string has quotes only where it would be taken for other JSON. */
const valueShape: Shape = {
  type: STRING,
  toPlain: (json: unknown) =>
    typeof json === "string" && parsedIfJson(json) === json
      ? json
      : new ByType((kind) => (kind === "STRING" ? JSON.stringify(json) : json)),
  fromPlain: parsedIfJson,
  forNull: { json: undefined },
};

function parsedIfJson(value: unknown): unknown {
  if (typeof value !== "string" || !/^(?:["[{]|(?:[-+.\deE]+|true|false|null)$)/.test(value))
    return value;
  try {
    return parseExact(value);
  } catch {
    return value;
  }
}

const wellKnownShapes: Readonly<Record<string, Shape>> = {
  "google.protobuf.Any": objectTextShape,
  "google.protobuf.Empty": objectTextShape,
  "google.protobuf.Struct": objectTextShape,
  "google.protobuf.Value": valueShape,
  "google.protobuf.ListValue": valueShape,
  "google.protobuf.Timestamp": { type: TIMESTAMP, toPlain: Date.parse, fromPlain: dateAt },
  "google.type.Date": {
    type: DATE,
    toPlain({ year, month, day }: Parts) {
      if (!year && !month && !day) return null;
      // Only a column of the type DATE refuses the object.
      return calendarDay(year, month, day) ?? { year, month, day };
    },
    fromPlain(days: number) {
      const date = dateAt(days * dayMs);
      return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() };
    },
  },
  "google.type.TimeOfDay": {
    type: TIME,
    toPlain: ({ hours, minutes, seconds, nanos }: Parts) =>
      Date.UTC(1970, 0, 1, hours, minutes, seconds, nanos / 1e6),
    fromPlain(ms: number) {
      const time = dateAt(ms);
      const [hours, minutes, seconds] = [
        time.getUTCHours(),
        time.getUTCMinutes(),
        time.getUTCSeconds(),
      ];
      return { hours, minutes, seconds, nanos: (ms % 1_000) * 1e6 };
    },
  },
};

/** A value that the schema does not name is its number. */
const enumShape: Shape = {
  type: STRING,
  fromPlain: (name: string) => (/^-?\d+$/.test(name) ? Number(name) : name),
};

/** Enums, and Google's messages with a JSON of their own (Duration, Struct, Any), are strings. */
function itemShape(field: DescField, shapeOf: (message: DescMessage) => Shape): Shape {
  const { scalar, message } = field;
  if (scalar !== undefined) return scalarShapes[scalar] ?? { type: BIGINT };
  if (message === undefined) return enumShape;
  if (message.typeName === "confluent.type.Decimal") return decimalShape(field);
  if (message.file.name === "google/protobuf/wrappers")
    return itemShape(message.fields[0], shapeOf);
  if (Object.hasOwn(wellKnownShapes, message.typeName)) return wellKnownShapes[message.typeName];
  return message.typeName.startsWith("google.protobuf.") ? { type: STRING } : shapeOf(message);
}

/** The unscaled integer in two's complement, big end first, and its scale. */
function decimalShape(field: DescField): Shape {
  const params = paramsOf(field);
  const type = decimal(Number(params.get("precision") ?? 64), Number(params.get("scale") ?? 0));
  return {
    type,
    toPlain({ value, scale }: { value: string; scale: number }) {
      const bytes = Uint8Array.fromBase64(value);
      if (bytes.length > 1_000) fail("invalid_record", "it has a decimal of more than 1000 bytes");
      return `${fromTwosComplement(bytes)}e${-scale}`;
    },
    fromPlain(json: unknown) {
      const unscaled = unscaledOf(fitted(exactOf(digitsOf(json) ?? ""), type));
      return {
        value: toTwosComplement(unscaled).toBase64(),
        precision: type.precision,
        scale: type.scale,
      };
    },
  };
}

/** Of the option confluent.field_meta (1088), whose field 2 is a map of strings. */
function paramsOf({ proto }: DescField): Map<string, string> {
  const metas = (proto.options?.$unknown ?? []).filter(({ no }) => no === 1088);
  const entries = metas.flatMap(({ data }) => fieldsIn(new BinaryReader(data).bytes(), 2));
  return new Map(entries.map((entry) => [textIn(entry, 1), textIn(entry, 2)]));
}

function textIn(entry: Uint8Array, number: number) {
  return new TextDecoder().decode(fieldsIn(entry, number)[0]);
}

function fieldsIn(bytes: Uint8Array, wanted: number): Uint8Array[] {
  const found = [];
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    const [number, type] = reader.tag();
    if (number === wanted && type === WireType.LengthDelimited) found.push(reader.bytes());
    else reader.skip(type, number);
  }
  return found;
}
