// The broker of one node: both doors' one path, put together from its parts.
//
// Promise: after close() has begun, nothing new is taken and what is under way is answered. Left to others: the verbs
// (verbs.ts) and everything behind them.

import type { Refusal } from "../errors.ts";
import { plural } from "../plural.ts";
import { AtomicCommits } from "./atomic/atomic-commits.ts";
import type { AtomicVerbs } from "./atomic/atomic.ts";
import type { SlabPool } from "../bytes/slab.ts";
import type { ClusterState } from "../cluster/cluster-state.ts";
import { controllerLogId, type Controller } from "../cluster/controller.ts";
import type { MemberService } from "../cluster/member-service.ts";
import type { PlannerView } from "../cluster/planner-view.ts";
import type { Rebalancer } from "../cluster/rebalancer.ts";
import type { JoinAnswer, JoinRequest } from "../cluster/membership.ts";
import type { Recovery } from "../cluster/recovery.ts";
import type { ReadModel } from "../cluster/read-model.ts";
import { votersWarnings } from "../cluster/voters.ts";
import {
  harmIn,
  missingTailOf,
  learnerAdvice,
  lostStateAdvice,
} from "../consensus/replica-faults.ts";
import type { AwaitedLearner, ReplicaHost } from "../consensus/replica.ts";
import type { Journal } from "../journal/journal.ts";
import type { LargeBatches } from "../partition/large-batches.ts";
import type { TransactionMetrics } from "../transactions/metrics.ts";
import type { World } from "../world.ts";
import { appendAudit } from "./audit-topic.ts";
import type { Broker, ClusterVerbs, RecordVerbs, TopicVerbs } from "./broker.ts";
import type { BrokerStatus } from "./broker-status.ts";
import type { Shutdown } from "./shutdown.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { Fetching } from "./fetch.ts";
import { fullPeers } from "./full-nodes.ts";
import type { GroupVerbs } from "./groups.ts";
import type { IdempotentPlacement } from "./idempotent-placement.ts";
import type { Offsets } from "./offsets.ts";
import { journalMetricNames, renamed } from "./metrics.ts";
import type { Producing } from "./produce.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import type { PartitionServer } from "./partition-server.ts";
import { LazyShares } from "./shares/lazy-shares.ts";
import type { Sessions } from "./sessions.ts";
import type { Stats, StatsVerbs } from "./stats.ts";
import type { Compaction } from "./compaction.ts";
import { LazyRegistry, type RegistryParts } from "./registry/lazy-registry.ts";
import type { Retention } from "./retention.ts";
import type { Assignments } from "./assignments.ts";
import type { TopicAdmin } from "./topic-admin.ts";
import type { Topics } from "./topics.ts";
import type { TransactionVerbs } from "./transactions.ts";
import { clusterVerbs, recordVerbs, topicVerbs } from "./verbs.ts";
import type { WaitRoom } from "./wait-room.ts";

export interface BrokerParts extends Pick<RegistryParts, "calls" | "openFormats"> {
  readonly settings: RegistryParts["settings"] & {
    readonly stateBytesMax: number;
    readonly deleteTopics: boolean;
  };
  readonly world: World;
  readonly slabs: SlabPool;
  /** Of the whole broker: nothing is taken once it is over. */
  readonly shutdown: Shutdown;
  readonly journal: Journal;
  readonly host: ReplicaHost;
  readonly controller: Controller;
  readonly topics: Topics;
  readonly assignments: Assignments;
  readonly admin: TopicAdmin;
  readonly producing: Producing;
  readonly transactions: TransactionVerbs;
  readonly transactionMetrics: TransactionMetrics;
  readonly fetching: Fetching;
  /** Looks into batches that take long. */
  readonly large: LargeBatches;
  readonly offsets: Offsets;
  readonly sessions: Sessions;
  readonly idempotentPlacement: IdempotentPlacement;
  readonly retention: Retention;
  readonly compaction: Compaction;
  /** Of cleanup that is held back, and of the peer port. */
  readonly warnings: () => readonly string[];
  readonly cluster: ClusterView;
  readonly stats: Stats;
  readonly members: MemberService;
  readonly plannerView: PlannerView;
  readonly rebalancer: Rebalancer;
  /** null: this node is alone. */
  readonly recovery: Recovery | null;
  /** What brings about what the cluster's metadata wants, and the end of transactions. */
  readonly rebalancers: readonly { close(): void; metrics?(): Readonly<Record<string, number>> }[];
  /** Of the peer port, under the names that /metrics shows. */
  readonly peerMetrics: () => Readonly<Record<string, number>>;
  /** Asked when the controller has no leader: what else is known of why; null: nothing. */
  readonly disconnectReason: () => string | null;
  readonly logs: PartitionLogs;
  /** Who answers other nodes about them. */
  readonly server: PartitionServer;
  readonly room: WaitRoom;
  /** null: none was asked for. */
  readonly readModel: ReadModel | null;
  readonly nodeId: number;
  readonly version: string;
}

