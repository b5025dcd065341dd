// IF NOT EXISTS and OR REPLACE: when a name may be used again. What has been written and stored must stay readable.

import { isDeepStrictEqual } from "node:util";
import { compileAggregate } from "../calls.ts";
import type { Catalogue, PersistentQuery, Source } from "../catalogue.ts";
import { fail } from "../errors.ts";
import type { ChangePlan, Planning } from "../plan.ts";
import { printName } from "../printer.ts";
import type { CreateAs, CreateSource, Expression } from "../syntax.ts";
import { nodesOf } from "../walk.ts";
import { change } from "./change.ts";
import { describeStep } from "./describe-steps.ts";
import { selectionOf } from "./result.ts";
import type { Dialect } from "./select.ts";
import {
  asStored,
  distinct,
  inputsOf,
  lastStepsOf,
  sameExpression,
  scopeOf,
  stepsOf,
  type Environment,
  type Step,
} from "./steps.ts";

/** A plan to do nothing, where IF NOT EXISTS finds the name taken. Throws SqlError where that is an error. */
export function checkName(
  statement: CreateSource | CreateAs,
  { sources }: Catalogue,
): ChangePlan | undefined {
  const { name, orReplace, ifNotExists } = statement;
  const existing = sources.get(name);
  if (
    orReplace &&
    (existing?.readOnly || (statement.kind === "createSource" && statement.readOnly))
  )
    fail(
      "invalid_statement",
      "A SOURCE STREAM or SOURCE TABLE cannot replace or be replaced: drop it, and create it again",
    );
  if (existing === undefined || orReplace) return undefined;
  const message = `A ${existing.kind} called ${printName(name)} exists already`;
  return ifNotExists ? change(message) : fail("already_exists", message);
}

/** Throws SqlError unless the source is new, or differs from the one that it replaces by columns at its end alone. */
export function checkUpgrade(source: Source, { sources }: Catalogue): void {
  const lower = source.name.toLowerCase();
  const twin =
    source.view &&
    sources
      .values()
      .find(({ name, view }) => view && name !== source.name && name.toLowerCase() === lower);
  if (twin)
    fail(
      "already_exists",
      `${printName(twin.name)} exists already, and the names of views must differ in more than case`,
    );
  const old = sources.get(source.name);
  if (old === undefined) return;
  const aspects: Record<string, (of: Source) => unknown> = {
    kind: (of) => of.kind,
    "key columns": (of) => of.keys,
    "header columns": (of) => of.headers,
    "value columns, to which it may only add at the end": (of) =>
      of.values.slice(0, old.values.length),
    window: (of) => of.window,
    topic: (of) => of.topic?.name,
    "key format": (of) => ({ ...of.topic?.keyFormat, schema: null }),
    "value format": (of) => ({ ...of.topic?.valueFormat, schema: null }),
    "TIMESTAMP column": (of) => of.topic?.timestamp,
  };
  for (const [aspect, of] of Object.entries(aspects))
    if (!isDeepStrictEqual(of(old), of(source)))
      fail(
        "invalid_statement",
        `What replaces ${printName(old.name)} must keep its ${aspect}. To change that, drop it first`,
      );
}

/** The query that has made the source of that name, if it runs. Throws SqlError while another inserts into it. */
export function replacedQuery(name: string, { catalogue }: Planning): PersistentQuery | undefined {
  const writers = [...catalogue.queries.values()].filter(({ sink }) => sink.name === name);
  const inserting = writers.find(({ role }) => role === "insert");
  if (inserting !== undefined)
    fail(
      "invalid_statement",
      `${printName(name)} cannot be replaced while ${inserting.id} inserts into it`,
    );
  return writers[0];
}

