// How a source lies in its topic: formats, schemas, timestamp and the topic itself. Shared by CREATE with and without AS.

import { tableTopicConfigs } from "../../dataflow/ports.ts";
import { topicNameFault } from "../../legal-topic-name.ts";
import { plural } from "../../plural.ts";
import { schemaPathIn, subjectPath } from "../../records/schema-id.ts";
import { contextOf, defaultContext, qualify } from "../../registry/subject-names.ts";
import {
  caseHint,
  columnsOf,
  type RecordFormat,
  type Source,
  type SourceTopic,
} from "../catalogue.ts";
import { fail, SqlError } from "../errors.ts";
import {
  checkFormat,
  formatTraits,
  inferColumns,
  isBare,
  schemaToRegister,
  type FormatSpec,
} from "../formats/format.ts";
import { placesAmong } from "../formats/shape.ts";
import { parseExpression } from "../parser.ts";
import type { NewTopic, Planning, TopicFacts } from "../plan.ts";
import { printName } from "../printer.ts";
import { timestampParser } from "../time-reader.ts";
import { typeText, type Column } from "../types.ts";
import { invalid, setting, type With } from "./properties.ts";
import {
  fetchSchema,
  newSchema,
  subjectOf,
  type FetchedSchema,
  type NewSchema,
} from "./schemas.ts";

export type Part = "KEY" | "VALUE";
export const parts: readonly Part[] = ["KEY", "VALUE"];

/** A source that is no view. */
export type Stored = Source & { readonly topic: SourceTopic };

export function specOf({ keys, values, topic }: Stored, part: Part): FormatSpec {
  return part === "KEY"
    ? { ...topic.keyFormat, columns: keys, isKey: true }
    : { ...topic.valueFormat, columns: values, isKey: false };
}

/** What WITH says of one part's format. `fallback`: the format where it names none, whose delimiter and wrapping of nulls are kept. */
export function formatOf(
  part: Part,
  given: With,
  about: { source: string; fallback: RecordFormat | undefined },
): RecordFormat {
  const name =
    given.FORMAT ??
    given[`${part}_FORMAT`] ??
    about.fallback?.name ??
    fail(
      "invalid_property",
      `Say how the records are written: WITH (${part}_FORMAT='JSON'), or another format`,
    );
  const inherited = name === about.fallback?.name ? about.fallback : undefined;
  const named =
    part === "KEY"
      ? given.KEY_SCHEMA_FULL_NAME
      : (given.VALUE_SCHEMA_FULL_NAME ?? given.VALUE_AVRO_SCHEMA_FULL_NAME);
  const format = {
    name,
    delimiter: given[`${part}_DELIMITER`] ?? inherited?.delimiter,
    nullableRepresentation:
      given[`${part}_PROTOBUF_NULLABLE_REPRESENTATION`] ?? inherited?.nullableRepresentation,
    fullSchemaName:
      named ?? (part === "KEY" && name === "AVRO" ? avroKeyName(about.source) : undefined),
    wrap: part === "VALUE" ? given.WRAP_SINGLE_VALUE : undefined,
  };
  return {
    ...Object.fromEntries(Object.entries(format).filter(([, value]) => value !== undefined)),
    name,
  };
}

/** As ksqlDB names it: PAGE_VIEWS has keys of io.confluent.ksql.avro_schemas.PageViewsKey. */
function avroKeyName(source: string): string {
  const camel = source
    .toLowerCase()
    .replaceAll(/(?:^|[_-]+)([a-z0-9]?)/g, (_, first: string) => first.toUpperCase());
  return `io.confluent.ksql.avro_schemas.${camel.replace(/^\d/, "_$&")}Key`;
}

/** A single value column is wrapped as the settings say, where WITH is silent and the format has the choice. */
export function withDefaultWrapping(
  format: RecordFormat,
  columns: readonly Column[],
  { settings }: Planning,
): RecordFormat {
  const wrap = setting(settings, "ksql.persistence.wrap.single.values");
  if (format.wrap !== undefined || wrap === undefined || columns.length !== 1) return format;
  return formatTraits[format.name][wrap ? "wraps" : "unwraps"] ? { ...format, wrap } : format;
}

export interface SchemaUse {
  readonly format: RecordFormat;
  readonly columns: readonly Column[];
  readonly schema: FetchedSchema;
}