export class LocalBroker implements Broker {
  readonly topics: TopicVerbs;
  readonly records: RecordVerbs;
  readonly groups: GroupVerbs;
  readonly transactions: TransactionVerbs;
  readonly atomic: AtomicVerbs;
  readonly cluster: ClusterVerbs;
  readonly stats: StatsVerbs;
  readonly schemas: Broker["schemas"] = () => this.#registry.open();
  readonly shares: Broker["shares"] = () => this.#shares.open();
  readonly #shares: LazyShares;
  readonly #registry: LazyRegistry;
  readonly #parts: BrokerParts;
  #closed: Promise<void> | null = null;

  constructor(parts: BrokerParts) {
    this.#parts = parts;
    this.topics = topicVerbs(parts);
    this.records = recordVerbs(parts);
    this.#shares = new LazyShares(parts);
    this.groups = this.#shares.groups;
    this.transactions = parts.transactions;
    this.cluster = clusterVerbs(parts);
    this.stats = parts.stats;
    this.#registry = new LazyRegistry({ ...parts, broker: this });
    this.atomic = new AtomicCommits({ world: parts.world, slabs: parts.slabs, broker: this });
  }

  /** Another node asks to become a member of this one's cluster. */
  join(request: JoinRequest): Promise<JoinAnswer> {
    const { shutdown, members } = this.#parts;
    return shutdown.whileOpen(() => members.join(request));
  }

  /** The cluster's metadata as this node knows it, for those who wire a node. */
  get controller(): Controller {
    return this.#parts.controller;
  }

  /** From now on a group is deleted only when `checkUnused` does not reject with a Fault. */
  guardGroups(checkUnused: LazyShares["checkUnused"]): void {
    this.#shares.checkUnused = checkUnused;
  }

  /** What mirrors, jobs, monitoring and the node's other services need beside the verbs. */
  get internals(): Pick<
    BrokerParts,
    | "topics"
    | "admin"
    | "slabs"
    | "large"
    | "calls"
    | "nodeId"
    | "logs"
    | "host"
    | "controller"
    | "journal"
    | "producing"
    | "fetching"
  > {
    return this.#parts;
  }

  /** Nothing may expire by this node's clock for now (agreed-clock.ts). */
  get isClockOff(): boolean {
    return this.#parts.host.clock.fault !== null;
  }

  /** By so much of the time nothing may expire yet, ms. */
  get unconfirmedMs(): number {
    return this.#parts.host.clock.unconfirmedMs;
  }

  /** The mark of a lost vote that does no harm is none. Cost: every replica, once there was some. */
  get replicasWithDamage(): number {
    const { journal, nodeId } = this.#parts;
    const marked = (journal.metrics().damage ?? 0) === 0 ? [] : [...journal.replicas()];
    const harmed = marked.filter((state) => harmIn(state, nodeId).length > 0);
    return new Set([...harmed, ...journal.stateCopies.lost]).size;
  }

