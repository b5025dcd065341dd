// Steps as operators of src/dataflow. A change's value is a row, and its key an array of the key's parts, or null.

import { aggregate, type Aggregator } from "../../dataflow/aggregate.ts";
import { withValues, type Change, type Header } from "../../dataflow/change.ts";
import { emit } from "../../dataflow/emit.ts";
import type { Flow, Graph } from "../../dataflow/graph.ts";
import { joinForeign } from "../../dataflow/join-foreign.ts";
import { joinStreams } from "../../dataflow/join-streams.ts";
import { joinTables } from "../../dataflow/join-tables.ts";
import { lookup } from "../../dataflow/lookup.ts";
import { filter, groupBy, map, mapValues } from "../../dataflow/map.ts";
import { source } from "../../dataflow/ports.ts";
import { toTable } from "../../dataflow/to-table.ts";
import { window, type Windows } from "../../dataflow/window.ts";
import { compileAggregate, compileTableFunction, type Aggregate } from "../calls.ts";
import { windowBounds } from "../catalogue.ts";
import { compile, compileCondition, compileRow } from "../compile.ts";
import type { Expression } from "../syntax.ts";
import { BIGINT, typesIn, type Row, type Value } from "../types.ts";
import { canonical } from "../values.ts";
import { nodesOf } from "../walk.ts";
import { joinGraceOf } from "./joins.ts";
import { topicReader } from "./records.ts";
import {
  column,
  isAmong,
  scopeOf,
  type Aggregation,
  type Environment,
  type Joining,
  type Step,
} from "./steps.ts";
import type { Stored } from "./storage.ts";

export interface Wiring {
  readonly graph: Graph;
  readonly environment: Environment;
  /** Of the record that is passing through the graph; each source sets it. */
  readonly current: { headers: readonly Header[] | undefined };
  /** Filters that have replaced others, or ask the clock: they cannot tell from a row whether it was let through. */
  readonly refiltered?: readonly Step[];
}

type StepOf<Kind> = Extract<Step, { kind: Kind }>;

export function flowOf(step: Step, wiring: Wiring): Flow<Row> {
  switch (step.kind) {
    case "read":
      return reading(step, wiring);
    case "filter":
      return filtering(step, wiring);
    case "project":
      return projecting(step, wiring);
    case "rekey":
      return rekeying(step, wiring);
    case "explode":
      return exploding(step, wiring);
    case "aggregate":
      return aggregating(step, wiring);
    default:
      return joining(step, wiring);
  }
}

export function rowOf(
  expressions: readonly Expression[],
  over: Step,
  { environment }: Wiring,
): (row: Row) => Row {
  return compileRow(expressions, scopeOf(over.slots, environment)).evaluate;
}

/** State and topics find a key by its bytes, in which equal maps and zeros may differ. */
function asKey(evaluate: (row: Row) => Row, parts: Step["key"]): (row: Row) => Row {
  if (
    !parts.some(({ type }) => typesIn(type).some(({ kind }) => kind === "MAP" || kind === "DOUBLE"))
  )
    return evaluate;
  return (row) => evaluate(row).map((value, at) => canonical(value, parts[at].type));
}

const nulls = (count: number): Row => Array.from({ length: count }, () => null);

/** For a join or a group: in SQL, NULL is equal to nothing. */
const unlessNull = (key: Row | null): Row | null =>
  key === null || key.includes(null) ? null : key;

function reading(step: StepOf<"read">, wiring: Wiring): Flow<Row> {
  const records = source(wiring.graph, topicReader(step.source as Stored, wiring));
  if (step.yields === "stream") return records;
  const width = step.slots.length;
  return mapValues(toTable(records), (row) => padded(row, width));
}

/** A row that was stored before the query was replaced lacks the columns that were added since. */
export const padded = (row: Row, width: number): Row =>
  row.length < width ? [...row, ...nulls(width - row.length)] : row;

function filtering(step: StepOf<"filter">, wiring: Wiring): Flow<Row> {
  const input = flowOf(step.input, wiring);
  const matches = compileCondition(step.condition, scopeOf(step.input.slots, wiring.environment));
  if (wiring.refiltered?.includes(step) !== true) return filter(input, matches);
  return map<Row, Row>(input, (change, send) => {
    const after = change.after !== undefined && matches(change.after) ? change.after : undefined;
    if (change.before !== undefined || after !== undefined)
      send(withValues(change, change.before, after));
  });
}

