// Checks a SELECT that is to run over topics, and turns it into steps, in ksqlDB's order:
//
//   FROM and JOIN -> WHERE -> PARTITION BY -> table functions -> GROUP BY and WINDOW -> HAVING -> the SELECT list
//
// A subquery is steps like any others: it has no topic, and costs no more than if it were written in one SELECT.

import {
  isSystemColumn,
  pseudoColumns,
  sourceNamed,
  windowBounds,
  type Catalogue,
  type Source,
  type StreamingQuery,
} from "../catalogue.ts";
import { compileTableFunction } from "../calls.ts";
import { compileCondition, typeOf } from "../compile.ts";
import { fail, SqlError } from "../errors.ts";
import { parseStatement } from "../parser.ts";
import { printExpression, printName, printQuery } from "../printer.ts";
import type {
  ColumnReference,
  Expression,
  Query,
  Relation,
  SelectItem,
  SourceKind,
} from "../syntax.ts";
import { BIGINT, INTEGER, typeText, type Column } from "../types.ts";
import { nodesOf } from "../walk.ts";
import { bounded } from "./custom-types.ts";
import { aggregated, callsIn, keyOf } from "./grouping.ts";
import { joinAll, rekeyed } from "./joins.ts";
import { Names, spend, termsMax, type Budget, type Input } from "./names.ts";
import {
  asStored,
  column,
  isAmong,
  sameExpression,
  scopeOf,
  shapeOf,
  type Environment,
  type Step,
} from "./steps.ts";

/**
 * Where the two differ, what ksqlDB has keeps its rules: queries that write a topic, and push queries. Views and
 * subqueries follow standard SQL, so that they hold what the same SELECT gives over the same rows at rest.
 */
export type Dialect = "ksql" | "standard";

export interface SelectContext {
  readonly sources: Catalogue["sources"];
  readonly environment: Environment;
  readonly dialect: Dialect;
}

/** A SELECT up to its list: where the rows go decides which columns become the key. */
export interface Selection {
  readonly step: Step;
  readonly outputs: readonly Output[];
}

export interface Output extends Column {
  /** Over the slots of the step. */
  readonly expression: Expression;
  /** It comes from a `*`. */
  readonly starred: boolean;
}

/** Of one statement, where a WITH counts each time that it is used. */
export const relationsMax = 64;
const keyPartsMax = 100;
export const columnsMax = 2_000;

interface Context extends SelectContext {
  /** What WITH has named, each with the names that it may itself use. */
  readonly named: ReadonlyMap<string, { readonly query: Query; readonly named: Context["named"] }>;
  readonly budget: Budget & { relations: number };
}

/** Throws SqlError. */
export function analyse(query: Query, context: SelectContext): Selection {
  return select(query, {
    ...context,
    named: new Map(),
    budget: { relations: relationsMax, terms: termsMax },
  });
}

function select(query: Query, outer: Context): Selection {
  checkClauses(query);
  const context = withNames(query, outer);
  const { environment } = context;
  const standard = context.dialect === "standard";
  const names = new Names(inputsOf(query, context), context.budget);
  const joined = joinAll(query.joins, { names, environment, standard });
  const keyColumns = joined.slots
    .map(({ expression }) => expression as ColumnReference)
    .filter(({ source }) => source === undefined);
  const rowNames = keyColumns.map(({ name }) => name);
  const made = query.window === undefined ? rowNames : [...rowNames, ...windowBounds];
  const clause = (name: string, expression: Expression): Expression => {
    const resolved = names.resolve(expression, made);
    if (name !== "HAVING") refuseCalls(name, resolved, "aggregate", environment);
    refuseCalls(name, resolved, "table", environment);
    refuseBounds(name, resolved);
    return resolved;
  };

  let step = filtered(joined, query.where && clause("WHERE", query.where), environment);
  const partitionBy = query.partitionBy.map((each) => clause("PARTITION BY", each));
  if (partitionBy.length > 0) step = partitioned(step, partitionBy, environment);
  const items = itemsOf(query, { names, step, keyColumns, made, environment, standard });
  spend(
    context.budget,
    items.filter(({ starred, expression }) => starred || expression.kind === "field").length,
  );
  const expressions = items.map(({ expression }) => expression);
  const having = query.having && clause("HAVING", query.having);
  const by = query.groupBy.map((each) => clause("GROUP BY", each));
  const calls = callsIn(having ? [...expressions, having] : expressions, "aggregate", environment);
  if (by.length > 0 || calls.length > 0) {
    if (partitionBy.length > 0)
      fail("invalid_statement", "A query cannot have both PARTITION BY and aggregates or GROUP BY");
    if (calls.length === 0 && !standard)
      fail("invalid_statement", "GROUP BY needs an aggregate function in SELECT or HAVING");
    for (const call of calls) refuseBounds(call.name, call);
    for (const each of expressions)
      refuseCalls("a query with aggregates", each, "table", environment);
    step = filtered(
      aggregated(step, query, { by, calls, standard, environment }),
      having,
      environment,
    );
  } else {
    if (query.window || having)
      fail("invalid_statement", `${having ? "HAVING" : "WINDOW"} needs a GROUP BY`);
    step = exploded(step, expressions, environment);
  }
  return { step, outputs: typed(items, step, environment) };
}

