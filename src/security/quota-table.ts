// Which quotas there are: Kafka's four rates, for a user, a client id, both, or their defaults (KIP-546).
//
// Left to others: who may change them (the doors), what a client has used (quotas.ts).

import type { Caller } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { Security } from "./security.ts";
import { respellSubject } from "./subject-spelling.ts";

/** A second at each node: bytes, bytes, percent of its thread, partitions created or deleted. */
const rateNames = [
  "producer_byte_rate",
  "consumer_byte_rate",
  "request_percentage",
  "controller_mutation_rate",
] as const;
export type RateName = (typeof rateNames)[number];

/** Each part is a name, null for the default, or absent. */
export interface QuotaEntity {
  /** Without "User:". */
  readonly user?: string | null | undefined;
  readonly clientId?: string | null | undefined;
}

export interface Quota extends QuotaEntity {
  readonly rates: Readonly<Partial<Record<RateName, number>>>;
}

export interface QuotaChange extends QuotaEntity {
  /** null removes a rate; those that are not named stay. */
  readonly rates: Readonly<Record<string, number | null>>;
}

export const quotaTable = table<Quota>("quotas");
export const entityNameCharsMax = 256;

export function entityKey({ user, clientId }: QuotaEntity): string {
  return `${keyPart(user)}/${keyPart(clientId)}`;
}

/** With its length: a name may hold any character. */
function keyPart(name: string | null | undefined): string {
  return name === undefined ? "" : name === null ? "default" : `${name.length}:${name}`;
}

/** The rows, and those that name a certificate as Kafka does under our spelling too. A rate that was set in ours wins. */
export function withOurSpellings(rows: ReadonlyMap<string, Quota>): ReadonlyMap<string, Quota> {
  const all = new Map(rows);
  for (const quota of rows.values()) {
    const user = quota.user && respellSubject(quota.user);
    if (user === quota.user) continue;
    const key = entityKey({ ...quota, user });
    all.set(key, { ...quota, rates: { ...quota.rates, ...all.get(key)?.rates } });
  }
  return all;
}

/** Why it cannot be made; null: it can. */
export function refuseQuotaChange({ user, clientId, rates }: QuotaChange): Refusal | null {
  if (user === undefined && clientId === undefined)
    return invalid("it must name a user, a client id or both");
  if ([user, clientId].some((name) => name === "" || (name?.length ?? 0) > entityNameCharsMax))
    return invalid(`a name must have 1 to ${entityNameCharsMax} characters`);
  for (const [name, rate] of Object.entries(rates)) {
    if (!rateNames.includes(name as RateName))
      return invalid(`a rate is one of ${rateNames.join(", ")}, got ${name.slice(0, 100)}`);
    if (rate !== null && !(rate > 0 && Number.isFinite(rate)))
      return invalid(`${name} must be a number above 0, got ${rate}`);
  }
  return null;
}

const invalid = (why: string) => refuse("invalid_request", `Cannot set the quota: ${why}`);

/** The entity's quota afterwards. Refused when somebody else changed it at the same moment. */
export async function alterQuota(
  security: Security,
  caller: Caller,
  change: QuotaChange,
): Promise<{ readonly ok: true; readonly quota: Quota } | Refusal> {
  const refusal = refuseQuotaChange(change) ?? (await security.catchUp());
  if (refusal !== null) return refusal;
  const key = entityKey(change);
  const before = security.rows(quotaTable).get(key) ?? null;
  const kept = Object.entries({ ...before?.rates, ...change.rates }).filter(
    ([, rate]) => rate !== null,
  );
  const quota = { ...change, rates: Object.fromEntries(kept) };
  const changed = await security.change([
    quotaTable.replace(key, before, kept.length === 0 ? null : quota),
  ]);
  if (!changed.ok) return changed;
  security.audit.changed(caller, "quota.alter", { ...change });
  return { ok: true, quota };
}
