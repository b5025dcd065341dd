// Syntax trees to text that the parser reads as the same tree, with no more brackets and quotes than that needs.

import { reservedWords } from "./cursor.ts";
import { unitMs } from "./query-grammar.ts";
import type {
  Call,
  ColumnReference,
  ColumnSyntax,
  CreateAs,
  CreateSource,
  Expression,
  FieldSyntax,
  Join,
  Literal,
  Ordering,
  Properties,
  Query,
  Relation,
  SelectItem,
  Statement,
  TypeSyntax,
  WindowSyntax,
  Within,
} from "./syntax.ts";

/** One line, with its semicolon. */
export const printStatement = (statement: Statement): string => `${statementText(statement)};`;

/** Those that are there, with spaces between them. */
const words = (...parts: (string | false | undefined)[]): string => parts.filter(Boolean).join(" ");

const list = <T>(items: readonly T[], print: (item: T) => string): string =>
  items.map((item) => print(item)).join(", ");

const bracketed = <T>(items: readonly T[], print: (item: T) => string): string | false =>
  items.length > 0 && `(${list(items, print)})`;

function statementText(s: Statement): string {
  switch (s.kind) {
    case "select":
      return printQuery(s.query);
    case "createSource":
    case "createAs":
      return creationText(s);
    case "insertSelect":
      return words(
        "INSERT INTO",
        printName(s.target),
        properties(s.properties),
        printQuery(s.query),
      );
    case "insertValues":
      return words(
        "INSERT INTO",
        printName(s.target),
        bracketed(s.columns, printName),
        "VALUES",
        list(s.rows, values),
      );
    case "dropSource":
      return words(
        "DROP",
        s.source.toUpperCase(),
        s.ifExists && "IF EXISTS",
        printName(s.name),
        s.deleteTopic && "DELETE TOPIC",
        s.cascade && "CASCADE",
      );
    case "alterSource":
      return words(
        "ALTER",
        s.source.toUpperCase(),
        printName(s.name),
        list(s.add, (added) => `ADD COLUMN ${field(added)}`),
      );
    case "createType":
      return words(
        "CREATE TYPE",
        s.ifNotExists && "IF NOT EXISTS",
        printName(s.name),
        "AS",
        printType(s.type),
      );
    case "createConnector":
      return words(
        "CREATE",
        s.direction.toUpperCase(),
        "CONNECTOR",
        s.ifNotExists && "IF NOT EXISTS",
        printName(s.name),
        properties(s.properties),
      );
    case "dropType":
    case "dropConnector":
      return words(
        "DROP",
        s.kind.slice(4).toUpperCase(),
        s.ifExists && "IF EXISTS",
        printName(s.name),
      );
    default:
      return commandText(s);
  }
}

function creationText(s: CreateSource | CreateAs): string {
  return words(
    "CREATE",
    s.orReplace && "OR REPLACE",
    s.kind === "createSource" && s.readOnly && "SOURCE",
    s.source.toUpperCase(),
    s.ifNotExists && "IF NOT EXISTS",
    printName(s.name),
    s.kind === "createSource" && bracketed(s.columns, column),
    properties(s.properties),
    s.kind === "createAs" &&
      words(
        ...s.indexes.map((index) => `INDEX (${list(index, printName)})`),
        "AS",
        printQuery(s.query),
      ),
  );
}

type Command = Exclude<
  Statement,
  { kind: "select" | `create${string}` | `insert${string}` | `drop${string}` | "alterSource" }
>;

