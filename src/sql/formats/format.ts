// How rows lie in the keys and values of records: ksqlDB's formats, byte for byte.
//
//   AVRO, PROTOBUF, JSON_SR   | 0 | the schema's id, 4 bytes | data |      read by the schema that the record names
//
// Wrapped, a row is a struct of its columns; unwrapped, it is its one column's value. Left to others: asking the registry.

import { Buffer } from "node:buffer";
import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { messageOf } from "../../errors.ts";
import { frame, splitId, type SchemaId } from "../../records/schema-id.ts";
import { Mismatch } from "../../registry/codec.ts";
import { parseExact } from "../../registry/exact-json.ts";
import { charsOf, InvalidSchema, type SchemaSource } from "../../registry/format.ts";
import { SizedCache } from "../../sized-cache.ts";
import { fail, SqlError, type SqlCode } from "../errors.ts";
import { structOf, typesIn, type Column, type Row, type SqlType, type Value } from "../types.ts";
import { asWritten, avro } from "./avro.ts";
import { delimited } from "./delimited.ts";
import { markTimes } from "./fine-times.ts";
import { jsonSchema } from "./json-schema.ts";
import { jsonTextReader, jsonTextWriter } from "./json-values.ts";
import { kafka } from "./kafka.ts";
import { protobuf } from "./protobuf.ts";
import { fromPlain, toPlain, type Language } from "./shape.ts";
import { bytesOfText, textOfBytes } from "./text.ts";

/** `infers`: its schemas lie in the registry. `wraps`, `unwraps`: WRAP_SINGLE_VALUE may be true, false. */
export const formatTraits = {
  JSON: { infers: false, wraps: true, unwraps: true },
  JSON_SR: { infers: true, wraps: true, unwraps: true },
  AVRO: { infers: true, wraps: true, unwraps: true },
  PROTOBUF: { infers: true, wraps: true, unwraps: false },
  PROTOBUF_NOSR: { infers: false, wraps: true, unwraps: true },
  DELIMITED: { infers: false, wraps: false, unwraps: true },
  KAFKA: { infers: false, wraps: false, unwraps: true },
  NONE: { infers: false, wraps: false, unwraps: false },
} as const;

export type FormatName = keyof typeof formatTraits;

export interface FormatSpec {
  readonly name: FormatName;
  readonly columns: readonly Column[];
  readonly isKey: boolean;
  /** WRAP_SINGLE_VALUE. Default: a value is wrapped, and one key column is not where the format can do without. */
  readonly wrap?: boolean | undefined;
  /** Of DELIMITED: one character, TAB or SPACE. */
  readonly delimiter?: string | undefined;
  /** Of AVRO's record or PROTOBUF's message. */
  readonly fullSchemaName?: string | undefined;
  /** Of PROTOBUF and PROTOBUF_NOSR: OPTIONAL or WRAPPER. */
  readonly nullableRepresentation?: string | undefined;
  /** The schema to write by; default: schemaToRegister(). */
  readonly schema?: { readonly id: number; readonly source: SchemaSource } | undefined;
}

/** What is known of the registry. `idOf` is asked when the first row is written. */
export interface Schemas {
  sourceOf(id: SchemaId): SchemaSource | undefined;
  idOf(): number;
}

export interface RowFormat {
  /** The bytes are borrowed. Throws SqlError (invalid_record). */
  readonly decode: (bytes: Uint8Array | null) => Row | null;
  /** An unwrapped null has no bytes. Throws SqlError (invalid_value). */
  readonly encode: (row: Row | null) => Uint8Array | null;
  /** As encode(), but a text is left as it is: a client writes its UTF-8 without a copy between. */
  readonly payloadOf: (row: Row | null) => Uint8Array | string | null;
}

/** A format's own part: it may throw anything. */
export interface RowCodec {
  decode(bytes: Uint8Array): Row | null;
  encode(row: Row): Uint8Array | string | null;
}

