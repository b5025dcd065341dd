// One SELECT of a pull query: FROM and WHERE, then GROUP BY and HAVING, the columns, DISTINCT, ORDER BY, OFFSET and LIMIT.
// Every expression is compiled as in a query that runs on, and so means the same.

import type { SqlRow } from "../../journal/sqlite.ts";
import type { ViewTable } from "../../views/table.ts";
import { compileCondition, compileRow, typeOf, type Scope, type Slot } from "../compile.ts";
import { fail } from "../errors.ts";
import { printExpression, printName } from "../printer.ts";
import type {
  ColumnReference,
  Expression,
  Ordering,
  Query,
  Relation,
  SelectItem,
} from "../syntax.ts";
import { STRING, typeText, type Row } from "../types.ts";
import { isParameterOf, nodesOf, rewrite } from "../walk.ts";
import { sortsAsCells } from "./bounds.ts";
import { Frame, viewInput, type Input, type Selection } from "./frame.ts";
import { rowsOf } from "./from.ts";
import { Groups, isAggregate, rowIdentity } from "./groups.ts";
import { firstInOrder, nullsFirst, rowOrder } from "./order.ts";
import type { Scan, Sort } from "./scan.ts";
import { subquerySlot } from "./subquery.ts";

/** What all SELECTs of one query share. */
export interface Context extends Required<Pick<Scope, "functions" | "log" | "properties">> {
  readonly tables: readonly ViewTable[];
  /** What WITH has named. */
  readonly named: ReadonlyMap<string, Selection>;
  scan(scan: Scan): IteratorObject<SqlRow>;
  /** Called for each row that is read or joined. It throws to end the query. */
  tick(): void;
  /** Makes the next tick throw this: within an expression, a thrown error would only make it null. */
  end(thrown: unknown): void;
}

interface Output {
  readonly name: string;
  readonly expression: Expression;
}

/** Throws SqlError; so may its rows. `outer` gives the columns of the SELECTs around it. */
export function select(
  query: Query,
  around: Context,
  outer?: (node: ColumnReference) => Slot,
): Selection & { readonly isCorrelated: boolean } {
  checkClauses(query);
  const context = withNamed(query, around);
  const frame = new Frame(outer);
  for (const relation of [query.from, ...query.joins.map((join) => join.relation)])
    frame.add(inputOf(relation, { context, place: frame.inputs.length }));
  const rowScope = scopeOf(frame, context);
  const outputs = outputsOf(query.select, frame, rowScope);
  const { groupBy, having, orderBy } = withOutputs(query, outputs, frame);
  const expressions = [...outputs, ...orderBy].map(({ expression }) => expression);
  const isGrouped =
    groupBy.length > 0 ||
    having !== undefined ||
    expressions.flatMap(nodesOf).some((node) => isAggregate(node, rowScope));
  const groups = isGrouped ? new Groups(groupBy, frame, rowScope) : undefined;
  const scope = scopeOf(frame, context, groups);
  const sorts = isGrouped ? undefined : sortsOf(orderBy, { frame, query });
  const { types, evaluate } = compileRow(
    sorts ? expressions.slice(0, outputs.length) : expressions,
    scope,
  );
  const order =
    sorts || orderBy.length === 0 ? undefined : rowOrder(orderBy, { types, start: outputs.length });
  const passes = having && compileCondition(having, scope);
  const [offset, limit] = [countOf(query.offset) ?? 0, countOf(query.limit) ?? Infinity];
  const wish = sorts
    ? ({ order: sorts.length > 0 ? sorts : "index", expected: offset + limit } as const)
    : ({ order: "any", expected: Infinity } as const);
  const steps = rowsOf({
    frame,
    scopeOf: (seen) => scopeOf(seen, context),
    context,
    joins: query.joins,
    where: query.where,
    wish,
  });
  const identity = rowIdentity(types.slice(0, outputs.length));
  function* all(): Generator<Row> {
    const seen = query.distinct ? new Set() : undefined;
    for (const _step of groups?.of(steps()) ?? steps()) {
      if (passes && !passes(frame.row)) continue;
      const row = evaluate(frame.row);
      if (seen === undefined || seen.size < seen.add(identity(row)).size) yield row;
    }
  }
  const sorted = () =>
    firstInOrder(all(), order!, offset + limit).map((row) => row.slice(0, outputs.length));
  return {
    isCorrelated: frame.isCorrelated,
    columns: outputs.map(({ name, expression }, at) => ({
      name,
      type: types[at] ?? STRING,
      isKey: isKey(expression, frame),
    })),
    rows: () => within(order ? sorted() : all(), { offset, limit }),
  };
}