function checkClauses(query: Query): void {
  if (query.select.length > columnsMax)
    fail("limit_exceeded", `A result may have ${columnsMax} columns`);
  if (query.groupBy.length + query.partitionBy.length > keyPartsMax)
    fail("limit_exceeded", `A key may have ${keyPartsMax} parts`);
  const clause =
    (query.orderBy.length > 0 && "ORDER BY") ||
    (query.offset && "OFFSET") ||
    (query.distinct && "DISTINCT");
  if (clause)
    fail(
      "unsupported",
      `${clause} needs all rows at once: use it in a pull query over a table or view`,
    );
  if (query.emit === "final" && query.window === undefined)
    fail("invalid_statement", "EMIT FINAL needs a WINDOW: no other result is ever final");
}

function withNames(query: Query, context: Context): Context {
  if (query.with.length > relationsMax)
    fail("limit_exceeded", `WITH may name ${relationsMax} queries`);
  let { named } = context;
  for (const { name, query: inner } of query.with)
    named = new Map(named).set(name, { query: inner, named });
  return { ...context, named };
}

function inputsOf(query: Query, context: Context): Input[] {
  const relations = [query.from, ...query.joins.map(({ relation }) => relation)];
  return relations.map((relation, at) => inputOf(relation, `SUBQUERY_${at + 1}`, context));
}

function inputOf(relation: Relation, fallbackAlias: string, context: Context): Input {
  if (--context.budget.relations < 0)
    fail("limit_exceeded", `A query may read ${relationsMax} sources and subqueries`);
  if (relation.kind === "subquery")
    return subquery(relation.query, relation.alias ?? fallbackAlias, context);
  const { name, alias = name } = relation;
  const named = context.named.get(name);
  if (named !== undefined) return subquery(named.query, alias, { ...context, named: named.named });
  const source = sourceNamed(context.sources, name);
  return source.kind === "view" ? recomputed(source, alias, context) : read(source, alias);
}

/** The columns of a row as it is read. The values come last, so that a stored row still fits when ALTER has added one. */
export function rowColumnsOf(source: Source): Column[] {
  return [
    ...pseudoColumns.map((name) => ({ name, type: name === "ROWPARTITION" ? INTEGER : BIGINT })),
    ...(source.window ? windowBounds.map((name) => ({ name, type: BIGINT })) : []),
    ...source.keys,
    ...source.headers,
    ...source.values,
  ];
}

function read(source: Source, alias: string): Input {
  const { kind, keys, values, headers, window } = source;

  const slots = rowColumnsOf(source).map(({ name, type }) => ({
    expression: column(name, alias),
    type,
  }));
  const key = keys.map(({ name, type }) => ({ type, spellings: [column(name, alias)] }));
  const star = [
    ...namesOf(keys),
    ...(window ? windowBounds : []),
    ...namesOf(values),
    ...namesOf(headers),
  ];
  return {
    alias,
    star,
    step: { kind: "read", source, yields: kind as SourceKind, slots, key, window },
  };
}

const namesOf = (columns: readonly Column[]): string[] => columns.map(({ name }) => name);

function subquery(query: Query, alias: string, context: Context): Input {
  if (query.limit !== undefined)
    fail("unsupported", "Only in a pull query can a subquery have a LIMIT");
  return selected(select(query, { ...context, dialect: "standard" }), alias);
}

