// How a node comes up, in order, and why in that order.
//
//   level     a folder that is of a later level than this program can do is refused before a byte of it is changed
//   cluster   with --join: a member is found before anything is touched, so that a wrong address leaves no trace
//   store     its Workers come up while the rest of the program loads; they touch nothing yet
//   lock      one node a folder; the second one is told who the first is
//   ports     a newcomer tries them all: one that joined and then failed would stay a member that is down
//   identity  a folder of a newer format is refused before a byte of it is read or changed; a newcomer is let in now,
//             and remembers it before anybody hears of it
//   tls       with --secure: its certificate, which a newcomer can ask for only as a member
//   journal   recovery, then its first frame: what it saw is on the disk before anybody builds on it
//   host      the Raft replicas that the journal holds; they replay on first use
//   peers     the peer port: from now on the others are heard, without whom a member cannot find its leader
//   broker    the controller leads, or follows, and knows the topics
//   security  keys and ACLs are in the metadata; a node that would check less than its cluster ends here
//   door      HTTP over the broker
//   port      last: whoever reaches the port reaches a node that works
//
// It stops in the other order, after it has handed over what it leads while everybody is still served: port, door,
// broker (what is under way is answered, then flushed), peers, lock. Promise: a failed start
// leaves nothing running and nothing locked. Left to others: signals (process.ts).

import process from "node:process";
import type { Served, ServeOptions } from "../../edge/serve.ts";
import type { Door } from "../../edge/server/door.ts";
import type { DoorTls } from "../../edge/server/joining.ts";
import type { Address } from "../address.ts";
import { assert } from "../assert.ts";
import type { BrokerOptions, PeerAccess } from "../broker/create-broker.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { createSlabPool, usualFreeBytesMax } from "../bytes/slab-pool.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { settingsOrFault } from "../cluster/broker-settings.ts";
import type { ConfigValues } from "../cluster/topic-settings.ts";
import type { Host } from "../consensus/host.ts";
import { metadataIn } from "../cluster/older-metadata.ts";
import { isOutdated, obeyOrder, type RecoveryOrder } from "../cluster/recovery-order.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { createSuccessor } from "../consensus/successor-replica.ts";
import { Fault } from "../errors.ts";
import type { Jobs } from "../jobs/job.ts";
import { closeStore } from "../journal/store.ts";
import type { Journal } from "../journal/journal.ts";
import { Levels, type Program } from "../levels.ts";
import type { AuthOptions } from "../security/auth-mode.ts";
import type { Security } from "../security/security.ts";
import type { NodeKey } from "../node-key.ts";
import type { ServerTls } from "../sockets/tls.ts";
import { cacheLimit, systemWorld, withWallClock, type World } from "../world.ts";
import type { ClusterTls } from "./cluster-tls.ts";
import { openDoors, reachedAt } from "./doors.ts";
import type { Founding } from "./founding.ts";
import { clockOptions, tellDowntime } from "./known-time.ts";
import { tellAborted, tellAwaited, tellDamage, tellJournalEvents } from "./damage-lines.ts";
import {
  becomeMember,
  withClusterId,
  confirmCluster,
  isFounder,
  isMember,
  readModelFile,
  type Identity,
} from "./data-folder.ts";
import { failedReadLog } from "./limited-logs.ts";
import { metadataCopyIn } from "./metadata-copy.ts";
import { MetadataLoss } from "./metadata-loss.ts";
import { handOver } from "./handover.ts";
import type { JobOptions, OwnPort } from "./jobs.ts";
import { advertisedKafka, kafkaPortsTried, wasOvertaken } from "./kafka-options.ts";
import type { KafkaOptions } from "./kafka-options.ts";
import type { KafkaPort } from "./kafka-port.ts";
import { withKnownPort } from "./known-kafka-port.ts";
import { followFolder, writeLevel } from "./known-level.ts";
import { silentLog, type Log } from "./logs.ts";
import { checkPorts, withPort } from "./member-ports.ts";
import { isRenewable, placesToJoin, settleMembership, type Membership } from "./membership.ts";
import type { MonitoringOptions } from "./monitoring.ts";
import { ownerOf } from "./peer-owner.ts";
import { peerMetrics } from "./peer-metrics.ts";
import { PeerSide, type Ending } from "./peer-side.ts";
import { advertisedHttp, processNetwork, type PeerNetwork, type PeerOptions } from "./peering.ts";
import type { RegistryPortOptions } from "./registry-port.ts";
import { lossOutlet, setAsideAloud, setAsideIn, spareBytes } from "./set-aside.ts";
import { UnconfirmedRecords } from "./unconfirmed-records.ts";
import { forgetOrder, leftBehind, orderObeyed, readOrder, takeOrder } from "./recovering.ts";
import { openStorage, peek, type FolderHeld, type Opened, type Storage } from "./storage.ts";
import { checkJournalPlace } from "./journal-place.ts";