function checkClauses({ window, partitionBy, emit, joins }: Query): void {
  const clauses = {
    WINDOW: window,
    "PARTITION BY": partitionBy[0],
    EMIT: emit,
    WITHIN: joins.find(({ within }) => within),
  };
  for (const [name, clause] of Object.entries(clauses))
    if (clause !== undefined)
      fail(
        "unsupported",
        `A pull query cannot have ${name}: that is for a query with EMIT CHANGES at its end`,
      );
}

function withNamed(query: Query, around: Context): Context {
  let context = around;
  for (const { name, query: named } of query.with)
    context = {
      ...context,
      named: new Map([...context.named, [name, shared(select(named, context))]]),
    };
  return context;
}

/** A SELECT has one row in the making, so two readers cannot take turns at it. */
function shared(selection: Selection): Selection {
  let kept: Row[] | undefined;
  return { columns: selection.columns, rows: () => (kept ??= [...selection.rows()]) };
}

function inputOf(
  relation: Relation,
  { context, place }: { context: Context; place: number },
): Omit<Input, "slots"> {
  const alias =
    relation.alias ?? (relation.kind === "source" ? relation.name : `SUBQUERY_${place}`);
  const selection =
    relation.kind === "subquery"
      ? select(relation.query, context)
      : context.named.get(relation.name);
  if (selection !== undefined) return { alias, columns: selection.columns, origin: { selection } };
  const { name } = relation as Relation & { kind: "source" };
  const table =
    context.tables.find((one) => one.name.toLowerCase() === name.toLowerCase()) ??
    fail("unknown_source", `${printName(name)} is not a view that this query can read`);
  return viewInput(table, alias);
}

function scopeOf(frame: Frame, context: Context, groups?: Groups): Scope {
  const { functions, log, properties } = context;
  const scope: Scope = {
    functions,
    log,
    properties,
    slotOf(node, hidden = []) {
      const grouped = groups?.slotOf(node, hidden);
      if (grouped !== undefined) return grouped;
      if ("query" in node)
        return subquerySlot(node, { frame, scope: without(hidden, scope), context });
      return node.kind === "column" ? frame.slotOf(node) : undefined;
    },
  };
  return scope;
}

/** A subquery is compiled apart from the lambdas around it, and would take a column for their parameter. */
function without(hidden: readonly string[], scope: Scope): Scope {
  return {
    ...scope,
    slotOf(node, inner = []) {
      if (!isParameterOf(node, hidden)) return scope.slotOf(node, [...hidden, ...inner]);
      return fail(
        "unsupported",
        `${printExpression(node)} is the argument of a lambda, which neither a subquery nor its IN can use`,
      );
    },
  };
}

/** Names are ksqlDB's: in a join `*` puts each source before its columns; what has no name is KSQL_COL_0, 1, ... */
function outputsOf(items: readonly SelectItem[], frame: Frame, scope: Scope): Output[] {
  const taken = new Set(frame.inputs.flatMap(({ columns }) => columns.map(({ name }) => name)));
  let count = 0;
  const nameOf = (node: Expression): string => {
    const found = node.kind === "column" ? frame.find(node) : undefined;
    const name =
      found?.input.columns[found.at]?.name ??
      (node.kind === "column" || node.kind === "field" ? node.name : undefined);
    const isShared =
      frame.inputs.filter(({ columns }) => columns.some((column) => column.name === name)).length >
      1;
    if (name !== undefined) return found && isShared ? `${found.input.alias}_${name}` : name;
    while (taken.has(`KSQL_COL_${count}`)) count++;
    return `KSQL_COL_${count++}`;
  };
  const outputs = items.flatMap((item): Output[] => {
    if (item.kind === "expression")
      return [{ name: item.alias ?? nameOf(item.expression), expression: item.expression }];
    return item.kind === "all" ? starOf(item.source, frame) : fieldsOf(item.base, scope);
  });
  const names = new Set<string>();
  for (const { name } of outputs)
    if (names.size === names.add(name).size)
      fail(
        "invalid_statement",
        `Two columns of the result are named ${printName(name)}: rename one with AS`,
      );
  return outputs;
}

