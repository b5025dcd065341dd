// Connect's schemas as JSON Schemas and back, as Confluent's JsonSchemaConverter has them.
//
// JSON Schema says much that Connect cannot: choices between types, references, objects without properties. Values of
// such a schema come whole, without one.

import { Mismatch } from "../../registry/codec.ts";
import { isJsonObject, parseExact } from "../../registry/exact-json.ts";
import { jsonCodec } from "../../registry/json-schema/codec.ts";
import { logical, optional, type Field, type Schema, type SchemaType } from "../data.ts";
import { textReadersOf, withDefault } from "./json-reader.ts";
import { writersOf } from "./json-writer.ts";
import type { Format } from "./registry.ts";

const jsonTypes: Readonly<Record<SchemaType, string>> = {
  boolean: "boolean",
  int64: "integer",
  int32: "integer",
  int16: "integer",
  int8: "integer",
  float64: "number",
  float32: "number",
  string: "string",
  bytes: "string",
  array: "array",
  struct: "object",
  map: "object",
};

const writerOf = writersOf({ defaults: "missing", decimals: "NUMERIC", entries: "objects" });
const textReaderOf = textReadersOf({ defaults: "missing" });

export const jsonSchema: Format = {
  type: "JSON",
  codecOf: jsonCodec,
  print: (schema) => JSON.stringify(documentOf({ ...schema, optional: false })),
  writerOf,
  readerOf({ text }) {
    const schema = schemaOf(JSON.parse(text)) ?? undefined;
    const read = textReaderOf(schema);
    return (json) => ({ schema, value: read(json) });
  },
};

function documentOf(schema: Schema): object {
  const type = schema.name === logical.decimal ? "number" : jsonTypes[schema.type];
  const hasDefault = (schema.default ?? null) !== null;
  const isPlain = type === schema.type || schema.type === "struct";
  const document = {
    type,
    title: schema.name,
    description: schema.doc,
    default: hasDefault ? parseExact(writerOf(schema)(schema.default)) : undefined,
    "connect.type": isPlain ? undefined : schema.type,
    "connect.version": schema.version,
    "connect.parameters": schema.parameters,
    ...partsOf(schema),
  };
  return schema.optional ? { oneOf: [{ type: "null" }, document] } : document;
}

function partsOf({ items, keys, values, fields }: Schema): object {
  if (items !== undefined) return { items: documentOf(items) };
  if (keys?.type === "string") return { additionalProperties: documentOf(values!) };
  if (keys !== undefined) {
    const properties = { key: documentOf(keys), value: documentOf(values!) };
    return { type: "array", items: { type: "object", properties } };
  }
  // The registry would keep such a schema, by which ajv can check no value.
  if (fields?.some(({ name }) => !name.isWellFormed()))
    throw new Mismatch("has half a surrogate pair in a field's name: rename it by a transform");
  const properties = fields?.map(({ name, schema }, index) => [
    name,
    { "connect.index": index, ...documentOf(schema) },
  ]);
  return { properties: properties && Object.fromEntries(properties) };
}

/** null: Connect cannot say it. */
function schemaOf(json: unknown): Schema | null {
  if (!isJsonObject(json) || "$ref" in json || "allOf" in json || "prefixItems" in json)
    return null;
  const { type, oneOf, anyOf, title, description } = json;
  if ("properties" in json && (oneOf ?? anyOf) !== undefined) return null;
  const choices = Array.isArray(type)
    ? type.map((one) => ({ ...json, type: one }))
    : (oneOf ?? anyOf);
  if (Array.isArray(choices)) {
    const others = choices.filter((one) => !isJsonObject(one) || one["type"] !== "null");
    const schema = others.length === 1 ? schemaOf(others[0]) : null;
    return schema && (others.length < choices.length ? optional(schema) : schema);
  }
  const bare = bareSchemaOf(json);
  if (bare === null) return null;
  const schema = {
    ...bare,
    ...(json["nullable"] === true && { optional: true }),
    ...(typeof title === "string" && { name: title }),
    ...(typeof description === "string" && { doc: description }),
    ...("connect.version" in json && { version: json["connect.version"] }),
    ...("connect.parameters" in json && { parameters: json["connect.parameters"] }),
  } as Schema;
  return withDefault(schema, json["default"] ?? null);
}

function bareSchemaOf(json: Record<string, unknown>): Schema | null {
  const types = Object.keys(jsonTypes) as SchemaType[];
  const type =
    types.find((one) => one === json["connect.type"]) ??
    types.find((one) => jsonTypes[one] === json["type"]);
  if (type === "struct") return structOf(json);
  if (type !== "array" && type !== "map") return type === undefined ? null : { type };
  const part = schemaOf(json["items"] ?? json["additionalProperties"]);
  if (part === null) return null;
  if (type === "array") return { type, items: part };
  if (json["type"] === "object") return { type, keys: { type: "string" }, values: part };
  const [keys, values] = part.fields?.map(({ schema }) => schema) ?? [];
  return part.fields?.length === 2 ? { type, keys, values } : null;
}

/** A member that need not be there is optional, unless a converter wrote the schema and would have said so. */
function structOf(object: Record<string, unknown>): Schema | null {
  const { properties, required, additionalProperties, patternProperties } = object;
  if (!isJsonObject(properties)) return null;
  if ((additionalProperties || patternProperties) && Object.keys(properties).length === 0)
    return null;
  const fields: (Field & { index: number })[] = [];
  for (const [name, json] of Object.entries(properties)) {
    const schema = schemaOf(json);
    if (schema === null) return null;
    const index = (json as { "connect.index"?: number })["connect.index"];
    const isThere = index !== undefined || (Array.isArray(required) && required.includes(name));
    fields.push({ name, schema: isThere ? schema : optional(schema), index: index ?? Infinity });
  }
  fields.sort((one, other) => one.index - other.index || 0);
  return { type: "struct", fields: fields.map(({ name, schema }) => ({ name, schema })) };
}
