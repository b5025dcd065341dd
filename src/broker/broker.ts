// The broker as both doors see it: topics, produce, fetch, offsets. One path; a record cannot be legal on one door
// only.
//
// Refusals are returned per item, faults are thrown (errors.ts). Every call takes the principal's decision as made:
// the door has called authorize() before.

import type { AtomicVerbs } from "./atomic/atomic.ts";
import type { Slice } from "../bytes/slab.ts";
import type { Upgrade } from "../cluster/committed-level.ts";
import type { PlacementVerbs } from "./cluster-placement.ts";
import type { ClusterQuery } from "./cluster-view.ts";
import type { FenceChange } from "./fences.ts";
import type { FollowingVerbs } from "./following.ts";
import type { OnlineVerbs } from "./online-partitions.ts";
import type { MaintenanceVerbs } from "./maintenance.ts";
import type { NodeState } from "../cluster/node-registry.ts";
import type { LevelChange } from "../cluster/level-rise.ts";
import type { RecoveryPlan } from "../cluster/recovery-plan.ts";
import type { Done, Refusal } from "../errors.ts";
import type { LevelRange, Levels } from "../levels.ts";
import type { BrokerStatus } from "./broker-status.ts";
import type {
  Acks,
  AppendedBatch,
  Conditions,
  Idempotency,
  Isolation,
  ReadConsistency,
  Where,
} from "../partition/append.ts";
import type { KnownProducer } from "../partition/producers.ts";
import type { SoughtRecord } from "../partition/reader.ts";
import type { ControllerStatus, LogStatus } from "../partition/report.ts";
import type { SeenOffset, SeenOffsets, FetchRequest, FetchResponse } from "./fetch-request.ts";
import type { GroupVerbs } from "./groups.ts";
import type { MovingPartition, WantedReplicas } from "./reassignments.ts";
import type { Registry } from "./registry/registry.ts";
import type { ShareVerbs } from "./shares.ts";
import type { StatsVerbs } from "./stats.ts";
import type { InTransaction, TopicPartition, TransactionVerbs } from "./transactions.ts";
import type { ConfigEntry, SchemaSettings } from "../cluster/topic-settings.ts";

export { readEnd } from "../partition/append.ts";
export type { Acks, Conditions, Idempotency, Isolation, ReadConsistency, Where };
export type { ConfigEntry, ControllerStatus, LogStatus };
export * from "./fetch-request.ts";

/** null resets a config to its default. */
export type ConfigChanges = Readonly<Record<string, string | null>>;

/** Changes that depend on the topic as it is. Asked again when another change was faster. */
export type ChangesFrom = (
  topic: TopicDescription,
) => { readonly changes: ConfigChanges } | Refusal;

export interface TopicDescription {
  readonly name: string;
  /** UUID v4, canonical text form. */
  readonly topicId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly internal: boolean;
  /** When `restore --keep-id` made it, ms since the epoch. */
  readonly restoredAt?: number;
  readonly configs: readonly ConfigEntry[];
}

export interface PartitionDescription {
  readonly partition: number;
  /** Node id, or null while there is none. */
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  /** Voters that hold everything, or did within replica.lag.time.max.ms, as the leader knows; empty without a leader.
   *  */
  readonly inSyncReplicas: readonly number[];
  readonly logStartOffset: number;
  readonly highWatermark: number;
  /** Live batch bytes, at the leader. */
  readonly bytes: number;
}

/** What a door needs of a topic before it encodes a record; a snapshot, valid until the next await. */
export interface TopicView {
  readonly name: string;
  readonly topicId: string;
  readonly partitions: number;
  readonly maxMessageBytes: number;
  readonly schemas: SchemaSettings | null;
  readonly timestampType: "CreateTime" | "LogAppendTime";
  /** How much older or younger than the clock a CreateTime record may be, ms. */
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  /** Retention takes records that are older; null: it heeds no age. */
  readonly retentionMs: number | null;
  readonly compacted: boolean;
  /** delete.retention.ms, if it is compacted. */
  readonly tombstoneMs?: number;
  /** As in TopicDescription. */
  readonly restoredAt?: number;
  /** This very call created the topic. */
  readonly created: boolean;
}

/** Of partitions in order: node ids, the preferred leader first. */
export type ReplicaPlaces = readonly (readonly number[])[];

