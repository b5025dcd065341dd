// Tokens: minted offline by who holds a signing key, and kept fresh by who uses them.
//
//   backend   mintToken(privateKey, { issuer, audience, subject, may })
//   page      connect(url, { token: renewing(() => fetch("/token").then((answer) => answer.text())) })

import { fromBase64, toBase64 } from "./base64.ts";
import { signEd25519, wallClock } from "./environment.ts";

type Topics = { readonly topic: string } | { readonly topicPrefix: string };

/** One thing that a token may do, if the ACLs of its issuer allow it too. With `key` or `keyPrefix`: only records of that
 *  key, by read(), readBackwards(), consume(), send() and producer(), without naming partitions. */
export type Right =
  | ({ readonly do: "read" | "write" } & Topics &
      ({ readonly key: string } | { readonly keyPrefix: string }))
  | ({
      readonly do:
        | "read"
        | "write"
        | "create"
        | "delete"
        | "alter"
        | "describe"
        | "alter_configs"
        | "describe_configs";
    } & (
      | Topics
      | { readonly group: string }
      | { readonly groupPrefix: string }
      | { readonly transactionalId: string }
      | { readonly transactionalIdPrefix: string }
    ));

export interface TokenOptions {
  /** The name under which the cluster has the public key. */
  readonly issuer: string;
  /** The cluster's id. */
  readonly audience: string;
  /** Whom it is for: what is revoked, audited and given a quota. */
  readonly subject: string;
  readonly may: readonly Right[];
  /** From the start of this minute; at least 2, at most the key's max-ttl. Default 15. */
  readonly ttlMinutes?: number;
}

/** A JWT signed with an Ed25519 key (PKCS #8 PEM); no node is asked. The same options give the same text for a minute, which
 *  a node verifies once. Rejects with TypeError for a value that is missing or empty, and for another key. */
export async function mintToken(privateKey: string, options: TokenOptions): Promise<string> {
  const { issuer: iss, audience: aud, subject: sub, may, ttlMinutes = 15 } = options;
  // JSON would drop `key: undefined`, and leave a right to every key.
  for (const [name, value] of [{ iss, aud, sub }, ...may].flatMap(Object.entries))
    if (typeof value !== "string" || value === "") refuse(`${name} must be a text, not empty`);
  if (!Number.isInteger(ttlMinutes) || ttlMinutes < 2)
    refuse("ttlMinutes must be a whole number from 2");
  const iat = Math.floor(wallClock() / 60_000) * 60;
  const claims = { iss, aud, sub, iat, exp: iat + ttlMinutes * 60, may };
  const signed = [{ alg: "EdDSA" }, claims]
    .map((part) => base64Url(utf8(JSON.stringify(part))))
    .join(".");
  try {
    const key = /BEGIN PRIVATE KEY-+([^-]+)/.exec(privateKey)?.[1] ?? "";
    return `${signed}.${base64Url(await signEd25519(fromBase64(key), utf8(signed)))}`;
  } catch (thrown) {
    return refuse(`the key must be Ed25519 PKCS #8 PEM, not escaped: ${String(thrown)}`);
  }
}

/** Gives the credential for an attempt. `refused`: the one that a node has just answered with 401. */
export type TokenSource = (refused?: string) => string | Promise<string>;

/** For connect()'s `token`: keeps what `obtain` gives until 30 s before it expires, or until a node refuses it. Requests at
 *  the same time share one call, for 10 s at most: it may hang, or end with the Worker's request that began it. An open
 *  consume() goes on with the next token where it was. */
export function renewing(obtain: () => string | Promise<string>): TokenSource {
  let token = "";
  let renewAt = 0;
  let call: Promise<string>;
  let sharedUntil = 0;
  const renew = async (): Promise<string> => {
    token = await obtain();
    renewAt = expiryOf(token) - 30_000;
    return token;
  };
  return (refused) => {
    const now = wallClock();
    if (refused !== token && now < renewAt) return token;
    if (now < sharedUntil) return call;
    sharedUntil = now + 10_000;
    return (call = renew().finally(() => (sharedUntil = 0)));
  };
}

/** ms since the epoch; Infinity for what is no JWT. */
function expiryOf(token: string): number {
  try {
    const claims = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
    return (JSON.parse(claims) as { exp: number }).exp * 1_000 || Infinity;
  } catch {
    return Infinity;
  }
}

function refuse(why: string): never {
  throw new TypeError(`Cannot mint a token: ${why}`);
}

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

const base64Url = (bytes: Uint8Array): string =>
  toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