/** A view has no topic to follow, so its SELECT stands in for it. */
function recomputed(view: Source, alias: string, context: Context): Input {
  const { query, sources } = reopened(view.definition!);
  const { step, outputs } = select(query, {
    ...context,
    sources,
    environment: asStored(context.environment),
    named: new Map(),
    dialect: "standard",
  });
  // Not where no slot has them: stored queries keep rows without these columns.
  const bounds = windowBounds
    .filter(
      (name) =>
        step.window &&
        step.slots.some(
          ({ expression }) => expression.kind === "column" && expression.name === name,
        ),
    )
    .map((name) => ({ expression: column(name), type: BIGINT, name, starred: true }));
  const own = (columns: readonly Column[]): Output[] =>
    columns.flatMap(({ name }) => outputs.filter((output) => output.name === name));
  const input = selected(
    { step, outputs: [...own(view.keys), ...bounds, ...own(view.values)] },
    alias,
  );
  return input.step.kind === "project" ? { ...input, step: { ...input.step, view } } : input;
}

/** For `reopened()`. Throws SqlError where that could not read it, as with some parameters: the query would never start. */
export function storedText(query: Query): string {
  const text = printQuery(query);
  try {
    parseStatement(text);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    fail(
      "invalid_statement",
      `Cannot keep the query as a text, with its parameters and types put in. ${error.message}`,
    );
  }
  return text;
}

/** A query that was stored, as `analyse()` takes it. */
export function reopened({ select: text, reads }: Pick<StreamingQuery, "select" | "reads">): {
  query: Query;
  sources: Catalogue["sources"];
} {
  const { query } = parseStatement(text) as { query: Query };
  return { query, sources: new Map(reads.map((source) => [source.name, source])) };
}

function selected({ step: input, outputs }: Selection, alias: string): Input {
  const key = input.key.map(({ type, spellings }) => ({
    type,
    spellings: outputs
      .filter(({ expression }) => isAmong(spellings, expression))
      .map(({ name }) => column(name, alias)),
  }));
  const step: Step = {
    ...shapeOf(input),
    kind: "project",
    input,
    expressions: outputs.map(({ expression }) => expression),
    slots: outputs.map(({ name, type }) => ({ expression: column(name, alias), type })),
    key,
  };
  // A stream does without a key that was not selected. A table's rows are still named by theirs.
  const isKeyless =
    step.yields === "stream" && !step.window && key.some(({ spellings }) => spellings.length === 0);
  return { alias, star: namesOf(outputs), step: isKeyless ? rekeyed(step, []) : step };
}

function refuseCalls(
  place: string,
  expression: Expression,
  kind: "aggregate" | "table",
  environment: Environment,
): void {
  const [call] = callsIn([expression], kind, environment);
  if (call !== undefined)
    fail(
      "invalid_statement",
      `The ${kind} function ${call.name} cannot stand in ${place}: select it in a subquery`,
    );
}

/** The bounds of the query's own WINDOW, not those of a source. */
function refuseBounds(place: string, expression: Expression): void {
  const bound = windowBounds.find((name) => isAmong(nodesOf(expression), column(name)));
  if (bound !== undefined)
    fail(
      "invalid_statement",
      `${bound} cannot stand in ${place}: only the SELECT list knows a row's window`,
    );
}

function filtered(input: Step, condition: Expression | undefined, environment: Environment): Step {
  if (condition === undefined) return input;
  compileCondition(condition, scopeOf(input.slots, environment));
  return { ...shapeOf(input), kind: "filter", input, condition };
}

function partitioned(input: Step, by: readonly Expression[], environment: Environment): Step {
  const isNull = by.length === 1 && by[0].kind === "null";
  const key = isNull ? [] : keyOf(by, input, environment);
  // Behind an outer join, a column that passes for the key may be NULL: so a stream gets its key anew in any case.
  if (input.yields === "stream" && input.window === undefined)
    return { ...shapeOf(input), kind: "rekey", input, by: isNull ? [] : by, key };
  return { ...rekeyed(input, key), key };
}

function exploded(input: Step, expressions: readonly Expression[], environment: Environment): Step {
  const calls = callsIn(expressions, "table", environment);
  if (calls.length === 0) return input;
  if (input.yields === "table")
    fail("invalid_statement", `${calls[0].name} needs a stream: a table has one row for a key`);
  for (const node of expressions.flatMap(nodesOf))
    if (node.kind === "case") refuseCalls("CASE", node, "table", environment);
  const scope = scopeOf(input.slots, environment);
  const added = calls.map((expression) => ({
    expression,
    type: compileTableFunction(expression, scope).type,
  }));
  return { ...shapeOf(input), kind: "explode", input, calls, slots: [...input.slots, ...added] };
}

type Item = Omit<Output, "type">;

interface ListContext {
  readonly names: Names;
  readonly step: Step;
  /** Those that a join has made. */
  readonly keyColumns: readonly ColumnReference[];
  readonly made: readonly string[];
  readonly standard: boolean;
  readonly environment: Environment;
}

