// How much a client has used of its quotas at this node, at both doors together: a token bucket for each.
//
// Promise: what was done is charged, even into debt; the debt is the time that the client has to wait. Without quotas a request
// costs one look at `isEmpty`. Left to others: which quotas there are (quota-table.ts), how a door lets a client wait.

import { RecencyMap } from "../recency-map.ts";
import type { World } from "../world.ts";
import {
  entityKey,
  entityNameCharsMax,
  type Quota,
  type QuotaEntity,
  type RateName,
} from "./quota-table.ts";

export interface QuotaClient {
  /** "User:billing" */
  readonly principal: string;
  readonly clientId: string;
}

/** Seconds of its rate that a client may save up. Topics are made seldom, and many at once. */
const burstSeconds: Readonly<Record<RateName, number>> = {
  producer_byte_rate: 1,
  consumer_byte_rate: 1,
  request_percentage: 1,
  controller_mutation_rate: 10,
};
/** Clients choose their own ids, and issuers of tokens their subjects. Beyond it an old bucket is forgotten for each new one. */
const bucketsMax = 50_000;
/** Of the oldest buckets, among which that one is chosen. */
const candidatesMax = 16;
const int32Max = 2 ** 31 - 1;

interface Bucket {
  /** Below 0: debt. */
  readonly tokens: number;
  /** Monotonic ms. */
  readonly at: number;
  /** From when on it is as good as a new one, at the rate of its last charge. */
  readonly fullAt: number;
}

interface Found {
  readonly rate: number;
  /** Where its bucket is kept. */
  readonly buckets: RecencyMap<string, Bucket>;
  readonly key: string;
}

export class Quotas {
  readonly #world: Pick<World, "monotonic">;
  readonly #rows: () => ReadonlyMap<string, Quota>;
  readonly #buckets = new RecencyMap<string, Bucket>();
  /** Those of a default for client ids. Among the others, made-up ids that owe more would push a user's debt out. */
  readonly #ofEachClient = new RecencyMap<string, Bucket>();
  /** All the debt that clients have run into, as time to wait. */
  throttledSeconds = 0;

  /** `rows`: by entityKey(), as they are now. */
  constructor(world: Pick<World, "monotonic">, rows: () => ReadonlyMap<string, Quota>) {
    this.#world = world;
    this.#rows = rows;
  }

  get isEmpty(): boolean {
    return this.#rows().size === 0;
  }

  /** In the rate's unit a second; Infinity: no quota. */
  rate(client: QuotaClient, name: RateName): number {
    return this.#find(client, name)?.rate ?? Infinity;
  }

  /** `amount`: bytes, partitions, or hundredths of a second. Returns the whole ms until the client is out of debt. */
  charge(client: QuotaClient, name: RateName, amount: number): number {
    const found = this.#find(client, name);
    if (found === null) return 0;
    const { buckets, key, rate } = found;
    const at = this.#world.monotonic();
    const before = buckets.get(key);
    const saved =
      before === undefined ? Infinity : before.tokens + (rate * (at - before.at)) / 1_000;
    const full = rate * burstSeconds[name];
    const tokens = Math.min(saved, full) - amount;
    if (amount > 0) keep(found, { tokens, at, fullAt: at + ((full - tokens) / rate) * 1_000 });
    if (tokens < 0) this.throttledSeconds += Math.min(amount, -tokens) / rate;
    return tokens >= 0 ? 0 : Math.min(Math.ceil((-tokens / rate) * 1_000), int32Max);
  }

  /** Requests share one thread in many short turns, so their time is estimated: 50 us each, and 4 us for each element of
   *  their lists (`steps`) or KiB. */
  chargeRequest(client: QuotaClient, work: { bytes: number; steps: number }): number {
    const us = 50 + 4 * (work.steps + work.bytes / 1_024);
    return this.charge(client, "request_percentage", us / 10_000);
  }

  /** Whole ms until a request may begin that uses this rate, beside the request time that all use. */
  waitMs(client: QuotaClient, name: RateName | null): number {
    const ownMs = name === null ? 0 : this.charge(client, name, 0);
    return Math.max(ownMs, this.charge(client, "request_percentage", 0));
  }

  #find(client: QuotaClient, name: RateName): Found | null {
    const rows = this.#rows();
    if (rows.size === 0) return null;
    const own = {
      user: client.principal.slice("User:".length),
      clientId: client.clientId.slice(0, entityNameCharsMax),
    };
    // Kafka's order: the user's own, the default user's, any user's; within each the same for the client id.
    for (const user of [own.user, null, undefined])
      for (const clientId of [own.clientId, null, undefined]) {
        const rate = rows.get(entityKey({ user, clientId }))?.rates[name];
        if (rate === undefined) continue;
        // A default gives each its own bucket; all share one in what the quota does not name.
        const shared: QuotaEntity = {
          user: user === null ? own.user : user,
          clientId: clientId === null ? own.clientId : clientId,
        };
        const buckets = clientId === null ? this.#ofEachClient : this.#buckets;
        return { buckets, key: `${name} ${entityKey(shared)}`, rate };
      }
    return null;
  }
}

function keep({ buckets, key }: Found, bucket: Bucket): void {
  buckets.renew(key, bucket);
  if (buckets.size > bucketsMax) forgetOne(buckets, bucket.at);
}

/** The candidate that is full first; the others count as new. If the oldest went, made-up names would push out any debt. */
function forgetOne(buckets: RecencyMap<string, Bucket>, now: number): void {
  const oldest: (readonly [string, Bucket])[] = [];
  for (const entry of buckets)
    if (oldest.push(entry) === candidatesMax || entry[1].fullAt <= now) break;
  const [first] = oldest.reduce((a, b) => (b[1].fullAt < a[1].fullAt ? b : a));
  for (const [key, bucket] of oldest) buckets.renew(key, bucket);
  buckets.delete(first);
}