export interface NewTopic {
  readonly name: string;
  /** undefined: num.partitions. */
  readonly partitions?: number;
  /** undefined: min(3, nodes). */
  readonly replicationFactor?: number;
  /** Node ids of each partition's replicas, in place of both numbers; left out: the cluster places them. */
  readonly replicas?: ReplicaPlaces;
  readonly configs?: Readonly<Record<string, string>>;
}

/** A request whose records are about to be placed. */
export interface KeyedPlacement {
  readonly topic: string;
  readonly principal: string;
  readonly key: string;
  /** The partitions to which its records would go if the topic had `count` of them. */
  readonly partitionsOf: (count: number) => readonly number[];
}

export interface PartitionAppend {
  readonly topic: string;
  /** If given, a topic of that name with another id counts as unknown. */
  readonly topicId?: string | undefined;
  readonly partition: number;
  /** One RecordBatch v2, validated by the door's builder or to be validated (`trusted` false). The broker stamps it in
   *  place and retains what it needs; the caller releases its own hold when the promise settles. */
  readonly batch: Slice;
  readonly conditions?: Conditions;
}

export interface ProduceRequest {
  /** No leader is waited for where a partition is known to be offline. */
  readonly skipsOffline?: boolean;
  readonly acks: Acks;
  readonly timeoutMs: number;
  /** "anywhere" when left out. */
  readonly where?: Where;
  /** Of one topic or of many. Those to one partition are written in the order of the calls. */
  readonly appends: readonly PartitionAppend[];
  readonly idempotency?: Idempotency;
  /** Of its transactional batches, which all name one producer. */
  readonly transaction?: InTransaction;
  /** Whose batches keep their order, whatever a check or a former leader's refusal takes; left out: a request's, among checks alone. */
  readonly sender?: object;
  /** The client's address, if its batches may name producers: new ones take its share of a full node. */
  readonly caller?: string;
  /** The batch was built by our own builder in this process: skip the full record walk. */
  readonly trusted: boolean;
  /** The node itself writes, so the topic may be an internal one. */
  readonly internal?: true;
  /** No client chose a timestamp, so none is too old, however long ago the node read its clock. */
  readonly hasOwnTimes?: true;
}

export interface Appended extends Omit<AppendedBatch, "leaderAck"> {
  readonly partition: number;
}

export interface ReplicaAge {
  /** It has what was acknowledged so long ago; Infinity: not known. */
  readonly ms: number;
  /** Its readers are better served by the leader, which can be asked. */
  readonly lags: boolean;
}

export type OffsetSpec =
  "earliest" | "latest" | "earliestLocal" | "latestTiered" | "earliestUntiered" | SoughtRecord;

export type OffsetsQuery = Pick<
  FetchRequest,
  "consistency" | "seen" | "where" | "isolation" | "skipsOffline"
>;

export interface WantedOffset {
  readonly topic: string;
  readonly partition: number;
  readonly at: OffsetSpec;
}

export interface FoundOffset {
  readonly ok: true;
  readonly partition: number;
  /** -1: there is no such record. */
  readonly offset: number;
  /** The found record's timestamp, -1 for earliest and latest. */
  readonly timestamp: number;
  /** -1 before the high watermark, where the record may be of an earlier epoch than the leader's. Clients order places by
   *  epoch first: behind a commit with too late a one, librdkafka and franz-go commit none of those records. */
  readonly leaderEpoch: number;
}

export type Found = FoundOffset | (Refusal & { readonly partition: number });

export interface PartitionBounds {
  readonly partition: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
  /** The log end, in-flight appends included (>= highWatermark). */
  readonly logEndOffset: number;
  /** Committed reads end before it. From bounds() a lower bound: only a loaded state knows what is open. */
  readonly lastStableOffset: number;
}

/** Who leads a partition as far as one node knows. */
export interface PartitionLeadership {
  readonly partition: number;
  /** Node id, or null while none is known. */
  readonly leader: number | null;
  /** -1: unknown, or not to be compared with what a client remembers. */
  readonly leaderEpoch: number;
  /** Node ids, the preferred leader first. */
  readonly replicas: readonly number[];
  /** Other nodes, which keep their replica until a move ends. */
  readonly leaving: readonly number[];
  /** Of both, those whose replica is neither still copied, nor lost, damaged or restored. */
  readonly whole: readonly number[];
  /** Learners, for the readers of their regions. */
  readonly readers: readonly number[];
}