export interface NodeOptions extends Pick<BrokerOptions, "tier"> {
  /** The data folder, or a store in memory. */
  readonly storage: Storage;
  readonly http: Address;
  /** Left out or null: Kafka's protocol is not spoken. */
  readonly kafka?: KafkaOptions | null;
  /** Left out or null: the schema registry has no port of its own. */
  readonly registry?: RegistryPortOptions | null;
  readonly jobs?: JobOptions;
  readonly monitoring?: MonitoringOptions;
  /** Left out or null: the node is alone. */
  readonly peer?: PeerOptions | null;
  /** How nodes meet; left out: over the network, as processes do. For clusters within one process. */
  readonly network?: PeerNetwork;
  /** What puts the door on its port; left out: edge/serve.ts. For clusters within one process. */
  readonly serve?: (options: ServeOptions) => Promise<Served>;
  readonly version: string;
  /** What its program reads and writes; left out: this one. For tests of two versions in one cluster. */
  readonly program?: Program;
  /** Left out: off. */
  readonly auth?: AuthOptions;
  /** Of both doors; left out: plain text. */
  readonly tls?: ServerTls;
  /** The certificates of --secure, which the node opens and closes; `tls` and `peer.tls` say where they are used. */
  readonly clusterTls?: ClusterTls;
  /** IP addresses and networks of proxies whose word on a caller counts. */
  readonly proxies?: readonly string[];
  readonly corsOrigins?: readonly string[];
  /** Names for which the door answers, beside those that nobody else can have. */
  readonly hosts?: readonly string[];
  /** "full": what is acknowledged is on the disk. "os": in the operating system's hands; only for a node that is alone. */
  readonly durability?: "full" | "os";
  /** Go on with what is left, should the newest flat file be lost (accept-loss.ts). */
  readonly acceptLoss?: boolean;
  /** With acceptLoss: confirms that the other members of this cluster are given up, should none answer. */
  readonly clusterId?: string | null;
  /** Broker settings under Kafka's names. */
  readonly settings?: ConfigValues;
  readonly log?: Log;
  readonly world?: World;
}

export interface RunningNode {
  /** "http://127.0.0.1:7480" */
  readonly url: string;
  readonly port: number;
  /** Where Kafka's clients reach it: "127.0.0.1:9092"; null: it does not speak Kafka. */
  readonly kafka: string | null;
  /** For schema.registry.url. */
  readonly registry: string;
  readonly ownUrls: ReadonlyMap<OwnPort, string>;
  readonly broker: LocalBroker;
  readonly jobs: () => Promise<Jobs>;
  readonly security: Security;
  /** undefined: no port has TLS. */
  readonly tls: DoorTls | undefined;
  /** Who the node is: what a store in memory needs again at its next start. */
  readonly identity: Identity;
  /** From the call of startNode() until the port was bound, ms. */
  readonly startMs: number;
  /** Resolves when the node must not go on as it is. The caller stops it, and does what comes next. */
  readonly ended: Promise<Ending>;
  /** Hands over what it leads, lets what is under way end within graceMs, flushes.
   *  Idempotent. */
  stop(options: { readonly graceMs: number }): Promise<void>;
  /** For tests: ends as kill -9 ends a process, as far as that goes within one: what is under way stays so, nothing is
   *  handed over, flushed or marked as a clean stop. The caller sees to it that the node's timers and its disk are dead
   *  already. In place of stop(). */
  kill(): Promise<void>;
}

