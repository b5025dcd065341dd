// What the handlers of all APIs stand on: the broker's verbs, and where clients reach the nodes.

import { assert } from "../assert.ts";
import type { Broker, PartitionLeadership, Where } from "../broker/broker.ts";
import { parseBrokerSettings, type BrokerSettings } from "../cluster/broker-settings.ts";
import { majorityOf } from "../majority.ts";
import type { Security } from "../security/security.ts";
import type { World } from "../world.ts";
import type { Addresses, BrokerAddress, HostPort } from "./addresses.ts";
import { ClosestReplica } from "./closest-replica.ts";
import { FetchSessions } from "./fetch-sessions.ts";
import { BatchOrder } from "../broker/batch-order.ts";
import { Groups, Records } from "./records.ts";
import { ReturnedPartitions } from "./returned-partitions.ts";
import { ShareSessions } from "./share-sessions.ts";

export interface ShownLeadership extends Omit<PartitionLeadership, "whole"> {
  readonly inSyncReplicas: readonly number[];
}

type ServicesGiven = Pick<
  Services,
  "broker" | "addresses" | "security" | "world" | "settings" | "logDir"
>;

export class Services {
  readonly broker: Broker;
  /** Behind a gateway any node answers for all. */
  readonly where: Where;
  readonly records: Records;
  readonly batchOrder: BatchOrder;
  /** Connections whose client has named its software (KIP-511). */
  readonly namedClients = new WeakSet<object>();
  /** Those of them that named librdkafka or a binding of it. */
  readonly librdkafkaClients = new WeakSet<object>();
  /** Connections that this node, being cut off, has sent to the others. */
  readonly sentAway = new WeakSet<object>();
  readonly returned: ReturnedPartitions;
  readonly groups: Groups;
  readonly addresses: Addresses;
  /** null at a gateway: the next connection may meet another node. */
  readonly fetchSessions: FetchSessions | null;
  readonly shareSessions: ShareSessions;
  /** null: clients see one node alone. */
  readonly closest: ClosestReplica | null;
  readonly security: Security;
  readonly world: World;
  /** The node's settings as they were given, under Kafka's names. */
  readonly settings: Readonly<Record<string, string>>;
  /** The same, parsed. */
  readonly config: BrokerSettings;

  /** The data folder's path. */
  readonly logDir: string;

  constructor(given: ServicesGiven) {
    this.broker = given.broker;
    this.where = given.addresses.isGateway ? "anywhere" : "here";
    this.records = new Records(given.broker, this.where);
    this.groups = new Groups(given.broker, this.where);
    this.addresses = given.addresses;
    const { world } = given;
    this.batchOrder = new BatchOrder(world);
    this.returned = new ReturnedPartitions(given.broker, world, given.addresses);
    this.fetchSessions = given.addresses.isGateway ? null : new FetchSessions(world);
    this.shareSessions = new ShareSessions({
      newHolder: () => world.randomBytes(12).toHex(),
      release: async ({ groupId, holder, leased, handedBack }) => {
        await handedBack;
        const request = { groupId, holder, where: this.where, places: [...leased.values()] };
        if (leased.size > 0) await (await this.broker.shares()).release(request);
      },
    });
    this.closest = given.addresses.isGateway
      ? null
      : new ClosestReplica(given.broker, world, given.addresses);
    this.security = given.security;
    this.world = given.world;
    this.settings = given.settings;
    const parsed = parseBrokerSettings(given.settings);
    assert(parsed.ok, () => "The broker has started with these settings");
    this.config = parsed.settings;
    this.logDir = given.logDir;
  }

  /** Cut off: only a new connection can bring a client to the majority. Never among regions, where readers stay at home. */
  get isStranded(): boolean {
    const { cluster } = this.broker;
    return !cluster.spansRegions() && cluster.isInMinority();
  }

  /** null: no topic has this id. */
  topicName(topicId: string): string | null {
    return this.broker.topics.withId(topicId)?.name ?? null;
  }

  /** As clients are told: behind a gateway one node has all partitions. */
  leaders(topic: string, connection?: object): readonly ShownLeadership[] {
    const real = this.realLeaders(topic, connection);
    const { nodeId, isGateway } = this.addresses;
    if (!isGateway) return real;
    const alone = { leaderEpoch: -1, replicas: [nodeId], readers: [], inSyncReplicas: [nodeId] };
    return real.map(({ partition, leader }) => ({
      partition,
      leader: leader === null ? null : nodeId,
      leaving: [],
      ...alone,
    }));
  }

  /** A partition that nobody leads yet is elected by its first request, at whichever node. In sync are
   *  the whole replicas whose node lives and serves. */
  realLeaders(topic: string, connection?: object): readonly ShownLeadership[] {
    const found = this.broker.topics.leaders(topic, connection);
    if ("ok" in found) return [];
    const { cluster, records } = this.broker;
    const { isClosed } = this.addresses;
    const isUp = (node: number): boolean => cluster.reaches(node) && !isClosed(node);
    // Clients leave it out of their requests, and place keyless records elsewhere. A node in a minority cannot tell.
    // A replica that is still to be copied does not make up for one that is away.
    const isOffline = ({ partition, replicas, whole }: PartitionLeadership): boolean =>
      whole.filter(isUp).length < majorityOf(Math.max(replicas.length, whole.length)) &&
      !cluster.isInMinority() &&
      records.isOffline(topic, partition);
    const likelyLeader = (one: PartitionLeadership): number | null => {
      const open = one.replicas.filter((node) => !isClosed(node));
      return open.length === 0 || isOffline(one) ? null : cluster.likelyLeader(open);
    };
    return found.map((one) => ({
      partition: one.partition,
      // A dead leader is not among the brokers, and Java's admin client would wait a minute for its address.
      ...(one.leader !== null && isUp(one.leader)
        ? { leader: one.leader, leaderEpoch: one.leaderEpoch }
        : { leader: likelyLeader(one), leaderEpoch: -1 }),
      replicas: one.replicas,
      leaving: one.leaving,
      readers: one.readers.filter(isUp),
      inSyncReplicas: one.whole.filter(isUp),
    }));
  }

  /** Where the leaders are reached that refusals name. */
  endpoints(outcomes: readonly object[], reachedAt: HostPort): readonly BrokerAddress[] {
    const named = new Set<unknown>();
    for (const one of outcomes)
      if ("members" in one) named.add((one.members as { leader?: number } | undefined)?.leader);
    if (named.size === 0) return [];
    return this.addresses.all(reachedAt).filter(({ nodeId }) => named.has(nodeId));
  }
}
