// Whole brokers of one cluster in one process: partitions, calls between nodes, movers.

import type { FormatPort } from "../../src/registry/format-jobs.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { createBroker } from "../../src/broker/create-broker.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { savedStateOf } from "../../src/broker/saved-state.ts";
import type { BrokerTier } from "../../src/broker/tiering.ts";
import { endOrder, obeyOrder, type RecoveryOrder } from "../../src/cluster/recovery-order.ts";
import type { ConfigValues } from "../../src/cluster/topic-settings.ts";
import { isFormed } from "../../src/cluster/voters.ts";
import type { HostOptions } from "../../src/consensus/host.ts";
import type { KeepBatches } from "../../src/consensus/keep-records.ts";
import type { InitialMembers } from "../../src/consensus/replica.ts";
import { forgetKnownCount } from "../../src/broker/idempotent-placement.ts";
import { thisProgram } from "../../src/levels.ts";
import { handOver } from "../../src/node/handover.ts";
import type { OutcomeAtLoss } from "../../src/partition/aborted-transactions.ts";
import { logIndex } from "../../src/quantities.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isLossAt } from "../../src/records/loss-batch.ts";
import type { RoundTrips } from "../../src/transport/memory-network.ts";
import { VirtualCluster, VirtualNode, type Process } from "../world/virtual-cluster.ts";
import { batchOf, valuesIn } from "./batches.ts";
import type { VirtualWorld } from "../world/virtual-world.ts";

export class BrokerNode extends VirtualNode<LocalBroker> {
  /** Set by who uses the schema registry: a Worker does not run in virtual time. */
  static formats: FormatPort | undefined;
  /** What a recovery wants of its next start. */
  order: RecoveryOrder | null = null;
  wasHalted = false;
  /** From its next start on. */
  tier: BrokerTier | undefined;
  readonly region: string | null;
  readonly machine: string | null;
  /** What it would have logged. */
  readonly abortedAtLoss: OutcomeAtLoss[] = [];
  /** Values that it would have put into set-aside/. */
  readonly setAside: string[] = [];
  /** The same for set-aside/unconfirmed/. */
  readonly unconfirmed: string[] = [];
  /** What it would have logged of records that a restore has cost. */
  readonly said: string[] = [];
  /** Nodes whose learners it began to wait for. */
  readonly awaited: number[] = [];
  /** From its next start on. */
  settings: ConfigValues;
  /** Its clock.json, from its next start on; null: it keeps none, as a node in memory. */
  clockNote: readonly number[] | null = null;
  readonly #initialMembers: InitialMembers | null;
  #death = Promise.withResolvers<null>();

  constructor(cluster: BrokerCluster, nodeId: number, initialMembers: InitialMembers | null) {
    super(cluster, nodeId);
    this.region = cluster.regions[nodeId - 1] ?? null;
    this.machine = cluster.machines[nodeId - 1] ?? null;
    cluster.network.locate(nodeId, this.region);
    this.settings = cluster.settings;
    this.#initialMembers = initialMembers;
  }

  get broker(): LocalBroker {
    return this.app ?? this.fail();
  }

