// Runs a push query, or a pull query over a stream, for the one who asked.
//
// A cursor holds how far each stream was read. Where that is all that a query needs, it goes on there without gap or repeat
// (tables that it looks up are read anew). One that aggregates, or joins streams, begins again where it first began, and says so.

import { Buffer } from "node:buffer";
import type { TaskContext } from "../../jobs/task.ts";
import type { Positions } from "../../streams/runtime/changelog-format.ts";
import { runTransient } from "../../streams/runtime/transient.ts";
import type { StreamingQuery } from "../catalogue.ts";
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
  const given = push.cursor === undefined ? undefined : readCursor(push.cursor);
  const resumes = plan.resumes && plan.yields === "stream";
  const { graph, from } = transientGraph(wholeTables(plan.query), environment);
  const topics = plan.query.reads.flatMap(({ kind, topic }) =>
    topic === undefined ? [] : [{ kind, name: topic.name }],
  );
  const readAnew = topics
    .filter(({ kind, name }) => kind !== "stream" && from(name) === "earliest")
    .map(({ name }) => name);
  const start = topics.every(({ name }) => from(name) === "earliest") ? "earliest" : "latest";
  const epochs = runTransient({
    ...context,
    graph,
    from,
    changes: environment.changes,
    positions: given?.positions,
    until: plan.untilEnd ? "end" : undefined,
    onError: (_record, error) => environment.log(error),
  });
  let count = resumes ? (given?.count ?? 0) : 0;
  let first: Positions | undefined;
  for await (const { outputs, positions } of epochs) {
    if (first === undefined)
      yield headOf(context, { ...push, from: resumes && given !== undefined ? "cursor" : start });
    first ??= positions;
    const rows = outputs.slice(0, (plan.limit ?? Infinity) - count).map(pushedRow);
    count += rows.length;
    yield* inParts(plan.yields === "table" ? rows : rows.map(({ json }) => ({ json })));
    if (count >= (plan.limit ?? Infinity)) {
      yield { type: "done", text, isLimited: true };
      return;
    }
    const cursor = plan.untilEnd
      ? ""
      : cursorOf({ positions: resumes ? positions : first, count }, readAnew);
    const warning = environment.takeTrouble() ?? undefined;
    if (!plan.untilEnd || warning !== undefined) yield { type: "cursor", cursor, warning };
  }
  yield { type: "done", text };
}

/** Who follows a table wants to see its rows, unless they have said otherwise. */
function wholeTables(query: StreamingQuery): StreamingQuery {
  const isOfTables = query.reads.every(({ kind }) => kind !== "stream");
  return isOfTables && startOf(query.settings) === undefined
    ? { ...query, from: "earliest" }
    : query;
}

function headOf({ world }: TaskContext, { plan, text, from }: Push & { from: Start }): Head {
  const queryId = `transient_${Buffer.from(world.randomBytes(8)).toString("hex")}`;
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

function cursorOf({ positions, count }: Place, readAnew: readonly string[]): string {
  const streams = Object.entries(positions).filter(([topic]) => !readAnew.includes(topic));
  const kept = streams.map(([topic, { topicId, offsets }]) => [topic, topicId, offsets]);
  return Buffer.from(JSON.stringify([count, ...kept])).toString("base64url");
}

function readCursor(cursor: string): Place {
  try {
    const [count, ...kept] = JSON.parse(Buffer.from(cursor, "base64url").toString()) as [
      number,
      ...[string, string, number[]][],
    ];
    const numbers = [count, ...kept.flatMap(([, , offsets]) => [...offsets])];
    if (numbers.every((one) => Number.isSafeInteger(one) && one >= 0))
      return {
        count,
        positions: Object.fromEntries(
          kept.map(([topic, topicId, offsets]) => [
            topic,
            { topicId, offsets, times: offsets.map(() => -1) },
          ]),
        ),
      };
  } catch {
    // Refused below.
  }
  return fail("invalid_statement", "The cursor is not one that a push query has given");
}