  /** A peer speaks to a replica that is not open here: it is opened or created, if the metadata names it. */
  wanted(logId: string, incarnation: number): void {
    if (this.#parts.shutdown.isOver) return;
    if (logId === controllerLogId) this.#parts.controller.wanted(incarnation);
    else this.#parts.logs.wanted(logId, incarnation);
  }

  /** For the node alone: JSON texts. null: they are committed. */
  appendAudit(events: readonly string[]): Promise<Refusal | null> {
    return appendAudit(this.#parts, events);
  }

  /** For tests: one round of retention now; settles when it is done. */
  runRetention(): Promise<void> {
    return this.#parts.retention.run();
  }

  get levels(): Broker["levels"] {
    return this.#parts.host.levels;
  }

  status(): BrokerStatus {
    const { controller, topics, nodeId, version } = this.#parts;
    const reason = this.#unready();
    return {
      nodeId,
      clusterId: controller.state.clusterId ?? "",
      version,
      term: controller.term,
      ready: reason === null,
      storageFull: this.#parts.journal.healthState === "full",
      readyForReads: this.#unreadable() === null && !this.cluster.isRemoved(),
      region: this.#parts.logs.regions.map.own,
      reason,
      topics: topics.count,
      partitions: controller.state.partitions,
    };
  }

  metrics(): Readonly<Record<string, number>> {
    const { controller, topics, producing, fetching, retention, room } = this.#parts;
    const { readModel, journal, host, logs, server, rebalancers } = this.#parts;
    return {
      topics: topics.count,
      partitions: controller.state.partitions,
      produce_requests_total: producing.counters.requests,
      produce_batches_total: producing.counters.batches,
      produce_bytes_total: producing.counters.bytes,
      produce_refused_total: producing.counters.refused,
      fetch_requests_total: fetching.counters.requests,
      fetch_bytes_total: fetching.counters.bytes,
      fetch_waits_total: fetching.counters.waits,
      fetch_waiters: room.count,
      retention_rounds_total: retention.rounds,
      retention_failures_total: retention.failures,
      compaction_failures_total: this.#parts.compaction.failures,
      read_model_failed: readModel === null || readModel.failure === null ? 0 : 1,
      ...renamed(journal.metrics(), journalMetricNames),
      ...host.metrics(),
      ...this.#parts.transactionMetrics.read(this.#parts.world.now()),
      ...this.#shares.counters,
      ...logs.metrics(),
      ...server.metrics(),
      ...this.#parts.peerMetrics(),
      ...Object.assign({}, ...rebalancers.map((rebalancer) => rebalancer.metrics?.())),
    };
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /** For tests, in place of close(): only what would outlive a broker that nobody refers to any more is ended. */
  async abandon(): Promise<void> {
    this.#registry.close();
    this.#shares.close();
    this.#parts.stats.close();
    this.#parts.large.close();
    await this.#parts.readModel?.close();
  }

  async #close(): Promise<void> {
    const { shutdown, producing, room, retention, logs, rebalancers } = this.#parts;
    const { readModel, host, journal } = this.#parts;
    shutdown.close();
    // What is waited for below may wait for room itself, on a lone node without a limit.
    journal.stopWaitingForRoom();
    room.close();
    this.#registry.close();
    this.#shares.close();
    this.#parts.stats.close();
    for (const rebalancer of rebalancers) rebalancer.close();
    this.#parts.compaction.stop();
    await retention.stop();
    await logs.close();
    await shutdown.idle();
    await producing.idle();
    this.#parts.large.close();
    await readModel?.close();
    await host.close();
    await journal.close();
  }

  warnings(): readonly string[] {
    const { host, journal, logs, controller } = this.#parts;
    // What it knows is out of date, and its advice would be taken to a healthy cluster.
    if (this.cluster.isRemoved()) return [];
    const { fault } = host.clock;
    const clock = fault === null ? [] : [`${fault}: nothing expires by it`];
    return [
      ...clock,
      ...damageWarning(journal, logs, this.#parts.nodeId),
      ...(controller.state.nodes.get(this.#parts.nodeId)?.quarantined ? [inQuarantine] : []),
      ...(journal.outdated === null ? [] : [journal.outdated]),
      ...lostStateWarning(journal, logs),
      ...this.#parts.warnings(),
      ...this.#parts.retention.warnings(),
      ...this.#parts.compaction.warnings(),
      ...fullPeersWarning(fullPeers(host)),
      ...unfitPeersWarning(host),
      ...unkeptWarning(host, logs),
      ...awaitedWarning(host.awaitedLearners(), logs),
      ...leaderlessWarning(logs),
      ...soleVoterWarning(controller.state),
      ...votersWarnings(controller.state),
      ...this.#shares.warnings(),
    ];
  }

  #unreadable(): string | null {
    const { shutdown, journal, controller } = this.#parts;
    if (shutdown.isOver) return "the node is stopping";
    const { state, detail } = journal.health();
    return controller.misfit ?? (state === "failed" ? `storage is failed: ${detail}` : null);
  }

  #unready(): string | null {
    const { journal, host, controller, logs } = this.#parts;
    const { state, detail } = journal.health();
    const reason =
      this.#unreadable() ??
      (state === "full" ? `storage is full: ${detail}` : null) ??
      logs.regions.cutOff.of(controller.replica)?.detail ??
      host.unfit;
    if (reason !== null) return reason;
    if (controller.ready && !this.cluster.isRemoved())
      return this.#parts.cluster.unheardReason() ?? this.#parts.cluster.noMajorityReason();
    // Nobody else would: the next command may be far away.
    controller.recover();
    return this.#parts.disconnectReason() ?? this.#parts.cluster.noLeaderReason(fullPeers(host));
  }
}

/** Such a node is shown as up, and its heartbeats keep leaders in office that can commit nothing. */
function unfitPeersWarning(host: ReplicaHost): readonly string[] {
  const unfit = host.peers().flatMap(({ nodeId }) => (host.isUnfit(nodeId) ? nodeId : []));
  if (unfit.length === 0) return [];
  return [
    `node ${unfit.join(" and ")} takes no records, for its disk or its line: see /readyz there`,
  ];
}

function fullPeersWarning(full: readonly number[]): readonly string[] {
  if (full.length === 0) return [];
  return [`the disk of node ${full.join(" and ")} is full: replicas there take no records`];
}

function leaderlessWarning(logs: PartitionLogs): readonly string[] {
  const [first, ...more] = logs.leaderless().map(({ finder }) => finder);
  if (first === undefined) return [];
  const others = more.length === 0 ? "" : ` (like ${more.length} more)`;
  return [`${logs.nameOf(first.logId)} has no leader${others}; ${first.whyLeaderless()}`];
}

/** Partitions that are to have several voters and have one, as after a recovery. Cost: every topic, while any replica moves. */
function soleVoterWarning(state: ClusterState): readonly string[] {
  if (state.unsettled === 0) return [];
  let [count, first] = [0, ""];
  for (const name of state.names) {
    const { moves, assignments } = state.topic(name)!;
    for (const [partition, { sole }] of moves) {
      if (sole.length === 0 || assignments[partition].length === 1) continue;
      count += 1;
      first ||= `${name}-${partition} on node ${sole[0].nodeId}`;
    }
  }
  if (count === 0) return [];
  const named = count === 1 ? first : `${count} partitions, the first is ${first}`;
  return [
    `one disk alone acknowledges the writes of ${named}. The other replicas vote when they all have caught up. If a node is down, start it or give it up (rivulet cluster remove NODE)`,
  ];
}

function unkeptWarning(host: ReplicaHost, logs: PartitionLogs): readonly string[] {
  const failed = host.unkept().filter(({ failure }) => failure !== null);
  if (failed.length === 0) return [];
  const [{ logId, failure }] = failed;
  return [
    `${failed.length} replicas take no part until the records that only they have are in set-aside/, the first is ${logs.nameOf(logId)}: ${failure}. Make room, or delete the topic`,
  ];
}

function awaitedWarning(
  awaited: readonly AwaitedLearner[],
  logs: PartitionLogs,
): readonly string[] {
  if (awaited.length === 0) return [];
  const [{ logId, nodeId }] = awaited;
  return [
    `new replicas of ${logs.nameOf(logId)} wait at damaged records, which node ${nodeId} may have. ${learnerAdvice(nodeId)}`,
  ];
}

function lostStateWarning({ stateCopies }: Journal, logs: PartitionLogs): readonly string[] {
  const { lost } = stateCopies;
  if (lost.length === 0) return [];
  return [
    `the saved states of ${lost.length} partitions are lost with their copies, the first is ${logs.nameOf(lost[0].logId)}: they take no writes. ${lostStateAdvice}`,
  ];
}

const inQuarantine =
  "this node is in quarantine: its disk may have lost writes, so its older replicas count as behind until all are compared with their peers. If that lasts, look for nodes that are down and partitions without a leader: rivulet cluster status";

const flushesLost =
  "this start found that the disk has lost writes. Those that no other node has are gone: see to the disk, and check topics, configs, keys, ACLs and the last records. A restart ends this warning";

/** What is damaged on this disk and not replaced yet. Cost: every replica, once there was some. */
function damageWarning(journal: Journal, logs: PartitionLogs, nodeId: number): readonly string[] {
  if ((journal.metrics().damage ?? 0) === 0) return [];
  const marked = [...journal.replicas()].filter(({ damage }) => damage.length > 0);
  const isKept = marked.some((state) => harmIn(state, nodeId).length < state.damage.length);
  const lost = isKept && journal.hasLostFlushes ? [flushesLost] : [];
  const damaged = marked.flatMap((state) =>
    [...harmIn(state, nodeId), ...missingTailOf(state)].slice(0, 1),
  );
  if (damaged.length === 0) return lost;
  const [{ logId, baseOffset, detail }] = damaged;
  const at = baseOffset === null ? "" : `, at offset ${baseOffset}`;
  return [
    `stored data of ${plural(damaged.length, "partition")} are damaged on this node, the first is ${logs.nameOf(logId!)}${at}: ${detail}`,
    ...lost,
  ];
}
