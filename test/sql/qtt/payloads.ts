// A case's keys and values as the bytes of a record, and back.
//
// JSON, JSON_SR, DELIMITED and KAFKA are written and read here, without the code under test. AVRO and PROTOBUF go through
// the product's formats, but by the schema that the registry has for the topic, not by the source's columns.

import { Buffer } from "node:buffer";
import type { SchemaSource } from "../../../src/registry/format.ts";
import { createFormat, inferColumns, type FormatSpec } from "../../../src/sql/formats/format.ts";
import { jsonTextReader, jsonTextWriter } from "../../../src/sql/formats/json-values.ts";
import { fetchSchema } from "../../../src/sql/plan/schemas.ts";
import { latestSchema, specOf, type Part, type Stored } from "../../../src/sql/plan/storage.ts";
import type { Sandbox } from "../../../src/sql/sandbox.ts";
import type { Row, SqlType, Value } from "../../../src/sql/types.ts";
import { Numeral, parseJson, type Json } from "./cases.ts";

export interface Place {
  readonly source: Stored;
  readonly part: Part;
  readonly sandbox: Sandbox;
}

export async function bytesOf(
  json: Json | undefined,
  { source, part, sandbox }: Place,
): Promise<Uint8Array | null> {
  if (json === undefined || json === null) return null;
  const spec = specOf(source, part);
  const text = JSON.stringify(json);
  if (spec.name === "JSON") return Buffer.from(text);
  if (spec.name === "DELIMITED" || spec.name === "NONE")
    return Buffer.from(typeof json === "string" ? json : text);
  if (spec.name === "KAFKA")
    return kafkaBytes(typeof json === "string" ? json : text, spec.columns[0]?.type);
  const latest =
    spec.name === "PROTOBUF_NOSR"
      ? undefined
      : await latestSchema(source.topic.name, part, sandbox);
  const schema = latest && { id: latest.id!, source: latest.source };
  if (spec.name === "JSON_SR") {
    const head = Buffer.alloc(5);
    head.writeInt32BE(schema?.id ?? 0, 1);
    return Buffer.concat([head, Buffer.from(text)]);
  }
  const { own, type, isBare } = bySchema(spec, schema);
  const value = jsonTextReader(type)(JSON.stringify(inCaseOf(type, json)));
  return createFormat(own).encode(isBare ? [value] : (value as Row));
}

export async function jsonOf(
  bytes: Uint8Array | null,
  { source, part, sandbox }: Place,
): Promise<Json> {
  if (bytes === null) return null;
  const spec = specOf(source, part);
  const buffer = Buffer.from(bytes);
  if (spec.name === "JSON") return parseJson(buffer.toString());
  if (spec.name === "JSON_SR") return parseJson(buffer.toString("utf8", 5));
  if (spec.name === "DELIMITED" || spec.name === "NONE") return buffer.toString();
  if (spec.name === "KAFKA") return kafkaJson(buffer, spec.columns[0]?.type);
  const id = spec.name === "PROTOBUF_NOSR" ? undefined : buffer.readInt32BE(1);
  const found =
    id === undefined ? undefined : await fetchSchema(sandbox.registry, `/schemas/ids/${id}`);
  const { own, type, isBare } = bySchema(spec, found && { id: id!, source: found.source });
  const row = createFormat(own, { sourceOf: () => found?.source, idOf: () => id! }).decode(bytes);
  const value = isBare ? (row?.[0] ?? null) : row;
  return parseJson(
    jsonTextWriter(type)(
      type.kind === "STRUCT" && value !== null ? (value as Row).map(unlessEmpty) : value,
    ),
  );
}

/** ksqlDB's runner shows a column of no bytes as null. */
const unlessEmpty = (value: Value): Value =>
  value instanceof Uint8Array && value.length === 0 ? null : value;

/** ksqlDB's runner finds the fields of a schema whatever their case. */
function inCaseOf(type: SqlType, json: Json): Json {
  if (type.kind === "ARRAY" && Array.isArray(json))
    return json.map((item) => inCaseOf(type.item, item));
  if (json === null || typeof json !== "object" || json instanceof Numeral || Array.isArray(json))
    return json;
  const entries = Object.entries(json).map(([name, value]) => {
    if (type.kind !== "STRUCT")
      return [name, type.kind === "MAP" ? inCaseOf(type.value, value) : value];
    const field =
      type.fields.find((each) => each.name === name) ??
      type.fields.find((each) => each.name.toUpperCase() === name.toUpperCase());
    return field === undefined ? [name, value] : [field.name, inCaseOf(field.type, value)];
  });
  return Object.fromEntries(entries) as Json;
}

/** A format for all that the schema holds, whatever the source has made of it. */
function bySchema(
  spec: FormatSpec,
  schema: { id: number; source: SchemaSource } | undefined,
): { own: FormatSpec; type: SqlType; isBare: boolean } {
  if (schema === undefined) {
    const isBare =
      spec.wrap === undefined
        ? spec.isKey && spec.columns.length === 1 && spec.columns[0].type.kind === "STRUCT"
        : !spec.wrap && spec.columns[0].type.kind === "STRUCT";
    return {
      own: spec,
      type: isBare ? spec.columns[0].type : { kind: "STRUCT", fields: spec.columns },
      isBare,
    };
  }
  const isBare = spec.name === "AVRO";
  const head = {
    name: spec.name,
    isKey: false,
    wrap: isBare ? false : undefined,
    fullSchemaName: isBare ? undefined : spec.fullSchemaName,
  };
  const columns = inferColumns(schema.source, { ...head, keepsCase: true });
  return {
    own: { ...head, columns, schema },
    type: isBare ? columns[0].type : { kind: "STRUCT", fields: columns },
    isBare,
  };
}

function kafkaBytes(text: string, type: SqlType | undefined): Uint8Array {
  const bytes = Buffer.alloc(type?.kind === "INTEGER" ? 4 : 8);
  if (type === undefined || type.kind === "STRING") return Buffer.from(text);
  if (type.kind === "BYTES") return Buffer.from(text, "base64");
  if (type.kind === "INTEGER") bytes.writeInt32BE(Number(text));
  else if (type.kind === "DOUBLE") bytes.writeDoubleBE(Number(text));
  else bytes.writeBigInt64BE(BigInt(text));
  return bytes;
}

function kafkaJson(bytes: Buffer, type: SqlType | undefined): Json {
  if (type === undefined || type.kind === "STRING") return bytes.toString();
  if (type.kind === "BYTES") return bytes.toString("base64");
  const number =
    type.kind === "INTEGER"
      ? bytes.readInt32BE()
      : type.kind === "DOUBLE"
        ? bytes.readDoubleBE()
        : bytes.readBigInt64BE();
  return new Numeral(String(number));
}