/** What a query takes over from the one that it replaces. Throws SqlError unless it can go on from that one's state. */
export function inheritance(
  replaced: PersistentQuery,
  { step, dialect }: { step: Step; dialect: Dialect },
  { environment }: Planning,
): Pick<PersistentQuery, "id" | "isRefiltered"> {
  const old = selectionOf(replaced, { environment, dialect }).step;
  if (!isDeepStrictEqual(stateOf(old), stateOf(step)))
    fail(
      "invalid_statement",
      "A query can be replaced only by one with the same sources, joins, keys, windows and aggregates. To change those, drop it first",
    );
  if (!isDeepStrictEqual(aggregatedTypes(old, environment), aggregatedTypes(step, environment)))
    fail(
      "invalid_statement",
      "What replaces a query must give its aggregates values of the same types. To change those, drop it first",
    );
  if (!isDeepStrictEqual(groupRulesOf(old), groupRulesOf(step)))
    fail(
      "invalid_statement",
      "What replaces a query cannot move an aggregate of a table into a subquery or out of it, for only there is NULL a group. To do that, drop it first",
    );
  const [before, now] = [old, step].map((each) => lastStepsOf(each).map(meaningOf));
  const isRefiltered =
    step.yields === "table" && (replaced.isRefiltered || !isDeepStrictEqual(before, now));
  return { id: replaced.id, ...(isRefiltered && { isRefiltered }) };
}

/** The end of the answer to a view's replacement, or nothing. Its readers compute it themselves, as it was when they were planned. */
export function outdatedReadersNote({ name, definition }: Source, catalogue: Catalogue): string {
  // A query's outline (server/excerpt.ts) leaves out a definition that is the catalogue's.
  const former = catalogue.sources.get(name)?.definition;
  const isOutdated = (read: Source): boolean =>
    read.name === name && (read.definition ?? former)?.select !== definition?.select;
  const ids = [...catalogue.queries.values()]
    .filter(({ reads }) => reads.some(isOutdated))
    .map(({ id }) => id);
  return ids.length === 0
    ? ""
    : `. These go on with an earlier SELECT of ${printName(name)}, until you drop them and create them again: ${ids.join(", ")}`;
}

function stateOf(top: Step): unknown[] {
  return stepsOf(top).flatMap((step): unknown[] => {
    if (step.kind === "read") return [step.source.name];
    if (step.kind !== "join" && step.kind !== "aggregate" && step.kind !== "rekey") return [];
    // A join stores its inputs' rows, and an aggregate of a table must take back exactly what it once added.
    const isBound = step.kind === "join" || step.input.yields === "table";
    return [
      describeStep(step),
      step.kind === "rekey" ? [] : step.slots,
      isBound ? inputsOf(step).flatMap(stepsOf).map(meaningOf) : originsOf(step.by, step.input),
    ];
  });
}

/** What the subqueries of a stream compute these expressions from, the outermost first. They may change all else. */
function originsOf(expressions: readonly Expression[], step: Step): unknown[] {
  if (step.kind === "read" || step.kind === "join" || step.kind === "aggregate") return [];
  if (step.kind !== "project") return originsOf(expressions, step.input);
  const used = distinct(expressions.flatMap(nodesOf).filter(({ kind }) => kind === "column"));
  const origins = used.flatMap((name) =>
    step.expressions.filter((_, at) => sameExpression(step.slots[at].expression, name)),
  );
  return origins.length === 0 ? [] : [origins, ...originsOf(origins, step.input)];
}

/** With the names that a subquery gives, by which the steps behind it go. */
const meaningOf = (step: Step): unknown => [
  describeStep(step),
  step.kind === "project" && step.slots,
];

/** A row must be taken back by the rule by which it was added or left out. */
const groupRulesOf = (top: Step): boolean[] =>
  stepsOf(top).flatMap((step) =>
    step.kind === "aggregate" && step.input.yields === "table" ? [step.standard] : [],
  );

/** A subquery may change them under the same names. Only a plain COUNT keeps nothing of its values. */
function aggregatedTypes(top: Step, environment: Environment): unknown[] {
  const stored = asStored(environment);
  return stepsOf(top)
    .filter((step) => step.kind === "aggregate")
    .flatMap(({ calls, input }) =>
      calls
        .filter((call) => call.distinct || call.name.toUpperCase() !== "COUNT")
        .map((call) => compileAggregate(call, scopeOf(input.slots, stored)).argumentTypes),
    );
}