/** Statements that change no source. */
function commandText(s: Command): string {
  switch (s.kind) {
    case "show":
      return words("SHOW", s.what.toUpperCase(), s.extended && "EXTENDED");
    case "describe":
      return words(
        "DESCRIBE",
        s.what !== "source" && s.what.toUpperCase(),
        printName(s.name),
        s.extended && "EXTENDED",
      );
    case "explain":
      return `EXPLAIN ${statementText(s.statement)}`;
    case "explainQuery":
      return `EXPLAIN ${printName(s.id)}`;
    case "print":
      return words(
        "PRINT",
        string(s.topic),
        s.fromBeginning && "FROM BEGINNING",
        s.interval !== undefined && `INTERVAL ${s.interval}`,
        s.limit !== undefined && `LIMIT ${s.limit}`,
      );
    case "terminate":
    case "pause":
    case "resume":
      return words(s.kind.toUpperCase(), s.id === undefined ? "ALL" : printName(s.id));
    case "set":
    case "alterSystem":
      return `${s.kind === "set" ? "SET" : "ALTER SYSTEM"} ${string(s.name)} = ${string(s.value)}`;
    case "unset":
      return `UNSET ${string(s.name)}`;
    case "define":
      return `DEFINE ${s.name} = ${string(s.value)}`;
    case "undefine":
      return `UNDEFINE ${s.name}`;
    case "runScript":
      return `RUN SCRIPT ${string(s.path)}`;
    default:
      return assertionText(s);
  }
}

function assertionText(s: Extract<Statement, { kind: `assert${string}` }>): string {
  const timeout =
    "timeoutMs" in s && s.timeoutMs !== undefined && `TIMEOUT ${printDuration(s.timeoutMs)}`;
  switch (s.kind) {
    case "assertTopic":
      return words(
        "ASSERT",
        !s.exists && "NOT EXISTS",
        "TOPIC",
        string(s.topic),
        properties(s.properties),
        timeout,
      );
    case "assertSchema":
      return words(
        "ASSERT",
        !s.exists && "NOT EXISTS",
        "SCHEMA",
        s.subject !== undefined && `SUBJECT ${string(s.subject)}`,
        s.id !== undefined && `ID ${s.id}`,
        timeout,
      );
    case "assertValues":
      return words(
        "ASSERT",
        s.tombstone && "NULL",
        "VALUES",
        printName(s.target),
        bracketed(s.columns, printName),
        s.tombstone ? "KEY" : "VALUES",
        values(s.values),
      );
    default:
      return words(
        "ASSERT",
        s.source.toUpperCase(),
        printName(s.name),
        bracketed(s.columns, column),
        properties(s.properties),
      );
  }
}

const values = (row: readonly Expression[]): string => `(${list(row, printExpression)})`;

const field = ({ name, type }: FieldSyntax): string => `${printName(name)} ${printType(type)}`;

function column(of: ColumnSyntax): string {
  if (of.header !== undefined) return `${field(of)} HEADER(${string(of.header)})`;
  return words(field(of), of.role !== "value" && of.role.toUpperCase());
}

function properties(given: Properties): string | false {
  const pairs = bracketed(Object.entries(given), ([name, value]) => {
    const text = typeof value === "string" ? string(value) : String(value).toUpperCase();
    return `${printName(name)}=${text}`;
  });
  return pairs && `WITH ${pairs}`;
}

export function printQuery(q: Query): string {
  const clause = (name: string, part: Expression | undefined): string | undefined =>
    part && `${name} ${printExpression(part)}`;
  return words(
    q.with.length > 0 &&
      `WITH ${list(q.with, ({ name, query }) => `${printName(name)} AS (${printQuery(query)})`)}`,
    "SELECT",
    q.distinct && "DISTINCT",
    list(q.select, selectItem),
    "FROM",
    relation(q.from),
    ...q.joins.map(join),
    q.window && `WINDOW ${printWindow(q.window)}`,
    clause("WHERE", q.where),
    q.groupBy.length > 0 && `GROUP BY ${list(q.groupBy, printExpression)}`,
    q.partitionBy.length > 0 && `PARTITION BY ${list(q.partitionBy, printExpression)}`,
    clause("HAVING", q.having),
    q.orderBy.length > 0 && `ORDER BY ${list(q.orderBy, ordering)}`,
    q.emit && `EMIT ${q.emit.toUpperCase()}`,
    clause("LIMIT", q.limit),
    clause("OFFSET", q.offset),
  );
}

const alias = (of: { readonly alias?: string }): string | false =>
  of.alias !== undefined && `AS ${printName(of.alias)}`;

function selectItem(item: SelectItem): string {
  if (item.kind === "expression") return words(printExpression(item.expression), alias(item));
  if (item.kind === "fields") return `${atLeast(tightest, item.base)}->*`;
  return item.source === undefined ? "*" : `${printName(item.source)}.*`;
}

