// GROUP BY, WINDOW and aggregate functions: their rules, and the step that they make.

import { compileAggregate } from "../calls.ts";
import { windowBounds, type KeyWindow } from "../catalogue.ts";
import { typeOf } from "../compile.ts";
import { fail } from "../errors.ts";
import { builtIn } from "../functions/catalogue.ts";
import { printDuration, printExpression } from "../printer.ts";
import type { Call, Expression, Query, WindowSyntax } from "../syntax.ts";
import { dayMs } from "../time-text.ts";
import { BIGINT } from "../types.ts";
import { nodesOf } from "../walk.ts";
import { overlapMax } from "../../dataflow/window.ts";
import {
  column,
  distinct,
  scopeOf,
  type Aggregation,
  type Environment,
  type KeyPart,
  type Step,
} from "./steps.ts";

/** The calls of aggregate or of table functions, each once. Throws SqlError where one is inside another, or a function is unknown. */
export function callsIn(
  expressions: readonly Expression[],
  kind: "aggregate" | "table",
  { functions = builtIn }: Environment,
): Call[] {
  const within = (all: readonly Expression[]): Call[] =>
    all
      .flatMap(nodesOf)
      .filter(
        (node): node is Call => node.kind === "call" && functions.get(node.name).kind === kind,
      );
  const calls = distinct(within(expressions));
  const nested = calls.find((call) => within(call.args).length > 0);
  if (nested !== undefined)
    fail(
      "invalid_statement",
      `Calls of ${kind} functions cannot be nested, as in ${printExpression(nested)}: use a subquery`,
    );
  return calls;
}

/** The key that GROUP BY or PARTITION BY makes. */
export function keyOf(by: readonly Expression[], input: Step, environment: Environment): KeyPart[] {
  if (distinct(by).length < by.length)
    fail("invalid_statement", "An expression stands twice in GROUP BY or PARTITION BY");
  return by.map((expression) => ({
    type:
      typeOf(expression, scopeOf(input.slots, environment)) ??
      fail("type_mismatch", "NULL cannot be a part of a key"),
    spellings: [expression],
  }));
}

export function aggregated(
  input: Step,
  query: Query,
  parts: Pick<Aggregation, "by" | "calls" | "standard"> & { readonly environment: Environment },
): Step {
  const { by, calls, standard, environment } = parts;
  if (query.window !== undefined && input.yields === "table")
    fail(
      "invalid_statement",
      "WINDOW needs a stream: a table's rows change, and do not stay in one window",
    );
  const key = keyOf(by, input, environment);
  const results = calls.map((expression) => {
    const aggregate = compileAggregate(expression, scopeOf(input.slots, environment));
    if (input.yields === "table" && aggregate.remove === undefined)
      fail(
        "unsupported",
        `${expression.name} cannot be kept up to date over a table, whose rows can be taken back: ask it in a pull query`,
      );
    return { expression, type: aggregate.type };
  });
  const final = query.emit === "final";
  const windows = query.window && { ...query.window, graceMs: graceOf(query.window, query.emit) };
  const slots = [
    ...key.map(({ type, spellings }) => ({ expression: spellings[0], type })),
    ...results,
    ...(windows ? windowBounds.map((name) => ({ expression: column(name), type: BIGINT })) : []),
  ];
  const window = windows && keyWindowOf(windows);
  return {
    kind: "aggregate",
    input,
    by,
    calls,
    windows,
    final,
    standard,
    yields: "table",
    slots,
    key,
    window,
  };
}

export const spanOf = (window: WindowSyntax): number =>
  window.kind === "session" ? window.gapMs : window.sizeMs;

/** Default: until a day after the window's start, as in ksqlDB. Throws SqlError for a window that cannot be. */
function graceOf(window: WindowSyntax, emit: Query["emit"]): number {
  const spanMs = spanOf(window);
  if (spanMs === 0) fail("invalid_statement", "A window must be longer than 0");
  if (
    window.kind === "hopping" &&
    (window.advanceMs > spanMs || spanMs / window.advanceMs > overlapMax)
  )
    fail(
      "invalid_statement",
      `ADVANCE BY must be from ${printDuration(Math.ceil(spanMs / overlapMax))} to the window's SIZE, found ${printDuration(window.advanceMs)}`,
    );
  const { retentionMs = Infinity } = window;
  const graceMs =
    window.graceMs ?? (emit === "final" ? 0 : Math.max(0, Math.min(dayMs, retentionMs) - spanMs));
  if (retentionMs < spanMs + graceMs)
    fail(
      "invalid_statement",
      `RETENTION must cover the window and its grace, ${printDuration(spanMs + graceMs)}, found ${printDuration(retentionMs)}`,
    );
  return graceMs;
}

function keyWindowOf(window: WindowSyntax): KeyWindow {
  return window.kind === "session"
    ? { kind: "session" }
    : { kind: window.kind, sizeMs: window.sizeMs };
}
