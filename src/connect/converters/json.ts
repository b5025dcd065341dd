// Kafka's JsonConverter: a value as plain JSON, or as {"schema": ..., "payload": ...}.

import { Mismatch, valueDepthMax } from "../../registry/codec.ts";
import { isJsonObject } from "../../registry/exact-json.ts";
import { SizedCache } from "../../sized-cache.ts";
import { oncePerSchema, type Schema, type SchemaType } from "../data.ts";
import { parseJson, readerOf, textReadersOf } from "./json-reader.ts";
import { anyJson, writersOf, type Writer } from "./json-writer.ts";
import { textOf, type Converter, type Typed } from "./wire.ts";

export interface JsonOptions {
  readonly schemas: boolean;
  readonly decimals: "BASE64" | "NUMERIC";
  readonly defaults: boolean | "missing";
  /** Escapes are Java's, letter for letter: a key must be the same bytes, to find the same partition. */
  readonly isKey: boolean;
}

/** Schemas that were read, and topics whose last one is remembered. A character of one takes up to 9 bytes. */
const cachedMax = { count: 1_000, size: 32_000_000 };

const typesByName = new Map<unknown, SchemaType>([
  ["float", "float32"],
  ["double", "float64"],
  ...(["boolean", "int8", "int16", "int32", "int64", "string", "bytes"] as const).map(same),
  ...(["array", "map", "struct"] as const).map(same),
]);
const namesByType = new Map([...typesByName].map(([name, type]) => [type, name]));

export function jsonConverter(options: JsonOptions): Converter {
  const writerOf = writersOf({ ...options, entries: "pairs" });
  const headOf = oncePerSchema((schema) => `{"schema":${printSchema(schema, writerOf)},"payload":`);
  const readEnvelope = envelopeReader(options);
  return {
    encode(_topic, schema, value) {
      if (schema === undefined && (value === null || value === undefined)) return null;
      const json = writerOf(schema)(value);
      const payload = options.isKey ? withJavaEscapes(json) : json;
      if (!options.schemas) return payload;
      return `${schema === undefined ? '{"schema":null,"payload":' : headOf(schema)}${payload}}`;
    },
    decode(topic, wire) {
      if (wire === null) return { value: null };
      const text = textOf(wire);
      return options.schemas ? readEnvelope(topic, text) : { value: parseJson(text) };
    },
  };
}

export function withJavaEscapes(json: string): string {
  return json.replaceAll(/\\\\|\\u([\da-f]{4})|[\ud800-\udfff]/g, (found, hex?: string) =>
    found === "\\\\" ? found : `\\u${(hex ?? found.charCodeAt(0).toString(16)).toUpperCase()}`,
  );
}

/** A schema is often ten times as long as its payload, and the same as the last record's: then it is only compared. */
function envelopeReader(options: JsonOptions): (topic: string, text: string) => Typed {
  const textReaderOf = textReadersOf(options);
  const schemas = new SizedCache<string, Schema>(cachedMax);
  const lastOf = new SizedCache<string, { head: string; schema: Schema }>(cachedMax);
  return (topic, text) => {
    const last = lastOf.get(topic);
    if (last !== undefined && text.startsWith(last.head) && text.endsWith("}")) {
      const { head, schema } = last;
      try {
        return { schema, value: textReaderOf(schema)(text.slice(head.length, -1)) };
      } catch {
        // The long way says what is wrong.
      }
    }
    const envelope = envelopeOf(text);
    if (envelope.schema === null) return { value: envelope.payload };
    const head = `{"schema":${anyJson(envelope.schema)},"payload":`;
    const schema =
      schemas.get(head) ?? schemas.keep(head, parseSchema(envelope.schema, 0), head.length);
    lastOf.keep(topic, { head, schema }, head.length);
    const whole: Schema = { type: "struct", fields: [{ name: "payload", schema }] };
    return { schema, value: (textReaderOf(whole)(text) as { payload: unknown }).payload };
  };
}

function envelopeOf(text: string): { schema: unknown; payload: unknown } {
  const json = parseJson(text);
  if (isJsonObject(json) && Object.keys(json).length === 2 && "schema" in json && "payload" in json)
    return { schema: json["schema"], payload: json["payload"] };
  throw new Mismatch(
    'must have the members "schema" and "payload" and no others. For plain JSON set the converter\'s schemas.enable=false',
  );
}

/** The members stand in Kafka's order, for the sake of keys. */
function printSchema(schema: Schema, writerOf: (schema: Schema) => Writer, field?: string): string {
  const { items, keys, values, fields, parameters } = schema;
  const print = (part: Schema | undefined) => part && printSchema(part, writerOf);
  const hasDefault = schema.default !== undefined && schema.default !== null;
  const members = {
    type: JSON.stringify(namesByType.get(schema.type)),
    items: print(items),
    keys: print(keys),
    values: print(values),
    fields: fields && `[${fields.map((f) => printSchema(f.schema, writerOf, f.name)).join()}]`,
    optional: String(schema.optional === true),
    name: JSON.stringify(schema.name),
    version: JSON.stringify(schema.version),
    doc: JSON.stringify(schema.doc),
    parameters: JSON.stringify(parameters),
    default: hasDefault ? writerOf(schema)(schema.default) : undefined,
    field: JSON.stringify(field),
  };
  const given = Object.entries(members).filter(([, text]) => text !== undefined);
  return `{${given.map(([name, text]) => `"${name}":${text}`).join()}}`;
}

function parseSchema(json: unknown, depth: number): Schema {
  if (depth > valueDepthMax) throw invalid(`it is nested deeper than ${valueDepthMax}`);
  if (!isJsonObject(json)) throw invalid("a schema, or a part of it, is missing or no object");
  const type = typesByName.get(json["type"]);
  if (type === undefined) throw invalid(`"type" must be one of ${[...typesByName.keys()].join()}`);
  const { name, version, doc, parameters } = json;
  if (isJsonObject(parameters) && Object.values(parameters).some((one) => typeof one !== "string"))
    throw invalid("its parameters must be strings");
  const schema: Schema = {
    type,
    ...partsOf(type, json, depth + 1),
    ...(json["optional"] === true && { optional: true }),
    ...(typeof name === "string" && { name }),
    ...(typeof version === "number" && { version }),
    ...(typeof doc === "string" && { doc }),
    ...(isJsonObject(parameters) && { parameters: parameters as Record<string, string> }),
  };
  if (json["default"] === undefined || json["default"] === null) return schema;
  return { ...schema, default: readerOf(schema, { defaults: true })(json["default"]) };
}

function partsOf(type: SchemaType, json: Record<string, unknown>, depth: number): Partial<Schema> {
  const { items, keys, values, fields } = json;
  if (type === "array") return { items: parseSchema(items, depth) };
  if (type === "map") return { keys: parseSchema(keys, depth), values: parseSchema(values, depth) };
  if (type !== "struct") return {};
  if (!Array.isArray(fields)) throw invalid('a struct\'s "fields" must be an array');
  return {
    fields: fields.map((field: unknown) => {
      const name = isJsonObject(field) ? field["field"] : undefined;
      if (typeof name !== "string") throw invalid('each field must have its name in "field"');
      return { name, schema: parseSchema(field, depth) };
    }),
  };
}

const invalid = (why: string): Mismatch => new Mismatch(`has an invalid schema: ${why}`);

function same(type: SchemaType): [string, SchemaType] {
  return [type, type];
}