/** A member node as the answering node sees it. */
export interface ClusterNode extends Pick<NodeState, "maintenance" | "absent"> {
  readonly nodeId: number;
  readonly version: string;
  /** What its program can do. */
  readonly levels: LevelRange;
  /** "up": this is the answering node, or it hears that node. "down": it does not. */
  readonly state: "up" | "down";
  /** URL of the HTTP door that the node advertises. */
  readonly http: string | null;
  /** host:port of the peer port that the node advertises. */
  readonly peer: string | null;
  readonly region: string | null;
  /** "host:port" at which Kafka's clients reach it; null: it told none. */
  readonly kafka: string | null;
  /** ms since the epoch. */
  readonly registeredAt: number;
  /** Replicas that the cluster's metadata places there or has not moved away yet, the controller's left out. */
  readonly replicas: number;
  /** Its removal has begun. */
  readonly removing: boolean;
  /** Deleted topics whose names are held, and whose deletion it has not confirmed. */
  readonly unconfirmedDeletions: number;
  /** Partitions that it leads, as far as the answering node knows; null without `countsLeads`. */
  readonly leads: number | null;
  /** How far its clock is ahead of the nodes' median, ms; null: the answering node has not heard. Beyond a minute
   *  either way nothing expires by it. */
  readonly clockAheadMs: number | null;
  /** Another number after each of its starts; null: the answering node does not hear it, or has no peer port. */
  readonly bootId: number | null;
  /** Round trip from the answering node, ms; null: not measured yet. */
  readonly tripMs: number | null;
}

/** One log of which a replica is open on this node, in numbers. */
export interface ReplicaCounts {
  /** null: the controller. */
  readonly place: { readonly topic: string; readonly partition: number } | null;
  readonly leads: boolean;
  /** Node id of the leader, 0 when unknown. */
  readonly leader: number;
  readonly term: number;
  /** Log entries here that are not committed yet. */
  readonly uncommittedEntries: number;
  /** Committed entries that this node's state has not applied yet. */
  readonly unappliedEntries: number;
  /** Of the other members, as this node knows them when it leads; else none. */
  readonly lags: readonly { readonly nodeId: number; readonly entries: number }[];
}

export interface PartitionStatus extends LogStatus {
  readonly topic: string;
  readonly partition: number;
  /** Node ids where the cluster's metadata wants the replicas, the preferred leader first. */
  readonly assigned: readonly number[];
  /** Voters that it is to have, as far as there are machines. `assigned` has fewer until it is this partition's turn. */
  readonly replicationFactor: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
}

export interface ClusterStatus {
  readonly clusterId: string;
  /** The node that answers. */
  readonly nodeId: number;
  readonly nodes: readonly ClusterNode[];
  /** In which everything is written, and what its rise waits for. */
  readonly level: Upgrade;
  readonly controller: ControllerStatus;
  /** By topic name and partition; as many as were asked for. */
  readonly partitions: readonly PartitionStatus[];
  /** All that there are of the topics asked for. */
  readonly partitionsTotal: number;
}

/** A partition's log, or the controller's. */
export type LogPlace = "controller" | TopicPartition;

export interface PartitionLeader {
  readonly nodeId: number;
  /** 0: unknown. */
  readonly leaderEpoch: number;
  /** URL of its HTTP door, when it advertises one. */
  readonly http: string | null;
}

export interface CheckOnly {
  /** Nothing is changed: the answer is what it would be, as far as this node knows (a topic's id is all zeros). */
  readonly validateOnly?: boolean;
}

export interface TopicListQuery {
  readonly prefix: string;
  /** In lower case: a part of the name, in any case. */
  readonly contains?: string | undefined;
  readonly after: string;
  readonly limit: number;
  readonly internal: boolean;
  /** Left out: every topic. */
  readonly shows?: (topic: string) => boolean;
}

export type Produced = Appended | (Refusal & { readonly partition: number });

export interface MeantTopic {
  /** A topic of that name with another id counts as unknown. */
  readonly topicId?: string | undefined;
}

