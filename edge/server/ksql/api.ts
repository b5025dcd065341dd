// ksqlDB's REST API below /compat/ksql. Loaded at the first request for it.
//
// Like the registry's, its operations are not rows of the door's own table: their errors and their leniency are ksqlDB's.
// Each wants the right to describe some topic; what a statement needs beyond that stands in src/sql/server/rights.ts.

import type { HttpAnswer } from "../../http/message.ts";
import { answerCompat, undeclared } from "../compat-route.ts";
import type { RequestContext } from "../request-context.ts";
import type { RouteContext } from "../route-context.ts";
import type { Method, Route } from "../route.ts";
import type { Services } from "../services.ts";
import { refusalOfSql } from "../sql/script-call.ts";
import { answerError, answerJson, errorOf } from "./exchange.ts";
import { insertStream } from "./inserts.ts";
import { ksqlPath } from "./path.ts";
import { closeQuery, query, queryStream } from "./queries.ts";
import { clusterStatus, commandStatus, health, info, isValidProperty, metadata } from "./server.ts";
import { statements, terminate } from "./statements.ts";

/** Gives an answer, or a JSON value for one with the status 200. */
type Handler = (call: RouteContext) => unknown;

export const operations: readonly (readonly [
  line: `${Method} /${string}`,
  handle: Handler,
  streams?: true,
])[] = [
  ["GET /", info],
  ["GET /info", info],
  ["GET /healthcheck", health],
  ["GET /clusterStatus", clusterStatus],
  ["GET /v1/metadata", metadata],
  ["GET /status/*", commandStatus],
  ["GET /is_valid_property/*", isValidProperty],
  ["POST /ksql", statements, true],
  ["POST /ksql/terminate", terminate],
  ["POST /query", query, true],
  ["POST /query-stream", queryStream, true],
  ["POST /close-query", closeQuery],
  ["POST /inserts-stream", insertStream, true],
];

const table = operations.map(([line, handle, streams]) => {
  const [method, path] = line.split(" ") as [Method, string];
  const isPublic = handle === health;
  const route: Route = {
    id: "ksql",
    method,
    path: ksqlPath,
    summary: line,
    action: "describe",
    ...(isPublic ? { resource: "public" } : { resource: "topic", of: "any" }),
    ...undeclared,
    async handle(call) {
      const value = await handle(call);
      return streams ? (value as HttpAnswer) : answerJson(call.context, 200, value);
    },
  };
  return {
    pattern: new RegExp(`^${ksqlPath}${path.replace(/\/$/, "").replace("*", ".+")}/?$`),
    route,
  };
});

const notFound =
  "HTTP 404 Not Found. For a query, POST to /query-stream or /query: /ws/query is not supported";

/** Never rejects. */
export async function answerKsql(services: Services, context: RequestContext): Promise<HttpAnswer> {
  try {
    return await answerCompat(services, context, { table, notFound });
  } catch (thrown) {
    return answerError(context, errorOf(refusalOfSql(thrown)));
  }
}
