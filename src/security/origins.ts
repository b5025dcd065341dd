// Whether what a token, a session or a ticket was made from still stands.

import type { Credential, Origin } from "../authorize.ts";
import { apiKeyCredential, digestOf } from "./api-keys.ts";
import { providers } from "./providers.ts";
import { revocationKey, revocations } from "./revocations.ts";
import type { Security } from "./security.ts";
import { signingKeysOf } from "./signing-keys.ts";

/** null: another node could not tell when the credential ends. */
export function originOf(security: Security, credential: Credential): Origin | null {
  const { mechanism: kind, clientId, origin = null } = credential;
  if (kind === "api_key") return { kind, id: clientId };
  return kind === "local_key" ? { kind, id: localId(security) } : origin;
}

/** For Credential.isRevoked. Tables of issuers are looked at once an epoch. */
export function revocationCheck(security: Security, origin: Origin): () => boolean {
  // A rotated key ends by the clock.
  if (origin.kind === "api_key") return () => apiKeyCredential(security, origin.id) === null;
  let [epoch, isRevoked] = [-1, false];
  return () => {
    if (epoch !== security.epoch) [epoch, isRevoked] = [security.epoch, !stands(security, origin)];
    return isRevoked;
  };
}

function stands(security: Security, origin: Origin): boolean {
  if (!("issuer" in origin)) return origin.id === localId(security);
  const { kind, id, issuer, issuedAt } = origin;
  if (issuedAt <= (security.rows(revocations).get(revocationKey(origin)) ?? -Infinity))
    return false;
  return kind === "provider"
    ? security.rows(providers).get(issuer)?.id === id
    : signingKeysOf(security, issuer).some((key) => key.id === id);
}

/** What local.key has opened ends with it, and works at no other node. */
const localId = ({ localKey }: Security): string => digestOf(`origin ${localKey}`);
