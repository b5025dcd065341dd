// How a broker comes up, in order, and why in that order.
//
//   settings    a wrong one stops the start before anything is touched
//   controller  leads (among others: follows) and has replayed the metadata: now it is known which topics there are
//   quarantine  replicas that may have forgotten something stay closed until they are checked
//   node        the cluster gets its id at its very first start; every start registers the node
//   leftovers   replicas of deleted topics that a crash left behind are dropped, behind the first answers
//   read model  is filled in a Worker, and nobody waits for it
//   retention   and compaction begin their rounds
//   rebalancers what brings about the level and, in a cluster, the placement that the metadata wants
//   calls       last: other nodes are answered (until then: that this node leads nothing)
//
// Partitions open on first use, so that a start costs the same with one of them and with thousands.

import { isGone, logIdOf, placeOf } from "../cluster/initial-members.ts";
import { settingsOrFault, type BrokerSettings } from "../cluster/broker-settings.ts";
import type { Change } from "../cluster/cluster-state.ts";
import type { NodeInfo } from "../cluster/commands.ts";
import { Controller, type ControllerAccess } from "../cluster/controller.ts";
import { withLastResort, type MetadataCopy } from "../cluster/damaged-metadata.ts";
import { registerNode } from "../cluster/register-node.ts";
import { StrandedRecords, type LossOutlet } from "../cluster/stranded-records.ts";
import { Leaderships } from "../cluster/leaderships.ts";
import { LevelRise } from "../cluster/level-rise.ts";
import { MemberService } from "../cluster/member-service.ts";
import { Planner } from "../cluster/planner.ts";
import { ReadModel } from "../cluster/read-model.ts";
import { ReadSurvey } from "../cluster/read-survey.ts";
import { Departures, serveTerms } from "../cluster/departures.ts";
import { serveCopies } from "../cluster/peer-copies.ts";
import { Quarantine } from "../cluster/quarantine.ts";
import { isCopy } from "../cluster/topic-owner.ts";
import { topicIdOf } from "../consensus/identity.ts";
import { hasLostVote } from "../consensus/recollection.ts";
import {
  metadataIn,
  refuseOlderMetadata,
  serveMetadataEnd,
  type StartingNode,
  type FolderCheck,
} from "../cluster/older-metadata.ts";
import { PlannerView } from "../cluster/planner-view.ts";
import { Rebalancer } from "../cluster/rebalancer.ts";
import { Recovery, type Survivor } from "../cluster/recovery.ts";
import { Reconciler } from "../cluster/reconciler.ts";
import type { ConfigValues } from "../cluster/topic-settings.ts";
import type { InitialMembers, ReplicaHost } from "../consensus/replica.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { Fault, type Refusal } from "../errors.ts";
import type { KeepBatches } from "../consensus/keep-records.ts";
import type { Journal } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { LargeBatches } from "../partition/large-batches.ts";
import type { OnAbortedAtLoss } from "../partition/aborted-transactions.ts";
import { NodeRoom } from "../coordinator/node-room.ts";
import { Partitions } from "../partition/partitions.ts";
import type { Calls } from "../transport/calls.ts";
import { TransactionMetrics } from "../transactions/metrics.ts";
import type { World } from "../world.ts";
import { Assignments } from "./assignments.ts";
import { Shutdown } from "./shutdown.ts";
import { ClusterView } from "./cluster-view.ts";
import { recordMachineOf } from "./coordinators.ts";
import { Fetching } from "./fetch.ts";
import { IdempotentPlacement } from "./idempotent-placement.ts";
import { KnownTopics } from "./known-topics.ts";
import { LocalBroker } from "./local-broker.ts";
import { Offsets } from "./offsets.ts";
import { PartitionLogs } from "./partition-logs.ts";
import { PartitionServer } from "./partition-server.ts";
import { Producing } from "./produce.ts";
import { CleanupDefaults, serveCleanupDefaults } from "./cleanup-defaults.ts";
import { holdWarnings, serveHold, unlessHeld } from "./cleanup-hold.ts";
import { Compaction, type CompactionParts } from "./compaction.ts";
import type { RegistryParts } from "./registry/lazy-registry.ts";
import { DeletionConfirmer } from "./deletion-confirmer.ts";
import { Retention, type RetentionParts } from "./retention.ts";
import { noTierWarning, startTiering, type BrokerTier } from "./tiering.ts";
import { TopicAdmin } from "./topic-admin.ts";
import { Sessions } from "./sessions.ts";
import { Stats } from "./stats.ts";
import { Topics } from "./topics.ts";
import { CoordinatorWatch, writeMarkers, type MarkerParts } from "./transaction-markers.ts";
import { transactionVerbs } from "./transaction-service.ts";
import { WaitRoom } from "./wait-room.ts";
import type { Schemas } from "../registry/lookup.ts";
import { WriterFollowing } from "./writer-following.ts";

