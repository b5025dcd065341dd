// Runs a push query, or a pull query over a stream, for the one who asked.
//
// A cursor holds how far each topic was read. Where that is all that a query needs, it goes on there without gap or repeat
// (tables that it looks up are first read again, up to there). One that aggregates, or joins streams, begins again where it first began, and says so.

import { Buffer } from "node:buffer";
import { parseKnownNames } from "../../bytes/numeric-names.ts";
import type { TaskContext } from "../../jobs/task.ts";
import type { Positions } from "../../streams/runtime/changelog-format.ts";
import { runTransient } from "../../streams/runtime/transient.ts";
import type { Source, StreamingQuery } from "../catalogue.ts";
import { fail } from "../errors.ts";
import type { PushPlan } from "../plan.ts";
import { startOf } from "../plan/properties.ts";
import { pushedRow, transientGraph } from "../run.ts";
import type { RunEnvironment } from "./environment.ts";
import type { Head, ResultRow, Rows, SqlEvent, Start } from "./events.ts";

interface Push {
  readonly plan: PushPlan;
  readonly text: string;
  readonly environment: RunEnvironment;
  readonly cursor: string | undefined;
}

/** Of one event, so that it fits into an answer of the Worker. */
const rowsCharsMax = 256 * 1024;

export async function* pushEvents(context: TaskContext, push: Push): AsyncGenerator<SqlEvent> {
  const { plan, text, environment } = push;
  const { limit = Infinity } = plan;
  const given = push.cursor === undefined ? undefined : readCursor(push.cursor);
  const { graph, from } = transientGraph(wholeTables(plan.query), environment);
  const { streams, tables } = topicsOf(plan.query);
  // A topic that is also read as a table is read again, and would repeat the stream's records.
  const resumes = plan.resumes && !streams.some((topic) => tables.includes(topic));
  const start = [...streams, ...tables].every((topic) => from(topic) === "earliest")
    ? "earliest"
    : "latest";
  const epochs = runTransient({
    ...context,
    graph,
    from,
    changes: environment.changes,
    positions: given?.positions,
    readAgain: resumes ? tables : [],
    until: plan.untilEnd ? "end" : undefined,
    onError: (_record, error) => environment.log(error),
  });
  let count = resumes ? (given?.count ?? 0) : 0;
  let first: Positions | undefined;
  for await (const { outputs, positions, warnings } of epochs) {
    if (first === undefined)
      yield headOf(context, { ...push, from: resumes && given !== undefined ? "cursor" : start });
    first ??= positions;
    const rows = outputs.slice(0, limit - count).map(pushedRow);
    count += rows.length;
    yield* inParts(plan.yields === "table" ? rows : rows.map(({ json }) => ({ json })));
    const warning =
      [...warnings, environment.takeTrouble()].filter(Boolean).join(". ") || undefined;
    const cursor = plan.untilEnd ? "" : cursorOf({ positions: resumes ? positions : first, count });
    const goesOn = count < limit && !plan.untilEnd;
    if (goesOn || warning !== undefined) yield { type: "cursor", cursor, warning };
    if (count >= limit) break;
  }
  yield { type: "done", text, isLimited: count >= limit };
}

function topicsOf({ reads }: StreamingQuery): { streams: string[]; tables: string[] } {
  const of = (kind: Source["kind"]): string[] =>
    reads.flatMap((source) => (source.kind === kind ? [source.topic!.name] : []));
  return { streams: of("stream"), tables: of("table") };
}

/** Who follows a table wants to see its rows, unless they have said otherwise. */
function wholeTables(query: StreamingQuery): StreamingQuery {
  const isOfTables = query.reads.every(({ kind }) => kind !== "stream");
  return isOfTables && startOf(query.settings) === undefined
    ? { ...query, from: "earliest" }
    : query;
}

function headOf({ world }: TaskContext, { plan, text, from }: Push & { from: Start }): Head {
  const queryId = `transient_${world.randomBytes(8).toHex()}`;
  return {
    type: "head",
    text,
    queryId,
    columns: plan.columns,
    reads: "log",
    ...(!plan.untilEnd && { live: { yields: plan.yields, from } }),
  };
}

export function* inParts(rows: readonly ResultRow[]): Generator<Rows> {
  let [start, chars] = [0, 0];
  for (const [at, { json }] of rows.entries()) {
    chars += json.length;
    if (chars < rowsCharsMax && at < rows.length - 1) continue;
    yield { type: "rows", rows: rows.slice(start, at + 1) };
    [start, chars] = [at + 1, 0];
  }
}

interface Place {
  readonly positions: Positions;
  /** Rows so far, for LIMIT. */
  readonly count: number;
}

/** As JSON, in base64url. */
type Cursor = [
  count: number,
  ...topics: [name: string, topicId: string, offsets: readonly number[]][],
];

function cursorOf({ positions, count }: Place): string {
  const topics = Object.entries(positions).map(([name, { topicId, offsets }]) => [
    name,
    topicId,
    offsets,
  ]);
  return Buffer.from(JSON.stringify([count, ...topics])).toString("base64url");
}

function readCursor(cursor: string): Place {
  try {
    const [count, ...topics] = parseKnownNames(
      Buffer.from(cursor, "base64url").toString(),
    ) as Cursor;
    const positions = topics.map(([name, topicId, offsets]) => {
      if (!offsets.every((offset) => isWhole(offset, -1))) throw new RangeError();
      return [name, { topicId, offsets, times: offsets.map(() => -1) }] as const;
    });
    if (isWhole(count, 0)) return { count, positions: Object.fromEntries(positions) };
  } catch {
    // Refused below.
  }
  return fail("invalid_statement", "The cursor is not one that a push query has given");
}

const isWhole = (number: number, min: number): boolean =>
  Number.isSafeInteger(number) && number >= min;