const languages: Readonly<Partial<Record<FormatName, Language>>> = {
  AVRO: avro,
  PROTOBUF: protobuf,
  JSON_SR: jsonSchema,
};

/** Throws SqlError (invalid_format, invalid_property) where the format cannot hold the columns as the spec asks. */
export function checkFormat(spec: FormatSpec): void {
  createFormat(spec);
  const source = spec.schema === undefined ? schemaToRegister(spec) : undefined;
  if (source !== undefined)
    withSchema(`The columns are no ${spec.name} schema`, () => {
      const language = languages[spec.name]!;
      language.validate?.(source);
      language.codecOf(source);
    });
}

/** Throws as checkFormat(). Without `schemas`, formats of the registry fail on each record. */
export function createFormat(spec: FormatSpec, schemas?: Schemas): RowFormat {
  checkRules(spec);
  const codec = withSchema(`The columns are no ${spec.name} schema`, () => codecOf(spec, schemas));
  const what = `a ${spec.isKey ? "key" : "value"} as ${spec.name}`;
  const payloadOf = (row: Row | null) => {
    try {
      return row === null ? null : codec.encode(row);
    } catch (thrown) {
      throw errorOf("invalid_value", `Cannot write ${what}`, thrown);
    }
  };
  return {
    decode(bytes) {
      try {
        return bytes === null ? null : codec.decode(bytes);
      } catch (thrown) {
        throw errorOf("invalid_record", `Cannot read ${what}`, thrown);
      }
    },
    encode(row) {
      const payload = payloadOf(row);
      return typeof payload === "string" ? bytesOfText(payload) : payload;
    },
    payloadOf,
  };
}

/** undefined for a format without the registry, and for no columns. */
export function schemaToRegister(spec: FormatSpec): SchemaSource | undefined {
  const language = languages[spec.name];
  if (language === undefined || spec.columns.length === 0) return undefined;
  return (
    spec.schema?.source ?? {
      type: language.type,
      text: language.print(typeOf(spec), spec),
      references: [],
    }
  );
}

/**
 * The columns of a registered schema, in upper case unless `keepsCase`; unwrapped, one named ROWKEY or ROWVAL. Fields that
 * SQL has no type for are left out. Throws SqlError (invalid_format).
 */
export function inferColumns(
  source: SchemaSource,
  spec: Pick<FormatSpec, "name" | "isKey" | "wrap" | "fullSchemaName"> & {
    readonly keepsCase?: boolean | undefined;
  },
): Column[] {
  const language = languages[spec.name];
  if (language?.type !== source.type)
    fail(
      "invalid_format",
      `The format is ${spec.name}, but the registered schema is of ${source.type}`,
    );
  checkWrapping(spec);
  const found = withSchema(
    "Cannot read the schema",
    () => language.shapeOf(source, spec.fullSchemaName).type,
  );
  const type = found && (spec.keepsCase ? found : upperCased(found));
  if (type !== undefined && isUnwrapped(spec))
    return [{ name: spec.isKey ? "ROWKEY" : "ROWVAL", type }];
  if (type !== undefined && type.kind !== "STRUCT")
    fail(
      "invalid_format",
      "The registered schema is of an anonymous type: set WRAP_SINGLE_VALUE=false to use it",
    );
  if (type === undefined || type.fields.length === 0)
    fail("invalid_format", "The registered schema has no field of a type that SQL knows");
  return [...type.fields];
}

function upperCased(type: SqlType): SqlType {
  if (type.kind === "ARRAY") return { ...type, item: upperCased(type.item) };
  if (type.kind === "MAP") return { ...type, value: upperCased(type.value) };
  if (type.kind !== "STRUCT") return type;
  return structOf(
    type.fields.map((field) => ({ name: field.name.toUpperCase(), type: upperCased(field.type) })),
  );
}

function checkWrapping({ name, wrap }: Pick<FormatSpec, "name" | "wrap">): void {
  if (wrap !== undefined && !formatTraits[name][wrap ? "wraps" : "unwraps"])
    fail(
      "invalid_format",
      `Format '${name}' does not support 'WRAP_SINGLE_VALUE' set to '${wrap}'`,
    );
}

