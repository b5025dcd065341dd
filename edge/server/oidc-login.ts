// The console's login at an OIDC provider.
//
//   GET /v1/session/oidc -> login cookie, 303 to the provider -> GET /v1/oidc-providers/NAME/callback
//                        -> session cookie, 303 to the console
//
// Promise: the browser ends at an address of the console, whatever a link says. Left to others: the protocol (security/oidc.ts).

import { Buffer } from "node:buffer";
import { callerOf } from "../../src/authorize.ts";
import { codes, type Refusal } from "../../src/errors.ts";
import { loadOnRequest } from "../../src/late-load.ts";
import { otherLogin } from "../../src/security/oidc.ts";
import { mediaTypes } from "../contract/names.ts";
import type { HttpAnswer } from "../http/message.ts";
import { cookieOf, setCookie } from "./cookies.ts";
import { authOff, openSession } from "./login.ts";
import { originOf, type RequestContext } from "./request-context.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";

const loadPage = loadOnRequest(() => import("./refused-login-page.ts"));

/** Each provider has its own, which tells whose code comes back: not all of them send `iss` (RFC 9700, 4.4.2). */
const callbackPath = (provider: string): string => `/v1/oidc-providers/${provider}/callback`;
const loginMsMax = 600_000;
const consoleAddress = /^\/console\/[!-~]{0,1000}$/;

const text = { schema: { type: "string" } } as const;
const beginQuery = {
  provider: { ...text, required: true },
  next: { schema: { type: "string", description: "The address of the console to come back to" } },
} as const satisfies Fields;
const callbackQuery = { code: text, state: text, iss: text, error: text } as const satisfies Fields;

const shared = {
  method: "GET",
  action: "describe",
  resource: "public",
  answers: {
    303: {
      description: "Where the browser goes next",
      shape: null,
      headers: ["location", "set-cookie"],
    },
  },
} as const;

export const oidcLoginRoutes: readonly Route[] = [
  route({
    ...shared,
    id: "beginOidcLogin",
    path: "/v1/session/oidc",
    summary: "Send a browser to an OIDC provider to log in",
    query: beginQuery,
    handle: begin,
  }),
  route({
    ...shared,
    id: "finishOidcLogin",
    path: callbackPath("{name}"),
    summary: "The redirect URI to register at an OIDC provider",
    query: callbackQuery,
    takesAnyQuery: true,
    handle: finish,
  }),
];

async function begin(call: RouteContext<typeof beginQuery>): Promise<HttpAnswer> {
  const { security, world } = call.services;
  if (security.tokens === null) return refuseLogin(call, authOff);
  const { provider = "", next } = call.query;
  const secret = Buffer.from(world.randomBytes(32)).toString("base64url");
  const redirectUrl = originOf(call.context) + callbackPath(provider);
  const url = await security.tokens.oidc.authorizationUrl({ provider, secret, redirectUrl });
  if (typeof url !== "string") return refuseLogin(call, url);
  const value = String(new URLSearchParams({ provider, secret, next: withinConsole(next) }));
  setCookie(call, "login", { value, ttlMs: loginMsMax });
  return redirect(call.context, url);
}

async function finish(call: RouteContext<typeof callbackQuery>): Promise<HttpAnswer> {
  const { security } = call.services;
  if (security.tokens === null) return refuseLogin(call, authOff);
  const { host, request } = call.caller;
  const { provider, secret, next } = Object.fromEntries(
    new URLSearchParams(cookieOf(call, "login")),
  );
  const refused =
    secret && provider === call.name ? security.failures.refusal(host, "oidc") : otherLogin;
  if (refused !== null) return refuseLogin(call, refused);
  const redirectUrl = originOf(call.context) + callbackPath(provider);
  const user = await security.tokens.oidc.finish({ provider, secret, redirectUrl }, call.query);
  if ("ok" in user) {
    security.loginFailed({ host, request, mechanism: "oidc" }, "oidc");
    // Who has pressed Cancel at the provider gets the login page again.
    if (call.query.code !== undefined) return refuseLogin(call, user);
    const why = /^[a-z_]{1,40}$/.exec(call.query.error ?? "")?.[0] ?? "1";
    return redirect(call.context, `/console/login?refused=${why}`);
  }
  const issued = await openSession(call, callerOf(user, host, request));
  return issued.ok ? redirect(call.context, withinConsole(next)) : refuseLogin(call, issued);
}

/** A browser shows whatever it gets here, and no script of the console runs to put a problem into words. */
async function refuseLogin(call: RouteContext, refusal: Refusal): Promise<HttpAnswer> {
  if (!call.context.headers["accept"]?.includes("text/html")) return call.refuse(refusal);
  const { refusedLoginPage, refusedLoginPolicy } = await loadPage();
  call.setHeader("content-security-policy", refusedLoginPolicy);
  call.setHeader("cache-control", "no-store");
  const head = { status: codes[refusal.code].http, type: mediaTypes.html };
  return respond(call.context, head, refusedLoginPage(refusal.detail));
}

function withinConsole(next = ""): string {
  const isInside =
    consoleAddress.test(next) && new URL(next, "http://node").pathname.startsWith("/console/");
  return isInside ? next : "/console/";
}

function redirect(context: RequestContext, location: string): HttpAnswer {
  context.ownHeaders["location"] = location;
  return respond(context, { status: 303, type: null }, null);
}
