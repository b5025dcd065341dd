// /v1/sql. What answers it is loaded at the first call.

import { loadOnRequest } from "../../../src/late-load.ts";
import { headerNames, mediaTypes } from "../../contract/names.ts";
import { idempotencyKeyField } from "../idempotency-key.ts";
import { route, type Route } from "../route.ts";

const loadLines = loadOnRequest(() => import("./lines.ts"));
const loadExport = loadOnRequest(() => import("./export.ts"));

export const sqlRoutes: readonly Route[] = [
  route({
    id: "runSql",
    method: "POST",
    path: "/v1/sql",
    summary: "Run SQL statements: define, insert, ask once, or follow with EMIT CHANGES",
    action: "describe",
    resource: "topic",
    of: "any",
    headers: {
      [headerNames.idempotencyKey]: idempotencyKeyField(
        "Scripts that write records or change the catalogue get one try: a repeat runs nothing, and is refused with sideEffects unknown",
      ),
    },
    bodies: { [mediaTypes.json]: "SqlRequest" },
    answers: {
      200: {
        description:
          "For each statement its head, its rows, and `done`; or an `error`, behind which nothing is run",
        shape: "SqlLine",
        mediaType: mediaTypes.lines,
        also: { "text/event-stream": "SqlLine" },
      },
    },
    handle: async (call) => await (await loadLines()).answerSql(call),
  }),
  route({
    id: "exportSql",
    method: "GET",
    path: "/v1/sql/export",
    summary: "The CREATE TABLE statements with which another engine reads streams and tables",
    action: "describe",
    resource: "topic",
    of: "any",
    query: {
      to: { schema: { type: "string", enum: ["flink", "risingwave"], default: "flink" } },
      source: {
        schema: { type: "string", description: "One stream or table; the default is all" },
      },
    },
    answers: {
      200: {
        description: "A comment stands for one that the engine cannot read",
        shape: null,
        mediaType: "text/plain",
      },
    },
    handle: async (call) => await (await loadExport()).answerExport(call),
  }),
];