/** The verbs about topics. */
export interface TopicVerbs {
  /** Creates. Refuses: invalid_topic_exception, topic_already_exists, invalid_partitions, invalid_replication_factor,
   *  invalid_config, storage_full, topic_being_deleted. Resolves when committed and every partition can be written. */
  create(topic: NewTopic, options?: CheckOnly): Promise<TopicDescription | Refusal>;
  /** Refuses storage_full where the disk has no byte left; the topic may still go, once there is room.
   *  `isLeftover`: of a query that has ended, or a stream that has ended by itself, which `delete.topic.enable=false` does not protect. */
  delete(name: string, options?: MeantTopic & { readonly isLeftover?: boolean }): Promise<Done>;
  /** By `delete.topic.enable`, for whoever writes a deletion down before it deletes. */
  refuseDeletion(name: string): Refusal | null;
  /** All or nothing. */
  alterConfigs(
    name: string,
    changes: ConfigChanges | ChangesFrom,
    options?: CheckOnly & MeantTopic,
  ): Promise<TopicDescription | Refusal>;
  /** Raises the number of partitions to `total`; fewer is invalid_partitions. `replicas`: of the new ones. */
  addPartitions(
    name: string,
    total: number,
    options?: CheckOnly & MeantTopic & { readonly replicas?: ReplicaPlaces },
  ): Promise<TopicDescription | Refusal>;

  describe(name: string): TopicDescription | Refusal;
  /** In order of partition. The value itself when this node leads all of them, else the leaders are asked (bounded;
   *  what a leader does not tell comes from this node's own knowledge). `skipsOffline`: no election is waited for in a
   *  partition that is known to be offline. */
  describePartitions(
    name: string,
    how?: { readonly skipsOffline: boolean },
  ): readonly PartitionDescription[] | Refusal | Promise<readonly PartitionDescription[] | Refusal>;
  /** Of this node's own replicas; nobody is asked. None of an unknown topic. */
  sizesHere(name: string): readonly Pick<PartitionDescription, "partition" | "bytes">[];
  /** Who leads each partition, by this node's own knowledge: nobody is waited for. Wakes only idle logs that lack a node.
   *  `connection`: of the client that is told; its first answer about a topic that was made anew has no epochs. */
  leaders(name: string, connection?: object): readonly PartitionLeadership[] | Refusal;
  /** Brings leaders() up to date for partitions without a replica here. Bounded; wakes no log. */
  learnLeaders(name: string): Promise<void>;
  /** Begins elections for its partitions that lie here and that nobody has led since a restart; no wait. */
  wake(name: string): void;
  /** This node saw it take the name of a deleted topic within the last ten minutes. */
  isRecentlyMadeAnew(name: string): boolean;
  /** Where a leader epoch from before its restore ends; null: it is no such epoch. */
  endOfLostEpoch(name: string, of: { partition: number; leaderEpoch: number }): number | null;
  /** Names in code point order. */
  list(query: TopicListQuery): {
    readonly items: readonly TopicDescription[];
    readonly next: string | null;
  };

  /** null: there is none. Cost: a map look-up. */
  named(name: string): TopicView | null;
  /** Ids change with every deletion or re-creation. null when the id is unknown. */
  withId(topicId: string): TopicView | null;
  /** The topic for a write; creates it when auto.create.topics.enable allows. Cost when it exists: a map look-up
   *  (the value itself, no promise). */
  forWrite(name: string, mayCreate?: boolean): TopicView | Refusal | Promise<TopicView | Refusal>;
  /** max.message.bytes of the topic, or what it would be if a write created the topic. */
  messageBytesMax(name: string): number;
  /** Calls wake after each advance of a partition that was fetched here before, after new partitions and after deletion,
   *  until the returned function is called. wake must be cheap: it schedules, it does not read. */
  subscribe(name: string, wake: () => void): () => void;
  /** Of all topics, internal ones too; a copy. */
  names(): readonly string[];
  /** Tells the name of each topic that is made, until the returned function is called. As cheap as wake. */
  onCreated(listener: (name: string) => void): () => void;
}

/** The verbs about records and their offsets. */
export interface RecordVerbs extends FollowingVerbs, OnlineVerbs {
  /** Appends one batch to each named partition, each atomic, none dependent on another. Settles when each is
   *  acknowledged as `acks` asks or refused. Same order as request.appends. Never throws for one partition's sake. */
  produce(request: ProduceRequest): Promise<readonly Produced[]>;
  /** A producer id that nobody else has or can guess, below 2^53, with its first epoch. */
  initProducerId(): Promise<
    { readonly ok: true; readonly producerId: number; readonly epoch: number } | Refusal
  >;
  /** The partition count by which a request with an Idempotency-Key is to be placed: its first try's while a partition
   *  remembers that, else today's. Cost when no partitions were added within the life of a key: a map look-up (the
   *  value itself, no promise). */
  countForKey(request: KeyedPlacement): number | Refusal | Promise<number | Refusal>;

