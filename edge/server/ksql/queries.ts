// POST /query and /query-stream: one SELECT or PRINT, in one of ksqlDB's three forms. POST /close-query ends one.

import { ownerOf } from "../../../src/authorize.ts";
import { Fault, type Refusal } from "../../../src/errors.ts";
import { fail } from "../../../src/sql/errors.ts";
import { timesAsTexts } from "../../../src/sql/formats/json-values.ts";
import type { Done, Head, ResultRow, SqlEvent } from "../../../src/sql/server/events.ts";
import { typeText } from "../../../src/sql/types.ts";
import type { HttpAnswer } from "../../http/message.ts";
import type { RouteContext } from "../route-context.ts";
import type { Services } from "../services.ts";
import { refusalOfSql, ScriptCall } from "../sql/script-call.ts";
import { answerError, bodyOf, errorOf, requestOf } from "./exchange.ts";

/** Each gives JSON text; null: nothing is sent for it. */
interface Form {
  readonly type: string;
  /** The whole answer is one JSON array; else each part is a line. */
  readonly isArray: boolean;
  head(head: Head): string | null;
  row(row: ResultRow): string | null;
  end(head: Head, done: Done): string | null;
  broken(why: Refusal): string;
}

const messages: Form = {
  type: "application/json",
  isArray: true,
  head: (head) => JSON.stringify({ header: { queryId: head.queryId, schema: schemaOf(head) } }),
  row: ({ json, deleted }) =>
    `{"row":{"columns":${json}${deleted === true ? ',"tombstone":true' : ""}}}`,
  end({ reads }, { isLimited }) {
    if (isLimited === true) return '{"finalMessage":"Limit Reached"}';
    return reads === "view" ? null : '{"finalMessage":"Query Completed"}';
  },
  broken: (why) => JSON.stringify({ errorMessage: errorOf(why) }),
};

const delimited: Form = {
  type: "application/vnd.ksqlapi.delimited.v1",
  isArray: false,
  head: ({ queryId, columns }) =>
    JSON.stringify({
      queryId: queryId || null,
      columnNames: columns.map(({ name }) => name),
      columnTypes: columns.map(({ type }) => typeText(type)),
    }),
  // This form has no way to tell of a deletion.
  row: ({ json, deleted }) => (deleted === true ? null : json),
  end: () => null,
  broken: (why) => JSON.stringify(errorOf(why)),
};

const printed: Form = {
  ...delimited,
  head: () => null,
  row({ json }) {
    const [time, partition, , key, value] = JSON.parse(json) as (string | null)[];
    const rowtime = time?.replaceAll("-", "/").replace("T", " ");
    return `rowtime: ${rowtime} Z, key: ${key ?? "<null>"}, value: ${value ?? "<null>"}, partition: ${partition}`.replaceAll(
      "\n",
      "\\n",
    );
  },
};

/** The live queries of each door, by their ids. */
const running = new WeakMap<Services, Map<string, ScriptCall>>();

export const query = (call: RouteContext): Promise<HttpAnswer> => answerQuery(call, messages);

export function queryStream(call: RouteContext): Promise<HttpAnswer> {
  const { accept = "" } = call.context.headers;
  if (accept.includes("vnd.ksql.v1+json")) return answerQuery(call, messages);
  const isArray = accept.includes("application/json") && !accept.includes(delimited.type);
  return answerQuery(
    call,
    isArray ? { ...delimited, type: "application/json", isArray } : delimited,
  );
}

/** At the node that runs it, by whoever began it. */
export async function closeQuery(call: RouteContext): Promise<object> {
  const { queryId } = await bodyOf(call);
  const found = running.get(call.services)?.get(queryId as string);
  if (found === undefined || ownerOf(found.call.caller) !== ownerOf(call.caller))
    throw new Fault("invalid_request", "This node runs no query of yours with that id");
  found.end();
  return {};
}

async function answerQuery(call: RouteContext, wanted: Form): Promise<HttpAnswer> {
  const asked = await requestOf(call);
  // As in ksqlDB, also over a table.
  const request = { ...asked, properties: { "auto.offset.reset": "latest", ...asked.properties } };
  try {
    const scriptCall = new ScriptCall(call);
    const script = await scriptCall.script(request);
    const kinds = script.statements
      .map(({ statement }) => statement.kind)
      .filter((kind) => kind !== "set" && kind !== "define");
    if (kinds.length !== 1 || (kinds[0] !== "select" && kinds[0] !== "print"))
      fail(
        "invalid_statement",
        "This endpoint takes one SELECT or PRINT; other statements go to '/ksql'",
      );
    const form = kinds[0] === "print" ? printed : wanted;
    const comma = { owed: "" };
    return await scriptCall.stream(textsOf(script.run(timesAsTexts), { form, scriptCall, comma }), {
      type: form.type,
      idle: "\n",
      broken: (why) => `${comma.owed}${form.broken(why)}${form.isArray ? "]" : ""}\n`,
    });
  } catch (thrown) {
    const error = {
      ...errorOf(refusalOfSql(thrown)),
      "@type": "statement_error",
      statementText: request.sql,
      entities: [],
    };
    return answerError(call.context, error);
  }
}

/** In an array each part is followed by ",\n" at once, for clients read it line by line; the last part is kept back for "]".
 *  `comma.owed` must stand before whatever follows, also before an error that is not thrown here, as that of a stop. */
async function* textsOf(
  events: AsyncIterable<SqlEvent>,
  { form, scriptCall, comma }: { form: Form; scriptCall: ScriptCall; comma: { owed: string } },
): AsyncGenerator<string> {
  const { services } = scriptCall.call;
  const live = running.get(services) ?? new Map<string, ScriptCall>();
  running.set(services, live);
  const behind = form.isArray ? ",\n" : "\n";
  let head: Head | undefined;
  let isFirst = true;
  const joined = (parts: readonly (string | null)[]): string => {
    const texts = parts.filter((part) => part !== null);
    if (texts.length === 0) return "";
    const before = isFirst ? (form.isArray ? "[" : "") : comma.owed;
    // Only where something surely follows.
    const isClosed = !form.isArray || (head!.reads !== "view" && form === messages);
    [isFirst, comma.owed] = [false, isClosed ? "" : behind];
    return before + texts.join(behind) + (isClosed ? behind : "");
  };
  try {
    let done: Done = { type: "done", text: "" };
    for await (const event of events) {
      if (event.type === "head") {
        head = event;
        if (head.live !== undefined) live.set(head.queryId, scriptCall);
        yield joined([form.head(head)]) || "\n";
      } else if (event.type === "rows") yield joined(event.rows.map((row) => form.row(row)));
      else if (event.type === "done") done = event;
    }
    if (head !== undefined && form.isArray) yield `${form.end(head, done) ?? ""}]\n`;
  } finally {
    live.delete(head?.queryId ?? "");
  }
}

function schemaOf({ columns, reads }: Head): string {
  return columns
    .map(
      ({ name, type, key }) =>
        `\`${name}\` ${typeText(type)}${key && reads === "view" ? " KEY" : ""}`,
    )
    .join(", ");
}
