// Statements that start a persistent query: CREATE STREAM, TABLE or VIEW .. AS SELECT, and INSERT INTO .. SELECT.

import {
  caseHint,
  columnsOf,
  sourceNamed,
  sourceTextOf,
  windowBounds,
  type PersistentQuery,
  type RecordFormat,
  type Source,
  type SourceView,
} from "../catalogue.ts";
import { typeOfNumeral } from "../decimal.ts";
import { fail } from "../errors.ts";
import type { ChangePlan, Planning } from "../plan.ts";
import { printName } from "../printer.ts";
import type { CreateAs, InsertSelect, Query } from "../syntax.ts";
import { dayMs } from "../time-text.ts";
import { sameType, type Column } from "../types.ts";
import { change, putQuery, putSource } from "./change.ts";
import { columnsText } from "./describe-steps.ts";
import { spanOf } from "./grouping.ts";
import { invalid, readProperties, setting, startOf, type With } from "./properties.ts";
import {
  checkName,
  checkUpgrade,
  inheritance,
  outdatedReadersNote,
  replacedQuery,
} from "./replace.ts";
import { topicResult, viewResult, type Result } from "./result.ts";
import { analyse, storedText, type Dialect, type Output } from "./select.ts";
import { inputsOf, readsOf, sourcesOf, type Step } from "./steps.ts";
import {
  checkOwnSchemas,
  checkStorage,
  formatOf,
  parts,
  schemaById,
  schemasFor,
  timestampOf,
  topicsFor,
  withDefaultWrapping,
  withSchemaToWrite,
  type Part,
  type SchemaUse,
  type Stored,
} from "./storage.ts";

export async function createAs(statement: CreateAs, context: Planning): Promise<ChangePlan> {
  const { name, source: kind } = statement;
  const given = readProperties(statement.properties, kind === "view" ? "view" : "query");
  const taken = checkName(statement, context.catalogue);
  if (taken !== undefined) return taken;
  const dialect = kind === "view" ? "standard" : "ksql";
  const result = resultOf(statement.query, dialect, context);
  const { step } = result;
  if ((kind === "stream") !== (step.yields === "stream"))
    fail(
      "invalid_statement",
      `This SELECT gives a ${step.yields}: use CREATE ${step.yields.toUpperCase()} .. AS SELECT`,
    );
  const twice = result.keys.find((key, at) => result.keys.indexOf(key) < at);
  if (twice !== undefined)
    fail(
      "invalid_statement",
      `${printName(twice.name)} stands for two parts of the key: select the columns that ON compares it with instead, or add PARTITION BY`,
    );
  const planned = queryOf(statement.query, step, context);
  if (planned.reads.some((source) => source.name === name))
    fail("invalid_statement", `${printName(name)} cannot be made from itself`);
  const bare: Source = {
    name,
    kind,
    text: sourceTextOf(context),
    keys: result.keys.map(columnOf),
    values: result.values.map(columnOf),
    headers: [],
    ...(step.window && { window: step.window }),
    readOnly: false,
  };
  const view = viewOf(bare, statement, step);
  const made = { ...bare, ...(view && { view }) };
  const { sink, ...needs }: { sink: Source } & Partial<Needs> =
    kind === "view"
      ? { sink: { ...made, definition: { select: planned.select, reads: planned.reads } } }
      : await stored(made, { statement, given, step }, context);
  checkUpgrade(sink, context.catalogue);
  const replaced = replacedQuery(name, context);
  const inherited = replaced && inheritance(replaced, { step, dialect }, context);
  const prefix = { stream: "CSAS", table: "CTAS", view: "CVAS" }[kind];
  const id = `${prefix}_${name.toUpperCase()}_${context.sequence}`;
  const query: PersistentQuery = { id, role: "create", sink, ...planned, ...inherited };
  const note =
    replaced === undefined && needs.createTopics?.length === 0
      ? `. The topic ${sink.topic?.name} existed: who reads ${printName(name)} from its start gets what that held, too`
      : outdatedReadersNote(sink, context.catalogue);
  return change(`Created query with ID ${query.id}${note}`, {
    changes: [putSource(sink), putQuery(query)],
    ...needs,
  });
}

