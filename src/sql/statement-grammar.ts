// The grammar of statements: their first word chooses the rule. SELECT and expressions are query-grammar.ts's.

import { objectFrom } from "../bytes/numeric-names.ts";
import type { Cursor } from "./cursor.ts";
import {
  duration,
  expression,
  field,
  literal,
  optional,
  query,
  seesQuery,
  type,
} from "./query-grammar.ts";
import {
  listings,
  type ColumnSyntax,
  type Expression,
  type Properties,
  type SourceKind,
  type Statement,
} from "./syntax.ts";

const rules: Readonly<Record<string, (c: Cursor) => Statement>> = {
  CREATE: create,
  INSERT: insert,
  DROP: drop,
  ALTER: alter,
  SHOW: show,
  LIST: show,
  DESCRIBE: describe,
  EXPLAIN: explain,
  PRINT: print,
  TERMINATE: (c) => ({ kind: "terminate", ...queryId(c) }),
  PAUSE: (c) => ({ kind: "pause", ...queryId(c) }),
  RESUME: (c) => ({ kind: "resume", ...queryId(c) }),
  SET: (c) => ({ kind: "set", name: c.string(), value: assignedString(c) }),
  UNSET: (c) => ({ kind: "unset", name: c.string() }),
  DEFINE: (c) => ({ kind: "define", name: nameAsWritten(c), value: assignedString(c) }),
  UNDEFINE: (c) => ({ kind: "undefine", name: nameAsWritten(c) }),
  ASSERT: assertion,
  "RUN SCRIPT": (c) => ({ kind: "runScript", path: c.string() }),
};

export function statement(c: Cursor): Statement {
  if (seesQuery(c)) return { kind: "select", query: query(c) };
  const first = c.takeOneOf(Object.keys(rules));
  return first ? rules[first](c) : c.wanted("a statement such as SELECT, CREATE, INSERT or SHOW");
}

function create(c: Cursor): Statement {
  if (c.take("TYPE")) {
    const head = { ifNotExists: c.take("IF NOT EXISTS"), name: c.name() };
    c.expect("AS");
    return { kind: "createType", ...head, type: type(c) };
  }
  const connector = c.takeOneOf(["SOURCE CONNECTOR", "SINK CONNECTOR"]);
  if (connector !== undefined) {
    const head = { ifNotExists: c.take("IF NOT EXISTS"), name: c.name() };
    c.expect("WITH");
    const direction = connector === "SINK CONNECTOR" ? "sink" : "source";
    return { kind: "createConnector", direction, ...head, properties: pairs(c, nameAsWritten) };
  }
  const orReplace = c.take("OR REPLACE");
  const readOnly = c.take("SOURCE");
  const source = readOnly ? sourceKind(c) : kindOrView(c);
  const head = { orReplace, ifNotExists: c.take("IF NOT EXISTS"), name: sourceName(c) };
  const columns = source === "view" ? [] : columnList(c);
  const given = properties(c);
  if (source !== "view" && (readOnly || columns.length > 0 || !(c.sees("AS") || c.sees("INDEX"))))
    return { kind: "createSource", source, readOnly, ...head, columns, properties: given };
  const indexes: string[][] = [];
  while (c.take("INDEX")) indexes.push(c.bracketed(() => c.name()));
  c.expect("AS");
  return { kind: "createAs", source, ...head, properties: given, indexes, query: query(c) };
}

const sourceKind = (c: Cursor): SourceKind => c.expectOneOf(["stream", "table"]);

function kindOrView(c: Cursor): SourceKind | "view" {
  return c.take("MATERIALIZED VIEW") ? "view" : c.expectOneOf(["stream", "table", "view"]);
}

/** It becomes the name of a topic and of a view. */
function sourceName(c: Cursor): string {
  if (c.seesName() && !/^[\w-]{1,200}$/.test(c.peek().text))
    c.wanted("a name of at most 200 letters, digits, _ and -");
  return c.name();
}

function columnList(c: Cursor): ColumnSyntax[] {
  return c.sees("(") ? c.bracketed(() => column(c)) : [];
}

function column(c: Cursor): ColumnSyntax {
  const named = field(c);
  const role = c.takeOneOf(["key", "primary key", "headers", "header"]) ?? "value";
  if (role !== "header") return { ...named, role };
  c.expect("(");
  const header = c.string().trim();
  c.expect(")");
  return { ...named, role, header };
}

function properties(c: Cursor): Properties {
  const given = c.sees("WITH (") && c.take("WITH");
  return given ? pairs(c, () => nameAsWritten(c).toUpperCase()) : {};
}

function pairs(c: Cursor, key: (c: Cursor) => string): Properties {
  const found = new Map<string, Properties[string]>();
  c.bracketed(() => {
    const name = key(c);
    if (found.has(name)) c.refuse(`the property ${name} is given twice`);
    c.expect("=");
    found.set(name, propertyValue(c));
  });
  return objectFrom(found);
}

