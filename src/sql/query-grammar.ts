// The grammar of SELECT, of expressions and of types, by recursive descent: one function a rule.
//
// From the loosest to the tightest:  OR   AND   NOT   comparisons, IS, IN, LIKE, BETWEEN   ||   + -   * / %   sign   [] ->

import type { Cursor } from "./cursor.ts";
import type {
  Branch,
  Expression,
  FieldSyntax,
  Join,
  Literal,
  Ordering,
  Query,
  Relation,
  SelectItem,
  TimeUnit,
  TypeSyntax,
  WindowSyntax,
  Within,
} from "./syntax.ts";

export const unitMs: Readonly<Record<TimeUnit, number>> = {
  DAYS: 86_400_000,
  HOURS: 3_600_000,
  MINUTES: 60_000,
  SECONDS: 1_000,
  MILLISECONDS: 1,
};

/** `{ [name]: value }`, or nothing: a tree holds no `undefined`, so that it is the same after JSON. */
export function optional<K extends string, V>(name: K, value: V | undefined): { [_ in K]?: V } {
  return value === undefined ? {} : ({ [name]: value } as { [_ in K]: V });
}

export const seesQuery = (c: Cursor, ahead = 0): boolean =>
  c.sees("SELECT", ahead) || c.sees("WITH", ahead);

export function query(c: Cursor): Query {
  const named = c.take("WITH") ? c.list(() => namedQuery(c)) : [];
  c.expect("SELECT");
  const distinct = c.take("DISTINCT");
  const select = c.list(() => selectItem(c));
  if (!c.take("FROM")) c.wanted("a comma or FROM");
  return {
    with: named,
    distinct,
    select,
    from: relation(c),
    joins: joins(c),
    ...(c.take("WINDOW") && { window: window(c) }),
    ...(c.take("WHERE") && { where: expression(c) }),
    groupBy: c.take("GROUP BY") ? keyExpressions(c) : [],
    partitionBy: c.take("PARTITION BY") ? keyExpressions(c) : [],
    ...(c.take("HAVING") && { having: expression(c) }),
    orderBy: c.take("ORDER BY") ? orderings(c) : [],
    ...(c.take("EMIT") && {
      emit: c.expectOneOf(["changes", "final"] as const),
    }),
    ...(c.take("LIMIT") && { limit: rowCount(c) }),
    ...(c.take("OFFSET") && { offset: rowCount(c) }),
  };
}

function namedQuery(c: Cursor): Query["with"][number] {
  const name = c.name();
  c.expect("AS");
  return { name, query: subquery(c) };
}

function subquery(c: Cursor): Query {
  c.expect("(");
  const inner = c.nested(() => query(c));
  c.expect(")");
  return inner;
}

function selectItem(c: Cursor): SelectItem {
  if (c.take("*")) return { kind: "all" };
  if (c.seesName() && c.sees(". *", 1)) {
    const source = c.name();
    c.expect(". *");
    return { kind: "all", source };
  }
  const item = expression(c);
  if (c.take("-> *")) return { kind: "fields", base: item };
  return { kind: "expression", expression: item, ...alias(c) };
}

/** Not reserved, so they could be taken for an alias without AS. */
const clauseOpenings = ["EMIT", "PARTITION BY", "ORDER BY", "OFFSET", "CROSS JOIN", "UNION"];

function alias(c: Cursor): { alias?: string } {
  const bare = c.seesName() && !clauseOpenings.some((opening) => c.sees(opening));
  return bare || c.take("AS") ? { alias: c.name() } : {};
}

function relation(c: Cursor): Relation {
  if (c.sees("(")) return { kind: "subquery", query: subquery(c), ...alias(c) };
  return { kind: "source", name: c.name("a stream or table"), ...alias(c) };
}

function joins(c: Cursor): Join[] {
  const found: Join[] = [];
  for (let type = joinType(c); type !== undefined; type = joinType(c)) {
    const joined = { type, relation: relation(c), ...(c.take("WITHIN") && { within: within(c) }) };
    if (type !== "cross") c.expect("ON");
    found.push(type === "cross" ? joined : { ...joined, on: expression(c) });
  }
  return found;
}

