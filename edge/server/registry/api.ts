// Confluent's REST API below /compat/registry. Loaded at the first request for it.
//
//   gate (door.ts) -> operation -> caller (Basic or Bearer) -> quota -> right -> handler -> JSON, or {error_code, message}
//
// Its operations are not rows of the door's own table: their errors, media types and leniency are Confluent's.
// Every path may also stand behind /contexts/{context}.

import { codes, Fault, granted } from "../../../src/errors.ts";
import { RegistryError } from "../../../src/registry/errors.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { answerCompat, paramsOf, undeclared } from "../compat-route.ts";
import type { RequestContext } from "../request-context.ts";
import { respond } from "../response-headers.ts";
import type { RouteContext } from "../route-context.ts";
import type { Method, Route } from "../route.ts";
import type { Services } from "../services.ts";
import { resourceOf } from "../subject-rights.ts";
import { RegistryCall, type Operation } from "./call.ts";
import { registryPath } from "./path.ts";
import { schemaOperations } from "./schemas.ts";
import { settingOperations } from "./settings.ts";
import { subjectOperations } from "./subjects.ts";

export const operations: readonly Operation[] = [
  ...schemaOperations,
  ...subjectOperations,
  ...settingOperations,
];

/** The first that the caller accepts is used, else the first of all. */
const mediaTypes = [
  "application/vnd.schemaregistry.v1+json",
  "application/vnd.schemaregistry+json",
  "application/json",
];

const table = operations.map((operation) => {
  const [line, action, on] = operation;
  const [method, path] = line.split(" ") as [Method, string];
  const prefix = path.includes("{context}") ? "" : "(?:/contexts/{context})?";
  const template = `^${registryPath}/*?${prefix}${path.replace(/\/$/, "")}/?$`;
  const route: Route = {
    id: "registry",
    method,
    path: registryPath,
    summary: line,
    action,
    mayUndo: action === "write",
    resource: on === "cluster" || on === "public" ? on : "named_in_body",
    ...undeclared,
    handle: (http) => perform(http, operation, pattern),
  };
  const pattern = new RegExp(template.replaceAll(/\{(\w+)\}/g, "(?<$1>[^/]+)"));
  return { pattern, route };
});

/** A plain 404 for /associations makes Confluent's clients fall back on topic names. */
const notFound =
  "HTTP 404 Not Found: no such operation. Associations, exporters and the DEK registry are not supported";

/** Rejects only for a bug. */
export async function answerRegistry(
  services: Services,
  context: RequestContext,
): Promise<HttpAnswer> {
  try {
    return await answerCompat(services, context, { table, notFound });
  } catch (thrown) {
    if (thrown instanceof RegistryError)
      return answerError(context, thrown.errorCode, thrown.message);
    if (thrown instanceof Fault) return answerError(context, errorCodeOf(thrown), thrown.message);
    throw thrown;
  }
}

async function perform(
  http: RouteContext,
  [, , on, handle]: Operation,
  pattern: RegExp,
): Promise<HttpAnswer> {
  const { services, context } = http;
  const call = new RegistryCall(
    http,
    await services.broker.schemas(),
    paramsOf(context.path, pattern),
  );
  if (on === "subject") granted(http.forbiddenThroughout(resourceOf(call.scope)));
  const value = await handle(call);
  if (value === null) return respond(context, { status: 204, type: null }, null);
  return respond(
    context,
    { status: 200, type: mediaTypeFor(context) },
    typeof value === "string" ? value : JSON.stringify(value),
  );
}

function mediaTypeFor({ headers }: RequestContext): string {
  return mediaTypes.find((type) => headers["accept"]?.includes(type)) ?? mediaTypes[0];
}

function errorCodeOf({ code }: Fault): number {
  if (code === "request_timed_out") return 50002;
  if (code === "node_unreachable") return 50003;
  if (code === "not_leader_or_follower") return 50004;
  const { http } = codes[code];
  if (http === 403) return 40301;
  if (code === "not_found" || code === "method_not_allowed") return http;
  return [400, 401, 408, 413, 415, 429, 503].includes(http) ? http : 50001;
}

function answerError(context: RequestContext, errorCode: number, message: string): HttpAnswer {
  const status = Number(String(errorCode).slice(0, 3));
  return respond(
    context,
    { status, type: mediaTypeFor(context) },
    JSON.stringify({ error_code: errorCode, message }),
  );
}
