// Quotas at the Kafka port (KIP-219): a request is charged and answered at once, its answer tells how long the client is in
// debt, and the next one does not begin before that. A new connection meets the same debt.
//
// Left to others: the buckets (src/security/quotas.ts), the wait itself (connection.ts).

import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { RateName } from "../security/quota-table.ts";
import type { QuotaClient } from "../security/quotas.ts";
import type { Call } from "./api.ts";

type Asked = Pick<Call, "api" | "version" | "clientId" | "caller" | "services">;

/** What an API uses beside request time, and the first version that is refused instead of held back (KIP-599). */
const uses: Readonly<Partial<Record<string, { rate: RateName; refusedSince: number }>>> = {
  Produce: { rate: "producer_byte_rate", refusedSince: Infinity },
  Fetch: { rate: "consumer_byte_rate", refusedSince: Infinity },
  ShareFetch: { rate: "consumer_byte_rate", refusedSince: Infinity },
  CreateTopics: { rate: "controller_mutation_rate", refusedSince: 6 },
  DeleteTopics: { rate: "controller_mutation_rate", refusedSince: 5 },
  CreatePartitions: { rate: "controller_mutation_rate", refusedSince: 3 },
};

/** Whole ms until the request may begin. Logging in is free: everybody is User:ANONYMOUS then. */
export function mutedMs(asked: Asked): number {
  const { api, version, services } = asked;
  if (api.beforeLogin) return 0;
  const use = uses[api.name];
  const rate = use !== undefined && version < use.refusedSince ? use.rate : null;
  return services.security.quotas.waitMs(clientOf(asked), rate);
}

/** Charges a request as it begins, so that the writes behind it wait. The function charges the rest, and gives the answer's
 *  throttle_time_ms. null: there is no quota. */
export function meter(call: Call, bytes: number): (() => number) | null {
  const { quotas } = call.services.security;
  if (quotas.isEmpty || call.api.beforeLogin) return null;
  const client = clientOf(call);
  const rate = uses[call.api.name]?.rate ?? null;
  if (rate === "producer_byte_rate") quotas.charge(client, rate, bytes);
  call.budget.takeSpent();
  return () => {
    // Of commits that began together, the first pays the steps of all. Writes overlap at will, and pay for their bytes alone.
    const steps = rate === "producer_byte_rate" ? 0 : call.budget.takeSpent();
    quotas.chargeRequest(client, { bytes, steps });
    return quotas.waitMs(client, rate);
  };
}

/** A second's worth: one answer of 50 MB would silence a slow consumer for minutes. */
export function fetchBytesMax(call: Call): number {
  const { quotas } = call.services.security;
  return quotas.isEmpty ? Infinity : Math.ceil(quotas.rate(clientOf(call), "consumer_byte_rate"));
}

export function chargeFetch(bytes: number, call: Call): void {
  const { quotas } = call.services.security;
  if (!quotas.isEmpty) quotas.charge(clientOf(call), "consumer_byte_rate", bytes);
}

/** Charges partitions that are about to be created or deleted; the refusal when the client is in debt already. */
export function refuseMutation(partitions: number, call: Call): Refusal | null {
  if (partitions <= 0 || partitions > limits.partitionsPerTopicMax) return null;
  const charge = (amount: number): number =>
    call.services.security.quotas.charge(clientOf(call), "controller_mutation_rate", amount);
  if (call.version >= (uses[call.api.name]?.refusedSince ?? 0) && charge(0) > 0)
    return refuse("throttling_quota_exceeded", "The quota controller_mutation_rate is used up");
  charge(partitions);
  return null;
}

/** The holder of a narrowed token is its subject, as over HTTP: he could choose another client id for each request. */
function clientOf({ caller, clientId }: Asked): QuotaClient {
  return caller.narrowed === null
    ? { principal: caller.principal, clientId: clientId ?? "" }
    : caller;
}