function checkRules(spec: FormatSpec): void {
  const { name, columns, isKey } = spec;
  checkWrapping(spec);
  if (spec.wrap !== undefined && !isKey && columns.length !== 1)
    fail("invalid_format", "'WRAP_SINGLE_VALUE' is only valid for single-field value schemas");
  if (name === "NONE" && columns.length > 0)
    fail("invalid_format", "The 'NONE' format can only be used when no columns are defined");
  const owners = {
    delimiter: /^DELIMITED/,
    nullableRepresentation: /^PROTOBUF/,
    fullSchemaName: /^(?:AVRO|PROTOBUF|JSON_SR)$/,
  };
  for (const [property, formats] of Object.entries(owners))
    if (spec[property as keyof typeof owners] !== undefined && !formats.test(name))
      fail("invalid_property", `${name} does not support the following configs: [${property}]`);
  for (const column of columns)
    for (const type of typesIn(column.type)) {
      if (type.kind === "MAP" && isKey)
        fail(
          "invalid_format",
          `Map keys, including types that contain maps, are not supported, for equal maps may differ in their bytes: ${column.name}`,
        );
      if (type.kind === "MAP" && type.key.kind !== "STRING")
        fail("invalid_format", `${name} only supports MAP types with STRING keys: ${column.name}`);
    }
}

function isUnwrapped({ name, isKey, wrap }: Pick<FormatSpec, "name" | "isKey" | "wrap">): boolean {
  return wrap === undefined ? isKey && formatTraits[name].unwraps : !wrap;
}

/** Whether what is written is the one column's value. Protobuf has messages alone: its wrapper of a value is the row. */
export function isBare(spec: FormatSpec): boolean {
  if (spec.columns.length !== 1 || !isUnwrapped(spec)) return false;
  return spec.name !== "PROTOBUF_NOSR" || spec.columns[0].type.kind === "STRUCT";
}

const typeOf = (spec: FormatSpec): SqlType =>
  isBare(spec) ? spec.columns[0].type : { kind: "STRUCT", fields: spec.columns };

interface ValueCodec<Payload = Uint8Array> {
  read(bytes: Uint8Array): Value;
  write(value: Value): Payload;
}

function codecOf(spec: FormatSpec, schemas: Schemas | undefined): RowCodec {
  const { name, columns } = spec;
  if (columns.length === 0) return { decode: () => (spec.isKey ? null : []), encode: () => null };
  if (name === "DELIMITED") return delimited(columns, spec.delimiter);
  if (name === "KAFKA") return kafka(columns);
  const codec =
    name === "JSON"
      ? json(spec)
      : name === "PROTOBUF_NOSR"
        ? unframed(spec)
        : framed(spec, schemas);
  if (!isBare(spec))
    return {
      decode: (bytes) => codec.read(bytes) as Row | null,
      encode: (row) => codec.write(row),
    };
  return {
    decode: (bytes) => [codec.read(bytes)],
    encode: ([value]) => (value === null ? null : codec.write(value)),
  };
}

function json(spec: FormatSpec): ValueCodec<string> {
  const type = typeOf(spec);
  const [read, write] = [jsonTextReader(type), jsonTextWriter(type)];
  return {
    read(bytes) {
      if (bytes[0] === 0)
        fail("invalid_record", "it begins with a schema's id: is its format JSON_SR or AVRO?");
      // .NET and Windows tools begin a text with a byte order mark, which is no JSON.
      const text = textOfBytes(bytes);
      return read(text.startsWith("\ufeff") ? text.slice(1) : text);
    },
    write: spec.isKey ? (value) => wellFormed(write(value)) : write,
  };
}

