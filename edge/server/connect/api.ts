// Kafka Connect's REST API below /compat/connect. Loaded at the first request for it.
//
// Like the registry's, its operations are not rows of the door's own table: their errors and their leniency are Connect's.

import { codes, Fault, granted } from "../../../src/errors.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { answerCompat, paramsOf, undeclared } from "../compat-route.ts";
import type { RequestContext } from "../request-context.ts";
import { respond } from "../response-headers.ts";
import type { RouteContext } from "../route-context.ts";
import type { Method, Route } from "../route.ts";
import type { Services } from "../services.ts";
import { refusedBody } from "../unheeded.ts";
import { withConnectors } from "./admin.ts";
import { operations } from "./operations.ts";
import { connectPath } from "./path.ts";
import type { Reply } from "./request.ts";

const table = operations.map(([line, right, handle]) => {
  const [method, path] = line.split(" ") as [Method, string];
  const template = path.replace(/\/$/, "").replaceAll(/\{(\w+)\}/g, "(?<$1>[^/]+)");
  const pattern = new RegExp(`^${connectPath}${template}/?$`);
  const route: Route = {
    id: "connect",
    method,
    path: connectPath,
    summary: line,
    action: right === "public" ? "describe" : right,
    resource: right === "public" ? right : "cluster",
    ...undeclared,
    bodies: { "application/json": null },
    async handle(http) {
      // With the body of a PATCH, which names some offsets, a DELETE would reset all.
      if (method === "DELETE" && path.endsWith("/offsets")) granted(await refusedBody(http));
      const request = requestOf(http, pattern);
      const reply = await withConnectors(http, (connectors) => handle({ ...request, connectors }));
      return answer(http.context, reply);
    },
  };
  return { pattern, route };
});

const notFound = "HTTP 404 Not Found";

/** Rejects only for a bug. */
export async function answerConnect(
  services: Services,
  context: RequestContext,
): Promise<HttpAnswer> {
  try {
    return await answerCompat(services, context, { table, notFound });
  } catch (thrown) {
    if (!(thrown instanceof Fault)) throw thrown;
    // Connect says 409 where one change has met another, and its clients then try again.
    const status = thrown.code === "precondition_failed" ? 409 : codes[thrown.code].http;
    return answer(context, { status, json: { error_code: status, message: thrown.message } });
  }
}

function requestOf(http: RouteContext, pattern: RegExp) {
  const { path, search } = http.context;
  const { name = "", task = "none" } = paramsOf(path, pattern);
  return {
    http,
    name,
    task: /^\d{1,9}$/.test(task) ? Number(task) : NaN,
    query: new URLSearchParams(search),
    body: async () => granted(await http.jsonBody("ConnectBody")).value,
  };
}

function answer(context: RequestContext, { status, json, location }: Reply): HttpAnswer {
  if (location !== undefined) context.ownHeaders["location"] = location;
  if (json === undefined) return respond(context, { status, type: null }, null);
  return respond(context, { status, type: "application/json" }, JSON.stringify(json));
}
