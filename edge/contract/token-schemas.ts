// JSON shapes of signing keys, OIDC providers, sessions and tickets: rows of components/schemas (schemas.ts).

import { actions } from "../../src/authorize.ts";
import { tokenTimes } from "../../src/token-times.ts";
import { nodeIdSchema, timestampSchema } from "./basic-schemas.ts";
import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const text = { type: "string" } as const;
const name = (description: string): Schema => ({
  ...text,
  minLength: 1,
  maxLength: 255,
  description,
});
const unheard = {
  ...listOf(nodeIdSchema),
  description: "Nodes that have not confirmed the change yet",
};
const audience = name("The aud of tokens: the cluster's id");
const allowed = listOf({ ...text, enum: actions });

const keyName = name("The iss of its tokens; the ACLs of User:NAME are their ceiling");
const maxTtlMs: Schema = {
  type: "integer",
  minimum: tokenTimes.ttlMsMin,
  maximum: tokenTimes.ttlMsMax,
  default: 3_600_000,
};
const signingKey = { id: text, name: keyName, x: text, maxTtlMs, createdAt: timestampSchema };

const provider = {
  name: { ...text, pattern: "^[a-z][a-z0-9-]{0,39}$", description: "Its users are User:USER@NAME" },
  issuer: name("The iss of its tokens: an https URL"),
  audience: name("The aud of bearer tokens; left out: none are taken"),
  clientId: name("Of the console's login; left out: there is none"),
  claim: { ...name("The claim that names the user"), default: "sub" },
};

export const tokenShapes = {
  AddSigningKey: request(
    {
      name: keyName,
      publicKey: { ...text, maxLength: 1_024, description: "Ed25519, as PEM" },
      maxTtlMs,
    },
    ["name", "publicKey"],
  ),
  AddedSigningKey: answer({ ...signingKey, audience, unheard }),
  SigningKeyList: answer({ items: listOf(answer(signingKey)) }),
  Jwks: answer({
    keys: listOf(answer({ kty: text, crv: text, x: text, kid: text, alg: text, use: text })),
  }),
  RevokeSubject: request(
    {
      issuer: name("The name of a signing key or of an OIDC provider"),
      subject: name("A token's sub, or a provider's user"),
    },
    ["issuer", "subject"],
  ),
  RevokedSubject: answer({
    issuedUntil: { ...timestampSchema, description: "Tokens with an iat up to this are void, ms" },
    unheard,
  }),
  AddProvider: request(provider, ["name", "issuer"]),
  ProviderList: answer({ items: listOf(answer(provider, ["audience", "clientId"])) }),
  NewTicket: request({
    topic: name("The topic to tail"),
    topicPrefix: {
      ...text,
      description:
        "In place of topic, for /v1/tail: what the caller may read of those that begin so",
    },
    ttlMs: {
      type: "integer",
      minimum: 1_000,
      maximum: tokenTimes.ticketMsMax,
      default: tokenTimes.ticketMsMax,
    },
  }),
  Ticket: answer({
    ticket: text,
    path: { ...text, description: "Of the tail, with the ticket" },
    expiresAt: timestampSchema,
  }),
  Login: answer({ principal: text, expiresAt: timestampSchema }, ["expiresAt"]),
  Session: answer({
    auth: { ...text, enum: ["off", "observe", "on"] },
    insecure: {
      type: "boolean",
      description: "Other machines reach this node, and it refuses nobody",
    },
    providers: { ...listOf(text), description: "OIDC providers that people log in by" },
    audience: { ...audience, type: ["string", "null"] },
    principal: text,
    subject: { type: ["string", "null"] },
    mechanism: text,
    expiresAt: { ...timestampSchema, type: ["integer", "null"] },
    superUser: { type: "boolean" },
    acls: {
      ...listOf(ref("Acl")),
      description: "Up to 200 that apply to the caller; none for the holder of a token",
    },
    may: {
      type: ["array", "null"],
      items: { type: "object" },
      description: "The rows of the token",
    },
    allowed: answer({ cluster: allowed, topic: allowed, group: allowed }),
  }),
} as const satisfies Record<string, Schema>;

export interface TokenBodies {
  readonly AddSigningKey: { name: string; publicKey: string; maxTtlMs?: number };
  readonly RevokeSubject: { issuer: string; subject: string };
  readonly AddProvider: {
    name: string;
    issuer: string;
    audience?: string;
    clientId?: string;
    claim?: string;
  };
  readonly NewTicket: { topic?: string; topicPrefix?: string; ttlMs?: number };
}
