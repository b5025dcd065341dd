// Delegation tokens (KIP-48): short-lived passwords that a user hands to the workers of a job in place of its own.
//
//   user name = the token's id = a hash of its HMAC        password = the HMAC in base64, by SCRAM with tokenauth=true
//
// Promise: a token ends with the API key or password that asked for it, so a thief gains no time by it. Of a certificate it knows
// only when that expires, not its authority. Unlike Kafka's, the "HMAC" is random and is not kept: no copy of the metadata can
// log in. Left to others: who may make or see one (the APIs).

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import type { Caller } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import { FairQueue } from "../fair-queue.ts";
import { apiKeyCredential } from "./api-keys.ts";
import { principalFault } from "./principals.ts";
import type { ScramCredential, ScramMechanism } from "./scram.ts";
import { credentialsOfPassword, credentialsOfUser, type ScramAccount } from "./scram-users.ts";
import type { Security } from "./security.ts";

/** Principals as "User:billing", times in ms since the Unix epoch. */
export interface DelegationToken {
  readonly id: string;
  readonly owner: string;
  readonly requester: string;
  readonly renewers: readonly string[];
  readonly issuedAt: number;
  readonly expiresAt: number;
  /** No renewal goes beyond it. */
  readonly maxAt: number;
  readonly origin: Origin;
  readonly credentials: readonly ScramCredential[];
}

/** What the requester had logged in with. */
type Origin =
  | { readonly kind: "api_key"; readonly id: string }
  | { readonly kind: "password"; readonly user: string; readonly storedKeys: readonly string[] }
  | { readonly kind: "certificate" };

const tokens = table<DelegationToken>("delegationTokens");
/** Kafka's defaults of delegation.token.expiry.time.ms and delegation.token.max.lifetime.ms. */
const periodMsMax = 24 * 3_600_000;
const lifetimeMsMax = 7 * periodMsMax;
/** Any user may ask, so one must not be able to fill the table. */
const tokensPerRequesterMax = 200;
/** Nor the thread pool of the process, in which the journal reads its files too. And one at a time, each counts those before it:
 *  only other nodes can pass the limit meanwhile, by one token each. */
const creations = new FairQueue();
/** While others change the same token. Kafka has no code for that. */
const triesMax = 5;

/** Why the caller may have nothing to do with tokens; null: it may. */
export function refuseTokenRequest(security: Security, caller: Caller): Refusal | null {
  return originOf(security, caller) === null ? notAllowed : null;
}

type Wanted = Pick<DelegationToken, "owner" | "renewers"> & { readonly lifetimeMs: number };

/** `lifetimeMs` below 1: the longest. */
export function createToken(security: Security, caller: Caller, wanted: Wanted) {
  return creations.run(caller.principal, () => createInTurn(security, caller, wanted));
}

async function createInTurn(security: Security, caller: Caller, wanted: Wanted) {
  const { owner, renewers, lifetimeMs } = wanted;
  const origin = originOf(security, caller);
  if (origin === null) return notAllowed;
  if ([owner, ...renewers].some((name) => principalFault(name) !== null))
    return refuse(
      "invalid_principal_type",
      "The owner and the renewers must be users, such as User:billing",
    );
  const { world } = security;
  const hmac = Buffer.from(world.randomBytes(64));
  const { principal: requester } = caller;
  const credentials = await credentialsOfPassword(hmac.toString("base64"), world);
  // A token that is dead by old rows may have been renewed.
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  const own = liveTokens(security).filter((one) => one.requester === requester);
  if (own.length >= tokensPerRequesterMax)
    return refuse("policy_violation", `A user may have ${tokensPerRequesterMax} delegation tokens`);
  const issuedAt = world.now();
  const maxAt = Math.min(issuedAt + bounded(lifetimeMs, lifetimeMsMax), caller.expiresAt);
  const shown = {
    id: idOf(hmac),
    owner,
    renewers,
    maxAt,
    expiresAt: Math.min(maxAt, issuedAt + periodMsMax),
  };
  const token = { ...shown, requester, issuedAt, origin, credentials };
  const dead = (security.isClockOff() ? [] : [...security.rows(tokens).values()])
    .filter((one) => !isLive(security, one))
    .slice(0, 100);
  const changed = await security.change([
    ...dead.map(({ id }) => tokens.remove(id)),
    tokens.put(token.id, token),
  ]);
  if (!changed.ok) return changed;
  security.audit.changedToken(caller, "delegation_token.create", shown);
  return { ok: true as const, token, hmac };
}