/** The data behind the id. What it writes is borrowed until the next call. */
function schemaCodec(language: Language, source: SchemaSource, spec: FormatSpec) {
  if (source.type !== language.type) fail("invalid_record", `its schema is of ${source.type}`);
  const [codec, type] = [language.codecOf(source), typeOf(spec)];
  const shape = language.shapeOf(
    source,
    spec.schema?.source === source ? spec.fullSchemaName : undefined,
  );
  const written = language === avro ? asWritten(type, shape.type) : type;
  const read = jsonTextReader(written, (json) => toPlain(shape, json));
  const write = jsonTextWriter(type);
  const mayBeFiner = language === avro && spec.schema !== undefined;
  // Rows fit a schema that was made of their columns, but for "NaN" and the infinities, which ksqlDB writes too.
  const isUnchecked = language === jsonSchema && spec.schema === undefined;
  return {
    // A short text may stand for many fields, each of which costs as much as 32 characters do.
    chars: Math.max(charsOf(source), shape.type ? 32 * [...typesIn(shape.type)].length : 0),
    read: (bytes: Uint8Array) => read(codec.decode(bytes)),
    write(value: Value) {
      const text = write(value);
      const plain: unknown = /\d[.E]|\d{16}/.test(text) ? parseExact(text) : parseAnyNames(text);
      const shaped = JSON.stringify(fromPlain(shape, mayBeFiner ? markTimes(plain, type) : plain));
      const whole = language === jsonSchema && !spec.isKey ? shaped : wellFormed(shaped);
      return isUnchecked ? bytesOfText(whole) : codec.encode(whole);
    },
  };
}

/**
 * Of JSON.stringify(), which escapes half of a surrogate pair, as SUBSTRING leaves it of an emoji. Avro and Protobuf would refuse
 * that row for ever. And in a query's state all halves are one key, which must not be several in its topic.
 */
const wellFormed = (text: string): string =>
  text.replaceAll(/\\(?:\\|(ud[89a-f]..))/g, (all, half?: string) => (half ? "\ufffd" : all));

/** The codec's first byte says that it is the schema's first message. */
function unframed(spec: FormatSpec): ValueCodec {
  const source: SchemaSource = {
    type: "PROTOBUF",
    text: protobuf.print(typeOf(spec), spec),
    references: [],
  };
  const codec = schemaCodec(protobuf, source, spec);
  return {
    read: (bytes) => codec.read(Buffer.concat([new Uint8Array(1), bytes])),
    write: (value) => codec.write(value).subarray(1),
  };
}

/** Schemas that records name, kept ready. A character of one takes about 20 bytes. */
const readersMax = { count: 100, size: 16_000_000 };

function framed(spec: FormatSpec, schemas: Schemas | undefined): ValueCodec {
  const language = languages[spec.name]!;
  const readers = new SizedCache<SchemaId, ValueCodec>(readersMax);
  let writer: { id: number; codec: ValueCodec } | undefined;
  return {
    read(bytes) {
      const { id, payload } =
        splitId(bytes) ?? fail("invalid_record", "it does not begin with a schema's id");
      const known = readers.get(id);
      if (known !== undefined) return known.read(payload);
      const source =
        schemas?.sourceOf(id) ??
        fail("invalid_record", `there is no schema ${id}, or no right to describe its subject`);
      const made = schemaCodec(language, source, spec);
      return readers.keep(id, made, made.chars).read(payload);
    },
    write(value) {
      writer ??= {
        id: spec.schema?.id ?? schemas?.idOf() ?? fail("invalid_value", "there is no registry"),
        codec: schemaCodec(language, schemaToRegister(spec)!, spec),
      };
      return frame(writer.id, writer.codec.write(value));
    },
  };
}

/** `work`, with a schema that the registry refuses as an SqlError. */
function withSchema<T>(what: string, work: () => T): T {
  try {
    return work();
  } catch (thrown) {
    throw thrown instanceof InvalidSchema ? errorOf("invalid_format", what, thrown) : thrown;
  }
}

function errorOf(code: SqlCode, what: string, thrown: unknown): SqlError {
  const place = thrown instanceof Mismatch ? `${thrown.path || "it"} ` : "";
  return new SqlError(code, `${what}: ${place}${messageOf(thrown)}`);
}