/** The parts that a start makes one after the other, and a stop ends. */
export interface Parts {
  readonly options: NodeOptions;
  readonly world: World;
  readonly log: Log;
  readonly slabs: SlabPool;
  readonly levels: Levels;
  readonly opened: Opened;
  readonly membership: Membership;
  /** null: the node has nothing to prove to anybody. */
  readonly key: NodeKey | null;
  /** What a recovery of the cluster wants of this start. */
  readonly order: RecoveryOrder | null;
}

/** What is open so far, for a start that fails. */
interface Begun {
  peers: PeerSide | null;
  /** In the order in which they are closed. */
  readonly open: { close(): Promise<void> }[];
}

/** Starts a node, or tells who holds its folder. `lost`: why what the folder holds cannot be used, so that the node
 *  begins anew as itself. Throws Fault for a wrong setting, a newer format, what the cluster
 *  refuses and what the disk does; what the runtime throws when the port cannot be bound (`code` EADDRINUSE, EACCES). */
export async function startNode(
  given: NodeOptions,
  lost: Fault | null = null,
): Promise<RunningNode | FolderHeld> {
  const { kafka = null, storage, jobs } = given;
  const data = "dir" in storage ? storage.dir : null;
  if (jobs?.files || jobs?.secrets)
    (await import("../jobs/folders.ts")).checkApart({ ...jobs, data });
  if (data !== null) checkJournalPlace(data, given.log ?? silentLog);
  const known = kafka === null || data === null ? kafka : withKnownPort(data, kafka);
  // Members that start together on one machine find the same Kafka port free, and only one of them gets it.
  const missed: number[] = [];
  for (;;) {
    const options = await withPort({ ...given, kafka: known }, missed);
    try {
      return await startOnce(options, missed.length === 0 ? lost : null);
    } catch (fault) {
      if (!wasOvertaken(fault, known) || missed.length === kafkaPortsTried) throw fault;
      missed.push(options.kafka!.listen.port);
    }
  }
}