export interface BrokerOptions extends Pick<RegistryParts, "openFormats"> {
  /** From 1. The host must know the node by the same id. */
  readonly nodeId: number;
  /** Of the program, for status and the node's row. */
  readonly version: string;
  /** The id that a cluster without one gets; left out: a fresh one. */
  readonly clusterId?: string;
  /** Where this node is reached, for its row. */
  readonly told?: Omit<NodeInfo, "version">;
  /** Broker settings under Kafka's names (broker-settings.ts). */
  readonly settings?: ConfigValues;
  /** Long polls at once; limits.waitersMax when left out. */
  readonly waitersMax?: number;
  /** File of the read model (state.db); left out: there is none. */
  readonly readModelPath?: string;
  readonly metadataCopy?: MetadataCopy;
  /** Asked once, when the metadata is read: whether nothing is deleted by configs in this run (cleanup-hold.ts). */
  readonly holdsCleanup?: (controller: Controller) => boolean;
  /** The disk has lost writes, and no start has served since: a partition without a log may have had one. */
  readonly mayLackLogs?: boolean;
  /** Until it resolves, coordinators write no markers: one may have lost a decision to commit (transactions-after-loss.ts).
   *  It gives MarkerParts.commits. */
  readonly markerHold?: Promise<MarkerParts["commits"]> | undefined;
  readonly tier?: BrokerTier | undefined;
}

/** What makes this node one of several. */
export interface PeerAccess
  extends FolderCheck, Pick<ControllerAccess, "wantedIncarnation" | "overtaken" | "learnPeers"> {
  readonly calls: Calls;
  /** Whether packets reach the node now. */
  readonly reachable: (nodeId: number) => boolean;
  /** Of the peer port, under the names that /metrics shows. */
  readonly metrics?: () => Readonly<Record<string, number>>;
  /** Asked when the controller has no leader: why this node may be cut off, in words; null: nothing is known. */
  readonly disconnectReason?: () => string | null;
  /** Left out: nobody hears of records that a restore has cost. */
  readonly outlet?: LossOutlet;
  /** For /readyz. */
  readonly warnings?: () => readonly string[];
  /** How the controller's replica of a node that has just joined begins; left out: it is there, or this is the first.
   *  */
  readonly initialMembers?: InitialMembers;
  /** How often the cluster was recovered; left out: never. */
  readonly recovery?: number;
  /** Left out or null: it cannot be recovered. */
  readonly survivor?: Survivor | null;
  /** Why a cluster that was just formed takes neither topics nor members; null: it does. Left out: likewise. */
  readonly doubt?: () => Promise<Refusal | null>;
}

export type { OnAbortedAtLoss };

interface Needs {
  readonly world: World;
  readonly journal: Journal;
  readonly host: ReplicaHost;
  readonly options: BrokerOptions;
  readonly onAbortedAtLoss?: OnAbortedAtLoss;
  /** For the records that a recovery goes on without. */
  readonly keep?: KeepBatches | undefined;
  /** For tests: in place of those in the journal. */
  readonly partitions?: Partitions;
}

/** The broker over an open journal and host, both of which it closes at the end. Without `access` this node is alone: a
 *  cluster of one without a peer port. Throws Fault invalid_config for a wrong setting, and what the journal and the
 *  controller throw. */
