// POST /inserts-stream: a line that names a stream or table, then a JSON object a line; each is acknowledged once it is committed.
// Through a proxy all are acknowledged when the body is read no more (../streamed.ts says why): only their number waits.

import { isDeepStrictEqual } from "node:util";
import { Fault, granted } from "../../../src/errors.ts";
import { isJsonObject, parseExact } from "../../../src/registry/exact-json.ts";
import { sourceNamed, type Source } from "../../../src/sql/catalogue.ts";
import { fail } from "../../../src/sql/errors.ts";
import { rowsMax } from "../../../src/sql/plan/insert-values.ts";
import { insertOf } from "../../../src/sql/server/json-rows.ts";
import { Script, scriptCharsMax, type ScriptParts } from "../../../src/sql/server/script.ts";
import { StoredCatalogue } from "../../../src/sql/server/stored-catalogue.ts";
import type { InsertValues } from "../../../src/sql/syntax.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { readPiece } from "../body.ts";
import type { RouteContext } from "../route-context.ts";
import { ScriptCall } from "../sql/script-call.ts";
import { isProxied } from "../streamed.ts";
import { errorOf } from "./exchange.ts";

export async function insertStream(call: RouteContext): Promise<HttpAnswer> {
  const scriptCall = new ScriptCall(call);
  const { headers } = call.context;
  // ksqlDB's own client sends no row before the head of the answer has come, so no proxy can drop one then.
  const atEnd = isProxied(headers) && !headers["user-agent"]?.startsWith("ksqlDB Java Client");
  const counts = commitsOf(call, await scriptCall.parts());
  let seq = 0;
  async function* acks(): AsyncGenerator<string> {
    for await (const count of atEnd ? summed(counts) : counts) {
      // Clients wait for the head of the answer before they send a row.
      if (count === 0 && seq === 0) yield "\n";
      for (let left = count; left > 0; left -= rowsMax) {
        const length = Math.min(left, rowsMax);
        yield Array.from({ length }, () => `{"status":"ok","seq":${seq++}}\n`).join("");
        await call.step();
      }
    }
  }
  return await scriptCall.stream(acks(), {
    type: "application/vnd.ksqlapi.delimited.v1",
    idle: "\n",
    broken: (why) => `${JSON.stringify({ status: "error", seq, ...errorOf(why) })}\n`,
  });
}

/** Writes the body's rows, and tells how many each commit had; 0: the target is known. Throws what ends it early. */
async function* commitsOf(call: RouteContext, parts: ScriptParts): AsyncGenerator<number> {
  let source: Source | undefined;
  for await (const lines of linesOf(call)) {
    granted(call.lapsed());
    source ??= await targetOf(parts, lines.shift()!);
    const { inserts, refusal } = insertsOf(source, lines);
    const statements = inserts.map((statement) => ({ statement, text: "" }));
    if (statements.length > 0)
      for await (const _ of new Script(parts, { sql: "" }, statements).run())
        yield inserts.shift()!.rows.length;
    if (parts.signal.aborted) return;
    if (refusal !== undefined) throw refusal;
    if (statements.length === 0) yield 0;
  }
}

/** One count when they are over, or before what they throw. */
async function* summed(counts: AsyncIterable<number>): AsyncGenerator<number> {
  let sum = 0;
  try {
    for await (const count of counts) sum += count;
  } finally {
    if (sum > 0) yield sum;
  }
}

/** Up to the first line that is refused. Neighbours with the same columns are one statement, and so one commit. */
function insertsOf(source: Source, lines: readonly string[]) {
  const inserts: InsertValues[] = [];
  try {
    for (const line of lines) {
      const next = insertOf(source, jsonOf(line));
      const { columns, rows = [] } = inserts.at(-1) ?? {};
      const fits = isDeepStrictEqual(columns, next.columns) && rows.length < rowsMax;
      inserts.push(fits ? { ...inserts.pop()!, rows: [...rows, ...next.rows] } : next);
    }
    return { inserts };
  } catch (refusal) {
    return { inserts, refusal };
  }
}

async function targetOf({ jobs, rights }: ScriptParts, line: string): Promise<Source> {
  const json = jsonOf(line);
  if (!isJsonObject(json) || typeof json.target !== "string")
    throw new Fault("invalid_request", 'The first line must be {"target": "NAME"}');
  const name = /^[`"](.*)[`"]$/s.exec(json.target)?.[1] ?? json.target.toUpperCase();
  const source = sourceNamed((await StoredCatalogue.read(jobs)).catalogue.sources, name);
  rights.demand(
    "write",
    source.topic?.name ?? fail("invalid_statement", "A view cannot be written to"),
    name,
  );
  return source;
}

function jsonOf(line: string): unknown {
  try {
    return parseExact(line);
  } catch {
    throw new Fault("invalid_request", "A line is not JSON");
  }
}

/** What a piece takes beside its characters: a caller may send them one by one. */
const pieceCostBytes = 64;

/** The whole lines that have come, never none, about `scriptCharsMax` characters at a time. */
async function* linesOf(call: RouteContext): AsyncGenerator<string[]> {
  call.context.place.stepAside(call.context.request.signal);
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let rest = "";
  let keptBytes = 0;
  for (let isLast = false; !isLast;) {
    const chunk = await readPiece(call);
    isLast = !chunk;
    try {
      rest += chunk ? decoder.decode(chunk, { stream: true }) : `${decoder.decode()}\n`;
    } catch {
      throw new Fault("invalid_request", "The body is not UTF-8");
    }
    // Else a row that comes byte by byte would be searched again for each.
    const isWithinRow = chunk?.includes(10) === false && rest.length <= scriptCharsMax;
    // What is left of a text keeps all of it.
    keptBytes = isWithinRow ? keptBytes + 2 * chunk.length + pieceCostBytes : 2 * rest.length;
    call.context.request.body?.keep(keptBytes);
    if (isWithinRow) continue;
    for (
      let end = rest.lastIndexOf("\n", scriptCharsMax);
      end >= 0;
      end = rest.lastIndexOf("\n", scriptCharsMax)
    ) {
      const lines = rest
        .slice(0, end)
        .split("\n")
        .filter((line) => line.trim() !== "");
      rest = rest.slice(end + 1);
      await call.step();
      if (lines.length > 0) yield lines;
    }
    if (rest.length > scriptCharsMax)
      throw new Fault("body_too_large", `A row may have ${scriptCharsMax} characters`);
  }
}
