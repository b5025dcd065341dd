// The topics of this node at run time: each TopicState of the controller with its settings and its partitions' logs.
//
// Promise: a look-up by name or id costs one map look-up; a Topic always shows the newest committed state; a deleted
// topic's waiters and subscribers are woken before its replicas are dropped. Topics and logs are made on first use.
// Left to others: changing topics (topic-admin.ts).

import type { Change, ClusterState, TopicState } from "../cluster/cluster-state.ts";
import { idsOf } from "../cluster/layout.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { restoredAtOf } from "../cluster/topic-owner.ts";
import {
  describeConfigs,
  settingsOf,
  type ConfigValues,
  type ConfigEntry,
  type TopicSettings,
} from "../cluster/topic-settings.ts";
import type {
  FetchPosition,
  PartitionDescription,
  TopicDescription,
  TopicListQuery,
  TopicView,
} from "./broker.ts";
import { withLeaving } from "../cluster/topic-state.ts";
import type { Refusal } from "../errors.ts";
import type { PartitionBounds } from "../partition/append.ts";
import type { PartitionReports } from "./leader-reports.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import { TopicTraffic } from "./topic-traffic.ts";
import { unknownPartition, unknownTopic } from "./unknown-names.ts";

/** How long a description waits for leaders, ms. */
const electMs = 3_000;

export class Topic {
  /** Written by the node alone. */
  readonly isInternal: boolean;
  readonly traffic = new TopicTraffic();
  #state: TopicState;
  /** By partition. Maps are asked by them, and a new string would be hashed each time. */
  readonly #logIds: string[] = [];
  #settings: TopicSettings;
  #view: TopicView | null = null;
  #deleted = false;
  readonly #defaults: ConfigValues;
  readonly #logs: PartitionLogs;
  /** Sparse: those that were used. */
  readonly #used: (PartitionLog | undefined)[] = [];
  readonly #subscribers = new Set<() => void>();

  constructor(logs: PartitionLogs, state: TopicState, defaults: ConfigValues) {
    this.#logs = logs;
    this.#state = state;
    this.#defaults = defaults;
    this.isInternal = isInternalTopic(state.name);
    this.#settings = settingsOf(state.configs, defaults);
  }

  get state(): TopicState {
    return this.#state;
  }
  get name(): string {
    return this.#state.name;
  }
  get partitions(): number {
    return this.#state.assignments.length;
  }
  get settings(): TopicSettings {
    return this.#settings;
  }
  get deleted(): boolean {
    return this.#deleted;
  }

  /** What a door needs before it encodes records; the same object until the topic changes. */
  get view(): TopicView {
    this.#view ??= {
      name: this.#state.name,
      topicId: this.#state.topicId,
      partitions: this.partitions,
      maxMessageBytes: this.#settings.maxMessageBytes,
      schemas: this.#settings.schemas,
      retentionMs: this.#settings.deletes ? this.#settings.retentionMs : null,
      compacted: this.#settings.compaction !== null,
      tombstoneMs: this.#settings.compaction?.tombstoneMs,
      timestampType: this.#settings.timestampType,
      timestampBeforeMaxMs: this.#settings.timestampBeforeMaxMs,
      timestampAfterMaxMs: this.#settings.timestampAfterMaxMs,
      created: false,
      restoredAt: restoredAtOf(this.#state),
    };
    return this.#view;
  }

