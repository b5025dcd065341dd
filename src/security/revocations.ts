// Revocation by subject: nobody knows the tokens that were minted offline, so all that were issued until now are void.
//
// Promise: a row is kept as long as a token that it voids can live, with the sessions and tickets made from it.

import type { Caller } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import { tokenTimes } from "../token-times.ts";
import { providers } from "./providers.ts";
import type { Security } from "./security.ts";
import { signingKeysOf } from "./signing-keys.ts";
import type { Changed } from "./store.ts";

export interface Subject {
  /** The name of a signing key or of an OIDC provider. */
  readonly issuer: string;
  readonly subject: string;
}

/** Tokens issued until this time are void, ms since the Unix epoch. */
export const revocations = table<number>("revocations");

export const revocationKey = ({ issuer, subject }: Subject): string =>
  JSON.stringify([issuer, subject]);

/** Refuses resource_not_found, and as Security.change() does. */
export async function revokeSubject(
  security: Security,
  by: Caller,
  who: Subject,
): Promise<(Changed & { readonly issuedUntil: number }) | Refusal> {
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  if (signingKeysOf(security, who.issuer).length === 0 && !security.rows(providers).has(who.issuer))
    return refuse("resource_not_found", "No signing key and no OIDC provider has this name");
  const [rows, key, now] = [security.rows(revocations), revocationKey(who), security.world.now()];
  // The issuer's clock may be ahead.
  const issuedUntil = Math.max(rows.get(key) ?? 0, now + tokenTimes.skewMs);
  const outdated = (security.isClockOff() ? [] : [...rows])
    .filter(([, until]) => until + tokenTimes.ttlMsMax + tokenTimes.sessionMs < now)
    .slice(0, 100)
    .map(([old, until]) => revocations.replace(old, until, null));
  const changed = await security.change([...outdated, revocations.put(key, issuedUntil)]);
  if (!changed.ok) return changed;
  security.audit.changed(by, "subject.revoke", { ...who, issuedUntil });
  return { issuedUntil, ...changed };
}