async function startOnce(
  options: NodeOptions,
  lost: Fault | null,
  { notGiven = null }: { readonly notGiven?: Fault | null } = {},
): Promise<RunningNode | FolderHeld> {
  const { world = systemWorld, log = silentLog, storage, peer = null, version } = options;
  const began = world.monotonic();
  const network = options.network ?? (peer && (await processNetwork(peer, { world, log })));
  const levels = levelsOf(options);
  const needs = { world, log, version, levels: levels.range, network, ...placeIn(options), lost };
  const places = await placesToJoin(storage, needs);
  const slabs = createSlabPool({ freeBytesMax: cacheLimit(world, usualFreeBytesMax) });
  const opened = await openStorage(storage, slabs, world);
  if ("heldBy" in opened) return opened;
  const begun: Begun = { peers: null, open: [] };
  let membership: Membership | null = null;
  try {
    if (places !== null) await checkPorts(options);
    if (options.acceptLoss === true)
      await (await loadLoss()).acceptLoss(opened, { ...options, world, log, levels, notGiven });
    if (opened.dir !== null && readOrder(opened.dir)?.salvaged === true)
      await (await loadLoss()).forgetBrokenSalvage(opened, world);
    const key = await keyOf(options, opened);
    const settled = await settleMembership(opened, places, { ...needs, key });
    if (settled.joined && opened.dir !== null) followFolder(opened.dir, levels);
    const { identity: known, order } = takeOrder(opened.dir, settled.identity);
    membership = { ...settled, identity: known };
    const parts: Parts = { options, world, log, slabs, levels, opened, membership, key, order };
    let timed = parts;
    await openCertificates(parts, network, () => timed.world.now());
    const core = await openCore(parts, network, begun);
    timed = { ...parts, world: withWallClock(world, () => core.host.clock.wall()) };
    const broker = await openBroker(timed, core, begun);
    if (notGiven !== null || core.loss.hasPassedOver)
      (await loadLoss()).tellUnknownLogs(parts, core.journal, broker);
    await core.peers?.listenForMembers();
    const founding = core.peers?.founding ?? null;
    const confirmed = confirm(parts, broker, founding);
    void core.peers?.survivor?.end(broker.controller);
    if (founding === null) await confirmed;
    else
      confirmed.catch((fault) => log.write("error", "Cannot remember who this node is", { fault }));
    await finishLoss(timed, core, broker);
    const { openSecurity } = await import("./security.ts");
    const security = await openSecurity({ ...timed, ...core }, broker, core.peers?.calls ?? null);
    // Only now: the damage is what keeps a node that has lost its auth mode from coming up open.
    if (core.loss.hasPassedOver) broker.controller.cutLog();
    const { door, served, kafka, tls } = await openDoors({ ...timed, security }, broker);
    opened.lock?.announce({ pid: process.pid, url: served.url, startedAt: world.now() });
    core.loss.onServed();
    const { host, peers } = core;
    const ends = { ...parts, security, served, kafka, door, broker, host, peers };
    const identity = withClusterId(membership.identity, clusterIdOf(broker));
    const running = { broker, security, tls, identity, startMs: world.monotonic() - began };
    return { ...reachedAt(served, kafka), ...running, ...endsOf(ends) };
  } catch (thrown) {
    options.clusterTls?.close();
    for (const part of begun.open) await part.close().catch(() => undefined);
    const fault = begun.peers?.leftBehind ?? thrown;
    await begun.peers?.close().catch(() => undefined);
    await closeStore(opened.store).catch(() => undefined);
    opened.lock?.release();
    // It has obeyed an order meanwhile. To begin anew would set aside the copies that the recovery has chosen.
    if (begun.peers?.leftBehind === null && begun.peers.overtaken.signal.aborted)
      return await startOnce(options, null);
    if (options.acceptLoss === true && notGiven === null && isNotGiven(fault))
      return await startOnce(options, null, { notGiven: fault });
    if (lost !== null || !isRenewable(fault, membership, options)) throw fault;
    log.write("error", "What this node holds cannot be used: it begins anew", { fault });
    return await startOnce(options, fault);
  }
}

function levelsOf({ program, storage }: NodeOptions): Levels {
  const levels = new Levels(program);
  if ("dir" in storage) followFolder(storage.dir, levels);
  return levels;
}

async function keyOf(options: NodeOptions, { dir }: Opened): Promise<NodeKey | null> {
  const hasPeerPort = (options.peer ?? null) !== null && options.network === undefined;
  if (!hasPeerPort && (options.auth?.mode ?? "off") === "off") return null;
  return (await import("./key-file.ts")).openNodeKey(dir, options.log ?? silentLog);
}

/** `now`: invitations and certificates go by the time that the nodes agree on, as clients do, once there is one. */
async function openCertificates(
  { options, opened: { dir }, membership, key }: Parts,
  network: PeerNetwork | null,
  now: () => number,
): Promise<void> {
  await options.clusterTls?.open({
    now,
    nodeId: membership.identity.nodeId,
    peers: () => (dir === null ? [] : peek({ dir }).peers),
    ask: async (peer, question) => await network?.join(peer, question, key),
  });
}

/** No other node has given what is damaged here (consensus/lost-commands.ts, cluster/damaged-metadata.ts, membership.ts). */
const isNotGiven = (fault: unknown): fault is Fault =>
  fault instanceof Fault && fault.members["isNotGiven"] === true;

const loadLoss = () => import("./accept-loss.ts");

/** Transactions end also without the option: the start that had it may have crashed. */
async function finishLoss({ opened, options, world, log }: Parts, core: Core, broker: LocalBroker) {
  const releaseMarkers = core.loss.markerHold?.resolve;
  if (releaseMarkers !== undefined)
    await (await loadLoss()).finishLoss(opened.dir!, broker, { log, releaseMarkers });
  if (options.acceptLoss === true)
    await (await import("./table-loss.ts")).giveUpDamagedRows(broker, { world, log });
}