export async function createBroker(
  needs: Needs & { readonly slabs: SlabPool; readonly access?: PeerAccess },
): Promise<LocalBroker> {
  const { world, slabs, options, access = null } = needs;
  const settings = settingsOrFault(options.settings ?? {});
  const { replicaLagMsMax: lagMsMax, producerIdsMax } = settings;
  const large = new LargeBatches(world);
  const { partitions = new Partitions({ ...needs, lagMsMax, producerIdsMax, large }) } = needs;
  const { nodeId } = options;
  const calls = access?.calls ?? alone;
  const server = new PartitionServer(calls);
  const tellHold = serveHold(calls);
  serveCleanupDefaults(calls, settings);
  const starting = { world, journal: needs.journal, nodeId, calls };
  const metadata = await openMetadata(starting, needs, access).catch((thrown: unknown) => {
    throw withLastResort(thrown, metadataIn(needs.journal), nodeId);
  });
  const { listen, controller, assignments } = metadata;
  if (options.mayLackLogs === true) await createLostLogs(controller, needs.host);
  // Coordinators are opened by the logs, to which they write markers.
  const markers = Promise.withResolvers<MarkerParts>();
  const released = afterHold(markers.promise, options);
  const known = new KnownTopics(
    controller,
    markers.promise.then(({ sessions }) => sessions),
  );
  listen((change) => known.changed(change));
  const transactionMetrics = new TransactionMetrics();
  const reachable = (other: number): boolean => access?.reachable(other) === true;
  const { levels } = needs.host;
  const defaults = new CleanupDefaults({ ...starting, controller, levels, reachable, settings });
  const newRoom = (): NodeRoom => NodeRoom.of(settings.stateBytesMax);
  const shared = { world, slabs, settings, defaults, stateRoom: newRoom(), batchRoom: newRoom() };
  const recordMachine = (topic: string, closing: AbortSignal) =>
    recordMachineOf(topic, {
      ...shared,
      closing,
      topics: known,
      passed: () => needs.host.clock.passed(),
      transactionMetrics,
      writeMarkers: async (task, term) => await writeMarkers(await released, task, term),
    });
  const logs = new PartitionLogs({
    ...needs,
    ...starting,
    ...metadata,
    partitions,
    reachable,
    recordMachine,
    settings,
    trips: needs.host,
    clock: needs.host.clock,
  });
  const built = await build({
    ...needs,
    ...starting,
    settings,
    defaults,
    partitions,
    logs,
    server,
    tellHold,
    access,
    ...metadata,
    large,
    transactionMetrics,
  });
  markers.resolve(built.markers);
  server.open({ world, nodeId, slabs, partitions, logs, assignments, ...built });
  return built.broker;
}

/** Opens the controller, with the checks for a folder that came back from an older copy. */
async function openMetadata(
  starting: StartingNode,
  { host, options }: Needs,
  access: PeerAccess | null,
) {
  const { nodeId } = starting;
  let opened: Controller | null = null;
  if (access !== null) {
    serveTerms(starting, host);
    // Else a folder that has lost its last write would pass for an older copy.
    await host.fetchLastCommands();
    // Before asking: of two sole voters that start together, the one that gives up waiting first would lead.
    serveMetadataEnd(starting);
    await refuseOlderMetadata(starting, access);
    serveCopies(starting, host, () => opened);
  }
  const stranded = access && new StrandedRecords({ ...starting, host, outlet: access.outlet });
  const { listen, controller } = await openController({ ...starting, host, access, options });
  opened = controller;
  host.ignoreCandidates((logId, candidate) => isGone(controller.state, logId, candidate));
  // Not only at the next heartbeat: a node that has just joined would stamp by its own clock until then.
  host.clock.compare();
  const isRecovering = () => access?.survivor?.isRecovering === true;
  const guarded = { ...starting, host, controller, isRecovering };
  const quarantine = stranded && (await Quarantine.open({ ...guarded, stranded }));
  const assignments = new Assignments(controller, nodeId, quarantine, access?.survivor);
  const departures = access?.outlet?.keep === undefined ? null : new Departures(guarded);
  return { listen, controller, assignments, quarantine, departures, isRecovering };
}

/** Of a single node alone: a member's metadata may be behind, and its partitions may have other voters by now. */
async function createLostLogs({ state, alone }: Controller, host: ReplicaHost): Promise<void> {
  if (!alone || state.nodes.size > 1) return;
  const topics = [...state.names].map((name) => state.topic(name)!);
  const created = topics
    .filter((topic) => !isCopy(topic))
    .flatMap(({ topicId, assignments, moves }) =>
      assignments.flatMap(([own, ...others], partition) => {
        const logId = logIdOf({ topicId, partition });
        const isSole = others.length === 0 && !moves.has(partition);
        return isSole && host.stored(logId) === null ? host.createLost(logId, own.incarnation) : [];
      }),
    );
  await Promise.all(created);
}

/** Of a node without a peer port. */
const alone: Calls = {
  call: () => Promise.reject(new Fault("node_unreachable", "This node has no peer port")),
  serve: () => undefined,
};

type Listen = (listener: (change: Change) => void) => void;

