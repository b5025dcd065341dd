// Who calls: the credential of a request, checked between the gate and the route.
//
// Promise: a request without a credential is User:ANONYMOUS; one with a wrong credential is refused, never taken for
// anonymous, unless auth is only observed. Left to others: what the caller may do (route-context.ts).

import { Buffer } from "node:buffer";
import { anonymous, callerOf, type Caller } from "../../src/authorize.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { certificateCredential } from "../../src/security/principals.ts";
import type { Authenticated } from "../../src/security/security.ts";
import type { TokenUse } from "../../src/security/tokens.ts";
import { tooMuchUnderWay } from "./body.ts";
import { cookieOf } from "./cookies.ts";
import { isOfSender, isOwnPage } from "./gate.ts";
import type { Route } from "./route.ts";
import { traceparentOf, type RequestContext } from "./request-context.ts";
import type { Services } from "./services.ts";
import { isProxied } from "./streamed.ts";

/** Sets context.caller. null: the request may go on. No promise for a credential that was seen before. */
export function authenticate(
  services: Services,
  context: RequestContext,
  route: Route,
): Refusal | null | Promise<Refusal | null> {
  const request = { id: context.requestId, traceparent: traceparentOf(context) };
  // Amazon SNS and Twilio give their password only when asked. Asked by GET, a browser would open a dialog.
  if (takesBasic(services, context, route) && route.method !== "GET")
    context.ownHeaders["www-authenticate"] = 'Basic realm="rivulet"';
  const admit = (found: Authenticated): Refusal | null => {
    if ("ok" in found && services.security.mode === "on") return found;
    context.caller = callerOf("ok" in found ? anonymous : found, context.request.ip, request);
    if (context.caller.principal === anonymous.principal) return null;
    context.request.loggedIn?.();
    // A proxy's connection vouches for nobody, so each of its requests begins among the strangers'.
    const hasRoom = !isProxied(context.headers) || context.place.moveTo(services.underWay.users);
    return hasRoom ? null : tooMuchUnderWay;
  };
  const found = credentialOf(services, context, { route, request });
  return found instanceof Promise ? found.then(admit) : admit(found);
}

function credentialOf(
  services: Services,
  context: RequestContext,
  { route, request }: { route: Route; request: Caller["request"] },
): Authenticated | Promise<Authenticated> {
  const { authorization } = context.headers;
  const check = (text: string, use: TokenUse) =>
    services.security.authenticate(text, context.request.ip, request, use);
  if (authorization === undefined) {
    // Firehose can set no Authorization.
    const key = context.headers["x-amz-firehose-access-key"];
    if (key && takesBasic(services, context, route)) return check(key, "bearer");
    const ticket =
      "ticket" in route.query ? new URLSearchParams(context.search).get("ticket") : null;
    if (ticket !== null) return check(ticket, "ticket");
    const cookie = isOwnPage(context) ? cookieOf({ services, context }, "session") : undefined;
    if (cookie === undefined) return byCertificate(services, context);
    const session = check(cookie, "session");
    return session instanceof Promise ? session.then(orLoggedOut) : orLoggedOut(session);
  }
  const password = takesBasic(services, context, route) ? passwordOf(authorization) : null;
  if (password !== null) return check(password, "bearer");
  if (!/^bearer /i.test(authorization)) return notBearer;
  const text = authorization.slice("bearer ".length).trimStart();
  return check(text, "bearer");
}

/** Not from a page: a browser would ask its user for the key, remember it, and add it to the forms of every listed origin. */
const takesBasic = (services: Services, context: RequestContext, route: Route): boolean =>
  route.takesBasic === true &&
  (context.headers["origin"] === undefined || isOfSender(services, context));

/** Of Basic credentials, whose user name does not matter; null for another scheme. */
export function passwordOf(authorization = ""): string | null {
  if (!/^basic /i.test(authorization)) return null;
  const pair = Buffer.from(authorization.slice("basic ".length), "base64").toString();
  return pair.slice(pair.lastIndexOf(":") + 1);
}

/** A browser shows its certificate whichever page makes the request, so it does not count for other sites' pages. */
function byCertificate({ security }: Services, context: RequestContext): Authenticated {
  const certified = certificateCredential(context.request.secured, security.world);
  if (certified === null) return anonymous;
  const { origin, "sec-fetch-site": site = "none" } = context.headers;
  const isOfNoPage = origin === undefined && site === "none";
  return isOfNoPage || isOwnPage(context) ? certified : anonymous;
}

/** A browser sends its cookie unasked: one that has ended must not keep it from the login. */
const orLoggedOut = (session: Authenticated): Authenticated =>
  "ok" in session && session.code === "authentication_failed" ? anonymous : session;

const notBearer = refuse(
  "authentication_failed",
  'Authorization must be "Bearer", a space, and an API key or a token',
);