  /** Whole batches from the positions; waits up to maxWaitMs for minBytes, woken by commits. Refuses as a whole when
   *  the node stops, or as many wait as it lets wait. */
  fetch(request: FetchRequest): Promise<FetchResponse | Refusal>;
  /** In the order asked for. */
  listOffsets(wanted: readonly WantedOffset[], options?: OffsetsQuery): Promise<readonly Found[]>;
  /** For whoever has seen this much of a topic, at whichever node: how a read here must be done to show no less, as it
   *  was asked for or linearizable. The value itself when this node has it all, else after a bounded wait. Refuses
   *  session_ahead_of_log when the leader's log has less, and as reads do. */
  reach(
    topic: string,
    seen: readonly SeenOffset[],
    asked: ReadConsistency | undefined,
  ): ReadConsistency | undefined | Refusal | Promise<ReadConsistency | undefined | Refusal>;
  /** Of the oldest replica that a local read of the partitions (none named: all) uses. */
  age(topic: string, partitions: readonly number[]): Promise<ReplicaAge>;
  /** It has no leader that this node can reach, and none is to be expected soon; no wait. */
  isOffline(topic: string, partition: number): boolean;
  /** Log start, high watermark and log end of the partitions, in order of partition (none named: of every one; those
   *  that are not there are left out); no wait. Of a partition that another node leads: what this node knows, which may
   *  lag behind. Cost: one object for each of them. */
  bounds(topic: string, partitions?: readonly number[]): readonly PartitionBounds[] | Refusal;
  /** bounds() as the leaders tell them, with "linearizable" behind a majority's word, with "local" as this node has them;
   *  their last stable offsets are exact. The value itself when all of them are open and led here.
   *  Refuses also as fetch() does when a leader cannot be asked. */
  currentBounds(
    topic: string,
    partitions?: readonly number[],
    consistency?: ReadConsistency,
    seen?: SeenOffsets,
  ): readonly PartitionBounds[] | Refusal | Promise<readonly PartitionBounds[] | Refusal>;

  /** Who has written to the partition with a producer id, and is remembered. */
  producers(
    topic: string,
    partition: number,
  ): Promise<{ readonly ok: true; readonly producers: readonly KnownProducer[] } | Refusal>;
  /** Moves the log start to `before` (-1: the high watermark). Without a majority it refuses after ten seconds, with
   *  storage_full where a replica's disk is; the start may still move. */
  deleteRecords(
    topic: string,
    partition: number,
    before: number,
  ): Promise<{ readonly ok: true; readonly logStartOffset: number } | Refusal>;
  /** Sets the token that conditional appends must show, or clears it (null); in order with the appends around it.
   *  `expected`: the token that must be set now, else fence_mismatch; left out asks nothing. Refuses invalid_request
   *  for an empty token or one over 64 bytes. */
  setFence(topic: string, partition: number, change: FenceChange): Promise<Done>;
}

/** The verbs about nodes and who leads what. */
export interface ClusterVerbs extends PlacementVerbs, MaintenanceVerbs {
  /** This node has a region, and some node has another one. */
  spansRegions(): boolean;
  /** By node id, as this node sees them: nobody is asked. */
  nodes(): readonly Omit<ClusterNode, "leads">[];
  /** Packets reach that node now, or it is this one. */
  reaches(nodeId: number): boolean;
  /** It reaches no majority of the controller's voters: the nodes that seem down may be the cluster. */
  isInMinority(): boolean;
  /** Node ids of the peers that are heard here, and say that they reach fewer than most of the nodes that this one reaches. */
  strandedPeers(): readonly number[];
  /** Its disk takes no writes, and fit nodes that hear it can change the metadata without it: what it knows may grow old for ever. */
  mayFallBehind(): boolean;
  /** This node is no member any more, by its own metadata. It hears no news. */
  isRemoved(): boolean;
  /** Some partition has no majority without these nodes. Cost: all replicas. */
  needs(nodeIds: readonly number[]): boolean;
  /** Where to send a client while no leader is known among these voters: to one that can lead. From a minority: to the other side. */
  likelyLeader(voters: readonly number[]): number;
  /** Who leads a partition as far as this node knows; null: it does not know, there is no such partition, or that node is
   *  out of reach or has no replica any more. Cost: the partition's replicas. */
  leaderOf(topic: string, partition: number): PartitionLeader | null;
  /** The node that was last known to lead, for the header of every answer. Cost: two map look-ups. */
  leaderIdOf(topic: string, partition: number): number | null;
  /** Where this node leads the partition: the nodes, learners too, that are less than a second behind. */
  freshReplicas(topic: string, partition: number): readonly number[];
  /** Of the replica here; null: there is none, or it leads. "lagging": readers are better served by the leader. */
  followerState(topic: string, partition: number): "serving" | "lagging" | null;
  /** Nodes, controller and partitions (of one topic, or of all), as their leaders tell; idle logs are not woken.
   *  Settles within seconds, whoever is down. Refuses unknown_topic_or_partition. */
  status(of?: ClusterQuery): Promise<ClusterStatus | Refusal>;
  /** Logs whose replicas are open here, the controller first, at most limits.listPageMax. Cost: one object each. */
  replicas(): readonly ReplicaCounts[];
  /** Once it resolves with ok, this node knows all of the cluster's metadata that was committed before the call.
   *  Refuses as reads do where no majority can be reached. */
  catchUp(): Promise<Done>;
  /** This node has the metadata that was committed so long ago, ms; Infinity: not known. No wait. */
  metadataAgeMs(): number;