function relation(of: Relation): string {
  return words(of.kind === "source" ? printName(of.name) : `(${printQuery(of.query)})`, alias(of));
}

function join({ type, relation: joined, within, on }: Join): string {
  return words(
    type !== "inner" && type.toUpperCase(),
    "JOIN",
    relation(joined),
    within && printWithin(within),
    on && `ON ${printExpression(on)}`,
  );
}

export function printWithin({ beforeMs, afterMs, graceMs }: Within): string {
  const span =
    beforeMs === afterMs
      ? printDuration(beforeMs)
      : `(${list([beforeMs, afterMs], printDuration)})`;
  return words("WITHIN", span, graceMs !== undefined && `GRACE PERIOD ${printDuration(graceMs)}`);
}

export function printWindow(window: WindowSyntax): string {
  const parts = [
    window.kind === "session"
      ? printDuration(window.gapMs)
      : `SIZE ${printDuration(window.sizeMs)}`,
    window.kind === "hopping" && `ADVANCE BY ${printDuration(window.advanceMs)}`,
    window.retentionMs !== undefined && `RETENTION ${printDuration(window.retentionMs)}`,
    window.graceMs !== undefined && `GRACE PERIOD ${printDuration(window.graceMs)}`,
  ];
  return `${window.kind.toUpperCase()} (${parts.filter(Boolean).join(", ")})`;
}

/** In the largest unit that divides it: "90 SECONDS", "1 HOUR". */
export function printDuration(ms: number): string {
  if (ms === 0) return "0 SECONDS";
  const [unit, size] = Object.entries(unitMs).find(([, each]) => ms % each === 0)!;
  return `${ms / size} ${ms === size ? unit.slice(0, -1) : unit}`;
}

function ordering({ expression, descending, nulls }: Ordering): string {
  return words(
    printExpression(expression),
    descending && "DESC",
    nulls && `NULLS ${nulls.toUpperCase()}`,
  );
}

function printType(type: TypeSyntax): string {
  switch (type.kind) {
    case "named":
      return printName(type.name);
    case "decimal":
      return `DECIMAL(${type.precision}, ${type.scale})`;
    case "array":
      return `ARRAY<${printType(type.item)}>`;
    case "map":
      return `MAP<${printType(type.key)}, ${printType(type.value)}>`;
    default:
      return `STRUCT<${list(type.fields, field)}>`;
  }
}

export function printName(name: string): string {
  const plain = /^[A-Z_][A-Z0-9_@]*$/.test(name) && !reservedWords.has(name);
  return plain ? name : `\`${name.replaceAll("`", "``")}\``;
}

/** For a message that says what there is: the first 30. */
export const printSomeNames = (names: readonly string[]): string =>
  names.slice(0, 30).map(printName).join(", ") || "none";

const string = (value: string): string => `'${value.replaceAll("'", "''")}'`;

/** How tightly each kind binds: what binds less tightly than its place wants gets brackets. */
const [or, and, not, predicate, chain, sum, product, sign, tightest] = [0, 1, 2, 3, 4, 5, 6, 7, 8];

const isConcatenation = (e: Expression): e is Call =>
  e.kind === "call" &&
  e.name === "CONCAT" &&
  e.args.length === 2 &&
  !e.distinct &&
  e.args.every(({ kind }) => kind !== "lambda");

/** `a || b || c`. As calls within each other, a long one would be nested too deep for the parser. */
const isChain = (e: Expression): boolean => isConcatenation(e) && isConcatenation(e.args[0]);

const chainText = (e: Expression): string =>
  isConcatenation(e) ? `${chainText(e.args[0])} || ${atLeast(sum, e.args[1])}` : atLeast(sum, e);

function bindingOf(e: Expression): number {
  if (e.kind === "logical") return e.operator === "OR" ? or : and;
  if (e.kind === "arithmetic") return e.operator === "+" || e.operator === "-" ? sum : product;
  if (e.kind === "not") return not;
  if (isChain(e)) return chain;
  if (e.kind === "sign" || ("text" in e && e.text.startsWith("-"))) return sign;
  return ["comparison", "isNull", "between", "in", "inQuery", "like"].includes(e.kind)
    ? predicate
    : tightest;
}

