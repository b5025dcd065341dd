// Options about signing keys, tokens and OIDC providers: rows of the one table (table.ts).

import type { Row } from "./option.ts";
import { tokenTimes } from "../token-times.ts";

const life = {
  kind: "duration",
  min: tokenTimes.ttlMsMin,
  max: tokenTimes.ttlMsMax,
  unit: "TIME",
} as const;

export const tokenOptions = {
  publicKey: {
    flag: "public",
    unit: "FILE",
    why: "Add this public key as a signing key, instead of making an API key",
  },
  maxTtlMs: {
    ...life,
    flag: "max-ttl",
    why: "With --public: how long its tokens may live; without it, 1h",
  },
  privateKey: { flag: "private", unit: "FILE", why: "The private key; without it, NAME.key" },
  subject: { flag: "subject", unit: "TEXT", why: "Whose tokens: a customer, a device, a user" },
  may: {
    flag: "may",
    kind: "list",
    unit: "JSON",
    why: "A right of the token; may be given more than once",
  },
  tokenTtlMs: {
    ...life,
    flag: "ttl",
    default: "15m",
    why: "How long the token lives, in whole minutes",
  },
  audience: { flag: "audience", unit: "TEXT", why: "The aud claim of tokens" },
  issuer: {
    flag: "issuer",
    form: "url",
    unit: "URL",
    why: "The provider's issuer, exactly as in its tokens",
  },
  oidcClientId: { flag: "client-id", unit: "ID", why: "The console's client id at the provider" },
  claim: {
    flag: "claim",
    default: "sub",
    unit: "NAME",
    why: "The claim that names a user; users must not be able to change it",
  },
} as const satisfies Record<string, Row>;
