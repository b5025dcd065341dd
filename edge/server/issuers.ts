// Who may issue tokens: /v1/keys (signing keys), /v1/oidc-providers, and /v1/revocations for the subjects of either.

import { jwkOf } from "../../src/security/jwt.ts";
import { addProvider, providers, removeProvider } from "../../src/security/providers.ts";
import { revokeSubject } from "../../src/security/revocations.ts";
import {
  addSigningKey,
  listSigningKeys,
  removeSigningKey,
} from "../../src/security/signing-keys.ts";
import { tell } from "./access.ts";
import { authOff } from "./login.ts";
import { route, type Route } from "./route.ts";

const shows = {
  method: "GET",
  action: "describe",
  resource: "cluster",
} as const;
const adds = { ...shows, method: "POST", action: "alter", auditsItself: true } as const;
const removes = {
  ...adds,
  method: "DELETE",
  answers: { 200: { description: "Removed", shape: "SecurityChanged" } },
} as const;

export const issuerRoutes: readonly Route[] = [
  route({
    ...shows,
    id: "listSigningKeys",
    path: "/v1/keys",
    summary: "List the signing keys",
    answers: { 200: { description: "By name", shape: "SigningKeyList" } },
    handle: (call) => call.json(200, { items: listSigningKeys(call.services.security) }),
  }),
  route({
    ...shows,
    id: "getJwks",
    path: "/v1/keys/jwks",
    summary: "The signing keys as a JSON Web Key Set",
    answers: { 200: { description: "RFC 7517", shape: "Jwks" } },
    handle(call) {
      const keys = listSigningKeys(call.services.security).map(({ id, x }) => ({
        ...jwkOf(x),
        kid: id,
        alg: "EdDSA",
        use: "sig",
      }));
      return call.json(200, { keys });
    },
  }),
  route({
    ...adds,
    id: "addSigningKey",
    path: "/v1/keys",
    summary: "Add a public key whose holder mints tokens",
    bodies: { "application/json": "AddSigningKey" },
    answers: { 201: { description: "Added", shape: "AddedSigningKey" } },
    async handle(call) {
      const { security } = call.services;
      const body = security.mode === "off" ? authOff : await call.jsonBody("AddSigningKey");
      const added = body.ok ? await addSigningKey(security, call.caller, body.value) : body;
      return tell(call, 201, { ...added, audience: security.tokens?.audience });
    },
  }),
  route({
    ...removes,
    id: "removeSigningKey",
    path: "/v1/keys/{name}",
    summary: "Remove a signing key by its id, and end its tokens",
    handle: async (call) =>
      tell(call, 200, await removeSigningKey(call.services.security, call.caller, call.name)),
  }),
  route({
    ...adds,
    id: "revokeSubject",
    path: "/v1/revocations",
    summary: "End all tokens, sessions and tickets that one subject has now",
    json: "RevokeSubject",
    answers: { 200: { description: "Revoked", shape: "RevokedSubject" } },
    handle: async (call, body) =>
      tell(call, 200, await revokeSubject(call.services.security, call.caller, body)),
  }),
  route({
    ...shows,
    id: "listProviders",
    path: "/v1/oidc-providers",
    summary: "List the OIDC providers",
    answers: { 200: { description: "All of them", shape: "ProviderList" } },
    handle: (call) =>
      call.json(200, { items: [...call.services.security.rows(providers).values()] }),
  }),
  route({
    ...adds,
    id: "addProvider",
    path: "/v1/oidc-providers",
    summary: "Trust an OIDC provider",
    bodies: { "application/json": "AddProvider" },
    answers: { 201: { description: "It was reached, and is trusted", shape: "SecurityChanged" } },
    async handle(call) {
      const { security } = call.services;
      const body = security.mode === "off" ? authOff : await call.jsonBody("AddProvider");
      return tell(call, 201, body.ok ? await addProvider(security, call.caller, body.value) : body);
    },
  }),
  route({
    ...removes,
    id: "removeProvider",
    path: "/v1/oidc-providers/{name}",
    summary: "Remove an OIDC provider, and end the tokens and sessions of its users",
    handle: async (call) =>
      tell(call, 200, await removeProvider(call.services.security, call.caller, call.name)),
  }),
];