function joinType(c: Cursor): Join["type"] | undefined {
  if (c.takeOneOf([",", "CROSS JOIN"])) return "cross";
  if (c.takeOneOf(["JOIN", "INNER JOIN"])) return "inner";
  const side = c.takeOneOf(["left", "right", "full"]);
  if (side === undefined) return undefined;
  c.take("OUTER");
  c.expect("JOIN");
  return side;
}

function within(c: Cursor): Within {
  const both = c.take("(");
  const beforeMs = duration(c);
  if (both) c.expect(",");
  const afterMs = both ? duration(c) : beforeMs;
  if (both) c.expect(")");
  return { beforeMs, afterMs, ...(c.take("GRACE PERIOD") && { graceMs: duration(c) }) };
}

function window(c: Cursor): WindowSyntax {
  // ksqlDB lets a window have a name, which nothing can refer to.
  if (c.seesName() && c.peek(1).kind === "word") c.next();
  const kind = c.expectOneOf(["TUMBLING", "HOPPING", "SESSION"]);
  c.expect(kind === "SESSION" ? "(" : "( SIZE");
  const sizeMs = duration(c);
  if (kind === "HOPPING") c.expect(", ADVANCE BY");
  const found: WindowSyntax = {
    ...(kind === "SESSION"
      ? { kind: "session", gapMs: sizeMs }
      : kind === "HOPPING"
        ? { kind: "hopping", sizeMs, advanceMs: duration(c) }
        : { kind: "tumbling", sizeMs }),
    ...(c.take(", RETENTION") && { retentionMs: duration(c) }),
    ...(c.take(", GRACE PERIOD") && { graceMs: duration(c) }),
  };
  c.expect(")");
  return found;
}

/** `5 MINUTES`, in milliseconds. */
export function duration(c: Cursor): number {
  const count = c.count();
  const unit = unitAhead(c);
  if (!Number.isSafeInteger(count * unitMs[unit])) c.refuse(`${count} ${unit} is too long`);
  c.next();
  return count * unitMs[unit];
}

function unitAhead(c: Cursor): TimeUnit {
  const units = Object.keys(unitMs) as TimeUnit[];
  const found = units.find((unit) => c.sees(unit) || c.sees(unit.slice(0, -1)));
  return found ?? c.wanted("DAYS, HOURS, MINUTES, SECONDS or MILLISECONDS");
}

/** `a, b` or `(a, b)`. */
function keyExpressions(c: Cursor): Expression[] {
  return c.seesList() ? c.bracketed(() => expression(c)) : c.list(() => expression(c));
}

function ordering(c: Cursor): Ordering {
  return {
    expression: expression(c),
    descending: c.takeOneOf(["ASC", "DESC"]) === "DESC",
    ...(c.take("NULLS") && {
      nulls: c.expectOneOf(["first", "last"] as const),
    }),
  };
}

/** What stands behind ORDER BY. */
export const orderings = (c: Cursor): Ordering[] => c.list(() => ordering(c));

function rowCount(c: Cursor): Expression {
  return c.peek().kind === "parameter"
    ? parameter(c)
    : { kind: "integer", text: String(c.count()) };
}

export function expression(c: Cursor): Expression {
  return c.nested(() => {
    let left = conjunction(c);
    while (c.take("OR")) left = { kind: "logical", operator: "OR", left, right: conjunction(c) };
    return left;
  });
}

function conjunction(c: Cursor): Expression {
  let left = negation(c);
  while (c.take("AND")) left = { kind: "logical", operator: "AND", left, right: negation(c) };
  return left;
}

function negation(c: Cursor): Expression {
  return c.take("NOT") ? { kind: "not", operand: c.nested(() => negation(c)) } : predicate(c);
}

const comparisons = [
  "=",
  "<>",
  "!=",
  "<",
  "<=",
  ">",
  ">=",
  "IS DISTINCT FROM",
  "IS NOT DISTINCT FROM",
] as const;

function predicate(c: Cursor): Expression {
  const operand = concatenation(c);
  const found = c.takeOneOf(comparisons);
  if (found !== undefined) {
    const operator = found === "!=" ? "<>" : found;
    return { kind: "comparison", operator, left: operand, right: concatenation(c) };
  }
  if (c.take("IS")) {
    const negated = c.take("NOT");
    c.expect("NULL");
    return { kind: "isNull", operand, negated };
  }
  if (!c.take("NOT")) return membership(c, operand) ?? operand;
  return { kind: "not", operand: membership(c, operand) ?? c.wanted("BETWEEN, IN or LIKE") };
}

