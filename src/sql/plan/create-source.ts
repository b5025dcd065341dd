// CREATE STREAM and CREATE TABLE over a topic, and ALTER: columns as they are written, or as the registry has them.

import {
  columnsOf,
  isSystemColumn,
  sourceNamed,
  sourceTextOf,
  type HeaderColumn,
  type KeyWindow,
  type PersistentQuery,
  type RecordFormat,
  type Source,
} from "../catalogue.ts";
import { resolveColumn } from "../resolve-type.ts";
import { fail } from "../errors.ts";
import { formatTraits, inferColumns } from "../formats/format.ts";
import type { ChangePlan, Planning } from "../plan.ts";
import { printName } from "../printer.ts";
import { unitMs } from "../query-grammar.ts";
import type { AlterSource, ColumnSyntax, CreateSource, TimeUnit } from "../syntax.ts";
import { arrayOf, BYTES, sameType, STRING, structOf, typeText, type Column } from "../types.ts";
import { change, putQuery, putSource, titleOf } from "./change.ts";
import { invalid, readProperties, setting, type With } from "./properties.ts";
import { checkName, checkUpgrade } from "./replace.ts";
import { persistentResult } from "./result.ts";
import { columnsMax } from "./select.ts";
import { subjectOf } from "./schemas.ts";
import {
  checkStorage,
  formatOf,
  latestSchema,
  schemaById,
  schemasFor,
  timestampOf,
  topicsFor,
  withDefaultWrapping,
  withGrownSchema,
  type Part,
  type SchemaUse,
  type Stored,
} from "./storage.ts";

export async function createSource(
  statement: CreateSource,
  context: Planning,
): Promise<ChangePlan> {
  const { name, source: kind, readOnly, columns } = statement;
  const given = readProperties(statement.properties, "source");
  if (columns.length > columnsMax)
    fail("limit_exceeded", `A source may have ${columnsMax} columns`);
  const taken = checkName(statement, context.catalogue);
  if (taken !== undefined) return taken;
  const topic =
    given.KAFKA_TOPIC ??
    fail("invalid_property", "Say which topic holds the records: WITH (KAFKA_TOPIC='name')");
  const key = await partOf("KEY", { statement, given, topic }, context);
  const value = await partOf("VALUE", { statement, given, topic }, context);
  const window = windowOf(given);
  const source: Stored = {
    name,
    kind,
    text: sourceTextOf(context),
    keys: key.columns,
    values: value.columns,
    headers: headersOf(columns),
    ...(window && { window }),
    topic: {
      name: topic,
      keyFormat: key.format,
      valueFormat: withDefaultWrapping(value.format, value.columns, context),
      ...timestampOf(given),
    },
    ...(readOnly && kind === "table" && { view: { indexes: [] } }),
    readOnly,
  };
  checkColumns(source);
  checkStorage(source);
  checkUpgrade(source, context.catalogue);
  if (writerOf(name, context) !== undefined)
    fail(
      "invalid_statement",
      `${printName(name)} is made by a query: replace it with CREATE OR REPLACE .. AS SELECT`,
    );
  return change(`${titleOf(kind)} created`, {
    changes: [putSource(source), ...(source.view ? [putQuery(keeperOf(source, context))] : [])],
    createTopics: await topicsFor(source, { given }, context),
    registerSchemas: [
      ...(key.isKnown ? [] : await schemasFor(source, { part: "KEY", byId: key.byId }, context)),
      ...(value.isKnown
        ? []
        : await schemasFor(source, { part: "VALUE", byId: value.byId }, context)),
    ],
  });
}

interface DescribedPart {
  readonly format: RecordFormat;
  readonly columns: readonly Column[];
  readonly byId?: SchemaUse;
  /** Its subject has a schema, which stays the latest. */
  readonly isKnown: boolean;
}

async function partOf(
  part: Part,
  about: { statement: CreateSource; given: With; topic: string },
  context: Planning,
): Promise<DescribedPart> {
  const { statement, given, topic } = about;
  const isKey = part === "KEY";
  const name = isKey
    ? (setting(context.settings, "ksql.persistence.default.format.key") ?? "KAFKA")
    : setting(context.settings, "ksql.persistence.default.format.value");
  const format = formatOf(part, given, { source: statement.name, fallback: name && { name } });
  const columns = (
    isKey ? keysOf(statement) : statement.columns.filter(({ role }) => role === "value")
  ).map(resolveColumn);
  const id = given[`${part}_SCHEMA_ID`];
  if (id !== undefined) {
    if (columns.length > 0)
      fail("invalid_property", `Give ${part.toLowerCase()} columns or ${part}_SCHEMA_ID, not both`);
    const byId = await schemaById(part, { format, id, topic }, context);
    return { ...byId, byId, isKnown: false };
  }
  if (!formatTraits[format.name].infers) return { format, columns, isKnown: true };
  const latest = await latestSchema(topic, part, context);
  if (columns.length > 0) return { format, columns, isKnown: latest !== undefined };
  if (latest === undefined)
    fail(
      "invalid_format",
      `The registry has no subject ${subjectOf(topic, part)} to take columns from: list the ${part.toLowerCase()} columns`,
    );
  // What is inserted is written by that same schema, so that the topic's other readers can read it.
  const schema = { id: latest.id!, source: latest.source };
  return {
    format: { ...format, schema },
    columns: inferColumns(latest.source, { ...format, isKey }),
    isKnown: true,
  };
}

