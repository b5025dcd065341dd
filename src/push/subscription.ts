// A subscription as it lies in the topic __subscriptions: one record each, its name the key, JSON the value.

import type { TextRecord } from "../broker/folded-log.ts";
import type { LeaseOrder } from "../broker/shares.ts";
import type { Owner } from "../security/owners.ts";

/** Which records are delivered, and how each is shown: what a read takes in its query. */
export interface Form {
  readonly filter?: {
    readonly key?: string;
    readonly keyPrefix?: string;
    readonly header?: readonly string[];
    readonly where?: string;
  };
  readonly as?: "auto" | "base64" | "json";
  readonly decode?: boolean;
  readonly fields?: string;
}

export interface Retry {
  /** A record is given up when so many attempts have failed; null: never. */
  readonly attempts: number | null;
  readonly minMs: number;
  readonly maxMs: number;
}

/** What its owner has asked for, the defaults filled in. */
export interface Settings extends Form {
  /** The share group that holds its progress. */
  readonly group: string;
  readonly topics: readonly string[];
  readonly batch: { readonly maxRecords: number; readonly lingerMs: number };
  /** Requests under way at a time. */
  readonly concurrency: number;
  readonly retry: Retry;
  readonly deadLetterTopic: string | null;
  readonly ordered: LeaseOrder;
  /** For one request. */
  readonly timeoutMs: number;
}

export interface Subscription {
  readonly name: string;
  /** Random: another subscription of the same name has other webhook-ids. */
  readonly id: string;
  /** "ended": its target has answered 410. */
  readonly state: "active" | "paused" | "ended";
  readonly settings: Settings;
  readonly owner: Owner;
  /** Sealed like the secrets, for its path may be one. */
  readonly url: string;
  /** Of the URL, in the clear. */
  readonly origin: string;
  readonly secret: string;
  /** Signs too, until that time: ms since the Unix epoch. */
  readonly previous: { readonly secret: string; readonly until: number } | null;
}

export class SubscriptionTable {
  readonly byName = new Map<string, Subscription>();
  /** Names that were written since the reader of this table last cleared it. */
  readonly changed = new Set<string>();

  apply({ key, value }: TextRecord): void {
    if (value === null) this.byName.delete(key);
    else this.byName.set(key, JSON.parse(value) as Subscription);
    this.changed.add(key);
  }
}
