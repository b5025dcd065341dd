// AVRO: schemas as ksqlDB writes and reads them, so that both can share a subject. Every field may be null, and a map is
// a list of entries.

import { avroCodec } from "../../registry/avro/codec.ts";
import { checkNames, parseAvro } from "../../registry/avro/parse.ts";
import {
  decimalOf,
  isEntry,
  membersOf,
  nameOf,
  namespaceOf,
  simpleName,
  type AvroType,
  type AvroUnion,
} from "../../registry/avro/schema.ts";
import { digitsOf } from "../../registry/exact-json.ts";
import { fail } from "../errors.ts";
import { fromLatin1, latin1 } from "../functions/bytes.ts";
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
  type SqlType,
} from "../types.ts";
import { fineTimeShape } from "./fine-times.ts";
import {
  arrayShape,
  entriesShape,
  mapShape,
  shaping,
  structShape,
  unionShape,
  unknownShape,
  type Language,
  type Shape,
} from "./shape.ts";

export const avro: Language = {
  type: "AVRO",
  validate: (source) => checkNames(parseAvro(source)),
  codecOf: (source) => avroCodec({ ...source, jsonForm: "named" }),
  print(type, { fullSchemaName = "io.confluent.ksql.avro_schemas.KsqlDataSourceSchema" }) {
    if (fullSchemaName.trim() === "") fail("invalid_property", "The schema name cannot be empty");
    return JSON.stringify(schemaOf(type, fullSchemaName.trim()));
  },
  shapeOf: (source) => shaping(shapeOfType)(parseAvro(source).root),
};

const logical = (type: string, logicalType: string, name: string) => ({
  type,
  "connect.version": 1,
  "connect.name": `org.apache.kafka.connect.data.${name}`,
  logicalType,
});

const simpleSchemas = {
  BOOLEAN: "boolean",
  INTEGER: "int",
  BIGINT: "long",
  DOUBLE: "double",
  STRING: "string",
  BYTES: "bytes",
  DATE: logical("int", "date", "Date"),
  TIME: logical("int", "time-millis", "Time"),
  TIMESTAMP: logical("long", "timestamp-millis", "Timestamp"),
};

/** Records are named by their path. */
function schemaOf(type: SqlType, name: string): unknown {
  const field = (own: string, part: SqlType, path: string) => ({
    name: own,
    type: ["null", schemaOf(part, `${name}_${path}`)],
    default: null,
  });
  const record = (fields: unknown[]) => ({
    type: "record",
    name: simpleName(name),
    namespace: namespaceOf(name) || undefined,
    fields,
  });
  switch (type.kind) {
    case "DECIMAL": {
      const { precision, scale } = type;
      const parameters = { scale: String(scale), "connect.decimal.precision": String(precision) };
      return {
        ...logical("bytes", "decimal", "Decimal"),
        scale,
        precision,
        "connect.parameters": parameters,
      };
    }
    case "ARRAY":
      return { type: "array", items: ["null", schemaOf(type.item, name)] };
    case "MAP": {
      const entry = record([
        field("key", type.key, "MapKey"),
        field("value", type.value, "MapValue"),
      ]);
      return {
        type: "array",
        items: { ...entry, "connect.internal.type": "MapEntry" },
        "connect.name": name,
      };
    }
    case "STRUCT": {
      const fields = type.fields.map((one) =>
        field(one.name.replaceAll(".", "_"), one.type, one.name.replaceAll(".", "_")),
      );
      return { ...record(fields), "connect.name": name };
    }
    default:
      return simpleSchemas[type.kind];
  }
}

/** With "_" for the dots of a name, where the schema has it so. A map's keys may have dots, and so may names from other registries. */
export function asWritten(type: SqlType, found: SqlType | undefined): SqlType {
  if (type.kind === "ARRAY" && found?.kind === "ARRAY")
    return { ...type, item: asWritten(type.item, found.item) };
  if (type.kind === "MAP" && found?.kind === "MAP")
    return { ...type, value: asWritten(type.value, found.value) };
  if (type.kind !== "STRUCT" || found?.kind !== "STRUCT") return type;
  const parts = new Map(found.fields.map((field) => [field.name.toUpperCase(), field.type]));
  const fields = type.fields.map(({ name: own, type: part }) => {
    const name = parts.has(own.toUpperCase()) ? own : own.replaceAll(".", "_");
    return { name, type: asWritten(part, parts.get(name.toUpperCase())) };
  });
  return { ...type, fields };
}

const bytesShape: Shape = {
  type: BYTES,
  toPlain: (text: string) => fromLatin1(text)!.toBase64(),
  fromPlain: (text: string) => latin1(Uint8Array.fromBase64(text)),
};

/** By kind, or by kind and logical type. */
const simpleShapes: Readonly<Partial<Record<string, Shape>>> = {
  boolean: { type: BOOLEAN },
  int: { type: INTEGER },
  long: { type: BIGINT },
  float: { type: DOUBLE, toPlain: widenedFloat },
  double: { type: DOUBLE },
  string: { type: STRING },
  enum: { type: STRING },
  bytes: bytesShape,
  fixed: bytesShape,
  "int date": { type: DATE },
  "int time-millis": { type: TIME },
  "long timestamp-millis": { type: TIMESTAMP },
};

/** A codec tells a float by its shortest digits; as a DOUBLE it has all of them. */
export function widenedFloat(json: unknown): unknown {
  return typeof json === "string" ? json : Math.fround(Number(digitsOf(json)));
}

function shapeOfType(type: AvroType, shapeOf: (type: AvroType) => Shape): Shape {
  if (type.kind === "union") return shapeOfUnion(type, shapeOf);
  if (type.kind === "map") return mapShape(shapeOf(type.values));
  if (type.kind === "array")
    return isEntry(type.items)
      ? entriesShape(shapeOf(type.items.fields[0].type), shapeOf(type.items.fields[1].type))
      : arrayShape(shapeOf(type.items));
  if (type.kind === "record")
    return structShape(
      type.fields.map(({ name, type: part, default: standIn }) => {
        const isNullable =
          part.kind === "union" && part.branches.some(({ kind }) => kind === "null");
        const takesDefault = standIn !== undefined && !isNullable;
        return {
          name,
          shape: { ...shapeOf(part), ...(takesDefault && { forNull: { json: undefined } }) },
        };
      }),
    );
  const digits = decimalOf(type);
  if (digits !== null) return { type: decimal(digits.precision, digits.scale) };
  return (
    simpleShapes[`${type.kind} ${String(type.properties.logicalType)}`] ??
    (type.kind === "long" ? fineTimeShape(type.properties) : undefined) ??
    simpleShapes[type.kind] ??
    unknownShape
  );
}

function shapeOfUnion(union: AvroUnion, shapeOf: (type: AvroType) => Shape): Shape {
  const members = membersOf(union);
  if (members.length < 2) return members.length === 0 ? unknownShape : shapeOf(members[0].type);
  return unionShape(
    members.map(({ name, type }) => ({
      name,
      shape: shapeOf(type),
      wrap: (json) => ({ [nameOf(type)]: json }),
    })),
    (json) => {
      const [[name, value]] = Object.entries(json as object);
      return [members.findIndex(({ type }) => nameOf(type) === name), value];
    },
  );
}
