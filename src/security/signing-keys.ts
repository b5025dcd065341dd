// Signing keys: public Ed25519 keys whose holders mint tokens for "User:NAME". A name has several while one replaces another.
//
// Left to others: checking a token (tokens.ts); whether the caller may manage keys (the door asks before).

import { createPublicKey } from "node:crypto";
import type { Caller } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import { userNameFault } from "./principals.ts";
import type { Security } from "./security.ts";
import type { Changed } from "./store.ts";

export interface SigningKey {
  readonly id: string;
  /** The `iss` of its tokens. */
  readonly name: string;
  /** 32 bytes as base64url (RFC 8037). */
  readonly x: string;
  readonly maxTtlMs: number;
  /** Ms since the Unix epoch. */
  readonly createdAt: number;
}

/** A forged token costs a verification for each. */
const keysPerNameMax = 3;
const keys = table<readonly SigningKey[]>("signingKeys");

/** The newest first. */
export function signingKeysOf(security: Security, name: string): readonly SigningKey[] {
  return security.rows(keys).get(name) ?? [];
}

export function listSigningKeys(security: Security): readonly SigningKey[] {
  return [...security.rows(keys).keys()].sort().flatMap((name) => signingKeysOf(security, name));
}

/** `publicKey`: SPKI PEM. Refuses invalid_request, duplicate_resource, policy_violation, and as Security.change() does. */
export async function addSigningKey(
  security: Security,
  by: Caller,
  { name, publicKey, maxTtlMs = 3_600_000 }: { name: string; publicKey: string; maxTtlMs?: number },
): Promise<(Changed & SigningKey) | Refusal> {
  // With a colon it could be the issuer of an OIDC provider.
  const fault = name.includes(":") ? "its name must have no colon" : userNameFault(name);
  if (fault !== null) return refuse("invalid_request", `Cannot add the signing key: ${fault}`);
  const x = coordinateOf(publicKey);
  if (x === null) return notPublicKey;
  const others = signingKeysOf(security, name);
  if (others.some((other) => other.x === x))
    return refuse("duplicate_resource", `${name} has this signing key already`);
  if (others.length >= keysPerNameMax)
    return refuse(
      "policy_violation",
      `${name} has ${keysPerNameMax} signing keys: revoke one first`,
    );
  const id = `sk-${security.world.randomBytes(8).toHex()}`;
  const key = { id, name, x, maxTtlMs, createdAt: security.world.now() };
  const changed = await replace(security, name, [key, ...others]);
  if (!changed.ok) return changed;
  security.audit.changed(by, "signing_key.add", key);
  return { ...key, ...changed };
}

/** Ends all its tokens. Refuses resource_not_found. */
export async function removeSigningKey(
  security: Security,
  by: Caller,
  id: string,
): Promise<Changed> {
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  const key = listSigningKeys(security).find((one) => one.id === id);
  if (key === undefined)
    return refuse("resource_not_found", "No signing key has this id: see rivulet keys list");
  const others = signingKeysOf(security, key.name).filter((one) => one !== key);
  const changed = await replace(security, key.name, others);
  if (changed.ok) security.audit.changed(by, "signing_key.remove", key);
  // Another key of that name came or went meanwhile.
  else if (changed.code === "precondition_failed") return await removeSigningKey(security, by, id);
  return changed;
}

function replace(security: Security, name: string, row: readonly SigningKey[]): Promise<Changed> {
  const before = security.rows(keys).get(name) ?? null;
  return security.change([keys.replace(name, before, row.length === 0 ? null : row)]);
}

function coordinateOf(pem: string): string | null {
  if (pem.includes("PRIVATE")) return null;
  try {
    const { crv, x } = createPublicKey(pem).export({ format: "jwk" });
    return crv === "Ed25519" ? x! : null;
  } catch {
    return null;
  }
}

const notPublicKey = refuse(
  "invalid_request",
  'A signing key must be a public Ed25519 key as PEM ("BEGIN PUBLIC KEY"): rivulet keys pair NAME makes one',
);
