// The gate: what is decided about a request before its caller is known and before its body is read.
//
//   URL and headers too long -> Host -> Origin -> (preflight answered here) -> the route
//
// Promise: no web page reaches this node but its own and those of listed origins: neither from elsewhere (Origin), nor
// under a foreign name that was made to resolve to it (Host). Left to others: authorize, which each route asks for
// itself.
//
// Why our own: Hono's middleware for the gate and the headers was measured at 10 us a request.

import { clipped } from "../../src/clipped.ts";
import type { HttpAnswer } from "../http/message.ts";
import { anonymous, callerOf } from "../../src/authorize.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { isConsolePath } from "./console.ts";
import { respond } from "./response-headers.ts";
import { parsePath } from "./route-context.ts";
import type { RouteFinder } from "./route.ts";
import type { Services } from "./services.ts";
import { originOf, type RequestContext } from "./request-context.ts";

/** null: the request may go on. */
export function refusedAtGate(
  services: Services,
  context: RequestContext,
  routeOf: RouteFinder,
): Refusal | null {
  return (
    tooLong(context) ?? foreignHost(services, context) ?? foreignOrigin(services, context, routeOf)
  );
}

const isLong = (url: string): boolean => url.length > limits.urlBytesMax;

function tooLong(context: RequestContext): Refusal | null {
  // The cursor of a wide topic is longer, and the node takes back what it gave. The head as a whole is bounded.
  const { target } = context.request;
  if (isLong(target) && isLong(target.replace(/[?&](?:cursor|before)=[^&]*/, "")))
    return refuse("uri_too_long", `A URL may have ${limits.urlBytesMax} bytes beside its cursor`);
  let bytes = 0;
  for (const name in context.headers) bytes += name.length + context.headers[name].length + 4;
  if (bytes <= limits.headerBytesMax) return null;
  const detail = `Header fields may have ${limits.headerBytesMax} bytes together, got ${bytes}`;
  return refuse("header_fields_too_large", detail);
}

/** An IP address, or a name that no stranger can register: one label as in compose files, or a domain that is set
 *  apart. */
const harmlessHost =
  /^(?:\[[\da-f:.]+\]|\d{1,3}(?:\.\d{1,3}){3}|[\w-]+|(?:[\w-]+\.)+(?:localhost|local|internal|svc|test))$/i;

/** DNS rebinding: the name of a page may be made to resolve to this node, and the browser takes the node for the page's
 *  own then; but it still sends that name. A request without a Host (HTTP/1.0) does not come from a browser. */
function foreignHost({ options }: Services, { headers }: RequestContext): Refusal | null {
  const { host = "" } = headers;
  const name = host.replace(/:\d{1,5}$/, "").replace(/\.$/, "");
  if (name === "" || harmlessHost.test(name)) return null;
  if (options.hosts.includes(name.toLowerCase())) return null;
  const detail = `This node does not answer for the host ${clipped(host)}: a page of that name could be anybody's. If it is yours, start the node with --host ${clipped(name)}`;
  return refuse("misdirected_request", detail);
}

function foreignOrigin(
  services: Services,
  context: RequestContext,
  routeOf: RouteFinder,
): Refusal | null {
  const { origin } = context.headers;
  if (origin === undefined || isOwnPage(context)) return null;
  const { corsOrigins } = services.options;
  const isListed = origin !== "*" && corsOrigins.includes(origin);
  // Never Allow-Credentials: the cookie is for this node's own pages.
  if (isListed || (corsOrigins.includes("*") && isPublicRead(services, context, routeOf))) {
    context.ownHeaders["access-control-allow-origin"] = isListed ? origin : "*";
    context.ownHeaders["access-control-expose-headers"] = "*, Authorization";
    return null;
  }
  // Public files. Behind a proxy that replaces Host, the console would be a blank page without its script.
  if (context.request.method === "GET" && isConsolePath(context.path)) return null;
  // Some senders name themselves so. A page can neither sign a delivery nor read its answer.
  if (routeOf(context.request.method, context.path)?.id === "deliverWebhook") return null;
  if (routeOf("POST", context.path)?.takesBasic && isOfSender(services, context)) return null;
  const detail = `Origin ${clipped(origin)} may not call this node; list it with --cors-origin ('*' is only for reading, without a credential, what an ACL gives User:ANONYMOUS). If that is a proxy of this node, have it pass Host on, with the port`;
  return refuse("origin_not_allowed", detail);
}

/** A request with an Origin that no page can have sent. Browsers name a scheme or "null", CloudEvents' senders a bare host (HTTP
 *  webhooks 1.0, section 4.1). And a page sends a Bearer token or JSON only after a preflight, which fails unless it is listed. */
export function isOfSender({ security, options }: Services, context: RequestContext): boolean {
  const { origin = "", authorization, "content-type": type = "" } = context.headers;
  if ("sec-fetch-site" in context.headers) return false;
  if (/^[\w-]+\.[\w.-]+$/.test(origin)) return true;
  if (security.mode !== "on" || authorization === undefined) return false;
  if (isOwnPage(context) || options.corsOrigins.includes(origin)) return false;
  return /^bearer /i.test(authorization) || /^application\/[\w.+-]*json(?:;[^,]*)?$/i.test(type);
}

/** Records of a topic that an ACL opens to strangers, asked for as a stranger. */
function isPublicRead(services: Services, context: RequestContext, routeOf: RouteFinder): boolean {
  const { security } = services;
  const { request, path, search, headers } = context;
  const method =
    request.method === "OPTIONS" ? headers["access-control-request-method"] : request.method;
  if (security.mode !== "on" || (method !== "GET" && method !== "HEAD")) return false;
  if (headers["authorization"] !== undefined || new URLSearchParams(search).has("ticket"))
    return false;
  const route = routeOf(method, path);
  const named = route?.anyOrigin && parsePath(services, context, route);
  if (named === undefined || "ok" in named) return false;
  const stranger = callerOf(anonymous, request.ip);
  return security.allows(stranger, "read", { type: "topic", name: named.topic });
}

/** A page that came from this node, by a name that it answers for. Browsers say so themselves, but not over plain HTTP
 *  beyond this machine. */
export function isOwnPage(context: RequestContext): boolean {
  const { origin, "sec-fetch-site": site } = context.headers;
  return site === undefined ? origin === originOf(context) : site === "same-origin";
}

/** The answer to OPTIONS: the methods of the path, and what a listed origin may send. */
export function answerOptions(context: RequestContext, methods: readonly string[]): HttpAnswer {
  const headers = context.ownHeaders;
  headers["allow"] = methods.join(", ");
  const sender = context.headers["webhook-request-origin"];
  if (sender !== undefined && context.path.endsWith("/webhook")) {
    // CloudEvents' senders ask first whether they are welcome (HTTP webhooks 1.0, section 4); whoever may write is.
    headers["webhook-allowed-origin"] = sender;
    headers["webhook-allowed-rate"] = "*";
  }
  if (context.headers["origin"] !== undefined) {
    headers["access-control-allow-methods"] = methods.join(", ");
    const asked = context.headers["access-control-request-headers"];
    if (asked !== undefined) headers["access-control-allow-headers"] = asked;
    headers["access-control-max-age"] = "600";
    headers["vary"] = "Origin, Authorization, Access-Control-Request-Headers";
  }
  return respond(context, { status: 204, type: null }, null);
}
