// The way into an operation of somebody else's API below /compat: the caller, its right, its quota.

import { Buffer } from "node:buffer";
import { Fault, granted } from "../../src/errors.ts";
import { authenticate } from "./authenticate.ts";
import type { RequestContext } from "./request-context.ts";
import { openRoute, type RouteContext } from "./route-context.ts";
import type { Route } from "./route.ts";
import type { Services } from "./services.ts";
import { throttle } from "./throttling.ts";

/** Throws a refusal as a Fault. */
export async function openCompatRoute(
  services: Services,
  context: RequestContext,
  route: Route,
): Promise<RouteContext> {
  if (services.closing.aborted) throw new Fault("shutting_down", "The node is stopping");
  if (services.security.mode !== "off") await logIn(services, context, route);
  const http = granted(openRoute(services, context, route));
  const { quotas } = services.security;
  if (!quotas.isEmpty && route.resource !== "public") {
    granted((await throttle(http, "request_percentage")) ?? {});
    quotas.chargeRequest(http.caller, { bytes: 0, steps: 0 });
  }
  return http;
}

/** The password of Basic credentials is an API key or a token; the user name does not matter. */
async function logIn(services: Services, context: RequestContext, route: Route): Promise<void> {
  const headers = { ...context.headers };
  if (/^basic /i.test(headers.authorization ?? "")) {
    const pair = Buffer.from(headers.authorization.slice("basic ".length), "base64").toString();
    headers.authorization = `Bearer ${pair.slice(pair.lastIndexOf(":") + 1)}`;
  }
  const asBearer = { ...context, headers };
  granted((await authenticate(services, asBearer, route)) ?? {});
  context.caller = asBearer.caller;
}