function keysOf({ source, columns }: CreateSource): ColumnSyntax[] {
  const [right, wrong] = source === "table" ? ["primary key", "key"] : ["key", "primary key"];
  const misnamed = columns.find(({ role }) => role === wrong);
  if (misnamed !== undefined)
    fail(
      "invalid_statement",
      `A ${source} has a ${right.toUpperCase()}, but ${printName(misnamed.name)} is marked ${wrong.toUpperCase()}`,
    );
  return columns.filter(({ role }) => role === right);
}

const allHeaders = arrayOf(
  structOf([
    { name: "KEY", type: STRING },
    { name: "VALUE", type: BYTES },
  ]),
);

function headersOf(columns: readonly ColumnSyntax[]): HeaderColumn[] {
  const headers = columns
    .filter(({ role }) => role === "headers" || role === "header")
    .map((each): HeaderColumn => ({
      ...resolveColumn(each),
      ...(each.header && { header: each.header }),
    }));
  for (const [at, { name, type, header }] of headers.entries()) {
    const wanted = header === undefined ? allHeaders : BYTES;
    if (!sameType(type, wanted))
      fail(
        "invalid_type",
        `The header column ${printName(name)} must be ${typeText(wanted)}, found ${typeText(type)}`,
      );
    if (
      headers
        .slice(0, at)
        .some(
          (other) => header === undefined || other.header === undefined || other.header === header,
        )
    )
      fail("invalid_statement", `${printName(name)} holds a header that another column holds`);
  }
  return headers;
}

function windowOf({ WINDOW_TYPE: type, WINDOW_SIZE: size }: With): KeyWindow | undefined {
  const isSized = type === "TUMBLING" || type === "HOPPING";
  if (isSized !== (size !== undefined))
    fail(
      "invalid_property",
      "WINDOW_SIZE must be given if WINDOW_TYPE is TUMBLING or HOPPING, and only then",
    );
  if (size === undefined) return type && { kind: "session" };
  const [, count, unit] = /^(\d{1,12})\s+([A-Z]+?)S?$/.exec(size.toUpperCase()) ?? [];
  const sizeMs = Number(count) * unitMs[`${unit}S` as TimeUnit];
  if (!(sizeMs > 0)) invalid("WINDOW_SIZE", "be a duration such as '10 SECONDS'", size);
  return { kind: type === "HOPPING" ? "hopping" : "tumbling", sizeMs };
}

function checkColumns(source: Source): void {
  const names = columnsOf(source).map(({ name }) => name);
  if (names.length === 0)
    fail("invalid_statement", "List the columns: this format has no schema to take them from");
  if (names.length > columnsMax) fail("limit_exceeded", `A source may have ${columnsMax} columns`);
  for (const [at, name] of names.entries()) {
    if (isSystemColumn(name)) fail("invalid_statement", `${name} is a reserved column name`);
    const first = names.indexOf(name);
    if (first === at) continue;
    const isInBoth = first < source.keys.length && at >= source.keys.length;
    const advice = isInBoth ? ", one of them in the key. List the columns, and that one once" : "";
    fail("invalid_statement", `Two columns are called ${printName(name)}${advice}`);
  }
  if (source.kind === "table" && source.keys.length === 0)
    fail(
      "invalid_statement",
      "A table needs a PRIMARY KEY column. It may be the only one listed, where the registry has the others. If it has the key too, list none and name its format, as by FORMAT='AVRO'",
    );
}

/** The query that keeps a SOURCE TABLE's rows for pull queries. */
function keeperOf(
  source: Source,
  { sequence, text, settings, environment }: Planning,
): PersistentQuery {
  const select = `SELECT * FROM ${printName(source.name)}`;
  const id = `CST_${source.name.toUpperCase()}_${sequence}`;
  const query: PersistentQuery = {
    id,
    text,
    select,
    reads: [source],
    sink: source,
    role: "keep",
    from: "earliest",
    settings,
  };
  // What its task could never plan is refused now.
  persistentResult(query, environment);
  return query;
}

const writerOf = (name: string, { catalogue }: Planning): PersistentQuery | undefined =>
  catalogue.queries.values().find(({ sink, role }) => sink.name === name && role === "create");

/** Queries that run already go on with the columns that they were planned with. */
export async function alterSource(
  { name, source: kind, add }: AlterSource,
  context: Planning,
): Promise<ChangePlan> {
  const old = sourceNamed(context.catalogue.sources, name);
  if (old.kind !== kind || old.topic === undefined)
    fail("invalid_statement", `${printName(name)} is a ${old.kind}, not a ${kind}`);
  if (old.readOnly)
    fail(
      "invalid_statement",
      `${printName(name)} is a SOURCE ${kind.toUpperCase()}, which cannot be altered`,
    );
  if (old.view !== undefined || writerOf(name, context) !== undefined)
    fail(
      "invalid_statement",
      `${printName(name)} is made by a query: add columns with CREATE OR REPLACE .. AS SELECT`,
    );
  const text = `${old.text.replace(/;?$/, ";")}\n${context.text}`;
  const values = [...old.values, ...add.map(resolveColumn)];
  const source = await withGrownSchema({ ...old, topic: old.topic, text, values }, context);
  checkColumns(source);
  checkStorage(source);
  return change(`${titleOf(kind)} ${printName(name)} altered`, { changes: [putSource(source)] });
}
