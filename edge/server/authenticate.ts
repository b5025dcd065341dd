// Who calls: the credential of a request, checked between the gate and the route.
//
// Promise: a request without a credential is User:ANONYMOUS; one with a wrong credential is refused, never taken for
// anonymous, unless auth is only observed. Left to others: what the caller may do (route-context.ts).

import { anonymous, callerOf, type Caller } from "../../src/authorize.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { Authenticated } from "../../src/security/security.ts";
import { traceparentOf, type RequestContext } from "./request-context.ts";
import type { Services } from "./services.ts";

/** Sets context.caller. null: the request may go on. No promise for a credential that was seen before. */
export function authenticate(
  services: Services,
  context: RequestContext,
): Refusal | null | Promise<Refusal | null> {
  const request = { id: context.requestId, traceparent: traceparentOf(context) };
  const admit = (found: Authenticated): Refusal | null => {
    if ("ok" in found && services.security.mode === "on") return found;
    context.caller = callerOf("ok" in found ? anonymous : found, context.request.address, request);
    return null;
  };
  const found = credentialOf(services, context, request);
  return found instanceof Promise ? found.then(admit) : admit(found);
}

function credentialOf(
  { security }: Services,
  context: RequestContext,
  request: Caller["request"],
): Authenticated | Promise<Authenticated> {
  const { authorization } = context.headers;
  if (authorization === undefined) return anonymous;
  if (!/^bearer /i.test(authorization)) return notBearer;
  const text = authorization.slice("bearer ".length).trimStart();
  return security.authenticate(text, context.request.address, request);
}

const notBearer = refuse(
  "authentication_failed",
  'Authorization must be "Bearer", a space, and an API key or a token',
);