  /** Hands a log's leadership to one of its voters; settles once that node leads. Refuses: invalid_request (no voter
   *  there), not_enough_replicas (it cannot lead now), unknown_topic_or_partition, not_leader_or_follower, request_timed_out; and as the
   *  controller does, if that node cannot be made the preferred leader. That is not tried where the `order` of the replicas is to be kept. */
  transferLeadership(of: LogPlace, toNode: number, order?: "kept"): Promise<Done>;
  /** Partitions whose replicas are on their way to other nodes. */
  reassignments(): Promise<readonly MovingPartition[]>;
  /** Moves replicas, or calls a move off; in the order asked for. Each settles once the cluster's metadata says so.
   *  Refuses: invalid_replica_assignment, no_reassignment_in_progress, unknown_topic_or_partition, not_leader_or_follower. */
  reassign(wanted: readonly WantedReplicas[]): Promise<readonly Done[]>;
  /** Takes a node out of the cluster for good: its replicas are placed elsewhere, and its id never comes back.
   *  Resolves when it is removed, or after some seconds while its replicas still move or it has unconfirmed deletions
   *  ("draining"); `force` removes it at once, with whatever it alone has. Refuses: invalid_request (no such node),
   *  policy_violation (the last one; one that is down and alone has records). */
  removeNode(
    nodeId: number,
    options?: { readonly force?: boolean },
  ): Promise<{ readonly ok: true; readonly state: "draining" | "removed" } | Refusal>;
  /** Raises the cluster's level as far as its nodes can go, now; or holds it. From then on no node can go back to the
   *  program before. Refuses: policy_violation (members cannot do it that are not named in `without`), and as elections
   *  do. */
  changeLevel(of: LevelChange): Promise<{ readonly ok: true; readonly level: Upgrade } | Refusal>;
  /** What would be left of a cluster whose majority is lost for good. Refuses policy_violation while it has a leader.
   *  */
  recoveryPlan(): Promise<RecoveryPlan | Refusal>;
  /** Goes on with what recoveryPlan() tells; what lies on the lost nodes alone is given up. The node starts anew.
   *  Refuses precondition_failed when the survivors are not those `shown`. */
  recover(clusterId: string, shown?: readonly number[]): Promise<RecoveryPlan | Refusal>;
}

export interface Broker {
  readonly topics: TopicVerbs;
  readonly records: RecordVerbs;
  readonly groups: GroupVerbs;
  readonly transactions: TransactionVerbs;
  readonly atomic: AtomicVerbs;
  readonly cluster: ClusterVerbs;
  readonly stats: StatsVerbs;
  /** The schema registry, loaded at the first call. */
  readonly schemas: () => Promise<Registry>;
  /** Share groups and their leases, loaded at the first call. */
  readonly shares: () => Promise<ShareVerbs>;
  /** What the cluster's level allows, as far as this node has heard. It can rise while the node runs. */
  readonly levels: Pick<Levels, "written" | "writes" | "refusal">;
  /** Cheap: requests ask it. */
  status(): BrokerStatus;
  /** What somebody should look after though the node works. Cost: O(partitions in use). */
  warnings(): readonly string[];
  metrics(): Readonly<Record<string, number>>;
  /** Stops taking appends, drains, closes. Idempotent. */
  close(): Promise<void>;
}