  /** The partition's log; null when the topic has no such partition, or has it no more. */
  log(partition: number): PartitionLog | null {
    const known = this.#used[partition];
    if (known !== undefined) return known;
    if (this.#deleted || !this.has(partition)) return null;
    const log = this.#logs.log(this.logId(partition));
    this.#used[partition] = log;
    if (this.#subscribers.size > 0) log.addWaiter(this.#wake);
    return log;
  }

  /** The partition's log if it was used and is led here; nothing is made or opened. */
  ledLog(partition: number): PartitionLog | null {
    const log = this.#used[partition];
    return log?.isLedHere === true ? log : null;
  }

  /** A search for its leader has found none, and the replica here has heard of none since. */
  missesLeader(partition: number): boolean {
    const log = this.#used[partition];
    return log !== undefined && log.here !== null && log.finder.leaderless;
  }

  has(partition: number): boolean {
    return Number.isInteger(partition) && partition >= 0 && partition < this.partitions;
  }

  /** "<topicId>/<partition>". */
  logId(partition: number): string {
    const known = this.#logIds[partition];
    if (known !== undefined) return known;
    const logId = `${this.#state.topicId}/${partition}`;
    if (this.has(partition)) this.#logIds[partition] = logId;
    return logId;
  }

  /** In order of partition. */
  logIds(): readonly string[] {
    return this.#state.assignments.map((_, partition) => this.logId(partition));
  }

  /** Node id of its leader as far as this node knows; null: it does not know, or there is no such partition. */
  leaderOf(partition: number): number | null {
    return this.has(partition) ? this.#logs.leaderOf(this.logId(partition)) : null;
  }

  /** Where the partition's log begins and ends as this node knows, without opening it. */
  bounds(partition: number): PartitionBounds {
    return this.#logs.bounds(this.logId(partition));
  }

  /** Live batch bytes, without opening the log. */
  bytes(partition: number): number {
    return this.#logs.bytes(this.logId(partition));
  }

  /** Calls wake after each advance of a used partition, after a change of the topic and after its deletion. */
  subscribe(wake: () => void): () => void {
    // A wrapper of its own, so that one function can subscribe twice.
    const subscriber = (): void => wake();
    this.#subscribers.add(subscriber);
    if (this.#subscribers.size === 1) for (const log of this.#used) log?.addWaiter(this.#wake);
    return () => {
      if (!this.#subscribers.delete(subscriber) || this.#subscribers.size > 0) return;
      for (const log of this.#used) log?.removeWaiter(this.#wake);
    };
  }

  update(state: TopicState): void {
    this.#state = state;
    this.#settings = settingsOf(state.configs, this.#defaults);
    this.#view = null;
    this.#wake();
  }

  /** Wakes everyone; the logs refuse from now on. Settles when every partition's bytes are dead. */
  async delete(): Promise<void> {
    this.#deleted = true;
    const removals = this.logIds().map((logId) => this.#logs.remove(logId));
    this.#wake();
    await Promise.all(removals);
  }

  describe(configs: readonly ConfigEntry[]): TopicDescription {
    const { name, topicId, assignments } = this.#state;
    return {
      name,
      topicId,
      partitions: assignments.length,
      replicationFactor: assignments[0]?.length ?? 0,
      internal: this.isInternal,
      configs,
      restoredAt: restoredAtOf(this.#state),
    };
  }

  /** The value itself when every partition is led here. */
  describePartitions({ skipsOffline = false } = {}):
    readonly PartitionDescription[] | Promise<readonly PartitionDescription[]> {
    const mayElect = (logId: string): boolean =>
      !skipsOffline || (!this.deleted && this.#logs.log(logId).finder.offline() === null);
    const reports = reportsAwake(this.#logs, this.logIds(), { mayElect });
    const describe = (told: PartitionReports) => this.#described(told);
    return reports instanceof Promise ? reports.then(describe) : describe(reports);
  }

  /** `nodeId`: this node's. */
  sizesHere(nodeId: number): readonly Pick<PartitionDescription, "partition" | "bytes">[] {
    return [...this.#state.assignments.keys()]
      .filter((partition) => idsOf(withLeaving(this.#state, partition)).includes(nodeId))
      .map((partition) => ({ partition, bytes: this.bytes(partition) }));
  }

  /** Of a partition whose leader did not tell: what this node knows. */
  #described(reports: PartitionReports): readonly PartitionDescription[] {
    return this.#state.assignments.map((replicas, partition) => {
      const logId = this.logId(partition);
      const report = reports.get(logId);
      const { leaderEpoch, logStartOffset, highWatermark } =
        report?.bounds ?? this.bounds(partition);
      // Where nothing is written, a replica that is dead is never behind.
      const runs = (nodeId: number) => nodeId === report?.leader || this.#logs.reaches(nodeId);
      return {
        partition,
        leader: report?.leader ?? this.#logs.reachedLeaderOf(logId),
        leaderEpoch,
        replicas: idsOf(replicas),
        inSyncReplicas: idsOf(report?.members.filter(({ inSync }) => inSync) ?? []).filter(runs),
        logStartOffset,
        highWatermark,
        bytes: report?.bytes ?? this.bytes(partition),
      };
    });
  }

  readonly #wake = (): void => {
    for (const subscriber of this.#subscribers) subscriber();
  };
}

/** What the leaders tell; the value itself when this node leads all. Partitions without a leader that `mayElect` hold their
 *  elections first, within waitMs: after a restart of all nodes nobody leads a partition before it is used, and this is a use. */
export function reportsAwake(
  logs: PartitionLogs,
  logIds: readonly string[],
  { waitMs = electMs, mayElect = (_logId: string): boolean => true } = {},
): PartitionReports | Promise<PartitionReports> {
  const reports = logs.reports(logIds);
  if (!(reports instanceof Promise)) return reports;
  return reports.then(async (told) => {
    const asleep = logIds.filter(
      (logId) => !told.has(logId) && mayElect(logId) && logs.doubtLeader(logId),
    );
    if (asleep.length === 0) return told;
    await logs.untilLed(asleep, waitMs);
    return new Map([...told, ...(await logs.reports(asleep))]);
  });
}

export class Topics {
  readonly #cluster: () => ClusterState;
  readonly #logs: PartitionLogs;
  readonly #defaults: ConfigValues;
  /** By topic id: only topics that were used since the start. */
  readonly #used = new Map<string, Topic>();
  /** Shared by all topics without overrides. */
  readonly #defaultConfigs: readonly ConfigEntry[];
  readonly #defaultSettings: TopicSettings;
  /** Topics whose replicas are being dropped. */
  readonly #deleting = new Map<string, Promise<void>>();

  constructor(cluster: () => ClusterState, logs: PartitionLogs, defaults: ConfigValues) {
    this.#cluster = cluster;
    this.#logs = logs;
    this.#defaults = defaults;
    this.#defaultConfigs = describeConfigs({}, defaults);
    this.#defaultSettings = settingsOf({}, defaults);
  }

  byName(name: string): Topic | null {
    const state = this.#cluster().topic(name);
    return state === null ? null : this.#topicOf(state);
  }

  /** With `topicId` left out, whichever has the name. */
  meant({ topic, topicId }: Pick<FetchPosition, "topic" | "topicId">): Topic | null {
    const found = this.byName(topic);
    return topicId === undefined || topicId === found?.state.topicId ? found : null;
  }

  logOf(name: string, partition: number): PartitionLog | Refusal {
    const topic = this.byName(name);
    if (topic === null) return unknownTopic(name);
    return topic.log(partition) ?? unknownPartition(name, partition);
  }

  byId(topicId: string): Topic | null {
    const state = this.#cluster().topicById(topicId);
    return state === null ? null : this.#topicOf(state);
  }

  /** In order of name. */
  all(): readonly Topic[] {
    return this.#cluster().names.map((name) => this.byName(name)!);
  }

  messageBytesMax(name: string): number {
    return (this.byName(name)?.settings ?? this.#defaultSettings).maxMessageBytes;
  }

  get count(): number {
    return this.#cluster().names.length;
  }

  describe(topic: Topic): TopicDescription {
    return topic.describe(this.describeConfigs(topic.state.configs));
  }

  /** Every config of a topic with these overrides. */
  describeConfigs(overrides: ConfigValues): readonly ConfigEntry[] {
    const { placementDefaults } = this.#cluster();
    const isPlain = Object.keys({ ...overrides, ...placementDefaults }).length === 0;
    return isPlain
      ? this.#defaultConfigs
      : describeConfigs(overrides, { ...this.#defaults, ...placementDefaults });
  }

  /** A page of topics in code point order. `next` is the name to give as `after`. Cost: log n + page. */
  list(query: TopicListQuery): {
    readonly items: readonly TopicDescription[];
    readonly next: string | null;
  } {
    const found = [...this.#matching(query).take(query.limit + 1)];
    const page = found.slice(0, query.limit);
    const items = page.map((name) => this.describe(this.byName(name)!));
    return { items, next: found.length > page.length ? page.at(-1)! : null };
  }

  /** Topics that retention looks at: a copy of the names, so that topics may come and go meanwhile. */
  names(): readonly string[] {
    return [...this.#cluster().names];
  }

  /** A committed change, told by the controller in order. */
  changed(change: Change): void {
    if (change.kind === "topicChanged") this.#used.get(change.topic.topicId)?.update(change.topic);
    if (change.kind === "topicDeleted") this.#delete(change.topic);
  }

  /** Settles when the replicas of a deleted topic are dropped. */
  async dropped(topicId: string): Promise<void> {
    await this.#deleting.get(topicId);
  }

  #topicOf(state: TopicState): Topic {
    const used = this.#used.get(state.topicId);
    if (used !== undefined) return used;
    const topic = new Topic(this.#logs, state, this.#defaults);
    this.#used.set(state.topicId, topic);
    return topic;
  }

  #delete(state: TopicState): void {
    const topic = this.#topicOf(state);
    this.#used.delete(state.topicId);
    const dropped = topic.delete().finally(() => this.#deleting.delete(state.topicId));
    this.#deleting.set(state.topicId, dropped);
    // The deleter hears of a fault through dropped(); nobody else waits.
    dropped.catch(() => undefined);
  }

  *#matching({ prefix, contains = "", after, internal, shows }: TopicListQuery): Generator<string> {
    const cluster = this.#cluster();
    const { names } = cluster;
    let at = cluster.position(after > prefix ? after : prefix);
    if (names[at] === after) at += 1;
    for (; at < names.length && names[at].startsWith(prefix); at += 1)
      if (
        (internal || !isInternalTopic(names[at])) &&
        names[at].toLowerCase().includes(contains) &&
        shows?.(names[at]) !== false
      )
        yield names[at];
  }
}