function resultOf(query: Query, dialect: Dialect, { catalogue, environment }: Planning): Result {
  if (query.limit !== undefined)
    fail("invalid_statement", "A persistent query does not end, so it takes no LIMIT");
  const selection = analyse(query, { sources: catalogue.sources, environment, dialect });
  if (dialect === "standard") return viewResult(selection);
  const windowed = sourcesOf(selection.step).find(
    ({ kind, window }) => kind === "table" && window !== undefined,
  );
  if (windowed !== undefined)
    fail(
      "unsupported",
      `${printName(windowed.name)} is a windowed table, which only a view, a push or a pull query can read`,
    );
  return topicResult(selection);
}

const columnOf = ({ name, type }: Column): Column => ({ name, type });

function queryOf(
  query: Query,
  step: Step,
  { text, settings, catalogue }: Planning,
): Omit<PersistentQuery, "id" | "role" | "sink"> {
  return {
    text,
    select: storedText(query),
    reads: readsOf(step, catalogue.sources),
    from: startOf(settings) ?? "earliest",
    settings,
  };
}

const indexesMax = 16;

function viewOf(source: Source, { indexes }: CreateAs, step: Step): SourceView | undefined {
  if (source.kind === "stream")
    return indexes.length === 0
      ? undefined
      : fail("invalid_statement", "A stream has no INDEX: only tables and views keep rows");
  const names = [
    ...columnsOf(source).map(({ name }) => name),
    ...(source.window ? windowBounds : []),
    "ROWTIME",
  ];
  if (indexes.length > indexesMax || indexes.some(({ length }) => length > indexesMax))
    fail("limit_exceeded", `A table may have ${indexesMax} indexes, each on as many columns`);
  const unknown = indexes.flat().find((name) => !names.includes(name));
  if (unknown !== undefined)
    fail(
      "unknown_column",
      `INDEX names ${printName(unknown)}, which is not among the columns${caseHint(unknown, columnsOf(source))}`,
    );
  return source.window ? { indexes, retentionMs: retentionOf(step) } : { indexes };
}

/** How long past its end a window's row is kept: no shorter than by any input whose windows it has. */
function retentionOf(step: Step): number {
  if (step.kind === "read") return Math.max(dayMs, step.source.view?.retentionMs ?? 0);
  if (step.kind !== "aggregate" || step.windows === undefined)
    return Math.max(...inputsOf(step).map(retentionOf));
  const { windows } = step;
  const retentionMs =
    windows.retentionMs === undefined
      ? Math.max(dayMs, windows.graceMs)
      : windows.retentionMs - spanOf(windows);
  // A session takes records until a gap after its end.
  return retentionMs + (windows.kind === "session" ? windows.gapMs + 1 : 0);
}

type Needs = Pick<ChangePlan, "createTopics" | "registerSchemas">;

/** The sink with its topic. What WITH leaves open is as in the first source. */
async function stored(
  source: Source,
  { statement, given, step }: { statement: CreateAs; given: With; step: Step },
  context: Planning,
): Promise<{ sink: Stored } & Needs> {
  const model = sourcesOf(step)[0].topic!;
  const fallbacks = {
    KEY: keyFallback(source, { statement, given, inherited: model.keyFormat }, context),
    VALUE: model.valueFormat,
  };
  const name =
    given.KAFKA_TOPIC ??
    (setting(context.settings, "ksql.output.topic.name.prefix") ?? "") + source.name;
  const formats = {} as Record<Part, RecordFormat>;
  const byId: Partial<Record<Part, SchemaUse>> = {};
  for (const part of parts) {
    const columns = part === "KEY" ? source.keys : source.values;
    const said = formatOf(part, given, { source: source.name, fallback: fallbacks[part] });
    const format = part === "KEY" ? said : withDefaultWrapping(said, columns, context);
    const id = given[`${part}_SCHEMA_ID`];
    if (id !== undefined)
      checkFit(
        columns,
        (byId[part] = await schemaById(part, { format, id, topic: name }, context)),
      );
    formats[part] = byId[part]?.format ?? format;
  }
  const sink: Stored = {
    ...source,
    topic: { name, keyFormat: formats.KEY, valueFormat: formats.VALUE, ...timestampOf(given) },
  };
  refuseLoop(sink, step);
  checkStorage(sink);
  await checkOwnSchemas(sink, context);
  const first =
    (await context.describeTopic(model.name)) ??
    fail("unknown_source", `The topic ${model.name} does not exist any more`);
  const windowMs = statement.query.window?.retentionMs;
  const like = windowMs === undefined ? first : { ...first, retentionMs: windowMs };
  const createTopics = await topicsFor(sink, { given, like }, context);
  const schemas = parts.map((part) => schemasFor(sink, { part, byId: byId[part] }, context));
  return { sink, createTopics, registerSchemas: (await Promise.all(schemas)).flat() };
}

