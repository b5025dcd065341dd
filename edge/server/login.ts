// /v1/session and /v1/tickets: credentials for where a browser sends no Authorization header, and what the caller may do.
//
// Left to others: what they hold (security/tokens.ts), taking them (authenticate.ts), logins at a provider (oidc-login.ts).

import { actions, anonymous, theCluster, type Caller, type Resource } from "../../src/authorize.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { findAcls } from "../../src/security/acls.ts";
import { everyUser, isSuperUser } from "../../src/security/principals.ts";
import { providers } from "../../src/security/providers.ts";
import { readsBelow, rowsFor } from "../../src/security/rights.ts";
import type { Issued } from "../../src/security/tokens.ts";
import { tokenTimes } from "../../src/token-times.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { cookieOf, setCookie } from "./cookies.ts";
import { isOwnPage } from "./gate.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";

const session = {
  path: "/v1/session",
  action: "describe",
  resource: "public",
} as const;

const sessionQuery = {
  topic: {
    schema: { type: "string", maxLength: 255, description: "Tell what is allowed on this topic" },
  },
  group: { schema: { type: "string", description: "Tell what is allowed on this group" } },
} as const satisfies Fields;

export const loginRoutes: readonly Route[] = [
  route({
    ...session,
    id: "describeSession",
    method: "GET",
    summary: "Who the caller is, until when, and what it may do",
    query: sessionQuery,
    answers: { 200: { description: "Also without a credential", shape: "Session" } },
    handle: describeSession,
  }),
  route({
    ...session,
    id: "logIn",
    method: "POST",
    summary: "Trade the bearer credential for a cookie that only this node's own pages can use",
    quota: "request_percentage",
    answers: {
      200: {
        description: "For 8 hours, or until the credential ends",
        shape: "Login",
        headers: ["set-cookie"],
      },
    },
    async handle(call) {
      const issued = await openSession(call, call.caller);
      if (!issued.ok) return call.refuse(issued);
      return call.json(200, { principal: call.caller.principal, expiresAt: issued.expiresAt });
    },
  }),
  route({
    ...session,
    id: "logOut",
    method: "DELETE",
    summary: "Remove the session's cookie from the browser",
    answers: { 200: { description: "Logged out", shape: "Login", headers: ["set-cookie"] } },
    handle(call) {
      setCookie(call, "session");
      return call.json(200, { principal: anonymous.principal });
    },
  }),
  route({
    id: "createTicket",
    method: "POST",
    path: "/v1/tickets",
    summary: "Make a ticket for a tail: EventSource and WebSocket cannot send Authorization",
    action: "read",
    resource: "named_in_body",
    json: "NewTicket",
    answers: { 200: { description: "Any node takes it, more than once", shape: "Ticket" } },
    handle: createTicket,
  }),
];

export const authOff = refuse(
  "security_disabled",
  "This cluster checks no credentials: start it with --secure or --auth on",
);
const noCredential = refuse("authentication_failed", "Send Authorization: Bearer KEY");

/** Sets the cookie. */
export async function openSession(
  call: Pick<RouteContext, "services" | "context">,
  caller: Caller,
): Promise<Issued | Refusal> {
  const { security, world } = call.services;
  if (security.tokens === null || security.mode === "off") return authOff;
  if (caller.principal === anonymous.principal) return noCredential;
  const issued =
    security.unavailable(caller) ??
    (await security.tokens.issue("session", caller, tokenTimes.sessionMs));
  if (!issued.ok) return issued;
  security.audit.loggedIn(caller);
  setCookie(call, "session", { value: issued.text, ttlMs: issued.expiresAt - world.now() });
  return issued;
}

const aclsShownMax = 200;

function describeSession(call: RouteContext<typeof sessionQuery>): HttpAnswer {
  const { security, options } = call.services;
  const { principal, subject, mechanism, expiresAt, narrowed } = call.caller;
  const { topic, group } = call.query;
  const isKnown = principal !== anonymous.principal;
  const allowedOn = (resource: Resource) => actions.filter((action) => call.may(action, resource));
  // The ACLs of an issuer are not its customers' business.
  const owners = isKnown && narrowed === null ? [principal, everyUser] : [];
  // A cookie that has ended would count as a failed login with every request.
  if (!isKnown && isOwnPage(call.context) && cookieOf(call, "session")) setCookie(call, "session");
  call.setHeader("cache-control", "no-store");
  return call.json(200, {
    auth: security.mode,
    insecure: options.isExposed === true && security.mode !== "on",
    providers: [...security.rows(providers).values()]
      .filter((one) => one.clientId)
      .map(({ name }) => name)
      .sort(),
    audience: (isKnown && security.tokens?.audience) || null,
    principal,
    subject,
    mechanism,
    expiresAt: expiresAt === Infinity ? null : Math.floor(expiresAt),
    superUser: isSuperUser(principal) && narrowed === null,
    acls: owners
      .flatMap((owner) => findAcls(security, { principal: owner }))
      .slice(0, aclsShownMax),
    may: narrowed,
    allowed: {
      cluster: allowedOn(theCluster),
      topic: topic === undefined ? [] : allowedOn({ type: "topic", name: topic }),
      group: group === undefined ? [] : allowedOn({ type: "group", name: group }),
    },
  });
}

async function createTicket(call: RouteContext, body: BodyTypes["NewTicket"]): Promise<HttpAnswer> {
  const { caller } = call;
  const { tokens, mode } = call.services.security;
  const { topic, topicPrefix, ttlMs = tokenTimes.ticketMsMax } = body;
  if ((topic === undefined) === (topicPrefix === undefined))
    return call.refuse(
      refuse("invalid_request", "A ticket is for topic or topicPrefix, one of them"),
    );
  const forbidden =
    topic === undefined
      ? null
      : call.forbidden("read", { type: "topic", name: topic, byKey: true });
  if (forbidden !== null) return call.refuse(forbidden);
  if (tokens === null || mode === "off") return call.refuse(authOff);
  if (caller.principal === anonymous.principal) return call.refuse(noCredential);
  const rights = caller.narrowed ?? [{ do: "read", topicPrefix: "" }];
  const narrowed =
    topic === undefined
      ? readsBelow(rights, topicPrefix!)
      : rowsFor(rights, "read", topic).map(
          ({ key, keyPrefix }) => ({ do: "read", topic, key, keyPrefix }) as const,
        );
  const issued = await tokens.issue("ticket", { ...caller, narrowed }, ttlMs);
  if (!issued.ok) return call.refuse(issued);
  const { text: ticket, expiresAt } = issued;
  call.setHeader("cache-control", "no-store");
  const path =
    topic === undefined
      ? `/v1/tail?pattern=.*&ticket=${ticket}`
      : `/v1/topics/${encodeURIComponent(topic)}/tail?ticket=${ticket}`;
  return call.json(200, { ticket, path, expiresAt });
}