/** A view's bounds are those of its row's window: a column of that name is NULL where its side of a join is missing. */
function projecting(
  { input, expressions, view, window }: StepOf<"project">,
  wiring: Wiring,
): Flow<Row> {
  const flow = flowOf(input, wiring);
  if (view === undefined || window === undefined)
    return mapValues(flow, rowOf(expressions, input, wiring));
  const bounds = windowBounds.map((name) => ({ expression: column(name), type: BIGINT }));
  const evaluate = rowOf(expressions, { ...input, slots: [...bounds, ...input.slots] }, wiring);
  return mapValues(flow, (row, { window: own }) =>
    evaluate([own?.start ?? null, own?.end ?? null, ...row]),
  );
}

/** A record without a value keeps the parts of the new key that the old one alone decides. */
function rekeying({ input, by, key: parts }: StepOf<"rekey">, wiring: Wiring): Flow<Row> {
  const keyOf = asKey(rowOf(by, input, wiring), parts);
  const oldKey = input.key.flatMap(({ type, spellings }) =>
    spellings.slice(0, 1).map((expression) => ({ type, expression })),
  );
  const oldColumns = oldKey.map(({ expression }) => expression);
  const fromOldKey = by.map((expression) =>
    input.kind === "read" && columnsIn(expression).every((node) => isAmong(oldColumns, node))
      ? compile(expression, scopeOf(oldKey, wiring.environment)).evaluate
      : () => null,
  );
  const keyless = (key: Row | null): Row =>
    fromOldKey.map((evaluate) => evaluate(key ?? nulls(oldKey.length)));
  const step = (change: Change<Row>): Change<Row> => {
    const key =
      by.length === 0
        ? null
        : change.after === undefined
          ? keyless(change.key as Row | null)
          : keyOf(change.after);
    return {
      key,
      before: undefined,
      after: change.after,
      time: change.time,
      window: undefined,
      headers: change.headers,
    };
  };
  return map<Row, Row>(flowOf(input, wiring), (change, send) => send(step(change)), {
    kind: "selectKey",
    rekeys: true,
  });
}

const columnsIn = (expression: Expression) =>
  nodesOf(expression).filter((node) => node.kind === "column" && node.source !== undefined);

/** Several functions go side by side, as long as the longest; the others are then NULL. */
function exploding({ input, calls }: StepOf<"explode">, wiring: Wiring): Flow<Row> {
  const functions = calls.map((call) =>
    compileTableFunction(call, scopeOf(input.slots, wiring.environment)),
  );
  return map<Row, Row>(flowOf(input, wiring), (change, send) => {
    const row = change.after;
    if (row === undefined) return;
    const lists = functions.map(({ evaluate }) => evaluate(row));
    const count = Math.max(...lists.map(({ length }) => length));
    for (let at = 0; at < count; at++)
      send(withValues(change, undefined, [...row, ...lists.map((list) => list[at] ?? null)]));
  });
}

function aggregating(step: StepOf<"aggregate">, wiring: Wiring): Flow<Row> {
  const { input, windows, standard } = step;
  const keyOf = asKey(rowOf(step.by, input, wiring), step.key);
  const groups = groupBy(flowOf(input, wiring), standard ? keyOf : (row) => unlessNull(keyOf(row)));
  const functions = step.calls.map((call) =>
    compileAggregate(call, scopeOf(input.slots, wiring.environment)),
  );
  const aggregator = aggregatorOf(functions, { dropsEmpty: standard && step.by.length > 0 });
  const totals = windows
    ? window(groups, windowsOf(windows), aggregator)
    : aggregate(groups, aggregator);
  return mapValues(
    step.final ? emit(totals, { when: "final" }) : totals,
    (total, { key, window: bounds }) => {
      const row = (key as Row).slice();
      for (let at = 0; at < functions.length; at++) row.push(functions[at].result(total[at]));
      if (bounds !== undefined) row.push(bounds.start, bounds.end);
      return row;
    },
  );
}

