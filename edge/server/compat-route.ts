// The way into an operation of somebody else's API below /compat: its row, the caller, its right, its quota, its audit.

import { Fault, granted, stoppingFault } from "../../src/errors.ts";
import type { HttpAnswer } from "../http/message.ts";
import { auditIfChange } from "./audit-change.ts";
import { authenticate, passwordOf } from "./authenticate.ts";
import { answerOptions } from "./gate.ts";
import { runRoute } from "./leaving.ts";
import type { RequestContext } from "./request-context.ts";
import { openRoute, type RouteContext } from "./route-context.ts";
import type { Route } from "./route.ts";
import type { Services } from "./services.ts";
import { throttle } from "./throttling.ts";

export interface CompatApi {
  /** Of those that fit a path and a method, the first counts. */
  readonly table: readonly { readonly pattern: RegExp; readonly route: Route }[];
  /** The message for a path that no row has. */
  readonly notFound: string;
}

/** Of a row's route: its handler reads query and headers by itself, and OpenAPI does not tell of it. */
export const undeclared = { query: {}, takesAnyQuery: true, headers: {}, answers: {} } as const;

/** Throws a refusal as a Fault, and what the operation throws: each API has its own form for errors. */
export async function answerCompat(
  services: Services,
  context: RequestContext,
  { table, notFound }: CompatApi,
): Promise<HttpAnswer> {
  const routes = table.filter(({ pattern }) => pattern.test(context.path)).map((one) => one.route);
  const method = context.request.method === "HEAD" ? "GET" : context.request.method;
  const route = routes.find((one) => one.method === method);
  if (route !== undefined) {
    const answer = await runRoute(await open(services, context, route));
    auditIfChange({ services, context, route }, answer);
    return answer;
  }
  if (routes.length === 0) throw new Fault("not_found", notFound);
  const methods = routes.map((one) => one.method);
  if (method === "OPTIONS") return answerOptions(context, methods);
  context.ownHeaders["allow"] = methods.join(", ");
  throw new Fault("method_not_allowed", "HTTP 405 Method Not Allowed");
}

/** The pattern's named groups that are in the path, decoded. Throws the Fault invalid_request. */
export function paramsOf(path: string, pattern: RegExp): Readonly<Record<string, string>> {
  const params = pattern.exec(path)?.groups ?? {};
  try {
    for (const name in params) params[name] &&= decodeURIComponent(params[name]);
    return params;
  } catch {
    throw new Fault("invalid_request", "The path is not percent-encoded UTF-8");
  }
}

async function open(
  services: Services,
  context: RequestContext,
  route: Route,
): Promise<RouteContext> {
  if (services.closing.aborted) throw stoppingFault();
  if (services.security.mode !== "off") await logIn(services, context, route);
  const http = granted(openRoute(services, context, route));
  const { quotas } = services.security;
  if (!quotas.isEmpty && route.resource !== "public") {
    granted(await throttle(http, "request_percentage"));
    quotas.chargeRequest(http.caller, { bytes: 0, steps: 0 });
  }
  return http;
}

/** The password of Basic credentials is an API key or a token; the user name does not matter. */
async function logIn(services: Services, context: RequestContext, route: Route): Promise<void> {
  const headers = { ...context.headers };
  const password = passwordOf(headers.authorization);
  if (password !== null) headers.authorization = `Bearer ${password}`;
  const asBearer = { ...context, headers };
  granted(await authenticate(services, asBearer, route));
  context.caller = asBearer.caller;
}
