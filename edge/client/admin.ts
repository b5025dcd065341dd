// Topics and what is known of them. Thin: one request each, the node's own words.

import { clientHeaders } from "../contract/names.ts";
import type { ClusterView } from "./cluster-view.ts";
import { badAnswer } from "./errors.ts";
import type { GroupLag, GroupView, LagHistory } from "./group-view.ts";
import { refuseUnknown } from "./options.ts";
import { queryOf } from "./query.ts";
import type { Histogram, HistogramOptions, LiveStats, Stats, StatsOptions } from "./stats.ts";
import { problemError, TailConnection } from "./tail-connection.ts";
import { get, segment, topicPath, type Ask, type Transport } from "./transport.ts";
import { fenceToken } from "./writing.ts";

type ConfigValue = string | number | boolean;

export interface TopicOptions {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  /** Under Kafka's names. */
  readonly configs?: Readonly<Record<string, ConfigValue>>;
}

export interface Topic {
  readonly name: string;
  readonly topicId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly internal: boolean;
  /** When `restore --keep-id` made it, ms since the epoch. */
  readonly restoredAt?: number;
  /** Absent: it may lie anywhere. Told also to who may not see its configs. */
  readonly restriction?: Restriction;
  readonly configs: Readonly<Record<string, string>>;
}

/** A topic's `placement.only`. */
export interface Restriction {
  readonly regions: readonly string[];
  /** false: it is the cluster's default. */
  readonly isOwn: boolean;
}

export interface TopicConfig {
  readonly name: string;
  readonly value: string;
  readonly source: "topic" | "broker" | "default";
  readonly effect: "works" | "no_effect";
  readonly note: string | null;
}

export interface Partition {
  readonly partition: number;
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly logStartOffset: number;
  readonly highWatermark: number;
  readonly bytes: number;
}

export interface PartitionOffset {
  readonly partition: number;
  /** null: no record is that young. */
  readonly offset: number | null;
  readonly timestamp: number | null;
}

export interface FenceChange {
  readonly partition: number;
  /** 1-64 visible ASCII characters that writers show from now on; null clears it. */
  readonly token: string | null;
  /** The token that must be set now, else `fence_mismatch`; left out asks nothing. */
  readonly expected?: string;
}

export interface CallOptions {
  readonly signal?: AbortSignal;
}

export interface ListOptions extends CallOptions {
  readonly prefix?: string;
  /** The log's own topics too. */
  readonly internal?: boolean;
}