/** The controller tells of changes from the first replayed command on; topics exist when the replay is over. */
async function openController(
  of: StartingNode & Pick<Needs, "host" | "options"> & { readonly access: PeerAccess | null },
): Promise<{ readonly controller: Controller; readonly listen: Listen }> {
  const { world, nodeId, host, access } = of;
  const listeners: ((change: Change) => void)[] = [];
  const listen: Listen = (listener) => void listeners.push(listener);
  const tell = (change: Change): void => {
    for (const listener of listeners) listener(change);
  };
  const isWarned = (): boolean => hasLostVote(metadataIn(of.journal) ?? null);
  const place = access === null ? null : { world, nodeId, isWarned, ...access };
  const controller = await Controller.open(host, tell, place, of.options.metadataCopy);
  return { controller, listen };
}

interface BuildNeeds extends Needs {
  readonly nodeId: number;
  readonly calls: Calls;
  readonly slabs: SlabPool;
  readonly settings: BrokerSettings;
  readonly defaults: CleanupDefaults;
  readonly partitions: Partitions;
  readonly logs: PartitionLogs;
  /** Who answers other nodes about them. */
  readonly server: PartitionServer;
  readonly tellHold: (isHeld: boolean) => void;
  readonly access: PeerAccess | null;
  readonly controller: Controller;
  readonly assignments: Assignments;
  readonly quarantine: Quarantine | null;
  readonly isRecovering: () => boolean;
  readonly listen: Listen;
  readonly transactionMetrics: TransactionMetrics;
  readonly large: LargeBatches;
}

async function build(needs: BuildNeeds): Promise<{
  readonly broker: LocalBroker;
  readonly controller: Controller;
  readonly cluster: ClusterView;
  readonly markers: MarkerParts;
}> {
  const { world, options, settings, logs, access, controller, listen } = needs;
  const { nodeId, version, told = {}, clusterId } = options;
  const topics = new Topics(() => controller.state, logs, settings.topicDefaults);
  listen((change) => topics.changed(change));

  await registerNode({ controller, world, nodeId, told: { ...told, version }, clusterId });
  void dropLeftovers(controller, logs);

  const readModel = openReadModel(options.readModelPath, world, controller);
  listen((change) => readModel?.changed(change));

  const reachable = (other: number): boolean => logs.reaches(other);
  const lagMsMax = settings.replicaLagMsMax;
  const cluster = new ClusterView({ ...needs, topics, reachable, lagMsMax });
  const stats = new Stats({ ...needs, topics, reachable });
  const shutdown = new Shutdown();
  const schemas: Schemas = () => broker.schemas();
  const services = servicesOf(needs, { topics, schemas, shutdown, reachable, cluster });
  const markers = { world, topics, sessions: services.sessions };
  const isHeld = options.holdsCleanup?.(controller) === true;
  const sessions = unlessHeld({ ...needs, ...markers, isHeld });
  const cleaning = { ...needs, topics, sessions };
  const tiering = { intervalMs: settings.tierIntervalMs, recovery: access?.recovery ?? 0 };
  const tier = await startTiering({ ...cleaning, ...tiering, reachable }, options.tier);
  const broker = new LocalBroker({
    ...needs,
    ...services,
    shutdown,
    topics,
    ...startRounds({ ...cleaning, purged: tier?.purged }),
    warnings: () => [
      ...holdWarnings({ controller, isHeld }),
      ...needs.defaults.warnings(),
      ...(tier ? [] : noTierWarning(controller.state)),
      ...(access?.warnings?.() ?? []),
    ],
    cluster,
    stats,
    openFormats: options.openFormats,
    ...membersOf(needs, reachable),
    rebalancers: [
      services.rebalancer,
      ...moversOf(needs, services),
      new DeletionConfirmer({ ...needs, topics }),
      watchCoordinators(markers, listen),
      ...(tier ? [tier] : []),
    ],
    peerMetrics: () => access?.metrics?.() ?? {},
    disconnectReason: () => access?.disconnectReason?.() ?? null,
    readModel,
    version,
  });
  return { broker, controller, cluster, markers };
}

/** From the start on, or from the cluster's first transaction. */
function watchCoordinators(parts: MarkerParts, listen: Listen): CoordinatorWatch {
  const watch = new CoordinatorWatch(parts);
  watch.start();
  listen(() => watch.start());
  return watch;
}

