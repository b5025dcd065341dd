// A stream or table as the statement with which Apache Flink or RisingWave reads its topic through the Kafka door.
//
// Promise: columns are declared as they lie in the records, and what the other engine cannot read is refused or said in
// a comment. Left to others: credentials.

import { parseAvro } from "../registry/avro/parse.ts";
import { membersOf, type AvroType } from "../registry/avro/schema.ts";
import type { SchemaSource } from "../registry/format.ts";
import { link } from "../registry/protobuf/link.ts";
import type { RecordFormat, Source } from "./catalogue.ts";
import { fail } from "./errors.ts";
import { delimiterOf } from "./formats/delimited.ts";
import { fineTimeShape } from "./formats/fine-times.ts";
import { isBare } from "./formats/format.ts";
import { placesAmong } from "./formats/shape.ts";
import type { Stored } from "./plan/storage.ts";
import { arrayOf, BIGINT, structOf, typesIn, type Column, type SqlType } from "./types.ts";

export interface ExportOptions {
  readonly to: "flink" | "risingwave";
  /** HOST:PORT of the Kafka door; "" where there is none. */
  readonly kafka: string;
  /** The URL of the schema registry. */
  readonly registry: string;
  /** The registered schema of its values, where there is one: it tells a Protobuf message's name, and Avro's fields. */
  readonly schema?: SchemaSource | undefined;
  readonly keySchema?: SchemaSource | undefined;
}

type Setting = readonly [name: string, value: string];

/** One statement, with its semicolon. Throws SqlError (unsupported). */
export function exportSource(source: Source, options: ExportOptions): string {
  const { topic } = source;
  if (topic === undefined)
    refuse(source, "a view has no topic. Make a table of it with CREATE TABLE .. AS SELECT");
  return (options.to === "flink" ? forFlink : forRisingWave)({ ...source, topic }, options);
}

function refuse({ name }: Source, why: string): never {
  fail("unsupported", `Cannot export ${name}: ${why}`);
}

const text = (value: string): string => `'${value.replaceAll("'", "''")}'`;
const quote = (name: string, mark: string): string =>
  mark + name.replaceAll(mark, mark + mark) + mark;
const lines = (items: readonly string[]): string =>
  `(\n${items.map((item) => `  ${item}`).join(",\n")}\n)`;

/** In JSON and DELIMITED, times are numbers, which neither engine reads as times. */
function asWritten(type: SqlType, format: RecordFormat): SqlType {
  if (format.name === "AVRO") return type;
  if (type.kind === "TIMESTAMP") return BIGINT;
  return type.kind === "DATE" || type.kind === "TIME" ? { kind: "INTEGER" } : type;
}

const typesOf = (columns: readonly Column[]): SqlType[] => [...typesIn(structOf(columns))];

const hasTimeAsNumber = (columns: readonly Column[], format: RecordFormat): boolean =>
  ["JSON", "DELIMITED", "KAFKA"].includes(format.name) &&
  typesOf(columns).some((type) => asWritten(type, format) !== type);

function notes({ topic, keys, values, headers }: Stored, { kafka }: ExportOptions): string[] {
  const names = headers.map(({ name }) => name).join(", ");
  return [
    kafka === "" && "No node has a Kafka port: start one with --kafka, and fill in its address.",
    topic.valueFormat.name === "JSON" &&
      "Write each column as the records spell it, should their case differ.",
    (hasTimeAsNumber(keys, topic.keyFormat) || hasTimeAsNumber(values, topic.valueFormat)) &&
      "Timestamps and times are milliseconds, dates are days since 1970.",
    topic.timestamp !== undefined &&
      `The row time here is the record's timestamp. Rivulet takes it from ${topic.timestamp.column}.`,
    headers.length > 0 && `Columns that come from headers are left out: ${names}.`,
  ].flatMap((note) => (note === false ? [] : `-- ${note.replace(/[\r\n]/g, " ")}`));
}