function atLeast(binding: number, e: Expression): string {
  return bindingOf(e) < binding ? `(${printExpression(e)})` : printExpression(e);
}

export function printExpression(e: Expression): string {
  switch (e.kind) {
    case "logical":
    case "arithmetic":
      return `${atLeast(bindingOf(e), e.left)} ${e.operator} ${atLeast(bindingOf(e) + 1, e.right)}`;
    case "comparison":
      return `${atLeast(sum, e.left)} ${e.operator} ${atLeast(sum, e.right)}`;
    case "not":
      return `NOT ${atLeast(not, e.operand)}`;
    case "sign":
      // Without brackets, the minus would become part of a number.
      return e.operator + atLeast(tightest, e.operand).replace(/^[\d.].*/s, "($&)");
    case "isNull":
      return words(atLeast(sum, e.operand), "IS", e.negated && "NOT", "NULL");
    case "between":
      return `${atLeast(sum, e.operand)} BETWEEN ${atLeast(sum, e.low)} AND ${atLeast(sum, e.high)}`;
    case "in":
      return `${atLeast(sum, e.operand)} IN ${values(e.list)}`;
    case "inQuery":
      return `${atLeast(sum, e.operand)} IN (${printQuery(e.query)})`;
    case "like":
      return words(
        atLeast(sum, e.operand),
        "LIKE",
        atLeast(sum, e.pattern),
        e.escape && `ESCAPE ${string(e.escape)}`,
      );
    case "subscript":
      // ARRAY[1] would make an array.
      return `${atLeast(tightest, e.base).replace(/^ARRAY$/, "`ARRAY`")}[${printExpression(e.index)}]`;
    case "field":
      return `${atLeast(tightest, e.base)}->${printName(e.name)}`;
    case "call":
      if (isChain(e)) return chainText(e);
      if (e.name === "COUNT" && e.args.length === 0) return "COUNT(*)";
      return `${printName(e.name)}(${words(e.distinct && "DISTINCT", list(e.args, printExpression))})`;
    case "lambda":
      return `(${list(e.parameters, printName)}) => ${printExpression(e.body)}`;
    case "case": {
      const branches = e.branches.map(
        ({ when, result }) => `WHEN ${printExpression(when)} THEN ${printExpression(result)}`,
      );
      return words(
        "CASE",
        e.operand && printExpression(e.operand),
        branches.join(" "),
        e.otherwise && `ELSE ${printExpression(e.otherwise)}`,
        "END",
      );
    }
    case "cast":
      return `CAST(${printExpression(e.operand)} AS ${printType(e.type)})`;
    case "array":
      return `ARRAY[${list(e.items, printExpression)}]`;
    case "map":
      return `MAP(${list(e.entries, ({ key, value }) => `${printExpression(key)} := ${printExpression(value)}`)})`;
    case "struct":
      return `STRUCT(${list(e.fields, ({ name, value }) => `${printName(name)} := ${printExpression(value)}`)})`;
    case "subquery":
    case "exists":
      return words(e.kind === "exists" && "EXISTS", `(${printQuery(e.query)})`);
    default:
      return leaf(e);
  }
}

type Leaf = Literal | Extract<Expression, { kind: "column" | "parameter" | "unit" }>;

function leaf(e: Leaf): string {
  switch (e.kind) {
    case "null":
      return "NULL";
    case "boolean":
      return e.value ? "TRUE" : "FALSE";
    case "string":
      return string(e.value);
    case "column":
      return e.source === undefined
        ? printName(e.name)
        : `${printName(e.source)}.${printName(e.name)}`;
    case "parameter":
      return typeof e.name === "number" ? `$${e.name}` : `:${e.name}`;
    case "unit":
      return e.unit;
    default:
      return e.text;
  }
}

/** The end of a message about `a.b`, where `a` is a column. */
export function arrowHint({ source = "", name }: ColumnReference): string {
  return `. For a field of a STRUCT, write ${printName(source)}->${printName(name)}`;
}