/** The rounds of both cleanup policies, and the waking of idle logs. */
function startRounds(parts: RetentionParts & CompactionParts) {
  const retention = new Retention(parts);
  const compaction = new Compaction(parts);
  parts.logs.start();
  retention.start();
  compaction.start();
  return { retention, compaction };
}

/** Who takes nodes in and lets them go, and who goes on without those that are lost. */
function membersOf(
  { world, access, controller, journal, host, keep, quarantine, nodeId }: BuildNeeds,
  reachable: (nodeId: number) => boolean,
): { readonly members: MemberService; readonly recovery: Recovery | null } {
  const known = { controller, journal, nodeId, reachable, recovery: access?.recovery ?? 0 };
  const members = new MemberService({ ...known, world });
  if (!access?.survivor) return { members, recovery: null };
  const { calls, survivor, peerIds } = access;
  const parts = { ...known, world, host, keep, calls, survivor, peerIds, quarantine };
  return { members, recovery: new Recovery(parts) };
}

/** What takes requests about records. */
function servicesOf(
  needs: BuildNeeds,
  of: {
    readonly topics: Topics;
    readonly shutdown: Shutdown;
    readonly schemas: Schemas;
    readonly cluster: ClusterView;
    readonly reachable: (nodeId: number) => boolean;
  },
) {
  const { world, nodeId, calls, options, logs, controller, large, host } = needs;
  const { topics, shutdown, schemas } = of;
  const { regions } = logs;
  const sessions = new Sessions({ world, topics, controller, regions });
  const hasTier = options.tier !== undefined;
  const admin = new TopicAdmin({ ...needs, ...of, sessions, hasTier });
  const transactions = transactionVerbs({ ...of, world, admin, levels: host.levels });
  const reads = new ReadSurvey({ world, controller, calls, nodeId });
  const room = new WaitRoom(options.waitersMax ?? limits.waitersMax);
  const leaderships = new Leaderships(needs);
  return {
    room,
    reads,
    leaderships,
    plannerView: new PlannerView(controller, calls, nodeId),
    rebalancer: new Rebalancer({ ...needs, leaderships }),
    admin,
    transactions,
    producing: new Producing({ ...needs, regions, topics, shutdown, transactions, schemas }),
    fetching: new Fetching({ world, reads, regions, topics, room, shutdown, large }),
    offsets: new Offsets({ ...needs, topics }),
    sessions,
    idempotentPlacement: new IdempotentPlacement(host.clock, topics),
  };
}

/** What brings about the level and the placement that the metadata wants; a node alone has nothing to move. */
function moversOf(
  needs: BuildNeeds,
  { reads, leaderships, rebalancer, plannerView }: ReturnType<typeof servicesOf>,
) {
  const { world, controller, host, journal, nodeId, logs, quarantine, isRecovering } = needs;
  const rise = new LevelRise({ world, controller, clock: host.clock });
  if (quarantine === null) return [rise, reads];
  const damaged = damagedPartitions(journal);
  const reconciled = { world, controller, host, journal, logs, nodeId, damaged, isRecovering };
  const planner = new Planner({
    world,
    controller,
    reads,
    rebalancer,
    absentMs: needs.settings.absentMs,
    tripMs: (from, to) => host.tripBetween(from, to),
  });
  plannerView.planner = planner;
  const reconciler = new Reconciler({ ...reconciled, leaderships });
  return [rise, reads, quarantine, planner, reconciler, new WriterFollowing(needs)];
}

/** Partition logs with damaged rows on this disk: replaced from the others. */
function damagedPartitions(journal: Journal): readonly string[] {
  const damaged = [...journal.replicas()].filter(({ damage }) => damage.length > 0);
  return damaged.map(({ logId }) => logId).filter((logId) => placeOf(logId) !== null);
}

function openReadModel(
  path: string | undefined,
  world: World,
  controller: Controller,
): ReadModel | null {
  if (path === undefined) return null;
  return new ReadModel({ world, path, state: () => controller.state });
}

/** Replicas of topics that were deleted just before a crash, or while this node was away. A replica that no record names
 *  stays, whatever it is. */
async function dropLeftovers(controller: Controller, logs: PartitionLogs): Promise<void> {
  for (const logId of logs.logIds())
    if (controller.isDeleted(topicIdOf(logId))) await logs.remove(logId).catch(() => undefined);
}

function afterHold(parts: Promise<MarkerParts>, options: BrokerOptions): Promise<MarkerParts> {
  return options.markerHold?.then(async (commits) => ({ ...(await parts), commits })) ?? parts;
}
