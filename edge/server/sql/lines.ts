// Answers POST /v1/sql in lines (contract/sql-lines.ts), or in server-sent events that have a line each.

import { ownerOf } from "../../../src/authorize.ts";
import { granted, type Refusal } from "../../../src/errors.ts";
import { fail } from "../../../src/sql/errors.ts";
import type { Done, Head, ResultRow, SqlEvent } from "../../../src/sql/server/events.ts";
import { tableOf } from "../../../src/sql/server/listing-table.ts";
import { typeText } from "../../../src/sql/types.ts";
import { headerNames, mediaTypes } from "../../contract/names.ts";
import type { DoneLine, HeadLine } from "../../contract/sql-lines.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { spendKey } from "../idempotency-key.ts";
import { problemOf } from "../problem.ts";
import type { RouteContext } from "../route-context.ts";
import { refusalOfSql, ScriptCall } from "./script-call.ts";

type Frame = (line: string, cursor?: string) => string;

const asLine: Frame = (line) => `${line}\n`;
const asEvent: Frame = (line, cursor) =>
  `${cursor === undefined ? "" : `id: ${cursor}\n`}data: ${line}\n\n`;

export async function answerSql(call: RouteContext): Promise<HttpAnswer> {
  const { headers, requestId } = call.context;
  const isEvents = (headers["accept"] ?? "").includes("text/event-stream");
  const frame = isEvents ? asEvent : asLine;
  try {
    const { value: body } = granted(await call.jsonBody("SqlRequest"));
    checkNumbers(body.params);
    const running = new ScriptCall(call);
    const cursor = headers["last-event-id"] || body.cursor;
    const script = await running.script({ ...body, ...(cursor && { cursor }) });
    const repeat = script.isChanging ? await refuseRepeat(call) : null;
    if (repeat !== null) return call.refuse(repeat);
    return await running.stream(linesOf(script.run(), frame), {
      type: isEvents ? "text/event-stream" : mediaTypes.lines,
      idle: isEvents ? ":\n" : "\n",
      broken: (why) => frame(JSON.stringify({ error: problemOf(why, requestId) })),
    });
  } catch (thrown) {
    return call.refuse(refusalOfSql(thrown));
  }
}

/** The key stands for the whole script, not for its writes: a second run would compute other rows, or drop what the first made. */
async function refuseRepeat(call: RouteContext): Promise<Refusal | null> {
  const { caller, services, context } = call;
  const key = context.headers[headerNames.idempotencyKey];
  if (key === undefined) return null;
  // Room for keys is bounded: a mere reader must not take it from writers.
  const may = (action: "write" | "alter") =>
    services.security.authorizeAny(caller, action, "topic");
  if (!may("write") && !may("alter")) return call.denial("write", { type: "topic" });
  const idempotency = { principal: ownerOf(caller), key, bodyHash: new Uint8Array(16) };
  const refusal = await spendKey(call, idempotency, "These statements have arrived before");
  if (refusal === null) return null;
  const detail = `${refusal.detail}. An earlier try may have done some or all: look before you run them again`;
  return { ...refusal, detail, sideEffects: "unknown" };
}

/** The body's reader has rounded them by now. */
function checkNumbers(value: unknown): void {
  if (typeof value === "object" && value !== null) Object.values(value).forEach(checkNumbers);
  else if (Number.isInteger(value) && !Number.isSafeInteger(value))
    fail("invalid_value", "A parameter beyond 2^53 must come as a string, for CAST(? AS BIGINT)");
}

async function* linesOf(events: AsyncIterable<SqlEvent>, frame: Frame): AsyncGenerator<string> {
  let count: number | null = null;
  for await (const event of events) {
    switch (event.type) {
      case "head":
        count = 0;
        yield frame(JSON.stringify(headLine(event)));
        break;
      case "rows":
        count! += event.rows.length;
        yield event.rows.map((row) => frame(rowLine(row))).join("");
        break;
      case "cursor":
        yield frame(JSON.stringify({ cursor: event.cursor, warning: event.warning }), event.cursor);
        break;
      case "done":
        yield endLines(event, count)
          .map((line) => frame(JSON.stringify(line)))
          .join("");
        count = null;
    }
  }
}

function headLine({ text, columns, live, queryId }: Head): HeadLine {
  const named = columns.map(({ name, type }) => ({ name, type: typeText(type) }));
  return {
    statement: text,
    columns: named,
    ...(live && { live: live.yields, from: live.from, queryId }),
  };
}

function rowLine({ json, key, deleted }: ResultRow): string {
  const identity = typeof key === "string" ? `,"key":${JSON.stringify(key)}` : "";
  return `{"row":${json}${identity}${deleted === true ? ',"deleted":true' : ""}}`;
}

/** `count` is null for a statement that has sent no head yet. */
function endLines({ text, listing, message, settings }: Done, count: number | null): object[] {
  const {
    titles,
    rows,
    note = message,
  } = listing === undefined ? { titles: [], rows: [] } : tableOf(listing);
  const typeOf = (at: number): string =>
    rows.some((row) => typeof row[at] === "number") ? "BIGINT" : "STRING";
  const head: HeadLine = {
    statement: text,
    columns: titles.map((name, at) => ({ name, type: typeOf(at) })),
  };
  const done: DoneLine = { done: true, count: count ?? rows.length, message: note, settings };
  return count === null ? [head, ...rows.map((row) => ({ row })), done] : [done];
}
