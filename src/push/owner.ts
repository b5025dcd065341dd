// Whose rights a subscription reads with: those of the credential that stored it last, as they are now.
//
// Promise: a subscription never outlives a revocation, an ACL, or the token that it was made with.

import type { Action, Caller, Origin, Resource, Right } from "../authorize.ts";
import { originOf, revocationCheck } from "../security/origins.ts";
import type { Security } from "../security/security.ts";
import type { Settings } from "./subscription.ts";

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

type Need = readonly [Action, Resource & { readonly name: string }];

/** The rights that deliveries need. */
export function needsOf({ group, topics, deadLetterTopic }: Settings): readonly Need[] {
  const written = deadLetterTopic === null ? [] : [deadLetterTopic];
  return [
    ["read", { type: "group", name: group }],
    ...topics.map((name): Need => ["read", { type: "topic", name }]),
    ...written.map((name): Need => ["write", { type: "topic", name }]),
  ];
}

/** Why nothing may be delivered now, for a person; null: it may. */
export function rightsFault(security: Security, owner: Caller, settings: Settings): string | null {
  if (security.mode === "off") return null;
  const ended = security.ended(owner);
  if (ended !== null) return `It was made by ${owner.principal}. ${ended.detail}`;
  const missing = needsOf(settings).find((need) => !security.allows(owner, ...need));
  if (missing === undefined) return null;
  const [action, { type, name }] = missing;
  return `It was made by ${owner.principal}, who may not ${action} ${type} ${name}`;
}