function placeIn(options: NodeOptions) {
  const { peer = null, durability = "full", acceptLoss, tier } = options;
  const http = peer === null ? null : httpOf(peer, options);
  return { peer, http, durability, acceptLoss, tier };
}

function httpOf(peer: PeerOptions, { http, tls }: NodeOptions): string | null {
  const scheme = tls === undefined ? "http" : "https";
  return advertisedHttp(peer, { ...http, scheme }, (peer.advertisePeer ?? peer.listen).host);
}

/** Remembers who the node is. One that began a cluster stays free to join another until it is sure of its own. */
async function confirm(
  { opened: { dir }, membership: { identity } }: Parts,
  broker: LocalBroker,
  founding: Founding | null,
): Promise<void> {
  if (dir === null) return;
  rememberLevel(dir, broker);
  const clusterId = clusterIdOf(broker);
  void founding?.refuted.then(() => becomeMember(dir, { ...identity, clusterId, unborn: true }));
  if (founding === null || (await founding.doubt()) === null)
    confirmCluster(dir, identity, clusterId);
}

function rememberLevel(dir: string, { controller }: LocalBroker): void {
  writeLevel(dir, controller.state.level);
  controller.onChange((change) => {
    if (change.kind === "level") writeLevel(dir, change.level);
  });
}

/** Journal, replicas, and the way to the other nodes; the peer port is not open yet. */
interface Core {
  readonly journal: Journal;
  readonly host: Host;
  readonly peers: PeerSide | null;
  readonly loss: MetadataLoss;
}

async function openCore(parts: Parts, network: PeerNetwork | null, begun: Begun): Promise<Core> {
  const { options, opened, slabs, levels, world, log, membership, order } = parts;
  const { identity } = membership;
  const { store, dir } = opened;
  const { moveBytesPerSecond } = settingsOrFault(options.settings);
  const loss = new MetadataLoss(parts);
  // Before the journal: certificates that cannot be used end the start here.
  const peers = network === null ? null : await openPeers(parts, network);
  begun.peers = peers;
  const { openJournal } = await import("../journal/open-journal.ts");
  const durability = options.durability ?? "full";
  const told = { ...tellJournalEvents(log), onLostFlushes: loss.onLostFlushes };
  const opening = openJournal({ world, store, slabs, durability, ...told });
  // While the writer's Worker takes inventory, this thread loads the rest of the program.
  opening.catch(() => undefined);
  const [{ createReplicaHost }] = await Promise.all([
    import("../consensus/host.ts"),
    import("../broker/create-broker.ts"),
    import("../../edge/server/door.ts"),
    import("../../edge/serve.ts"),
    (options.kafka ?? null) === null ? null : import("./kafka-port.ts"),
  ]);
  const journal = await opening;
  begun.open.unshift(journal);
  tellDamage(journal, log);
  const { nodeId } = identity;
  if (order !== null && dir !== null) {
    if (isOutdated(order, journal)) {
      throw leftBehind(order.recovery, "it has followed another leader since its notice");
    }
    const { forgetKnownCount } = await import("../broker/idempotent-placement.ts");
    const { savedStateOf } = await import("../broker/saved-state.ts");
    await obeyOrder(order, { journal, nodeId }, { metadataLost: forgetKnownCount(), savedStateOf });
    if (isMember(identity)) orderObeyed(dir, order);
    else forgetOrder(dir);
  }
  if (peers !== null) refuseEmpty(journal, identity);
  if (peers !== null) await resumeJoin(journal, membership);
  const ways = peers === null ? {} : peers.forHost;
  const clock = {
    wall: (): number => host.clock.wall(),
    passed: (): number => host.clock.passed(),
  };
  const unconfirmed =
    opened.dir === null ? undefined : new UnconfirmedRecords(opened.dir, { clock, log });
  const host = createReplicaHost({
    world,
    journal,
    nodeId: identity.nodeId,
    levels,
    slabs,
    moveBytesPerSecond,
    clock: clockOptions(opened.dir, log),
    onAwaited: tellAwaited(log),
    onLostCommand: (index) => loss.onLostCommand(index, journal),
    onReadFailed: failedReadLog(log, world),
    ...ways,
    ...(opened.dir !== null && { keep: setAsideIn(opened.dir, spareBytes) }),
    unconfirmed,
  });
  begun.open.unshift(host);
  unconfirmed?.prune();
  tellDowntime(host.clock.unconfirmedMs, log);
  host.onDamage(({ logId, identity: replica, fault }) =>
    log.write("error", fault.message, { log: logId, ...replica }),
  );
  return { journal, host, peers, loss };
}