/** A total is the state of each function, and then the number of its rows. */
function aggregatorOf(
  functions: readonly Aggregate[],
  { dropsEmpty }: { dropsEmpty: boolean },
): Aggregator<Row, Row> {
  const countOf = (total: Row): number => total[functions.length] as number;
  const totalOf = (count: number, stateOf: (of: Aggregate, at: number) => Value): Row => {
    const states = functions.map(stateOf);
    states.push(count);
    return states;
  };
  return {
    init: () => totalOf(0, ({ init }) => init()),
    add: (total, row) => totalOf(countOf(total) + 1, ({ add }, at) => add(total[at], row)),
    remove: (total, row) =>
      dropsEmpty && countOf(total) === 1
        ? undefined
        : totalOf(countOf(total) - 1, ({ remove }, at) => remove!(total[at], row)),
    merge: (one, other) =>
      totalOf(countOf(one) + countOf(other), ({ merge }, at) => merge(one[at], other[at])),
  };
}

function windowsOf(windows: NonNullable<Aggregation["windows"]>): Windows {
  const { graceMs } = windows;
  if (windows.kind === "session") return { type: "session", gapMs: windows.gapMs, graceMs };
  if (windows.kind === "tumbling") return { type: "tumbling", sizeMs: windows.sizeMs, graceMs };
  return { type: "hopping", sizeMs: windows.sizeMs, advanceMs: windows.advanceMs, graceMs };
}

function joining(step: Joining, wiring: Wiring): Flow<Row> {
  const { within, foreignKey, addedKeys } = step;
  const [noLeft, noRight] = [nulls(step.left.slots.length), nulls(step.right.slots.length)];
  // Behind an outer join, only some spellings of a part have its value.
  const [keyOfLeft, keyOfRight] = [step.left, step.right].map((side) =>
    rowOf(
      addedKeys.map((at) => ({ kind: "call", name: "COALESCE", args: side.key[at].spellings })),
      side,
      wiring,
    ),
  );
  const join = (left = noLeft, right = noRight, { key }: Pick<Change, "key">): Row => {
    if (key !== null) return [...left, ...right, ...addedKeys.map((at) => (key as Row)[at])];
    // joinSide() has taken it away, though it may be NULL only in part.
    return [...left, ...right, ...(left === noLeft ? keyOfRight(right) : keyOfLeft(left))];
  };
  const [left, right] = [joinSide(step, "left", wiring), joinSide(step, "right", wiring)];
  const plain = step.type === "inner" ? "inner" : "left";
  if (foreignKey !== undefined) {
    const keyOf = asKey(rowOf(foreignKey, step.left, wiring), step.right.key);
    return joinForeign(left, right, {
      type: plain,
      join,
      foreignKey: (row) => unlessNull(keyOf(row)),
    });
  }
  if (step.left.yields !== step.right.yields) return lookup(left, right, { type: plain, join });

  // A RIGHT JOIN is a LEFT JOIN with its sides swapped.
  const isSwapped = step.type === "right";
  const [first, second] = isSwapped ? [right, left] : [left, right];
  const swapped: typeof join = (one, other, at) => join(other, one, at);
  const spec = {
    type: step.type === "full" ? "outer" : plain,
    join: isSwapped ? swapped : join,
  } as const;
  if (within === undefined) return joinTables(first, second, spec);
  const [beforeMs, afterMs] = isSwapped
    ? [within.afterMs, within.beforeMs]
    : [within.beforeMs, within.afterMs];
  return joinStreams(first, second, {
    ...spec,
    beforeMs,
    afterMs,
    graceMs: joinGraceOf(within),
    eager: within.graceMs === undefined,
  });
}

/**
 * A key with a NULL in it finds no partner: a stream's record loses it, and a right table's row gets one that no left row
 * has.
 */
function joinSide(join: Joining, side: "left" | "right", wiring: Wiring): Flow<Row> {
  const flow = flowOf(join[side], wiring);
  const isTable = join[side].yields === "table";
  if (isTable && side === "left") return flow;

  return map<Row, Row>(flow, (change, send) => {
    const key =
      unlessNull(change.key as Row | null) ??
      (isTable ? [...(change.key as Row), flow.name] : null);
    send(key === change.key ? change : { ...change, key });
  });
}