/** What KEY_SCHEMA_ID or VALUE_SCHEMA_ID asks for. Its names keep their case. */
export async function schemaById(
  part: Part,
  { format, id, topic }: { format: RecordFormat; id: number; topic: string },
  { registry }: Planning,
): Promise<SchemaUse> {
  if (!formatTraits[format.name].infers)
    fail(
      "invalid_property",
      `${part}_SCHEMA_ID needs a format with schemas in the registry, found ${format.name}`,
    );
  const schema =
    (await fetchSchema(registry, schemaPathIn(subjectOf(topic, part), id))) ??
    fail(
      "invalid_property",
      `${part}_SCHEMA_ID: the registry has no schema ${id}, or you may not describe its subject`,
    );
  const columns = inferColumns(schema.source, {
    ...format,
    isKey: part === "KEY",
    keepsCase: true,
  });
  return { format: { ...format, schema: { id, source: schema.source } }, columns, schema };
}

export const latestSchema = (
  topic: string,
  part: Part,
  { registry }: Pick<Planning, "registry">,
): Promise<FetchedSchema | undefined> =>
  fetchSchema(registry, `${subjectPath(subjectOf(topic, part))}/versions/latest`);

/** One that writes by a registered schema, and has got columns since, goes on by its subject's latest. */
export async function withGrownSchema(source: Stored, context: Planning): Promise<Stored> {
  if (columnWithoutField(source) === undefined) return source;
  const { name, valueFormat: format } = source.topic;
  const latest = await latestSchema(name, "VALUE", context);
  if (latest === undefined || latest.source.type !== format.schema?.source.type) return source;
  // Throws for one that gives no columns: once stored, it would fail every INSERT and ALTER.
  inferColumns(latest.source, { ...format, isKey: false, keepsCase: true });
  const valueFormat = { ...format, schema: { id: latest.id!, source: latest.source } };
  return { ...source, topic: { ...source.topic, valueFormat } };
}

/** Throws SqlError while the latest lacks a column: the topic's other readers would not know a schema of SQL's making. */
export async function withSchemaToWrite(source: Stored, context: Planning): Promise<Stored> {
  await checkOwnSchemas(source, context);
  const grown = await withGrownSchema(source, context);
  const column = columnWithoutField(grown);
  if (column === undefined) return grown;
  return fail(
    "invalid_format",
    `Cannot write to ${printName(source.name)}: its schema has no field for ${printName(column.name)}. Register a version of ${subjectOf(source.topic.name, "VALUE")} with all its columns, or list them in CREATE OR REPLACE to have one made`,
  );
}

function columnWithoutField(source: Stored): Column | undefined {
  const spec = specOf(source, "VALUE");
  if (spec.schema === undefined || isBare(spec)) return undefined;
  const fields = inferColumns(spec.schema.source, { ...spec, keepsCase: true });
  const [placeOf, free] = [placesAmong(fields), new Set(fields.keys())];
  return source.values.find(({ name }) => !free.delete(placeOf(name) ?? -1));
}

/** What a source's part is to have in the registry, if anything. */
export function schemasOf(source: Stored, part: Part, byId: SchemaUse | undefined): NewSchema[] {
  const subject = subjectOf(source.topic.name, part);
  if (byId !== undefined) return [{ subject, body: byId.schema.body }];
  const made = schemaToRegister(specOf(source, part));
  return made === undefined ? [] : [newSchema(subject, made)];
}

/** The same, for a statement that makes the source: none that would hide the ids of its topic's records. */
export async function schemasFor(
  source: Stored,
  { part, byId }: { part: Part; byId: SchemaUse | undefined },
  context: Planning,
): Promise<NewSchema[]> {
  const schemas = schemasOf(source, part, byId);
  const hides = schemas.length > 0 && (await hiddenSubject(source, part, context)) !== undefined;
  return hides ? [] : schemas;
}

/** Throws SqlError where writing would register such a schema. */
export async function checkOwnSchemas(source: Stored, context: Planning): Promise<void> {
  for (const part of parts) {
    const spec = specOf(source, part);
    if (spec.schema !== undefined || schemaToRegister(spec) === undefined) continue;
    const hidden = await hiddenSubject(source, part, context);
    if (hidden === undefined) continue;
    const { name } = source.topic;
    fail(
      "invalid_format",
      `Cannot write to ${printName(source.name)}: the topic ${name} goes by the subject ${hidden}, whose ids count in another context. Make ${subjectOf(name, part)} an alias of it and take the columns from there, or give ${part}_SCHEMA_ID`,
    );
  }
}