async function openBroker(parts: Parts, core: Core, begun: Begun): Promise<LocalBroker> {
  const { options, opened, slabs, world, membership } = parts;
  const { journal, host, peers } = core;
  const { identity } = membership;
  await peers?.open(host, membership.peers);
  const { createBroker } = await import("../broker/create-broker.ts");
  const { version, settings = {} } = options;
  const { nodeId } = identity;
  const brokerOptions = {
    nodeId,
    version,
    settings,
    tier: options.tier,
    holdsCleanup: core.loss.holdsCleanup,
    markerHold: core.loss.markerHold?.promise,
    mayLackLogs: core.loss.hasFoundLoss,
    ...brokerFiles(opened, identity),
    ...toldOf(parts, core),
  };
  const access = peers === null ? {} : { access: seatOf(peers, host, parts) };
  const keep = opened.dir === null ? undefined : setAsideAloud(opened.dir, parts.log);
  const needs = { world, journal, host, slabs, keep, options: brokerOptions, ...access };
  const broker = await createBroker({ ...needs, onAbortedAtLoss: tellAborted(parts.log) });
  begun.open.unshift(broker);
  peers?.follow(ownerOf(broker));
  return broker;
}

function brokerFiles({ dir, lock }: Opened, { clusterId }: Identity) {
  if (dir === null) return {};
  const metadataCopy = metadataCopyIn(dir, clusterId);
  return lock === null ? { metadataCopy } : { metadataCopy, readModelPath: readModelFile(dir) };
}

async function openPeers(
  { options, levels, key, opened: { dir }, world, log, membership: { identity } }: Parts,
  network: PeerNetwork,
): Promise<PeerSide> {
  const { peer = null, version, clusterTls: tls } = options;
  const { nodeId, clusterId } = identity;
  assert(peer !== null && clusterId !== null, "A member has a peer port and a cluster");
  const program = { version, levels: levels.range, key: key?.publicKey ?? null };
  const news = { moved: { nodeId, clusterId, ...program, ...placeOf(peer, options) } };
  return await PeerSide.create({ world, log, identity, levels, network, key, tls, news, dir });
}

/** What the node's row in the cluster says; a node that is alone tells its key at most. */
function toldOf({ options, key, membership: { identity } }: Parts, { journal, loss }: Core) {
  const { peer = null } = options;
  const keyed = key === null ? {} : { key: key.publicKey };
  const named = identity.clusterId === null ? {} : { clusterId: identity.clusterId };
  if (peer !== null) return { told: { ...placeOf(peer, options), ...keyed }, ...named };
  // Damage may have held the cluster's id. A journal that is empty gets another, and is refused.
  return { told: keyed, ...(loss.mayLackCommands(journal) ? named : {}) };
}

function placeOf(peer: PeerOptions, options: NodeOptions) {
  const { kafka = null } = options;
  const { listen, advertisePeer, region, machine, kernel } = peer;
  const { host, port } = advertisePeer ?? listen;
  const doors = { http: httpOf(peer, options), kafka: kafka && advertisedKafka(kafka, host) };
  return { ...doors, peer: { host, port }, region, machine, kernel };
}

