// What the topic __durable_streams holds: all that is true of streams and subscriptions beside the streams' records.
//
//   key                       value, as JSON
//   stream/PATH               Stream
//   subscription/ID           Subscription
//   cursor/ID/TOPIC-ID        the offset up to which the subscription's workers have acknowledged the stream
//   key                       the seed from which webhooks' signatures and workers' tokens are made

import {
  FoldedLog,
  type FoldParts,
  type StoredRecord,
  type TextRecord,
} from "../broker/folded-log.ts";
import { durableStreamsTopic } from "../cluster/topic-names.ts";
import type { Owner } from "../security/owners.ts";
import { Sums } from "../sums.ts";
import { matches } from "./names.ts";

/** The topic as one node reads and changes it. */
export type Catalog = FoldedLog<CatalogTable>;

export const catalogOf = ({ world, broker }: FoldParts): Catalog =>
  new FoldedLog({ world, broker }, durableStreamsTopic, () => new CatalogTable());

export interface Stream {
  readonly path: string;
  readonly topicId: string;
  /** "creating": its first content may not be written yet. "deleted": it stays while forks read its records. */
  readonly state: "creating" | "live" | "deleted";
  readonly contentType: string;
  /** Stream-TTL and Stream-Expires-At; at most one of both is set. */
  readonly ttlSeconds: number | null;
  readonly expiresAt: string | null;
  /** When it expires unless it is used, or its creation is given up; ms since the epoch. */
  readonly deadline: number | null;
  readonly fork: Fork | null;
}

export interface Fork {
  /** Its path, which no other stream can have while the fork lives. */
  readonly source: string;
  /** As they were asked for. */
  readonly offset: number;
  readonly subOffset: number;
  /** Offsets below are the source's; offset 0 of the fork's own topic is this one. */
  readonly base: number;
}

export interface SubscriptionConfig {
  readonly pattern: string | null;
  /** Paths, sorted. */
  readonly streams: readonly string[];
  readonly delivery:
    | { readonly type: "webhook"; readonly url: string }
    | { readonly type: "pull-wake"; readonly stream: string };
  readonly leaseMs: number;
  readonly description: string | null;
}

export interface Subscription {
  readonly id: string;
  /** Tells it from an earlier one of the same id. */
  readonly nonce: string;
  readonly createdAt: number;
  readonly config: SubscriptionConfig;
  /** config.streams, and what was added and removed since. */
  readonly named: readonly string[];
  /** With whose rights it looks at streams. */
  readonly owner: Owner;
  /** Of the root of streams, as the owner reached it. */
  readonly rootUrl: string;
  /** Of the newest wake. */
  readonly generation: number;
  /** null: it is idle. */
  readonly wake: Wake | null;
}

/** Times are ms since the epoch. */
export interface Wake {
  /** When to tell of it, or to tell again; null: it was told. */
  readonly dueAt: number | null;
  readonly failures: number;
  /** null: no worker has it yet. */
  readonly leaseUntil: number | null;
  readonly holder: string | null;
}

export class CatalogTable {
  readonly streams = new Map<string, Stream>();
  /** By path: where its row stands in the topic. */
  readonly streamOffsets = new Map<string, number>();
  /** The one written last comes last: the waker takes only the first few, and busy ones must not starve the rest. */
  readonly subscriptions = new Map<string, Subscription>();
  /** Those of all streams. */
  readonly topicIds = new Set<string>();
  seed: string | null = null;
  /** By subscription and topic id. */
  readonly #cursors = new Map<string, Map<string, number>>();
  /** By the source's path. */
  readonly #forkCounts = new Sums<string>();
  /** By subscription: the paths that its pattern finds. */
  readonly #found = new Map<string, Set<string>>();

  apply({ key, value, offset }: StoredRecord): void {
    const [kind, id, topicId] = key.split("/", 3);
    const row: unknown = JSON.parse(value ?? "null");
    if (kind === "stream")
      this.#setStream(key.slice("stream/".length), row as Stream | null, offset);
    else if (kind === "subscription") this.#setSubscription(id, row as Subscription | null);
    else if (kind === "cursor") this.#setCursor(id, topicId, row as number | null);
    else if (kind === "key") this.seed = row as string | null;
  }

  hasForks(path: string): boolean {
    return this.#forkCounts.of(path) > 0;
  }

  /** By topic id. A stream without a cursor came after the subscription, and all of it is new. */
  cursorsOf(id: string): ReadonlyMap<string, number> {
    return this.#cursors.get(id) ?? new Map();
  }

  /** The paths of streams that its pattern finds, in whichever state. */
  foundBy(id: string): ReadonlySet<string> {
    return this.#found.get(id) ?? new Set();
  }

  #setStream(path: string, stream: Stream | null, offset: number): void {
    const before = this.streams.get(path);
    if (before !== undefined) this.#count(before, -1);
    if (stream === null) {
      this.streams.delete(path);
      this.streamOffsets.delete(path);
      for (const found of this.#found.values()) found.delete(path);
      return;
    }
    this.#count(stream, 1);
    this.streams.set(path, stream);
    this.streamOffsets.set(path, offset);
    if (before !== undefined) return;
    for (const { id, config } of this.subscriptions.values())
      if (finds(config, path)) this.#found.get(id)?.add(path);
  }

  #count({ topicId, fork }: Stream, change: 1 | -1): void {
    if (change === 1) this.topicIds.add(topicId);
    else this.topicIds.delete(topicId);
    if (fork !== null) this.#forkCounts.add(fork.source, change);
  }

  #setSubscription(id: string, subscription: Subscription | null): void {
    const before = this.subscriptions.get(id);
    this.subscriptions.delete(id);
    if (subscription === null) return void this.#found.delete(id);
    this.subscriptions.set(id, subscription);
    // Compaction may have taken the tombstone between two of one id.
    if (before !== undefined && before.nonce === subscription.nonce) return;
    const paths = [...this.streams.keys()].filter((path) => finds(subscription.config, path));
    this.#found.set(id, new Set(paths));
  }

  #setCursor(id: string, topicId: string, offset: number | null): void {
    const cursors = this.#cursors.get(id) ?? new Map<string, number>();
    if (offset === null) cursors.delete(topicId);
    else cursors.set(topicId, offset);
    if (cursors.size === 0) this.#cursors.delete(id);
    else this.#cursors.set(id, cursors);
  }
}

/** Never the stream that its own wakes go to: each would cause the next. */
export function finds({ pattern, delivery }: SubscriptionConfig, path: string): boolean {
  const isOwn = delivery.type === "pull-wake" && delivery.stream === path;
  return pattern !== null && !isOwn && matches(pattern, path);
}

const record = (key: string, row: unknown): TextRecord => ({
  key,
  value: row === null ? null : JSON.stringify(row),
});

/** The records that set a row, or with null remove it. */
export const rows = {
  stream: (path: string, stream: Stream | null) => record(`stream/${path}`, stream),
  subscription: (id: string, row: Subscription | null) => record(`subscription/${id}`, row),
  cursor: ({ id }: Pick<Subscription, "id">, topicId: string, offset: number | null) =>
    record(`cursor/${id}/${topicId}`, offset),
  seed: (seed: string) => record("key", seed),
};
