// Who may do what: API keys, ACLs, the cluster's auth mode, and who the caller is. Thin: parse, one call, encode.
//
// ALTER on the cluster changes them, as in Kafka, so it is as much as being a super user.

import { refuse, type Done } from "../../src/errors.ts";
import {
  addAcls,
  clusterName,
  findAcls,
  hasAcl,
  removeAcls,
  type Acl,
} from "../../src/security/acls.ts";
import { addApiKey, listApiKeys, revokeApiKey, rotateApiKey } from "../../src/security/api-keys.ts";
import { facts } from "../../src/security/auth-mode.ts";
import { aclFields } from "../contract/access-schemas.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";

const listing = { method: "GET", action: "describe", resource: "cluster" } as const;
const changing = {
  method: "POST",
  action: "alter",
  resource: "cluster",
  auditsItself: true,
} as const;
const made = { 201: { description: "The new key", shape: "ApiKeyMade" } } as const;
const graceMsDefault = 3_600_000;

const managementRoutes: readonly Route[] = [
  route({
    ...listing,
    id: "listApiKeys",
    path: "/v1/api-keys",
    summary: "List API keys, without their secrets",
    answers: { 200: { description: "All, the oldest first", shape: "ApiKeyList" } },
    handle: (call) => call.json(200, { items: listApiKeys(call.services.security) }),
  }),
  route({
    ...changing,
    id: "addApiKey",
    path: "/v1/api-keys",
    summary: "Make an API key for a principal",
    json: "NewApiKey",
    answers: made,
    handle: async (call, body) =>
      tell(call, 201, await addApiKey(call.services.security, call.caller, body)),
  }),
  route({
    ...changing,
    id: "revokeApiKey",
    method: "DELETE",
    path: "/v1/api-keys/{name}",
    summary: "Revoke the API key of this id, and end what it has open",
    answers: { 200: { description: "Revoked", shape: "SecurityChanged" } },
    handle: async (call) =>
      tell(call, 200, await revokeApiKey(call.services.security, call.caller, call.name)),
  }),
  route({
    ...changing,
    id: "rotateApiKey",
    path: "/v1/api-keys/{name}/rotate",
    summary: "Replace the API key of this id: the old one expires after a grace period",
    json: "RotateApiKey",
    answers: made,
    async handle(call, body) {
      const wanted = { id: call.name, graceMs: body.graceMs ?? graceMsDefault };
      return tell(call, 201, await rotateApiKey(call.services.security, call.caller, wanted));
    },
  }),
  route({
    ...listing,
    id: "listAcls",
    path: "/v1/acls",
    summary: "List ACLs",
    query: {
      principal: { schema: aclFields.principal },
      resourceType: { schema: aclFields.resourceType },
      name: { schema: { type: "string", description: "Only those that apply to this name" } },
    },
    answers: { 200: { description: "All that match, by principal", shape: "AclList" } },
    handle(call) {
      const items = findAcls(call.services.security, { ...call.query, patternType: "match" });
      return call.json(200, { items });
    },
  }),
  route({
    ...changing,
    id: "addAcls",
    path: "/v1/acls",
    summary: "Add ACLs: all of them or none",
    json: "Acls",
    answers: { 200: { description: "All are there", shape: "AclsChanged" } },
    handle: (call, body) => changeAcls(call, body, addAcls),
  }),
  route({
    ...changing,
    id: "removeAcls",
    path: "/v1/acls/remove",
    summary: "Remove exactly these ACLs",
    json: "Acls",
    answers: { 200: { description: "None of them is there", shape: "AclsChanged" } },
    handle: (call, body) => changeAcls(call, body, removeAcls),
  }),
  route({
    ...changing,
    id: "setAuthMode",
    method: "PUT",
    path: "/v1/auth",
    summary: "Set the weakest auth mode that a node of this cluster may run with",
    json: "AuthMode",
    answers: { 200: { description: "Committed", shape: "SecurityChanged" } },
    async handle(call, body) {
      const { security } = call.services;
      const changed = await security.change([facts.put("auth", body.mode)]);
      if (changed.ok) security.audit.changed(call.caller, "auth.mode", body);
      return tell(call, 200, changed);
    },
  }),
];

export const accessRoutes: readonly Route[] = [
  route({
    ...listing,
    id: "whoAmI",
    path: "/v1/whoami",
    summary: "Who the request's credential is, and whether this node checks it",
    resource: "public",
    answers: { 200: { description: "The caller", shape: "Caller" } },
    handle(call) {
      const { principal, subject, mechanism, expiresAt } = call.caller;
      const auth = call.services.security.mode;
      // JSON writes Infinity as null.
      return call.json(200, { auth, principal, subject, mechanism, expiresAt });
    },
  }),
  ...managementRoutes.map((row) => ({
    ...row,
    handle: (call: RouteContext) =>
      call.services.security.mode === "off" ? call.refuse(authIsOff) : row.handle(call),
  })),
];

const authIsOff = refuse(
  "security_disabled",
  "Auth is off, so keys and ACLs would have no effect. Start the node with --secure, --auth on or --auth observe",
);

async function changeAcls(
  call: RouteContext,
  body: BodyTypes["Acls"],
  change: typeof addAcls,
): Promise<HttpAnswer> {
  const { security } = call.services;
  const acls = body.acls.map(withDefaults);
  const behind = await security.catchUp();
  if (behind !== null) return call.refuse(behind);
  const before = acls.map((acl) => hasAcl(security, acl));
  const changed = await change(security, call.caller, acls);
  if (!changed.ok) return call.refuse(changed);
  const items = acls.filter((acl, i) => hasAcl(security, acl) !== before[i]);
  return call.json(200, { items, unheard: changed.unheard });
}

function withDefaults(given: BodyTypes["Acls"]["acls"][number]): Acl {
  const { principal, operation, resourceType } = given;
  const { host = "*", permission = "allow", patternType = "literal" } = given;
  const { name = resourceType === "cluster" ? clusterName : "" } = given;
  return { principal, host, operation, permission, resourceType, patternType, name };
}

/** The outcome of a change of who may do what, which can hold a secret. */
export function tell(
  call: RouteContext,
  status: number,
  outcome: Done & { audience?: string },
): HttpAnswer {
  if (!outcome.ok) return call.refuse(outcome);
  call.setHeader("cache-control", "no-store");
  return call.json(status, { ...outcome, ok: undefined });
}