type Expiry = { readonly hmac: Uint8Array; readonly periodMs: number };

/** Lets the token expire in `periodMs`, a day at most; 0 removes it. */
export async function setTokenExpiry(security: Security, caller: Caller, expiry: Expiry) {
  for (let tries = 1; ; tries += 1) {
    const set = await tryExpiry(security, caller, expiry);
    if (set.ok || set.code !== "precondition_failed" || tries === triesMax) return set;
  }
}

async function tryExpiry(
  security: Security,
  caller: Caller,
  { hmac, periodMs }: Expiry,
): Promise<{ readonly ok: true; readonly expiresAt: number } | Refusal> {
  if (originOf(security, caller) === null) return notAllowed;
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  const token = security.rows(tokens).get(idOf(hmac));
  if (token === undefined) return refuse("delegation_token_not_found", "No token has this HMAC");
  if (!isPartyTo(token, caller.principal))
    return refuse(
      "delegation_token_owner_mismatch",
      "Only its owner, requester and renewers may change a token",
    );
  if (periodMs > 0 && !isLive(security, token))
    return refuse("delegation_token_expired", "The token has expired");
  const expiresAt = Math.min(token.maxAt, security.world.now() + Math.min(periodMs, periodMsMax));
  const { id } = token;
  const changed = await security.change([
    periodMs === 0 ? tokens.remove(id) : tokens.replace(id, token, { ...token, expiresAt }),
  ]);
  if (!changed.ok) return changed;
  security.audit.changedToken(caller, "delegation_token.set_expiry", { id, expiresAt });
  return { ok: true, expiresAt };
}

export function liveTokens(security: Security): readonly DelegationToken[] {
  return [...security.rows(tokens).values()].filter((token) => isLive(security, token));
}

export function isPartyTo(
  { owner, requester, renewers }: DelegationToken,
  principal: string,
): boolean {
  return principal === owner || principal === requester || renewers.includes(principal);
}

export function tokenAccount(
  security: Security,
  id: string,
  mechanism: ScramMechanism,
): ScramAccount | null {
  const token = security.rows(tokens).get(id);
  const stored = token?.credentials.find((one) => one.mechanism === mechanism);
  if (!isLive(security, token) || token === undefined || stored === undefined) return null;
  const credential = {
    principal: token.owner,
    subject: null,
    clientId: id,
    mechanism: "delegation_token",
    narrowed: null,
    expiresAt: token.expiresAt,
    isRevoked: () => !isLive(security, security.rows(tokens).get(id)),
  };
  return { stored, credential };
}

/** null for tokens of any kind, whose bounds a delegation token would outlive or outgrow. */
function originOf(security: Security, caller: Caller): Origin | null {
  const { mechanism, clientId, narrowed } = caller;
  // While auth is observed a replaced password comes this far, and its token would live by the new one.
  if (narrowed !== null || caller.isRevoked()) return null;
  if (mechanism === "api_key") return { kind: "api_key", id: clientId };
  if (mechanism === "certificate") return { kind: "certificate" };
  if (mechanism !== "PLAIN" && !mechanism.startsWith("SCRAM-")) return null;
  return { kind: "password", user: clientId, storedKeys: storedKeysOf(security, clientId) };
}

function isLive(security: Security, token: DelegationToken | undefined): boolean {
  if (token === undefined || security.world.now() >= token.expiresAt) return false;
  const { origin } = token;
  if (origin.kind === "certificate") return true;
  if (origin.kind === "api_key") return apiKeyCredential(security, origin.id) !== null;
  const now = storedKeysOf(security, origin.user);
  return origin.storedKeys.length > 0 && origin.storedKeys.every((key) => now.includes(key));
}

const storedKeysOf = (security: Security, user: string) =>
  credentialsOfUser(security, user).map(({ storedKey }) => storedKey);
const idOf = (hmac: Uint8Array): string => hash("sha256", hmac, "hex").slice(0, 32);
const bounded = (ms: number, max: number): number => (ms > 0 ? Math.min(ms, max) : max);

const notAllowed = refuse(
  "delegation_token_request_not_allowed",
  "Delegation tokens need a login by password, API key or certificate",
);