/** The subject of another context that the topic's config names, while there is no TOPIC-value: that would win for each id that both have. */
async function hiddenSubject(
  { topic: { name } }: Stored,
  part: Part,
  context: Planning,
): Promise<string | undefined> {
  const named = (await context.describeTopic(name))?.subjects?.[part] ?? "";
  if (contextOf(qualify(named)) === defaultContext) return undefined;
  return (await latestSchema(name, part, context)) === undefined ? named : undefined;
}

/** Throws SqlError where the columns cannot lie in the topic as it says. */
export function checkStorage(source: Stored): void {
  if (source.window !== undefined && source.keys.length === 0)
    fail("invalid_statement", "A windowed source needs a key column");
  for (const part of parts) checkFormat(specOf(source, part));
  const { timestamp } = source.topic;
  if (timestamp === undefined) return;
  const { column, pattern } = timestamp;
  const { type } =
    columnsOf(source).find(({ name }) => name === column) ??
    fail(
      "invalid_property",
      `TIMESTAMP names ${printName(column)}, which is not among the columns${caseHint(column, columnsOf(source))}`,
    );
  if (!["BIGINT", "TIMESTAMP", "STRING"].includes(type.kind))
    fail(
      "invalid_property",
      `The TIMESTAMP column must be a BIGINT, a TIMESTAMP or a STRING, found ${typeText(type)}`,
    );
  if ((type.kind === "STRING") !== (pattern !== undefined))
    fail(
      "invalid_property",
      "TIMESTAMP_FORMAT must be given if the TIMESTAMP column is a STRING, and only then",
    );
}

export function timestampOf({
  TIMESTAMP: written,
  TIMESTAMP_FORMAT: pattern,
}: With): Pick<SourceTopic, "timestamp"> {
  if (pattern !== undefined) timestampParser(pattern);
  if (written === undefined) return {};
  return {
    timestamp: { column: columnNamedBy(written), ...(pattern !== undefined && { pattern }) },
  };
}

function columnNamedBy(written: string): string {
  try {
    const found = parseExpression(written);
    if (found.kind === "column") return found.name;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
  }
  return invalid("TIMESTAMP", "name a column", written);
}

/** The topic to make for a source; none if it is there, and agrees with WITH. `like`: what WITH leaves open. */
export async function topicsFor(
  source: Stored,
  { given, like }: { given: With; like?: TopicFacts | undefined },
  context: Planning,
): Promise<NewTopic[]> {
  const { name } = source.topic;
  if (topicNameFault(name) !== null)
    invalid("KAFKA_TOPIC", "be up to 249 letters, digits, '.', '_' and '-'", name);
  const policy = source.kind === "stream" ? "delete" : source.window ? "compact,delete" : "compact";
  if (policy === "compact" && given.RETENTION_MS !== undefined)
    fail(
      "invalid_property",
      "RETENTION_MS is not for a table without windows: its rows stay until they are deleted",
    );
  const replicas = given.REPLICAS === -1 ? undefined : given.REPLICAS;
  const existing = await context.describeTopic(name);
  if (existing !== undefined) {
    if ((given.PARTITIONS ?? existing.partitions) !== existing.partitions)
      fail(
        "invalid_property",
        `The topic ${name} exists with ${plural(existing.partitions, "partition")}, not ${given.PARTITIONS}`,
      );
    if (replicas !== undefined && replicas > (existing.replicas ?? replicas))
      fail(
        "invalid_property",
        `The topic ${name} exists with ${plural(existing.replicas!, "replica")}, not ${replicas}`,
      );
    return [];
  }
  const partitions =
    given.PARTITIONS ??
    like?.partitions ??
    fail(
      "invalid_property",
      `The topic ${name} does not exist: to have it made, add PARTITIONS=1 to WITH`,
    );
  const retentionMs = policy === "compact" ? undefined : (given.RETENTION_MS ?? like?.retentionMs);
  const configs = {
    ...(source.kind !== "stream" && tableTopicConfigs),
    "cleanup.policy": policy,
    ...(retentionMs !== undefined && { "retention.ms": String(retentionMs) }),
  };
  return [{ name, partitions, ...(replicas !== undefined && { replicas }), configs }];
}