function membership(c: Cursor, operand: Expression): Expression | undefined {
  if (c.take("BETWEEN")) {
    const low = concatenation(c);
    c.expect("AND");
    return { kind: "between", operand, low, high: concatenation(c) };
  }
  if (c.take("IN")) {
    if (seesQuery(c, 1)) return { kind: "inQuery", operand, query: subquery(c) };
    return { kind: "in", operand, list: c.bracketed(() => expression(c)) };
  }
  if (!c.take("LIKE")) return undefined;
  const pattern = concatenation(c);
  if (!c.take("ESCAPE")) return { kind: "like", operand, pattern };
  if (c.peek().text.length !== 1) c.wanted("a string of one character");
  return { kind: "like", operand, pattern, escape: c.string() };
}

function concatenation(c: Cursor): Expression {
  let left = sum(c);
  while (c.take("||")) left = { kind: "call", name: "CONCAT", args: [left, sum(c)] };
  return left;
}

function sum(c: Cursor): Expression {
  let left = product(c);
  for (let operator; (operator = c.takeOneOf(["+", "-"]));)
    left = { kind: "arithmetic", operator, left, right: product(c) };
  return left;
}

function product(c: Cursor): Expression {
  let left = signed(c);
  for (let operator; (operator = c.takeOneOf(["*", "/", "%"]));)
    left = { kind: "arithmetic", operator, left, right: signed(c) };
  return left;
}

function signed(c: Cursor): Expression {
  // The minus belongs to a number, or the lowest BIGINT could not be written.
  const operator = seesNumber(c, 1) && c.sees("-") ? undefined : c.takeOneOf(["+", "-"]);
  return operator ? { kind: "sign", operator, operand: c.nested(() => signed(c)) } : access(c);
}

function access(c: Cursor): Expression {
  let base = primary(c);
  for (;;) {
    if (c.take("[")) {
      base = { kind: "subscript", base, index: expression(c) };
      c.expect("]");
    } else if (!c.sees("-> *") && c.take("->")) base = { kind: "field", base, name: memberName(c) };
    else return base;
  }
}

/** Behind a dot or an arrow no keyword can stand, so every word is a name. */
function memberName(c: Cursor): string {
  return c.peek().kind === "word" ? c.next().text : c.name();
}

function primary(c: Cursor): Expression {
  const constant = literal(c);
  if (constant !== undefined) return constant;
  if (c.peek().kind === "parameter") return parameter(c);
  if (c.sees("(") && seesQuery(c, 1)) return { kind: "subquery", query: subquery(c) };
  if (c.take("(")) {
    const inner = expression(c);
    c.expect(")");
    return inner;
  }
  const made = construct(c);
  if (made !== undefined) return made;
  if (!c.seesName()) c.wanted("an expression");
  const name = c.name();
  if (c.take("(")) return call(c, name);
  return c.take(".")
    ? { kind: "column", source: name, name: memberName(c) }
    : { kind: "column", name };
}

const seesNumber = (c: Cursor, ahead: number): boolean =>
  ["integer", "decimal", "double"].includes(c.peek(ahead).kind);

export function literal(c: Cursor): Literal | undefined {
  if (c.peek().kind === "string") return { kind: "string", value: c.string() };
  if (c.take("NULL")) return { kind: "null" };
  if (c.sees("TRUE") || c.sees("FALSE"))
    return { kind: "boolean", value: c.next().text === "TRUE" };
  if (!seesNumber(c, c.sees("-") ? 1 : 0)) return undefined;
  const text = (c.take("-") ? "-" : "") + c.peek().text;
  const kind = c.peek().kind as "integer" | "decimal" | "double";
  if (!Number.isFinite(Number(text)) && kind !== "decimal") c.refuse("this number is too large");
  if (kind === "integer" && BigInt.asIntN(64, BigInt(text)) !== BigInt(text))
    c.refuse(`${text} does not fit a BIGINT: write ${text}.0 for a DECIMAL`);
  c.next();
  return { kind, text };
}

function parameter(c: Cursor): Expression {
  const { text } = c.next();
  if (text === "?") return { kind: "parameter", name: c.numberQuestionMark() };
  return { kind: "parameter", name: text[0] === "$" ? Number(text.slice(1)) : text.slice(1) };
}

