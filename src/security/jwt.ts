// Signature and registered claims of a JWT (RFC 7519, RFC 8725), by jose, which is loaded with the first token.
//
// Promise: keys and algorithms are the caller's, never the token's; only a token with a right signature is told what is
// wrong with it; a token ends at its `exp` by this node's clock.

import { Buffer } from "node:buffer";
import type { JWK, JWTPayload, JWTVerifyGetKey } from "jose";
import { hasNumericNames, parseAnyNames, parseKnownNames } from "../bytes/numeric-names.ts";
import { decodeUtf8 } from "../bytes/unicode.ts";
import { refuse, type Refusal } from "../errors.ts";
import { loadLate } from "../late-load.ts";
import { tokenTimes } from "../token-times.ts";
import type { World } from "../world.ts";

export interface Verified {
  readonly ok: true;
  readonly claims: JWTPayload;
  /** Ms since the Unix epoch. */
  readonly issuedAt: number;
  readonly expiresAt: number;
}

interface Wanted {
  /** The `x` of an Ed25519 key, or a provider's keys. */
  readonly key: string | JWTVerifyGetKey;
  readonly issuer: string;
  readonly audience: string;
  readonly ttlMsMax: number;
  readonly world: World;
}

export const wrongToken = refuse(
  "authentication_failed",
  "The credential is unknown, wrong, expired or revoked",
);
export const keyUnknownYet = refuse(
  "identity_provider_unavailable",
  "The token's key is wrong, or newer than those that this node could fetch from the provider. Try again",
  { retryAfterMs: 5_000 },
);
export const badToken = (why: string): Refusal =>
  refuse("authentication_failed", `The token is refused: ${why}`);

const edwards = ["EdDSA", "Ed25519"];
const asymmetric = [
  ...edwards,
  ...["RS", "PS", "ES"].flatMap((kind) => [256, 384, 512].map((bits) => `${kind}${bits}`)),
];

let jose: Promise<typeof import("jose")> | undefined;
/** The first call waits for file descriptors: a load that fails would refuse all tokens until a restart. */
export const loadJose = (world: World) => (jose ??= loadLate(world, () => import("jose")));

export const jwkOf = (x: string): JWK => ({ kty: "OKP", crv: "Ed25519", x });

/** What finds the key; not verified. Empty for what is no JWT. */
export function peekJwt(text: string): {
  readonly issuer?: string;
  readonly keyId?: unknown;
  readonly issuedAt?: number | undefined;
} {
  const parts = text.split(".", 2).map((part) => Buffer.from(part, "base64url").toString());
  // jose parses the header before it checks the signature.
  if (hasNumericNames(parts[0])) return {};
  try {
    const [{ kid }, { iss, iat }] = parts.map(parseKnownNames) as Record<string, unknown>[];
    const issuedAt = typeof iat === "number" ? iat * 1_000 : undefined;
    return typeof iss === "string" ? { issuer: iss, keyId: kid, issuedAt } : {};
  } catch {
    return {};
  }
}

/** `wrongToken` itself where the signature is not the key's. Never rejects. */
export async function verifyJwt(
  text: string,
  { key, issuer, audience, ttlMsMax, world }: Wanted,
): Promise<Verified | Refusal> {
  const { UnsecuredJWT, errors } = await loadJose(world);
  const now = world.now();
  try {
    const { payload, protectedHeader } = await verifySignature(text, key, world);
    const json = decodeUtf8(payload);
    if (json === null || protectedHeader.b64 === false) return wrongToken;
    UnsecuredJWT.decode(withoutNumericNames(json), {
      issuer,
      audience,
      requiredClaims: ["iat", "exp"],
      clockTolerance: tokenTimes.skewMs / 1_000,
      currentDate: new Date(now),
    });
    const claims = parseAnyNames(json) as JWTPayload;
    const [issuedAt, expiresAt] = [claims.iat! * 1_000, claims.exp! * 1_000];
    if (expiresAt <= now) return expired;
    if (issuedAt > now + tokenTimes.skewMs) return badToken("its iat is in the future");
    if (expiresAt - issuedAt > ttlMsMax)
      return badToken(`from iat to exp it may live ${ttlMsMax / 1_000} s`);
    return { ok: true, claims, issuedAt, expiresAt };
  } catch (thrown) {
    if (thrown instanceof errors.JWTExpired) return expired;
    if (!(thrown instanceof errors.JWTClaimValidationFailed)) return wrongToken;
    return badToken(thrown.claim === "aud" ? `its aud must be ${audience}` : thrown.message);
  }
}

/** `kid` is optional (RFC 7515, 4.1.4): each of the provider's keys that fits the header is tried. Rejects if none has signed. */
async function verifySignature(text: string, key: Wanted["key"], world: World) {
  const { compactVerify, errors } = await loadJose(world);
  if (typeof key === "string")
    return await compactVerify(text, jwkOf(key), { algorithms: edwards });
  const options = { algorithms: asymmetric };
  return await compactVerify(text, key, options).catch(async (thrown: unknown) => {
    if (thrown instanceof errors.JWKSMultipleMatchingKeys)
      for await (const one of thrown) {
        const verified = await compactVerify(text, one, options).catch(() => null);
        if (verified !== null) return verified;
      }
    throw thrown;
  });
}

/** Claims whose signature is verified, as an unsigned token for jose to check. jwtVerify() would give them to JSON.parse() as
 *  they are, where 16 KB can take 100 MB (numeric-names.ts). */
function withoutNumericNames(claims: string): string {
  const parts = ['{"alg":"none"}', JSON.stringify(parseKnownNames(claims)), ""];
  return parts.map((part) => Buffer.from(part).toString("base64url")).join(".");
}

const expired = badToken("it has expired");