function starOf(source: string | undefined, { inputs }: Frame): Output[] {
  const meant = inputs.filter(({ alias }) => source === undefined || alias === source);
  if (meant.length === 0)
    fail("unknown_source", `${printName(source!)} is not the name of a view in FROM`);
  for (const { origin, columns } of meant)
    if ("table" in origin && origin.table.lacksColumns)
      fail(
        "limit_exceeded",
        `Pull queries see the columns of ${printName(origin.table.name)} only up to ${printName(columns.at(-1)!.name)}: list some in place of *, or read whole rows at /v1/views`,
      );
  return meant.flatMap(({ alias, columns, origin }) =>
    columns
      .filter(({ name }) => name !== "ROWTIME" || "selection" in origin)
      .map(({ name }) => ({
        name: inputs.length > 1 ? `${alias}_${name}` : name,
        expression: { kind: "column", source: alias, name },
      })),
  );
}

function fieldsOf(base: Expression, scope: Scope): Output[] {
  const type = typeOf(base, scope);
  if (type?.kind !== "STRUCT")
    fail("type_mismatch", `->* needs a STRUCT, but ${printExpression(base)} is ${typeText(type)}`);
  return type.fields.map(({ name }) => ({ name, expression: { kind: "field", base, name } }));
}

/** The clauses with the result's columns put in for their names and numbers. In ORDER BY they go before an input's. */
function withOutputs(
  query: Query,
  outputs: readonly Output[],
  frame: Frame,
): Pick<Query, "groupBy" | "having" | "orderBy"> {
  const named = (node: Expression) =>
    node.kind === "column" && node.source === undefined
      ? outputs.find(({ name }) => name === node.name)?.expression
      : undefined;
  const filled = (whole: Expression) =>
    rewrite(whole, (node) =>
      node.kind === "lambda"
        ? node
        : named(node) && !frame.find(node as ColumnReference)
          ? named(node)
          : undefined,
    );
  const numbered = (node: Expression) =>
    node.kind === "integer"
      ? (outputs[Number(node.text) - 1]?.expression ??
        fail("unknown_column", `The result has no column ${node.text}`))
      : filled(node);
  return {
    groupBy: query.groupBy.map(numbered),
    ...(query.having && { having: filled(query.having) }),
    orderBy: query.orderBy.map((one) => ({
      ...one,
      expression: named(one.expression) ?? numbered(one.expression),
    })),
  };
}

/** The order, where the first view can be read in it. */
function sortsOf(
  orderBy: readonly Ordering[],
  { frame, query }: { frame: Frame; query: Query },
): Sort[] | undefined {
  const [first] = frame.inputs;
  const sorts = orderBy.flatMap((ordering) => {
    const found =
      ordering.expression.kind === "column" ? frame.find(ordering.expression) : undefined;
    const isCell =
      found?.input === first &&
      found.at in first.columns &&
      "table" in first.origin &&
      sortsAsCells(first.columns[found.at].type);
    return isCell
      ? [{ column: found.at, descending: ordering.descending, nullsFirst: nullsFirst(ordering) }]
      : [];
  });
  const addsRows = query.joins.some(({ type }) => type === "right" || type === "full");
  return sorts.length === orderBy.length && (!addsRows || sorts.length === 0) ? sorts : undefined;
}

function isKey(node: Expression, frame: Frame): boolean {
  const found = node.kind === "column" && frame.inputs.length === 1 ? frame.find(node) : undefined;
  return found?.input.columns[found.at]?.isKey ?? false;
}

function countOf(node: Expression | undefined): number | undefined {
  if (node === undefined) return undefined;
  if (node.kind === "integer" && !node.text.startsWith("-"))
    return Math.min(Number(node.text), 2 ** 50);
  return fail(
    "invalid_statement",
    `LIMIT and OFFSET must be integers that are not negative, got ${printExpression(node)}`,
  );
}

/** It does not ask for a row behind the last. */
function* within(
  rows: Iterable<Row>,
  { offset, limit }: { offset: number; limit: number },
): Generator<Row> {
  let count = 0;
  if (limit === 0) return;
  for (const row of rows) {
    if (count++ >= offset) yield row;
    if (count === offset + limit) return;
  }
}