/** What begins with a keyword. */
function construct(c: Cursor): Expression | undefined {
  if (c.take("CASE")) return branches(c);
  if (c.take("EXISTS")) return { kind: "exists", query: subquery(c) };
  if (c.take("ARRAY [")) return { kind: "array", items: c.listUntil("]", () => expression(c)) };
  const assigned = (): Expression => {
    c.expect(":=");
    return expression(c);
  };
  if (c.take("MAP ("))
    return {
      kind: "map",
      entries: c.listUntil(")", () => ({ key: expression(c), value: assigned() })),
    };
  if (c.take("STRUCT ("))
    return {
      kind: "struct",
      fields: c.listUntil(")", () => ({ name: c.name(), value: assigned() })),
    };
  if (c.take("CAST (")) {
    const operand = expression(c);
    c.expect("AS");
    const cast: Expression = { kind: "cast", operand, type: type(c) };
    c.expect(")");
    return cast;
  }
  const name = c.peek(1).kind === "string" ? c.takeOneOf(["DATE", "TIME", "TIMESTAMP"]) : undefined;
  return (
    name && {
      kind: "cast",
      operand: { kind: "string", value: c.string() },
      type: { kind: "named", name },
    }
  );
}

function branches(c: Cursor): Expression {
  const operand = c.sees("WHEN") ? undefined : expression(c);
  const found: Branch[] = [];
  do {
    c.expect("WHEN");
    const when = expression(c);
    c.expect("THEN");
    found.push({ when, result: expression(c) });
  } while (c.sees("WHEN"));
  const otherwise = c.take("ELSE") ? expression(c) : undefined;
  c.expect("END");
  return {
    kind: "case",
    ...optional("operand", operand),
    branches: found,
    ...optional("otherwise", otherwise),
  };
}

/** Only their first argument is a unit: anywhere else DAYS is a column. */
const takesUnit = /^(DATE|TIME|TIMESTAMP)(ADD|SUB)$/;

function call(c: Cursor, name: string): Expression {
  if (c.take("* )")) return { kind: "call", name, args: [] };
  const distinct = c.take("DISTINCT");
  const unit = takesUnit.test(name) && c.seesName() && c.sees(",", 1) ? unitAhead(c) : undefined;
  const args = c.listUntil(")", () => lambda(c) ?? expression(c));
  if (unit !== undefined) args[0] = { kind: "unit", unit };
  return { kind: "call", name, args, ...(distinct && { distinct }) };
}

function lambda(c: Cursor): Expression | undefined {
  let last = c.sees("(") ? 1 : 0;
  while (last > 0 && c.seesName(last) && c.sees(",", last + 1)) last += 2;
  if (!c.seesName(last) || !c.sees(last > 0 ? ") =>" : "=>", last + 1)) return undefined;
  const parameters = last > 0 ? c.bracketed(() => c.name()) : [c.name()];
  c.expect("=>");
  return { kind: "lambda", parameters, body: expression(c) };
}

export function type(c: Cursor): TypeSyntax {
  let found = c.nested(() => plainType(c));
  while (c.take("ARRAY")) found = { kind: "array", item: found };
  return found;
}

function plainType(c: Cursor): TypeSyntax {
  const closed = <T>(close: string, inner: T): T => {
    c.expect(close);
    return inner;
  };
  if (c.take("ARRAY <")) return { kind: "array", item: closed(">", type(c)) };
  if (c.take("MAP <"))
    return { kind: "map", key: closed(",", type(c)), value: closed(">", type(c)) };
  if (c.take("STRUCT <>")) return { kind: "struct", fields: [] };
  if (c.take("STRUCT <")) return { kind: "struct", fields: c.listUntil(">", () => field(c)) };
  if (c.take("DECIMAL")) {
    if (!c.take("(")) c.wanted("(precision, scale)");
    return { kind: "decimal", precision: closed(",", c.count()), scale: closed(")", c.count()) };
  }
  const name = c.name("a type");
  // VARCHAR(255) and VARCHAR(STRING): ksqlDB reads what is in the brackets and ignores it.
  if (c.sees("(")) c.bracketed(() => c.take("STRING") || c.count());
  return { kind: "named", name };
}

export function field(c: Cursor): FieldSyntax {
  return { name: c.name(), type: type(c) };
}
