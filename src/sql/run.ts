// A planned query as a graph of operators, made anew from its JSON wherever it is to run.
//
// A record that cannot be read, or has no valid time, goes to `environment.log` and is left out. A row that cannot be
// written throws SqlError out of the topology: what becomes of it is the runtime's `onError`.

import type { Change, Header } from "../dataflow/change.ts";
import { emit } from "../dataflow/emit.ts";
import { Graph, type Flow } from "../dataflow/graph.ts";
import { map, mapValues } from "../dataflow/map.ts";
import { sink, view, type OutputRecord } from "../dataflow/ports.ts";
import type { ViewLayout } from "../streams/runtime/view-row.ts";
import { castOf } from "./cast.ts";
import type { PersistentQuery, StreamingQuery } from "./catalogue.ts";
import { jsonRowWriter } from "./formats/json-values.ts";
import { flowOf, rowOf, type Wiring } from "./plan/flows.ts";
import { rowTimeOf, topicWriter } from "./plan/records.ts";
import { outputsOf, persistentResult, selectionOf, type Result } from "./plan/result.ts";
import { lastStepsOf, sourcesOf, stepsOf, type Environment, type Step } from "./plan/steps.ts";
import type { Stored } from "./plan/storage.ts";
import { topicRows } from "./plan/topic-rows.ts";
import { layoutOf } from "./plan/view-layout.ts";
import { sameType, type Row, type SqlType } from "./types.ts";
import { canonical } from "./values.ts";
import { isVolatile, nodesOf } from "./walk.ts";

export type { Environment };

/** What the runtime needs to run a query. */
export interface Runnable {
  readonly graph: Graph;
  /** Where to begin in each topic. */
  readonly from: (topic: string) => "earliest" | "latest";
  /** Of its view, if it keeps one. */
  readonly layouts: ReadonlyMap<string, ViewLayout>;
}

/** Throws SqlError where the query cannot be planned any more, as when a function has gone. */
export function persistentGraph(query: PersistentQuery, given: Environment = {}): Runnable {
  const plain = wiringOf(query, given);
  const result = persistentResult(query, plain.environment);
  const wiring = {
    ...plain,
    refiltered: (query.isRefiltered ? lastStepsOf : volatileStepsOf)(result.step),
  };
  const target = query.sink;
  const rows = timed(projected(result, query, wiring), query, wiring);
  const flow = result.step.yields === "table" ? emit(rows) : rows;
  if (target.topic !== undefined && query.role !== "keep")
    sink(
      target.kind === "table" ? topicRows(flow, result, given) : flow,
      topicWriter(target as Stored),
    );
  const layouts = new Map<string, ViewLayout>();
  if (target.view !== undefined) {
    view(flow, {
      name: target.name,
      index: target.view.indexes,
      retentionMs: target.view.retentionMs,
    });
    layouts.set(target.name, layoutOf(target, result));
  }
  return { graph: wiring.graph, from: startsOf(query, result.step), layouts };
}

/** The last steps, if one of them may judge a row otherwise than it did when the row came. */
function volatileStepsOf(top: Step): Step[] {
  const steps = lastStepsOf(top);
  const expressions = steps.flatMap((step) =>
    step.kind === "filter" ? [step.condition] : step.kind === "project" ? step.expressions : [],
  );
  return expressions.flatMap(nodesOf).some(isVolatile) ? steps : [];
}

function wiringOf({ settings }: StreamingQuery, given: Environment): Wiring {
  return {
    graph: new Graph(),
    environment: { ...given, properties: settings, isStored: true },
    current: { headers: undefined },
  };
}

/** The value columns, under the key. As in ksqlDB, a result has the headers of the record that caused it. */
function projected(
  { step, keys, values }: Result,
  query: PersistentQuery,
  wiring: Wiring,
): Flow<Row> {
  const [evaluateKey, evaluate] = [keys, values].map((each) =>
    rowOf(expressionsOf(each), step, wiring),
  );
  const isInsert = query.role === "insert";
  const asKey = isInsert ? widening(keys, query.sink.keys) : undefined;
  const asValue = isInsert ? widening(values, query.sink.values) : undefined;
  const valueOf = (row: Row | undefined): Row | undefined =>
    row && (asValue ? asValue(evaluate(row)) : evaluate(row));
  const keyOf = (key: Row | null, row: Row | undefined): Row | null => {
    // A join takes away a key that is NULL in part, and the value lacks its columns.
    const parts = key === null && keys.length > 1 && row ? evaluateKey(row) : undefined;
    const whole = parts?.some((part) => part !== null) ? parts : key;
    return asKey && whole ? asKey(whole) : whole;
  };
  return map<Row, Row>(flowOf(step, wiring), ({ key, before, after, time, window }, send) =>
    send({
      key: keyOf(key as Row | null, after),
      // Nothing behind this reads it: it only tells that there was a row.
      before,
      after: valueOf(after),
      time,
      window,
      headers: wiring.current.headers,
    }),
  );
}