  /** What the node answers; null: it died meanwhile. */
  whileAlive<T>(answer: Promise<T>): Promise<T | null> {
    return Promise.race([answer, this.#death.promise]);
  }

  /** Cuts the logs of the topic that it leads behind their last record, as coordinators do with long ones. */
  async cutLogs(topic: string): Promise<void> {
    const topicId = this.broker.topics.named(topic)?.topicId;
    for (const replica of Array.from(this.host.led())) {
      const { logId, ready, commitIndex, highWatermark: offset, confirmedTerm: prevTerm } = replica;
      if (ready && logId.startsWith(`${topicId}/`))
        await replica.advanceLogStart({ index: logIndex(commitIndex + 1), offset, prevTerm });
    }
  }

  /** As at an orderly stop. */
  handOver(world: VirtualWorld) {
    return world.until(
      handOver({ world, host: this.host, controller: this.broker.controller }, 5_000),
    );
  }

  override crash(): void {
    this.#death.resolve(null);
    this.#death = Promise.withResolvers();
    super.crash();
  }

  protected override hostOptions(): Partial<HostOptions> {
    const { store, clockNote } = this;
    const write = (times: readonly number[]): void => {
      // The timers of a process that has crashed run on.
      if (this.store === store) this.clockNote = times;
    };
    return {
      clock: clockNote === null ? {} : { note: { read: () => clockNote, write } },
      onWanted: (logId, incarnation) => this.app?.wanted(logId, incarnation),
      keep: keepIn(this.setAside),
      unconfirmed: {
        keep: keepIn(this.unconfirmed),
        onFailed: (_, thrown) => void this.said.push(String(thrown)),
      },
      onAwaited: ({ nodeId }) => void this.awaited.push(nodeId),
    };
  }

  protected override async beforeHost(
    parts: Pick<Process, "world" | "journal" | "slabs">,
  ): Promise<void> {
    if (this.order !== null)
      await obeyOrder(
        this.order,
        { journal: parts.journal, nodeId: this.nodeId },
        { metadataLost: forgetKnownCount(), savedStateOf },
      );
  }

  protected async boot(process: Process): Promise<LocalBroker> {
    const { world, journal, host, slabs, calls } = process;
    const { nodeId, order, region, machine } = this;
    const isBorn = host.logIds().includes("controller");
    const initialMembers = isBorn ? null : this.#initialMembers;
    const survivor = {
      isRecovering: order !== null,
      isHalted: false,
      keeps: (logId: string): boolean =>
        survivor.isRecovering && order!.alone.some(([chosen]) => chosen === logId),
      halt: () => void (this.wasHalted = true),
      expect: () => undefined,
      latestNotice: 0,
      accept: () => undefined,
      obey: (given: RecoveryOrder) => void (this.order = given),
    };
    const broker = await createBroker({
      world,
      journal,
      host,
      slabs,
      keep: this.hostOptions().keep,
      onAbortedAtLoss: (_, aborted) => void this.abortedAtLoss.push(aborted),
      access: {
        calls,
        reachable: host.reaches,
        survivor,
        outlet: { keep: this.hostOptions().keep, say: (words) => void this.said.push(words) },
        ...(initialMembers && { initialMembers }),
      },
      options: {
        nodeId,
        version: "0.1.0",
        told: {
          http: `http://node-${nodeId}`,
          peer: { host: "memory", port: nodeId },
          region,
          machine,
        },
        settings: this.settings,
        tier: this.tier,
        openFormats: () => BrokerNode.formats!,
      },
    });
    const ended =
      order && endOrder(order, broker.controller).then(() => (survivor.isRecovering = false));
    // The others' ends when they hear from the one with the metadata.
    if (order?.stay) await ended;
    this.order = null;
    return broker;
  }

  /** From its next start on the replica of the log here does not know any more for whom it voted. */
  async loseVote(logId: string): Promise<void> {
    for (const { logId: found, replica } of this.journal.replicas())
      if (found === logId) await this.journal.noteLoss(replica, "a test says so");
  }
}

interface BrokerClusterOptions {
  /** Or the world of another cluster. */
  readonly seed?: number | VirtualWorld;
  readonly settings?: ConfigValues;
  readonly regions?: readonly string[];
  /** Likewise; left out: each is a machine of its own. */
  readonly machines?: readonly string[];
  readonly roundTripMs?: RoundTrips;
}

export class BrokerCluster extends VirtualCluster<BrokerNode> {
  readonly settings: ConfigValues;
  /** Of node 1, 2 and so on, also of those that join later. */
  regions: readonly string[] = [];
  machines: readonly string[] = [];

  private constructor(seed: number | VirtualWorld, settings: ConfigValues) {
    super(seed, { fileBytesMax: 2_000_000, fileRowsMax: 5_000 });
    this.settings = settings;
  }

  /** The first node forms the cluster, the others join through it, one after the other. */
  static async of(
    count: number,
    {
      seed = 7,
      settings = {},
      regions = [],
      machines = [],
      roundTripMs = 0,
    }: BrokerClusterOptions = {},
  ): Promise<BrokerCluster> {
    const cluster = new BrokerCluster(seed, settings);
    cluster.regions = regions;
    cluster.machines = machines;
    cluster.network.roundTripMs = roundTripMs;
    const first = new BrokerNode(cluster, 1, null);
    cluster.nodes.push(first);
    await cluster.world.until(first.start());
    while (cluster.nodes.length < count) await cluster.join();
    await cluster.eventually("the controller's voters", () =>
      cluster.living.every(
        ({
          broker: {
            controller: { state, replica },
          },
        }) => state.nodes.size === count && isFormed(state, replica.members),
      ),
    );
    return cluster;
  }

  broker(nodeId: number): Broker {
    return this.node(nodeId).broker;
  }

  async join(): Promise<BrokerNode> {
    const port = this.nodes.length + 1;
    const answer = await this.until(
      this.living[0].broker.join({
        requestId: `request-${port}`,
        version: "0.1.0",
        levels: thisProgram.levels,
        peer: { host: "memory", port },
        region: this.regions[port - 1] ?? null,
        machine: this.machines[port - 1] ?? null,
        clusterId: null,
      }),
    );
    if (!answer.ok) throw new Error(answer.detail);
    const { nodeId, incarnation } = answer;
    const node = new BrokerNode(this, nodeId, { incarnation, voters: [] });
    this.nodes.push(node);
    for (const other of this.living) other.transport.setPeers(this.peers());
    await this.until(node.start(), 90_000);
    return node;
  }

  /** Appends one record a value, as one batch, through a node; the outcome. */
  async append(
    nodeId: number,
    topic: string,
    values: readonly string[],
    more: { readonly partition?: number; readonly timeoutMs?: number } = {},
  ) {
    const { partition = 0, timeoutMs = 30_000 } = more;
    const appends = [{ topic, partition, batch: batchOf(...values) }];
    const request = { acks: "all", timeoutMs, appends, trusted: false } as const;
    const [outcome] = await this.broker(nodeId).records.produce(request);
    return outcome;
  }

  /** Every value of a partition, read through a node. */
  async read(
    nodeId: number,
    topic: string,
    more: Partial<Parameters<Broker["records"]["fetch"]>[0]> & { readonly partition?: number } = {},
  ): Promise<readonly string[] | string> {
    const { partition = 0, ...request } = more;
    const values: string[] = [];
    for (let offset = 0; ;) {
      const fetched = await this.broker(nodeId).records.fetch({
        positions: [{ topic, partition, offset, maxBytes: 1 << 20 }],
        maxBytes: 1 << 20,
        minBytes: 1,
        maxWaitMs: 0,
        ...request,
      });
      if ("ok" in fetched) return fetched.code;
      const [part] = fetched.partitions;
      if (!part.ok) return part.code;
      const last = part.batches.at(-1);
      // As every client, it skips the control batch that stands behind lost writes.
      for (const batch of part.batches) if (!isLossAt(batch, 0)) values.push(...valuesIn(batch));
      if (last !== undefined) offset = nextOffsetAt(last, 0);
      fetched.release();
      if (last === undefined) return values;
    }
  }

  /** The node that leads a partition, as it says itself. */
  leaderOf(topic: string, partition = 0): BrokerNode | null {
    const knows = this.living.find(({ broker }) => broker.topics.named(topic) !== null);
    const topicId = knows?.broker.topics.named(topic)?.topicId;
    return topicId === undefined ? null : this.leading(`${topicId}/${partition}`);
  }
}

/** Options for up to four nodes in three regions, which write and read as second voters. */
export const secondVoters = {
  regions: ["eu", "us", "ap", "us"],
  roundTripMs: { "eu us": 20, "eu ap": 160, "us ap": 40 },
  settings: { "replica.second.voter.enable": "true" },
};

function keepIn(values: string[]): KeepBatches {
  return (_, batches) => {
    for (const batch of batches) if (!isLossAt(batch, 0)) values.push(...valuesIn(batch));
    return Promise.resolve("set-aside");
  };
}
