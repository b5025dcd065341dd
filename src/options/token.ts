// Options about signing keys, tokens and OIDC providers: rows of the one table (table.ts).

import type { Option } from "./option.ts";
import { tokenTimes } from "../token-times.ts";

const text = { env: null, kind: "text", default: null } as const;
const life = {
  env: null,
  kind: "duration",
  min: tokenTimes.ttlMsMin,
  max: tokenTimes.ttlMsMax,
  unit: "TIME",
} as const;

export const tokenOptions = {
  publicKey: {
    ...text,
    flag: "public",
    unit: "FILE",
    why: "Add this public key as a signing key, instead of making an API key",
  },
  maxTtlMs: {
    ...life,
    flag: "max-ttl",
    default: null,
    why: "With --public: how long its tokens may live; without it, 1h",
  },
  privateKey: {
    ...text,
    flag: "private",
    unit: "FILE",
    why: "The private key; without it, NAME.key",
  },
  subject: {
    ...text,
    flag: "subject",
    unit: "TEXT",
    why: "Whose tokens: a customer, a device, a user",
  },
  may: {
    ...text,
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
  audience: { ...text, flag: "audience", unit: "TEXT", why: "The aud claim of tokens" },
  issuer: {
    ...text,
    flag: "issuer",
    form: "url",
    unit: "URL",
    why: "The provider's issuer, exactly as in its tokens",
  },
  oidcClientId: {
    ...text,
    flag: "client-id",
    unit: "ID",
    why: "The console's client id at the provider",
  },
  claim: {
    ...text,
    flag: "claim",
    default: "sub",
    unit: "NAME",
    why: "The claim that names a user; users must not be able to change it",
  },
} as const satisfies Record<string, Option>;