const expressionsOf = (outputs: Result["keys"]) => outputs.map(({ expression }) => expression);

type Typed = readonly { readonly type: SqlType }[];

/** For INSERT INTO, whose DECIMAL columns may be wider than what is selected. undefined: none is. */
function widening(from: Typed, to: Typed): ((row: Row) => Row) | undefined {
  if (from.every(({ type }, at) => sameType(type, to[at].type))) return undefined;
  const casts = from.map(({ type }, at) => castOf(type, to[at].type));
  return (row) => casts.map((cast, at) => cast(row[at]));
}

/** WITH (TIMESTAMP=..) of CREATE .. AS: the time of a result comes from one of its columns. */
function timed(flow: Flow<Row>, query: PersistentQuery, wiring: Wiring): Flow<Row> {
  const timeOf = query.role === "create" ? rowTimeOf(query.sink, wiring.environment) : undefined;
  if (timeOf === undefined) return flow;
  return map<Row, Row>(flow, (change, send) => {
    const time =
      change.after === undefined ? change.time : timeOf(change.key as Row | null, change.after);
    if (time !== undefined) send({ ...change, time });
  });
}

/** A join or a total over a table that was read from its middle would be wrong, and so would a view. */
function startsOf({ from }: StreamingQuery, step: Step): Runnable["from"] {
  const whole = [
    ...(isPlain(step) ? [] : sourcesOf(step).filter(({ kind }) => kind === "table")),
    ...stepsOf(step).flatMap((each) =>
      each.kind === "project" && each.view ? sourcesOf(each) : [],
    ),
  ];
  return (name) => (whole.some(({ topic }) => topic?.name === name) ? "earliest" : from);
}

const isPlain = (step: Step): boolean =>
  stepsOf(step).every(({ kind }) => kind !== "join" && kind !== "aggregate");

/** A row of a push query. */
export interface PushedRow {
  /** A JSON array: a value for each column of the plan. */
  readonly json: string;
  /** Of a table: a text that rows with the same key and window have in common. null for a stream. */
  readonly key: string | null;
  /** The table's row is gone: `json` has its key columns and the bounds of its window, and nulls for the rest. */
  readonly deleted: boolean;
  /** ms since the Unix epoch. */
  readonly time: number;
}

export function pushedRow({ key, value, headers, timestamp }: OutputRecord): PushedRow {
  return {
    json: value as string,
    key: key as string | null,
    deleted: headers !== undefined,
    time: timestamp,
  };
}

const deletedMark: readonly Header[] = [["deleted", null]];

/** For a push query: its outputs are for `pushedRow()`, and no topic. Throws as `persistentGraph()` does. */
export function transientGraph(query: StreamingQuery, given: Environment = {}): Runnable {
  const wiring = wiringOf(query, given);
  const { step, outputs } = selectionOf(query, {
    environment: wiring.environment,
    dialect: "ksql",
  });
  const evaluate = rowOf(expressionsOf(outputs), step, wiring);
  const [keyText, rowText] = [jsonRowWriter(step.key), jsonRowWriter(outputs, query.settings)];
  // Behind its parts a key may have marks, by which joinSide() keeps rows with a NULL apart.
  const keyOf = ({ key, window }: Change<Row>): string =>
    keyText(step.key.map(({ type }, at) => canonical((key as Row)[at], type))) +
    (key as string[]).slice(step.key.length).join() +
    (window ? `@${window.start}/${window.end}` : "");
  const rows = mapValues(flowOf(step, { ...wiring, refiltered: volatileStepsOf(step) }), evaluate);
  const isTable = step.yields === "table";
  const places = outputs.map((output) =>
    step.key.findIndex((part) => outputsOf(part, outputs).includes(output)),
  );
  const remnantOf = ({ key, window }: Change<Row>): Row =>
    outputs.map(({ expression }, at) => {
      if (places[at] >= 0) return (key as Row)[places[at]];
      const name = expression.kind === "column" ? expression.name : "";
      return (
        (name === "WINDOWSTART" ? window?.start : name === "WINDOWEND" ? window?.end : null) ?? null
      );
    });
  // Begun in the middle of a table, it does not know which rows were there: a net change would swallow their deletion.
  const when = isPlain(step) && query.from === "latest" ? "every" : undefined;
  const shown = isTable
    ? emit(rows, { when })
    : map<Row, Row>(rows, (change, send) => change.after && send(change));
  sink(shown, {
    topic: "",
    encode: (change) => ({
      key: isTable ? keyOf(change) : null,
      value: rowText(change.after ?? remnantOf(change)),
      headers: change.after === undefined ? deletedMark : undefined,
    }),
  });
  return { graph: wiring.graph, from: startsOf(query, step), layouts: new Map() };
}