/** The SELECT list with a name for each column, and without stars. */
function itemsOf(query: Query, context: ListContext): Item[] {
  const { names, step, made, environment } = context;
  const asKsql = names.namer();
  const bare = query.select.flatMap((item) =>
    item.kind === "expression"
      ? (item.alias ?? ("name" in item.expression ? item.expression.name : []))
      : [],
  );
  // In standard SQL `a.id` is called ID, whatever other sources have: here, unless the list has another.
  const nameOf = (expression: Expression): string =>
    context.standard &&
    expression.kind === "column" &&
    bare.indexOf(expression.name) === bare.lastIndexOf(expression.name)
      ? expression.name
      : asKsql(expression);
  const expand = (item: SelectItem): Item[] => {
    if (item.kind === "all")
      return query.partitionBy.length > 0
        ? partitionedStar(item.source, context)
        : star(item.source, context);
    const expression = names.resolve(item.kind === "fields" ? item.base : item.expression, made);
    if (item.kind === "expression")
      return [{ name: item.alias ?? nameOf(expression), expression, starred: false }];
    const type = typeOf(expression, scopeOf(step.slots, environment));
    if (type?.kind !== "STRUCT")
      return fail(
        "type_mismatch",
        `${printExpression(expression)}->* needs a STRUCT, found ${typeText(type)}`,
      );
    return type.fields.map(({ name }) => ({
      name,
      expression: { kind: "field", base: expression, name },
      starred: false,
    }));
  };
  const items: Item[] = [];
  for (const item of query.select)
    if (items.push(...expand(item)) > columnsMax)
      fail("limit_exceeded", `A result may have ${columnsMax} columns`);
  return items;
}

function star(alias: string | undefined, { names, keyColumns }: ListContext): Item[] {
  const inputs = alias === undefined ? names.inputs : [names.input(alias)];
  const columns = inputs.flatMap((input) => input.star.map((name) => column(name, input.alias)));
  return [...(alias === undefined ? keyColumns : []), ...columns].map((each) =>
    starItem(each, names),
  );
}

const starItem = (expression: ColumnReference, names: Names): Item => ({
  name: names.starName(expression),
  expression,
  starred: true,
});

/** The new key comes first, and the old one behind the values. Over a join, ksqlDB also lists each source's ROWTIME and the like. */
function partitionedStar(alias: string | undefined, context: ListContext): Item[] {
  const { names, step, keyColumns } = context;
  const nameOf = names.namer();
  const key = step.key.map(({ spellings: [expression] }): Item =>
    expression.kind === "column"
      ? starItem(expression, names)
      : { name: nameOf(expression), expression, starred: true },
  );
  const columns = (alias === undefined ? names.inputs : [names.input(alias)]).flatMap((input) => {
    if (input.step.kind !== "read") return input.star.map((name) => column(name, input.alias));
    const { keys, values, headers, window } = input.step.source;
    const pseudo = names.inputs.length > 1 ? pseudoColumns : [];
    const all = [
      ...namesOf(values),
      ...namesOf(headers),
      ...pseudo,
      ...namesOf(keys),
      ...(window ? windowBounds : []),
    ];
    return all.map((name) => column(name, input.alias));
  });
  const rest = [...columns, ...(alias === undefined ? keyColumns : [])].filter(
    (each) => !key.some(({ expression }) => sameExpression(expression, each)),
  );
  const isWhole = alias === undefined || names.inputs.length === 1;
  const own = key.filter(
    ({ expression }) => isWhole || (expression.kind === "column" && expression.source === alias),
  );
  return [...own, ...rest.map((each) => starItem(each, names))];
}

function typed(items: readonly Item[], step: Step, environment: Environment): Output[] {
  const scope = scopeOf(step.slots, environment);
  const seen = new Set<string>();
  return items.map((item) => {
    const { name, expression } = item;
    if (seen.has(name))
      fail(
        "invalid_statement",
        `Two columns are called ${printName(name)}: give one another name with AS`,
      );
    seen.add(name);
    if (
      isSystemColumn(name.toUpperCase()) &&
      !(expression.kind === "column" && expression.name === name)
    )
      fail(
        "invalid_statement",
        `${printName(name)} is a reserved column name, and cannot be given with AS`,
      );
    const type =
      typeOf(expression, scope) ??
      fail(
        "type_mismatch",
        `${printName(name)} is NULL, which has no type: write CAST(NULL AS STRING), or another type`,
      );
    return { ...item, type: bounded(type) };
  });
}