function refuseLoop(sink: Stored, step: Step): void {
  const input = sourcesOf(step).find(({ topic }) => topic?.name === sink.topic.name);
  if (input !== undefined)
    fail(
      "invalid_statement",
      `The query would read its own results without end, for it reads ${printName(input.name)} from the topic ${sink.topic.name}: write to another KAFKA_TOPIC`,
    );
}

function keyFallback(
  source: Source,
  about: { statement: CreateAs; given: With; inherited: RecordFormat },
  { settings }: Planning,
): RecordFormat {
  const { statement, given, inherited } = about;
  if (statement.query.partitionBy[0]?.kind === "null") {
    if ((given.FORMAT ?? given.KEY_FORMAT ?? "NONE") !== "NONE")
      fail(
        "invalid_property",
        "PARTITION BY NULL leaves no key, so the key's format can only be NONE",
      );
    return { name: "NONE" };
  }
  if (inherited.name !== "NONE" || source.keys.length === 0) return inherited;
  return { name: setting(settings, "ksql.persistence.default.format.key") ?? "KAFKA" };
}

/** The columns must be the first of the schema's. */
function checkFit(columns: readonly Column[], { columns: wanted, format }: SchemaUse): void {
  if (
    columns.some(
      ({ name, type }, at) => name !== wanted[at]?.name || !sameType(type, wanted[at].type),
    )
  )
    fail(
      "invalid_format",
      `The schema ${format.schema?.id} begins with other columns: it has ${columnsText(wanted)}, found ${columnsText(columns)}`,
    );
}

export async function insertSelect(
  statement: InsertSelect,
  context: Planning,
): Promise<ChangePlan> {
  const given = readProperties(statement.properties, "insert");
  const sink = sourceNamed(context.catalogue.sources, statement.target);
  const name = printName(sink.name);
  if (sink.kind !== "stream")
    fail(
      "invalid_statement",
      `INSERT INTO .. SELECT needs a stream, but ${name} is a ${sink.kind}`,
    );
  if (sink.readOnly) fail("invalid_statement", `${name} is read-only`);
  if (sink.headers.length > 0)
    fail("invalid_statement", `${name} has header columns, which cannot be written`);
  const { step, keys, values } = resultOf(statement.query, "ksql", context);
  if (step.yields !== "stream")
    fail("invalid_statement", `This SELECT gives a table, but ${name} is a stream`);
  refuseLoop(sink as Stored, step);
  if (step.window?.kind !== sink.window?.kind || step.window?.sizeMs !== sink.window?.sizeMs)
    fail("invalid_statement", `This SELECT and ${name} need one kind and size of window`);
  if (!fits(keys, sink.keys) || !fits(values, sink.values))
    fail(
      "type_mismatch",
      `${name} has the key ${columnsText(sink.keys)} and the value ${columnsText(sink.values)}, but this SELECT gives ${columnsText(keys)} and ${columnsText(values)}`,
    );
  const id = given.QUERY_ID ?? `INSERTQUERY_${context.sequence}`;
  if (given.QUERY_ID !== undefined && !/^(?!INSERTQUERY_|C[STV]AS_|CST_)\w{1,200}$/.test(id))
    invalid(
      "QUERY_ID",
      "be letters, digits and _, and not begin as the ids do that are given by themselves",
      id,
    );
  if (context.catalogue.queries.has(id))
    fail("already_exists", `A query with the id ${id} exists already`);
  const target = await withSchemaToWrite(sink as Stored, context);
  return change(`Created query with ID ${id}`, {
    changes: [
      putQuery({ id, role: "insert", sink: target, ...queryOf(statement.query, step, context) }),
    ],
  });
}

function fits(outputs: readonly Output[], columns: readonly Column[]): boolean {
  return (
    outputs.length === columns.length &&
    outputs.every((output, at) => output.name === columns[at].name && fitsType(output, columns[at]))
  );
}

/** A DECIMAL column also takes a narrower one, and a literal number that it can hold. */
function fitsType({ type, expression }: Output, { type: wanted }: Column): boolean {
  if (wanted.kind !== "DECIMAL") return sameType(type, wanted);
  const found = "text" in expression ? typeOfNumeral(expression.text) : type;
  return (
    found.kind === "DECIMAL" &&
    found.scale <= wanted.scale &&
    found.precision - found.scale <= wanted.precision - wanted.scale
  );
}