function propertyValue(c: Cursor): Properties[string] {
  const value = literal(c) ?? c.wanted("a 'string', a number, TRUE or FALSE");
  if (value.kind === "null") return null;
  if (value.kind === "string" || value.kind === "boolean") return value.value;
  return value.kind === "integer" && Number.isSafeInteger(Number(value.text))
    ? Number(value.text)
    : value.text;
}

/** A word in its own case, a quoted name or a string. */
function nameAsWritten(c: Cursor): string {
  const { kind } = c.peek();
  if (kind === "word") return c.next().raw;
  return kind === "string" ? c.string() : c.name();
}

function assignedString(c: Cursor): string {
  c.expect("=");
  return c.string();
}

function insert(c: Cursor): Statement {
  c.expect("INTO");
  const target = c.name("a stream or table");
  if (seesQuery(c))
    return { kind: "insertSelect", target, properties: properties(c), query: query(c) };
  const columns = columnNames(c);
  if (!c.take("VALUES")) c.wanted(columns.length > 0 ? "VALUES" : "VALUES or SELECT");
  return { kind: "insertValues", target, columns, rows: c.list(() => values(c)) };
}

const columnNames = (c: Cursor): string[] => (c.sees("(") ? c.bracketed(() => c.name()) : []);

function values(c: Cursor): Expression[] {
  c.expect("(");
  return c.listUntil(")", () => expression(c));
}

function drop(c: Cursor): Statement {
  if (c.take("TYPE")) return { kind: "dropType", ifExists: c.take("IF EXISTS"), name: c.name() };
  if (c.take("CONNECTOR"))
    return { kind: "dropConnector", ifExists: c.take("IF EXISTS"), name: c.name() };
  return {
    kind: "dropSource",
    source: kindOrView(c),
    ifExists: c.take("IF EXISTS"),
    name: c.name(),
    deleteTopic: c.take("DELETE TOPIC"),
    cascade: c.take("CASCADE"),
  };
}

function alter(c: Cursor): Statement {
  if (c.take("SYSTEM")) return { kind: "alterSystem", name: c.string(), value: assignedString(c) };
  const head = { source: sourceKind(c), name: c.name() };
  const add = c.list(() => {
    if (!c.take("ADD COLUMN")) c.expect("ADD");
    return field(c);
  });
  return { kind: "alterSource", ...head, add };
}

function show(c: Cursor): Statement {
  return { kind: "show", what: c.expectOneOf(listings), extended: c.take("EXTENDED") };
}

function describe(c: Cursor): Statement {
  const all = c.takeOneOf(["streams", "tables"]);
  if (all !== undefined) {
    c.take("EXTENDED");
    return { kind: "show", what: all, extended: true };
  }
  const named = c.seesName(1) && !c.sees("EXTENDED", 1);
  const what = (named ? c.takeOneOf(["function", "connector"]) : undefined) ?? "source";
  const extendedFirst = c.seesName(1) && c.take("EXTENDED");
  return { kind: "describe", what, name: c.name(), extended: extendedFirst || c.take("EXTENDED") };
}

function explain(c: Cursor): Statement {
  if (c.seesName() && c.peek(1) === c.peek(2)) return { kind: "explainQuery", id: c.name() };
  return { kind: "explain", statement: c.nested(() => statement(c)) };
}

function print(c: Cursor): Statement {
  return {
    kind: "print",
    topic: nameAsWritten(c),
    fromBeginning: c.take("FROM BEGINNING"),
    ...(c.takeOneOf(["INTERVAL", "SAMPLE"]) && { interval: c.count() }),
    ...(c.take("LIMIT") && { limit: c.count() }),
  };
}

const queryId = (c: Cursor): { id?: string } =>
  c.take("ALL") ? {} : { id: c.name("a query's id or ALL") };

function assertion(c: Cursor): Statement {
  const row = c.takeOneOf(["VALUES", "NULL VALUES"]);
  if (row !== undefined) {
    const tombstone = row === "NULL VALUES";
    const head = { target: c.name(), columns: columnNames(c) };
    c.expect(tombstone ? "KEY" : "VALUES");
    return { kind: "assertValues", tombstone, ...head, values: values(c) };
  }
  if (c.sees("STREAM") || c.sees("TABLE"))
    return {
      kind: "assertSource",
      source: sourceKind(c),
      name: c.name(),
      columns: columnList(c),
      properties: properties(c),
    };
  const exists = !c.take("NOT EXISTS");
  const timeout = (): { timeoutMs?: number } =>
    optional("timeoutMs", c.take("TIMEOUT") ? duration(c) : undefined);
  if (c.expectOneOf(["TOPIC", "SCHEMA"]) === "TOPIC")
    return {
      kind: "assertTopic",
      exists,
      topic: nameAsWritten(c),
      properties: properties(c),
      ...timeout(),
    };
  if (!c.sees("SUBJECT") && !c.sees("ID")) c.wanted("SUBJECT or ID");
  return {
    kind: "assertSchema",
    exists,
    ...(c.take("SUBJECT") && { subject: nameAsWritten(c) }),
    ...(c.take("ID") && { id: c.count() }),
    ...timeout(),
  };
}