function forFlink(source: Stored, options: ExportOptions): string {
  const { topic } = source;
  const isTable = source.kind === "table";
  const value =
    flinkFormat(topic.valueFormat, { columns: source.values, side: "value", options }) ??
    refuse(
      source,
      `Flink cannot read its values as they are. Copy it with VALUE_FORMAT='AVRO' or 'JSON', wrapped`,
    );
  const readable = source.window
    ? undefined
    : flinkFormat(topic.keyFormat, { columns: source.keys, side: "key", options });
  const isOpaque = readable === undefined && (source.keys.length > 0 || isTable);
  const [keySide, valueSide] = [
    flinkColumns(source.keys, topic.keyFormat, options.keySchema),
    flinkColumns(source.values, topic.valueFormat, options.schema),
  ];
  const keys = isOpaque
    ? [{ name: "ROWKEY_BYTES", type: { kind: "BYTES" } as const }]
    : keySide.columns;
  const declared = (columns: readonly Column[], format: RecordFormat) =>
    columns.map(({ name, type }) => `${quote(name, "`")} ${flinkType(type, format)}`);
  const key: Setting[] =
    keys.length === 0
      ? []
      : [
          ...(readable ?? [["key.format", "raw"]]),
          ...(isTable ? [] : [["key.fields", keys.map(({ name }) => name).join(";")] as const]),
          ["value.fields-include", "EXCEPT_KEY"],
        ];
  const settings: Setting[] = [
    ["connector", isTable ? "upsert-kafka" : "kafka"],
    ["topic", topic.name],
    ["properties.bootstrap.servers", options.kafka],
    ["properties.isolation.level", "read_committed"],
    ...(isTable ? [] : [["scan.startup.mode", "earliest-offset"] as const]),
    ...key,
    ...value,
  ];
  const columns = [
    ...declared(keys, topic.keyFormat),
    ...declared(valueSide.columns, topic.valueFormat),
    "`ROWTIME` TIMESTAMP_LTZ(3) METADATA FROM 'timestamp' VIRTUAL",
    ...(isTable
      ? [`PRIMARY KEY (${keys.map(({ name }) => quote(name, "`")).join(", ")}) NOT ENFORCED`]
      : []),
  ];
  return [
    ...notes(source, options),
    ...new Set([...(isOpaque ? [opaqueNote] : keySide.notes), ...valueSide.notes]),
    `CREATE TABLE ${quote(source.name, "`")} ${lines(columns)} WITH ${lines(settings.map(([name, value]) => `${text(name)} = ${text(value)}`))};`,
  ].join("\n");
}

const opaqueNote =
  "-- Flink cannot read this key: it is taken as bytes. AS_VALUE(key) copies a key into the value.";

/** Of a key or a value, with what Flink cannot read of them. */
function flinkColumns(
  given: readonly Column[],
  format: RecordFormat,
  latest: SchemaSource | undefined,
): { columns: readonly Column[]; notes: string[] } {
  const source = format.schema?.source ?? latest;
  const schema = source?.type === "AVRO" ? parseAvro(source) : undefined;
  const said = [
    schema?.named.values().some(({ kind }) => kind === "enum") &&
      "-- Flink cannot read Avro's enums: leave out the columns that have one.",
    typesOf(given).some((type) => type.kind === "DECIMAL" && type.precision > 38) &&
      "-- A DECIMAL has 38 digits in Flink: a value that does not fit is NULL there.",
  ];
  return {
    columns: format.name === "AVRO" ? avroFields(given, schema?.root) : given,
    notes: said.filter((note) => typeof note === "string"),
  };
}

/** Flink minds their case, and gives NULL for a name that the record lacks. Without a schema: as SQL writes them. */
function avroFields(columns: readonly Column[], record: AvroType | undefined): Column[] {
  const fields = record?.kind === "record" ? record.fields : [];
  const placeOf = placesAmong(fields);
  return columns.map(({ name, type }) => {
    const field = fields.at(placeOf(name) ?? fields.length);
    return { name: field?.name ?? name.replaceAll(".", "_"), type: asInAvro(type, field?.type) };
  });
}

function asInAvro(type: SqlType, given: AvroType | undefined): SqlType {
  const found = given?.kind === "union" ? membersOf(given).at(0)?.type : given;
  const items = found?.kind === "array" ? found.items : undefined;
  if (found?.kind === "long" && fineTimeShape(found.properties)) return BIGINT;
  if (type.kind === "STRUCT") return structOf(avroFields(type.fields, found));
  if (type.kind === "ARRAY") return arrayOf(asInAvro(type.item, items));
  if (type.kind !== "MAP") return type;
  if (found?.kind === "map") return { ...type, value: asInAvro(type.value, found.values) };
  const entry = [
    { name: "key", type: type.key },
    { name: "value", type: type.value },
  ];
  return arrayOf(asInAvro(structOf(entry), items));
}

/** undefined: Flink has none that reads it. Its Protobuf needs compiled classes, and its JSON and Avro a struct. */
function flinkFormat(
  format: RecordFormat,
  {
    columns,
    side,
    options,
  }: { columns: readonly Column[]; side: "key" | "value"; options: ExportOptions },
): Setting[] | undefined {
  const named = (name: string, ...more: Setting[]): Setting[] => [
    [`${side}.format`, name],
    ...more.map(([setting, value]): Setting => [`${side}.${name}.${setting}`, value]),
  ];
  if (columns.length === 0) return undefined;
  if (format.name === "KAFKA") return named("raw");
  if (format.name === "DELIMITED")
    return named(
      "csv",
      ["field-delimiter", delimiterOf(format.delimiter).replace("\t", "\\t")],
      ["null-literal", ""],
    );
  if (isBare({ ...format, columns, isKey: side === "key" })) return undefined;
  if (format.name === "AVRO") return named("avro-confluent", ["url", options.registry]);
  return format.name === "JSON" ? named("json") : undefined;
}

const flinkNames: Readonly<Partial<Record<string, string>>> = {
  INTEGER: "INT",
  TIME: "TIME(3)",
  TIMESTAMP: "TIMESTAMP(3)",
};

/** A DECIMAL has at most 38 digits there. */
function flinkType(given: SqlType, format: RecordFormat): string {
  const type = asWritten(given, format);
  const of = (part: SqlType) => flinkType(part, format);
  switch (type.kind) {
    case "DECIMAL":
      return `DECIMAL(${Math.min(38, type.precision)}, ${Math.min(38, type.scale)})`;
    case "ARRAY":
      return `ARRAY<${of(type.item)}>`;
    case "MAP":
      return `MAP<STRING, ${of(type.value)}>`;
    case "STRUCT":
      return `ROW<${type.fields.map((field) => `${quote(field.name, "`")} ${of(field.type)}`).join(", ")}>`;
    default:
      return flinkNames[type.kind] ?? type.kind;
  }
}

/** It takes a key as bytes, and the columns of Avro and Protobuf from the registry. */
function forRisingWave(source: Stored, options: ExportOptions): string {
  const { topic, values } = source;
  const isTable = source.kind === "table";
  const format = topic.valueFormat;
  const encoding =
    risingWaveEncoding(source, options) ??
    refuse(
      source,
      `RisingWave cannot read its values as they are. Copy it with VALUE_FORMAT='AVRO' or 'JSON', wrapped`,
    );
  const isInferred = format.name === "AVRO" || format.name === "PROTOBUF";
  const columns = [
    ...(isInferred
      ? ["*"]
      : values.map(({ name, type }) => `${quote(name, '"')} ${risingWaveType(type, format)}`)),
    ...(isTable ? ["PRIMARY KEY (rowkey_bytes)"] : []),
  ];
  const settings = [
    "connector = 'kafka'",
    `topic = ${text(topic.name)}`,
    `properties.bootstrap.server = ${text(options.kafka)}`,
    "scan.startup.mode = 'earliest'",
  ];
  return [
    ...notes(source, options),
    ...(source.keys.length > 0
      ? ["-- RisingWave takes the key as bytes. AS_VALUE(key) copies a key into the value."]
      : []),
    `CREATE TABLE ${quote(source.name, '"')} ${lines(columns)}`,
    "INCLUDE key AS rowkey_bytes",
    "INCLUDE timestamp AS rowtime",
    `WITH ${lines(settings)} FORMAT ${isTable ? "UPSERT" : "PLAIN"} ENCODE ${encoding};`,
  ].join("\n");
}

function risingWaveEncoding(
  { kind, topic, values }: Stored,
  { registry, schema }: ExportOptions,
): string | undefined {
  const format = topic.valueFormat;
  const fromRegistry = `schema.registry = ${text(registry)}`;
  if (format.name === "DELIMITED" && kind === "stream")
    return `CSV (without_header = 'true', delimiter = ${text(delimiterOf(format.delimiter))})`;
  if (isBare({ ...format, columns: values, isKey: false })) return undefined;
  if (format.name === "JSON") return "JSON";
  if (format.name === "AVRO") return `AVRO (${fromRegistry})`;
  if (format.name !== "PROTOBUF") return undefined;
  const message =
    format.fullSchemaName ??
    (schema && link(schema).file.messages[0]?.typeName) ??
    "ConnectDefault1";
  return `PROTOBUF (message = ${text(message)}, ${fromRegistry})`;
}

const risingWaveNames: Readonly<Partial<Record<string, string>>> = {
  STRING: "VARCHAR",
  BYTES: "BYTEA",
  DOUBLE: "DOUBLE PRECISION",
  DECIMAL: "NUMERIC",
  MAP: "JSONB",
};

function risingWaveType(given: SqlType, format: RecordFormat): string {
  const type = asWritten(given, format);
  if (type.kind === "ARRAY") return `${risingWaveType(type.item, format)}[]`;
  if (type.kind !== "STRUCT") return risingWaveNames[type.kind] ?? type.kind;
  return `STRUCT<${type.fields.map((field) => `${quote(field.name, '"')} ${risingWaveType(field.type, format)}`).join(", ")}>`;
}
