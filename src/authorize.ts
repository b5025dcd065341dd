// Who calls, what they want to do, and to what: the terms of the one question that both doors ask before they touch the
// broker.
//
// Left to others: finding out who calls (each door), the answer (security/security.ts).

/** Kafka's operations. */
export const actions = [
  "read",
  "write",
  "create",
  "delete",
  "alter",
  "describe",
  "cluster_action",
  "describe_configs",
  "alter_configs",
  "idempotent_write",
  "create_tokens",
  "describe_tokens",
  "two_phase_commit",
] as const;
export type Action = (typeof actions)[number];

/** Kafka's resource types. */
export const resourceTypes = [
  "topic",
  "group",
  "cluster",
  "transactional_id",
  "delegation_token",
  "user",
] as const;
export type ResourceType = (typeof resourceTypes)[number];

export type Resource =
  | { readonly type: "cluster" }
  | {
      readonly type: Exclude<ResourceType, "cluster">;
      readonly name: string;
      /** Of a topic: who asks will hold the caller to the keys of its token. */
      readonly byKey?: true;
    }
  /** What anybody who reaches the port may see: liveness, limits, the door's own description. */
  | { readonly type: "public" };

export const theCluster: Resource = { type: "cluster" };
export const thePublic: Resource = { type: "public" };

/** One row of a token's `may`. */
export interface Right {
  readonly do: Action;
  readonly topic?: string;
  readonly topicPrefix?: string;
  readonly key?: string;
  readonly keyPrefix?: string;
  readonly group?: string;
  readonly groupPrefix?: string;
  readonly transactionalId?: string;
  readonly transactionalIdPrefix?: string;
}

/** What a token, a session or a ticket was made from, and ends with. */
export type Origin =
  | { readonly kind: "api_key" | "local_key"; readonly id: string }
  | {
      readonly kind: "signing_key" | "provider";
      readonly id: string;
      readonly issuer: string;
      readonly subject: string;
      /** Ms since the Unix epoch. */
      readonly issuedAt: number;
    };

/** What a key, a token, a password or a certificate has proved. */
export interface Credential {
  /** As ACLs name it: "User:billing". */
  readonly principal: string;
  /** For whom a token was made; null: for the principal itself. */
  readonly subject: string | null;
  /** For quotas and the audit log: a key's id, a token's subject, or what a Kafka client calls itself. */
  readonly clientId: string;
  /** How it was proved, for the audit log: "api_key", "SCRAM-SHA-256". */
  readonly mechanism: string;
  /** The part of the principal's rights that it carries; null: all of them. */
  readonly narrowed: readonly Right[] | null;
  /** Ms since the Unix epoch; Infinity: never. */
  readonly expiresAt: number;
  /** By what this node knows now. Asked twice a second for each open stream, so it must be cheap. */
  readonly isRevoked: () => boolean;
  readonly origin?: Origin;
  /** Of a Worker's key: the address of the caller for whom it works, which counts in place of its own. */
  readonly actsFrom?: string | undefined;
}

export interface Caller extends Credential {
  /** IP address; "" where the server does not tell. */
  readonly host: string;
  /** Of an HTTP request, for the audit log. */
  readonly request?: { readonly id: string; readonly traceparent: string | null };
}

/** Whoever has shown no credential. */
export const anonymous: Caller = {
  principal: "User:ANONYMOUS",
  subject: null,
  clientId: "",
  mechanism: "none",
  narrowed: null,
  expiresAt: Infinity,
  isRevoked: () => false,
  host: "",
};

export function callerOf(
  credential: Credential,
  host: string,
  request?: Caller["request"],
): Caller {
  return { ...credential, host: credential.actsFrom ?? host, request };
}

/** Whose idempotency keys, group tokens or queries these are: two subjects of one principal are strangers to each other. */
export function ownerOf({ principal, subject }: Pick<Credential, "principal" | "subject">): string {
  // Stored key hashes and issued group tokens cover this name. With another, a retry across an upgrade would be written twice.
  if (principal === anonymous.principal && subject === null) return "anonymous";
  return subject === null ? principal : JSON.stringify([principal, subject]);
}
