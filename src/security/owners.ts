// A caller as it is stored with what it has made, so that any node can go on with its rights as they are now.
//
// Promise: what acts for an owner never outlives a revocation, an ACL, or the token that it was made with.

import type { Caller, Origin, Right } from "../authorize.ts";
import { originOf, revocationCheck } from "./origins.ts";
import type { Security } from "./security.ts";

export interface Owner extends Pick<Caller, "principal" | "subject" | "clientId" | "host"> {
  readonly narrowed: readonly Right[] | null;
  /** Ms since the Unix epoch; null: never. */
  readonly expiresAt: number | null;
  readonly origin: Origin | null;
}

export function ownerFrom(security: Security, caller: Caller): Owner {
  const { principal, subject, clientId, host, narrowed } = caller;
  const origin = originOf(security, caller);
  // A key tells by itself when it ends. local.key ends with its process, and whoever can read it can read the next one.
  const isKey = narrowed === null && (origin?.kind === "api_key" || origin?.kind === "local_key");
  return {
    principal,
    subject,
    clientId,
    host,
    narrowed,
    expiresAt: isKey || caller.expiresAt === Infinity ? null : caller.expiresAt,
    origin: origin?.kind === "local_key" ? null : origin,
  };
}

export function callerFor(security: Security, { origin, expiresAt, ...owner }: Owner): Caller {
  const isRevoked = origin === null ? () => false : revocationCheck(security, origin);
  return { ...owner, mechanism: "subscription", expiresAt: expiresAt ?? Infinity, isRevoked };
}