/** The replica of the controller's log is created once: by joining, or, with no voter but itself, by the first node. */
function seatOf(
  peers: PeerSide,
  host: Host,
  { membership: { identity }, order, opened, log }: Parts,
): PeerAccess {
  const { calls, transport } = peers;
  const isFirst = identity.nodeId === 1 && identity.controllerIncarnation === 1;
  const access: PeerAccess = {
    calls,
    reachable: host.reaches,
    learnPeers: () => peers.list.ask(),
    peerIds: () => transport.links().map(({ nodeId }) => nodeId),
    wantedIncarnation: peers.wantedIncarnation,
    overtaken: peers.overtaken.signal,
    withhold: (other, compare) => void peers.withhold(other, compare),
    givenUp: order?.othersStay === true ? (order.used ?? 0) : 0,
    onOlderFolder: (why) => peers.refuseFolder(why),
    disconnectReason: () => peers.disconnectReason,
    metrics: () => peerMetrics(transport, calls),
    warnings: () => peers.otherCluster.warnings(),
    doubt: () => peers.founding?.doubt() ?? Promise.resolve(null),
    recovery: identity.recovery ?? 0,
    survivor: peers.survivor,
    outlet: lossOutlet(opened.dir, log),
  };
  if (isFirst || host.logIds().includes("controller")) return access;
  return { ...access, initialMembers: { incarnation: identity.controllerIncarnation, voters: [] } };
}

/** A member that has been one before and holds nothing would vote anew where it has voted, or form a second cluster. */
function refuseEmpty(journal: Journal, { unborn, nodeId }: Identity): void {
  if (unborn === true || metadataIn(journal) !== undefined) return;
  const detail =
    `Cannot start node ${nodeId}: its journal is gone. If it was the only node, restore the folder from a copy, or move it aside and ` +
    "start with an empty one. Else start it with --join URL, and it takes everything from the others";
  throw new Fault("storage_damaged", detail);
}

/** A join that broke off looks like a copy that was made during it, whose replica has voted since. Peers can tell them apart,
 *  but their warning concerns only what the host finds on the disk (consensus/recollection.ts). */
async function resumeJoin(journal: Journal, { identity, joined }: Membership): Promise<void> {
  if (joined || isFounder(identity) || metadataIn(journal) !== undefined) return;
  const incarnation = identity.controllerIncarnation;
  await createSuccessor(journal, { logId: "controller", incarnation });
}

const clusterIdOf = (broker: LocalBroker): string => broker.status().clusterId;

function endsOf(ends: Ends): Pick<RunningNode, "ended" | "stop" | "kill"> {
  let stopped: Promise<void> | null = null;
  const stop: RunningNode["stop"] = ({ graceMs }) => (stopped ??= stopAll(ends, graceMs));
  const ended = ends.peers?.ended ?? new Promise<never>(() => undefined);
  return { ended, stop, kill: () => killAll(ends) };
}

/** Leaderships that are not gone by then go as after a crash. */
const handOverMsMax = 3_000;

/** What a running node consists of. */
interface Ends extends Parts {
  readonly security: Security;
  readonly served: Served;
  readonly kafka: KafkaPort | null;
  readonly door: Door;
  readonly broker: LocalBroker;
  readonly host: ReplicaHost;
  readonly peers: PeerSide | null;
}

async function stopAll(ends: Ends, graceMs: number): Promise<void> {
  const { served, kafka, door, broker, host, peers, opened, world, log } = ends;
  ends.options.clusterTls?.close();
  if (peers !== null) {
    const parts = { host, world, controller: broker.controller };
    const { handed, kept } = await handOver(parts, Math.min(graceMs, handOverMsMax));
    if (handed + kept > 0) log.write("info", "Handed over what this node led", { handed, kept });
  }
  await Promise.all([served.stop({ graceMs }), kafka?.stop(graceMs)]);
  door.close();
  await ends.security.close();
  await broker.close();
  await peers?.close();
  opened.lock?.release();
}

/** Sockets, files and Workers are let go as the kernel would take them; the rest is left to the garbage collector. */
async function killAll({ served, kafka, broker, host, peers, opened }: Ends): Promise<void> {
  host.clock.close();
  await Promise.all([peers?.close(), served.stop({ graceMs: 0 }), kafka?.stop(0)]);
  await broker.abandon();
  await closeStore(opened.store);
  opened.lock?.release();
}