export class Admin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Rejects with `topic_already_exists` when it is there. Not sent again when its outcome is unknown: ensureTopic() is. */
  createTopic(name: string, options: TopicOptions & CallOptions = {}): Promise<Topic> {
    const { signal, ...wanted } = options;
    return this.#transport.json(
      { method: "POST", path: "/v1/topics", repeatable: false, signal },
      { name, ...wanted },
    );
  }

  /** Creates it unless it is there as wanted. Rejects with `topic_already_exists` when it is there and differs. */
  ensureTopic(name: string, options: TopicOptions & CallOptions = {}): Promise<Topic> {
    const { signal, ...wanted } = options;
    return this.#transport.json(
      { method: "PUT", path: topicPath(name), repeatable: true, signal },
      wanted,
    );
  }

  describeTopic(name: string, { signal }: CallOptions = {}): Promise<Topic> {
    return this.#transport.json(get(topicPath(name), signal));
  }

  /** All topics by name, a page at a time. */
  listTopics(options: ListOptions = {}): AsyncGenerator<Topic, void> {
    const { prefix, internal, signal } = options;
    const query = queryOf({
      limit: 1000,
      prefix: prefix || undefined,
      internal: internal || undefined,
    });
    return this.#pages(get("/v1/topics", signal, query));
  }

  /** The topic and its records. Not sent again when its outcome is unknown. */
  async deleteTopic(name: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport.json({
      method: "DELETE",
      path: topicPath(name),
      repeatable: false,
      signal,
    });
  }

  /** Raises the number of partitions; keys go elsewhere from then on. */
  addPartitions(name: string, partitions: number, { signal }: CallOptions = {}): Promise<Topic> {
    const ask = { method: "PATCH", path: topicPath(name), repeatable: false, signal } as const;
    return this.#transport.json(ask, { partitions });
  }

  async listConfigs(name: string, { signal }: CallOptions = {}): Promise<readonly TopicConfig[]> {
    return await this.#items(get(`${topicPath(name)}/configs`, signal));
  }

  /** null resets one. Not sent again when its outcome is unknown. */
  alterConfigs(
    name: string,
    changes: Readonly<Record<string, ConfigValue | null>>,
    { signal }: CallOptions = {},
  ): Promise<Topic> {
    const path = `${topicPath(name)}/configs`;
    return this.#transport.json({ method: "PATCH", path, repeatable: false, signal }, changes);
  }

  listPartitions(name: string, { signal }: CallOptions = {}): Promise<readonly Partition[]> {
    const query = queryOf({ limit: 1000 });
    return this.#items(get(`${topicPath(name)}/partitions`, signal, query));
  }

  /** Each partition's offset at a time: "earliest", "latest", ms since the epoch, a Date, or RFC 3339. */
  listOffsets(
    name: string,
    at: string | number | Date,
    { signal }: CallOptions = {},
  ): Promise<readonly PartitionOffset[]> {
    return this.#items(get(`${topicPath(name)}/offsets`, signal, queryOf({ at })));
  }

  /** How far topics reach, and how much was written to them lately: the first 100 by name, or those named. */
  async stats({ topics, step, after, signal }: StatsOptions = {}): Promise<Stats> {
    return await this.#transport.json(
      get("/v1/stats", signal, queryOf({ step, topic: topics, after })),
    );
  }

  /** How far topics reach, once a second: the first 1,000 by name, or those named. Rejects with `connection_failed` when the
   *  stream ends, or with the problem that ends it; a new one begins with all topics. */
  async *followStats({
    topics,
    signal,
  }: Pick<StatsOptions, "topics" | "signal"> = {}): AsyncGenerator<LiveStats, void> {
    const ask = get("/v1/stats/live", signal, queryOf({ topic: topics }));
    const connection = await TailConnection.open(this.#transport, ask);
    try {
      for (;;)
        for (const { type, data } of await connection.events()) {
          if (type === "problem") throw problemError(data);
          yield JSON.parse(data) as LiveStats;
        }
    } finally {
      connection.close();
    }
  }

  /** How much was written to a topic when, as far back as its log reaches. */
  histogram(name: string, { signal, ...wanted }: HistogramOptions = {}): Promise<Histogram> {
    return this.#transport.json(get(`${topicPath(name)}/histogram`, signal, queryOf(wanted)));
  }

  /** Nodes and controller, as the node that answers sees them. */
  describeCluster({ signal }: CallOptions = {}): Promise<ClusterView> {
    return this.#transport.json(get("/v1/cluster", signal));
  }

  /** Consumer groups by name, each with how far it is behind. `topic`: only those with offsets there. */
  listGroups({
    prefix,
    topic,
    signal,
  }: Omit<ListOptions, "internal"> & { readonly topic?: string } = {}): AsyncGenerator<
    GroupLag,
    void
  > {
    const query = queryOf({ lag: true, prefix, topic });
    return this.#pages(get("/v1/groups", signal, query));
  }

  describeGroup(name: string, { signal }: CallOptions = {}): Promise<GroupView> {
    return this.#transport.json(get(`/v1/groups/${segment(name)}`, signal));
  }

  /** A group's lag over the last ten minutes. */
  lagHistory(name: string, { signal }: CallOptions = {}): Promise<LagHistory> {
    return this.#transport.json(get(`/v1/groups/${segment(name)}/lag`, signal));
  }

  /** Deletes the records before an offset; resolves to where the log starts now. It is not sent again when its outcome is
   *  unknown: the name may be a new topic's by then. */
  async deleteRecords(
    name: string,
    {
      partition,
      before,
      signal,
    }: CallOptions & { readonly partition: number; readonly before: number },
  ): Promise<number> {
    const path = `${topicPath(name)}/partitions/${partition}/records`;
    const query = queryOf({ before: String(before) });
    const ask = { method: "DELETE", path, query, repeatable: false, signal } as const;
    return (await this.#transport.json<{ readonly logStartOffset: number }>(ask)).logStartOffset;
  }

  /** Sets or clears the token that `send(..., { fence })` must show. It is not sent again when its outcome is unknown:
   *  it could undo a later change. Repeat it with `expected`. */
  async setFence(name: string, change: FenceChange & CallOptions): Promise<void> {
    refuseUnknown(change, ["partition", "token", "expected", "signal"]);
    const { partition, token, expected, signal } = change;
    const path = `${topicPath(name)}/partitions/${partition}/fence`;
    const ask = { method: "DELETE", path, repeatable: false, signal } as const;
    if (token !== null) await this.#transport.json({ ...ask, method: "PUT" }, { token, expected });
    else
      await this.#transport.json({
        ...ask,
        headers:
          expected === undefined ? {} : { [clientHeaders.fence]: fenceToken("expected", expected) },
      });
  }

  async #items<T>(ask: Ask): Promise<readonly T[]> {
    const items: T[] = [];
    for await (const item of this.#pages<T>(ask)) items.push(item);
    return items;
  }

  async *#pages<T>(ask: Ask): AsyncGenerator<T, void> {
    const query = new URLSearchParams(ask.query);
    for (;;) {
      const { json, status } = await this.#transport.request({ ...ask, query });
      const { items, next } = json as { readonly items?: unknown; readonly next?: unknown };
      if (!Array.isArray(items)) throw badAnswer(status, "a list");
      yield* items as T[];
      if (typeof next !== "string") return;
      query.set("after", next);
    }
  }
}
