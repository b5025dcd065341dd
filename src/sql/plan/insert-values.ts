// INSERT INTO .. VALUES: constants as the records of a source's topic. All rows are checked before any is written.

import { caseHint, sourceNamed, type Source } from "../catalogue.ts";
import { constantOf } from "../compile.ts";
import { fail } from "../errors.ts";
import type { InsertPlan, Planning } from "../plan.ts";
import { printName } from "../printer.ts";
import type { Expression, InsertValues } from "../syntax.ts";
import { BIGINT, type Column, type Row, type Value } from "../types.ts";
import { RecordCodec } from "./records.ts";
import type { Environment } from "./steps.ts";
import { withSchemaToWrite, type Stored } from "./storage.ts";

export interface GivenRow {
  readonly key: Row;
  readonly value: Row;
  /** What ROWTIME was given, ms. */
  readonly time: number | undefined;
}

export const rowsMax = 1_000;

export function insertValues(
  { target, columns, rows }: InsertValues,
  context: Planning,
): InsertPlan {
  const source = writableSource(sourceNamed(context.catalogue.sources, target));
  if (rows.length > rowsMax)
    fail("limit_exceeded", `One INSERT may have ${rowsMax} rows, found ${rows.length}`);
  const given = rows.map((values) => givenRow(source, { columns, values }, context.environment));
  const topic = source.topic.name;
  const records: InsertPlan["records"] = async (now) => {
    const codec = new RecordCodec(await withSchemaToWrite(source, context));
    await codec.prepareToWrite(context.registry);
    return given.map(({ key, value, time }) => ({
      topic,
      timestamp: time ?? now,
      ...codec.encode({ key, value, window: undefined }),
    }));
  };
  return { kind: "insert", topic, records };
}

/** Throws SqlError unless rows may be put into it. */
function writableSource(source: Source): Stored {
  const name = printName(source.name);
  if (source.topic === undefined)
    fail("invalid_statement", `${name} is a view: only its query writes to it`);
  if (source.readOnly) fail("invalid_statement", `${name} is read-only`);
  if (source.view !== undefined)
    fail(
      "invalid_statement",
      `A query keeps the rows of ${name}, and would know nothing of this one: only its query writes to it`,
    );
  if (source.window !== undefined)
    fail("invalid_statement", `${name} is windowed, and VALUES cannot name a window`);
  return { ...source, topic: source.topic };
}

/** Without `columns`: all keys, then all values. Those left out are NULL. Throws SqlError. */
function givenRow(
  source: Source,
  { columns: named, values }: { columns: readonly string[]; values: readonly Expression[] },
  environment: Environment,
): GivenRow {
  const own = [...source.keys, ...source.values];
  const names = named.length > 0 ? named : own.map(({ name }) => name);
  if (names.length !== values.length)
    fail(
      "invalid_statement",
      `Wanted a value for each of ${names.map(printName).join(", ")}, found ${values.length}`,
    );
  const found = new Map<string, Value>();
  for (const [at, name] of names.entries()) {
    if (found.has(name)) fail("invalid_statement", `The column ${printName(name)} is named twice`);
    if (source.headers.some((header) => header.name === name))
      fail("invalid_statement", `${printName(name)} is a header column, which cannot be written`);
    const type = name === "ROWTIME" ? BIGINT : own.find((column) => column.name === name)?.type;
    if (type === undefined)
      fail(
        "unknown_column",
        `${printName(source.name)} has no column ${printName(name)} that can be written${caseHint(name, own)}`,
      );
    found.set(name, constantOf(values[at], type, environment));
  }
  const missing = source.keys.find(({ name }) => !found.has(name));
  if (source.kind === "table" && missing !== undefined)
    fail(
      "invalid_statement",
      `A table's row needs a value for its primary key, ${printName(missing.name)}`,
    );
  const time = found.get("ROWTIME") ?? undefined;
  if (time !== undefined && (typeof time !== "number" || time < 0))
    fail("invalid_value", "ROWTIME must be a time from 1970 on, in milliseconds");
  const rowOf = (columns: readonly Column[]): Row =>
    columns.map(({ name }) => found.get(name) ?? null);
  return { key: rowOf(source.keys), value: rowOf(source.values), time };
}
