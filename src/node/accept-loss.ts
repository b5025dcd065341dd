// `rivulet start --accept-loss`: a node with nobody to copy from goes on without its newest flat file (journal/salvage.ts,
// salvaged-member.ts). The controller's only voter goes on without the metadata of its learners, and without lost last changes
// (cluster/recovery-order.ts). A member that joins anew keeps what is left of the partitions that it alone has.
//
// Promise: a single node's journal that can be opened is left as it is, unless a run has found a state lost in it
// (journal/state-copies.ts), and so are the learners of a voter that can start with them; where each partition's records end is written to the log.

import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Broker } from "../broker/broker.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { manifestFinder, type FoundManifest } from "../broker/manifest-after-loss.ts";
import { outcomesOf, type Outcome } from "../broker/outcomes-after-loss.ts";
import type { BrokerTier } from "../broker/tiering.ts";
import { endTransactions, type Hooks } from "../broker/transactions-after-loss.ts";
import type { TopicPartition } from "../broker/transactions.ts";
import { decodeState } from "../cluster/cluster-snapshot.ts";
import { controllerLogId } from "../cluster/controller.ts";
import { logIdOf, placeOf } from "../cluster/initial-members.ts";
import { peersOf } from "../cluster/member-service.ts";
import type { SoleReplica } from "../cluster/membership.ts";
import { isForMetadataAlone, orderWithoutLearners } from "../cluster/recovery-order.ts";
import { offsetsPassedOver } from "../cluster/sole-survivor.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { committedIn, endsBeforeCommit } from "../consensus/committed-index.ts";
import { encodeConfiguration, nobody } from "../consensus/configuration.ts";
import { partsOf, partsToStore } from "../consensus/state-parts.ts";
import { Fault, isDamaged } from "../errors.ts";
import { openCatalogue } from "../journal/catalogue.ts";
import { segmentsName } from "../journal/disk.ts";
import { makeFolders } from "../journal/file-sync.ts";
import { openFlatFile } from "../journal/flat-file.ts";
import { absentSegments, noteAbsent, setAsideGivenUp } from "../journal/given-up-segments.ts";
import type { Journal } from "../journal/journal.ts";
import { recover, type Recovered } from "../journal/recovery.ts";
import { salvage, type SalvageParts } from "../journal/salvage.ts";
import { LibsqlFiles } from "../journal/segment-folder.ts";
import { hasLostState } from "../journal/state-copies.ts";
import type { Levels } from "../levels.ts";
import { offsetsSkipped } from "../quantities.ts";
import type { World } from "../world.ts";
import { tellJournalEvents } from "./damage-lines.ts";
import { isMember, journalFolder, lossFile, writeWhole, type Identity } from "./data-folder.ts";
import { writePeers } from "./known-peers.ts";
import { silentLog, type Log } from "./logs.ts";
import { replacesItself } from "./membership.ts";
import { metadataCopyIn } from "./metadata-copy.ts";
import type { PeerOptions } from "./peering.ts";
import { forgetOrder, readNotices, readOrder, writeOrder } from "./recovering.ts";
import { writeRefusal } from "./refused-folder.ts";
import { orderOfSoleMember, orderOfSoleSurvivor, replayRemains } from "./salvaged-member.ts";
import type { Opened } from "./storage.ts";
import { storedTopics, topicNames } from "./topic-names.ts";

const notForMembers =
  "Start without --accept-loss: it is for a node that has nobody to copy from. A member takes what it has lost from the others; if most are gone: rivulet cluster recover";
const othersFound =
  "This folder's metadata names other nodes, which may have what is lost here. They are in peers.json now: start again, with --peer, to ask them";
const othersGivenUp =
  "No other node answers: the cluster goes on with what is left here. Start the others without --accept-loss: they set their folders aside and join anew";
const onlyForReading =
  "This folder was salvaged for reading. It has forgotten its votes, and must not run as a node";
const learnersGivenUp =
  "The other nodes take the metadata anew from this one. Changes that are damaged here are lost: check topics and configs, and leave --accept-loss out from now on";
const onlyIfNeeded =
  "--accept-loss changes nothing unless this start needs damaged metadata and no other node gives it within a minute, or the only replica of an internal table is damaged. If the node serves without that, leave it out";
const soleReplicasAtStake =
  "With --accept-loss and --replace this node gives up the last records of the partitions that it alone has, whenever its journal is of no use. Once it serves, leave --accept-loss out";
const soleReplicasGivenUp =
  "With --accept-loss and --replace an empty folder gives up the partitions that only that member has: they have no leader until rivulet cluster recover --accept-loss. Once this node serves, leave --accept-loss out";
const soleReplicasKept =
  "What is left of the partitions that only this node has is kept. They have no leader until: rivulet cluster recover --accept-loss";
const soleReplicasEmptied =
  "These partitions go on empty, being internal or of a cluster before level 4: their records are in set-aside/ alone. They have no leader until: rivulet cluster recover --accept-loss";
const noFileLost =
  "No flat file is lost, so --accept-loss changes nothing unless changes of metadata or rows of an internal table are. If the node serves without that, leave it out";
const commandsLost =
  "The last changes of metadata are given up. Check topics, configs, keys and ACLs: what was deleted or revoked may be back. Leave --accept-loss out from now on";
const topicUnknown =
  "The metadata does not know this partition. Its records stay on the disk, and are not served";
const olderMetadataLost =
  "Older changes of topics are lost too. Topics may be missing, and configs may have earlier values: check retention.ms and cleanup.policy now";
const objectsInDoubt =
  "The bucket may hold records from before a restore, or lack some: objects that the log does not name are not served. They stay there until the log start passes them";
const objectsTaken =
  "Tiered records were found again. If the folder was ever put back to an older copy, they may be from before that";
const objectsMissing =
  "No bucket lists the oldest tiered records, and reads of them may fail. Check --tier, or put them back. If they had been deleted, delete them again";
const copyInDoubt =
  "What is left of this compacted partition may be an unfinished copy. Keys that were written again behind its end are missing altogether";
const recordsUnnamed =
  "Records are given up: nothing that is left tells which partition they are of";
const segmentUnknown =
  "A segment is given up: nothing tells what it holds. Unless a crash had left it unfinished, older records are lost with it";
const startLost =
  "The oldest records of a partition are damaged or missing. Unless they had been deleted or tiered, they are lost";
const outcomeUnknown = "How a transaction ended cannot be known: check its records";
const stepRefused =
  "A transaction may stay open, or its producer unfenced. While this file is there, each start tries again and fences all transactional producers";

interface LossNeeds {
  readonly world: World;
  readonly log: Log;
  readonly tier?: BrokerTier | undefined;
  readonly levels: Levels;
  readonly peer?: PeerOptions | null;
  /** As a person has confirmed it. */
  readonly clusterId?: string | null;
  /** Why a start has just failed that needed what nobody gave; null: none has. */
  readonly notGiven: Fault | null;
}

/** Before the journal is opened. Rejects with invalid_config for a member that must not go on so, with tier_unavailable,
 *  and as salvage() does: it can then be done again. */
export async function acceptLoss(opened: Opened, needs: LossNeeds): Promise<void> {
  const { world, log, notGiven } = needs;
  const { dir, identity, store } = opened;
  // That loss is accepted when the others are asked (membership.ts).
  if (notGiven === null && replacesItself(identity, needs.peer ?? null))
    return log.write("warn", soleReplicasAtStake);
  if (identity === null && (needs.peer?.replaces ?? null) !== null)
    return log.write("warn", soleReplicasGivenUp);
  const found = await recoverUnlessLost(store, world);
  const isLost = dir !== null && found === null;
  if (identity !== null && isMember(identity) && isLost)
    return await salvageMember({ ...opened, dir, identity }, needs);
  if (identity !== null && (isMember(identity) || notGiven !== null))
    return giveUpCommands(opened, found, needs);
  const isNeeded = found === null || (await hasLostState(store.disk));
  if (dir === null || !isNeeded) return log.write("warn", noFileLost);
  await salvageFolder({ ...opened, dir }, { ...needs, skipped: offsetsSkipped });
}

/** null: its newest flat file is lost. A disk that fails says nothing about that: its fault is thrown. */
async function recoverUnlessLost(store: Opened["store"], world: World): Promise<Recovered | null> {
  try {
    return await recover(store.disk, world.monotonic());
  } catch (thrown) {
    if (isDamaged(thrown)) return null;
    throw thrown;
  }
}

type Folder = Opened & { readonly dir: string };

/** Does nothing until the others were asked in vain: the start goes on to ask them (membership.ts). */
async function salvageMember(
  folder: Folder & { readonly identity: Identity },
  needs: LossNeeds,
): Promise<void> {
  const { world, log, levels, peer, notGiven } = needs;
  const { dir, identity, peers } = folder;
  const isAsked = notGiven !== null;
  if (!isAsked && peers.length + (peer?.join.length ?? 0) > 0) return;
  if (isAsked && needs.clusterId !== identity.clusterId) throw notGiven;
  const nameReplicas: SalvageParts["nameReplicas"] = (metadata, logIds) => {
    const member = { identity, logIds, state: replayRemains(metadata, levels) };
    const { nodes } = member.state;
    if (!isAsked && (nodes.size > 1 || !nodes.has(identity.nodeId))) {
      const others = peersOf(member.state).filter(({ nodeId }) => nodeId !== identity.nodeId);
      writePeers(dir, others);
      throw new Fault("invalid_config", othersFound);
    }
    const known = [identity.recovery ?? 0, ...readNotices(dir).map(({ recovery }) => recovery)];
    const order = isAsked
      ? orderOfSoleSurvivor(member, Math.max(world.now(), ...known))
      : orderOfSoleMember(member);
    writeOrder(dir, order);
    return order.alone;
  };
  const skipped = offsetsSkipped + offsetsPassedOver;
  await salvageFolder(folder, { ...needs, nameReplicas, skipped });
  if (isAsked) log.write("warn", othersGivenUp);
}

/** After the others have replaced all its replicas, and a twin of its journal was set aside. The journal keeps only what is left
 *  of its sole replicas. They take no part until a recovery chooses them. Rejects as salvage() does: it can then be done again. */
export async function salvageSoleReplicas(
  folder: Folder,
  sole: readonly SoleReplica[],
  needs: Pick<LossNeeds, "world" | "log" | "tier">,
): Promise<void> {
  const only = {
    incarnations: new Map(sole.map(({ logId, incarnation }) => [logId, incarnation])),
    emptied: new Set(sole.filter(({ isEmptied }) => isEmptied === true).map(({ logId }) => logId)),
    configurationAt: (index: number) => encodeConfiguration({ state: nobody, index, changes: [] }),
  };
  const places = new Map(sole.map(({ logId, topic, partition }) => [logId, { topic, partition }]));
  const known = { places, clusterId: folder.identity?.clusterId ?? null };
  const skipped = offsetsSkipped + offsetsPassedOver;
  await salvageLogs(folder, { ...needs, ...known, skipped }, { only });
  const partitions = sole.filter(({ logId }) => only.emptied.has(logId)).map(nameOf);
  if (partitions.length > 0) needs.log.write("error", soleReplicasEmptied, { partitions });
  if (partitions.length < sole.length) needs.log.write("warn", soleReplicasKept);
}

/** Before the order is taken. That of a salvage is written first, and must not outlive one that broke off: the node could never join
 *  the others again, and with a journal that was put back it would give them up unasked. */
export async function forgetBrokenSalvage(
  { dir, identity, store }: Opened,
  world: World,
): Promise<void> {
  if (dir === null || (identity?.recovery ?? 0) >= readOrder(dir)!.recovery) return;
  const found = await recoverUnlessLost(store, world);
  // Only a salvage leaves the metadata without a configuration.
  if (metadataOf(found)?.configuration === null) return;
  rmSync(lossFile(dir), { force: true });
  forgetOrder(dir, readNotices(dir));
}

const metadataOf = (found: Recovered | null) =>
  [...(found?.table.logs.values() ?? [])].findLast(({ logId }) => logId === controllerLogId);

/** Makes the journal of a folder that was set aside readable, if it has lost its newest flat file. Rejects as salvage() does. */
export async function salvageForReading(folder: Folder, world: World): Promise<void> {
  if ((await recoverUnlessLost(folder.store, world)) !== null) return;
  writeRefusal(folder.dir, new Fault("policy_violation", onlyForReading));
  await salvageFolder(folder, { world, log: silentLog, skipped: offsetsSkipped });
}

interface SalvageNeeds
  extends Pick<LossNeeds, "world" | "log" | "tier">, Pick<SalvageParts, "nameReplicas"> {
  /** Offsets that will have been passed over when the node serves. */
  readonly skipped: number;
}

async function salvageFolder(folder: Folder, needs: SalvageNeeds): Promise<void> {
  const { dir, identity } = folder;
  const metadataCopy = copyOf(dir, identity?.clusterId ?? null);
  const places = new Map<string, TopicPartition>();
  for (const { topicId, name, partitions } of [
    ...storedTopics(dir),
    ...(metadataCopy?.topics ?? []),
  ])
    for (let partition = 0; partition < partitions; partition++)
      places.set(logIdOf({ topicId, partition }), { topic: name, partition });
  const clusterId = identity?.clusterId ?? metadataCopy?.clusterId ?? null;
  await salvageLogs(
    folder,
    { ...needs, places, clusterId },
    {
      metadataCopy,
      nameReplicas: needs.nameReplicas,
      onRead: (logs) => writeWhole(dir, lossFile(dir), JSON.stringify(outcomesOf(logs))),
      onHole: (logId) => {
        if (logId === controllerLogId) needs.log.write("error", olderMetadataLost);
      },
    },
  );
}

interface KnownLogs {
  /** By log id. */
  readonly places: ReadonlyMap<string, TopicPartition>;
  readonly clusterId: string | null;
}

/** Finds their tiered records again, and tells where each ends. */
async function salvageLogs(
  { dir, store: { disk } }: Folder,
  { world, log, tier, skipped, places, clusterId }: SalvageNeeds & KnownLogs,
  parts: Partial<SalvageParts>,
): Promise<void> {
  const findManifest =
    tier === undefined || clusterId === null ? null : manifestFinder(tier, world, clusterId);
  const folder = journalFolder(dir);
  const isKept = (logId: string): boolean => parts.only?.emptied?.has(logId) !== true;
  const partitionOf = (logId: string) => (places.has(logId) ? nameOf(places.get(logId)!) : logId);
  const [segments, cataloguePath] = [join(folder, segmentsName), join(folder, "catalogue.db")];
  makeFolders(segments);
  const lastCatalogue = openCatalogue(cataloguePath);
  setAsideGivenUp(segments, lastCatalogue).forEach(tellJournalEvents(log).onSetAside);
  const absent = absentSegments(segments, lastCatalogue);
  const ends = await salvage({
    world,
    disk,
    files: new LibsqlFiles(segments),
    openFlat: (name) => openFlatFile(join(folder, name)),
    metadataLogId: controllerLogId,
    logIds: places.keys(),
    lastCatalogue,
    // For the next salvage, should this one break off.
    onCatalogueGone: () => noteAbsent(cataloguePath, absent),
    holdsRecords: (logId) =>
      isKept(logId) && places.has(logId) && !isInternalTopic(places.get(logId)!.topic),
    findState: async (remains) => {
      if (findManifest === null) return null;
      const found = await findManifest(remains);
      tellOf(found, places.get(remains.logId)!, log);
      return found.copy;
    },
    onLostStart: (logId, fromOffset, nextOffset) =>
      log.write("error", startLost, { partition: partitionOf(logId), fromOffset, nextOffset }),
    onBareCopy: (logId) => log.write("error", copyInDoubt, { partition: partitionOf(logId) }),
    onUnnamed: (replica, records) => log.write("error", recordsUnnamed, { replica, records }),
    onUnknownSegment: (segment) => log.write("error", segmentUnknown, { segment }),
    ...parts,
  });
  for (const [logId, end] of ends) {
    const facts = {
      partition: partitionOf(logId),
      fromOffset: isKept(logId) ? end : 0,
      nextOffset: end + skipped,
    };
    log.write("warn", "Records may be lost", facts);
  }
  noteAbsent(cataloguePath, { ...absent, givenUp: absent.names });
}

function giveUpCommands(
  { dir, identity }: Opened,
  found: Recovered | null,
  { log, notGiven }: LossNeeds,
): void {
  const own = metadataOf(found);
  // A start with the option may have broken off, before its order was obeyed or after.
  const waiting = dir === null ? null : readOrder(dir);
  if (waiting?.survivors !== undefined && waiting.stay !== null) return;
  const isShort = own !== undefined && endsBeforeCommit(own);
  const fresh = (own && orderWithoutLearners(own, identity!)) ?? null;
  const order = fresh === null || (fresh.used === 0 && !isShort) ? (waiting ?? fresh) : fresh;
  if (dir === null || order === null || !isForMetadataAlone(waiting ?? order))
    throw new Fault("invalid_config", notForMembers);
  if (notGiven === null && waiting === null) return log.write("warn", onlyIfNeeded);
  if (isShort)
    log.write("error", commandsLost, { fromIndex: own.lastIndex + 1, lastIndex: committedIn(own) });
  if (order.used !== 0) log.write("warn", learnersGivenUp);
  writeOrder(dir, { ...order, used: Math.max(order.used ?? 0, waiting?.used ?? 0) });
}

/** After commands were given up, and before the read model forgets the names of their topics. */
export function tellUnknownLogs(
  { opened: { dir }, log }: { readonly opened: Opened; readonly log: Log },
  journal: Journal,
  { controller }: LocalBroker,
): void {
  const names = dir === null ? null : topicNames(dir);
  for (const { logId, nextOffset } of journal.replicas()) {
    const place = placeOf(logId);
    if (place === null || controller.isDeleted(place.topicId)) continue;
    if (controller.state.topicById(place.topicId)?.assignments[place.partition]) continue;
    const partition = nameOf({ ...place, topic: names?.get(place.topicId) ?? place.topicId });
    log.write("error", topicUnknown, { partition, log: logId, nextOffset });
  }
}

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;

function tellOf({ taken, doubt, missing }: FoundManifest, place: TopicPartition, log: Log): void {
  const partition = nameOf(place);
  if (doubt !== null) log.write("error", objectsInDoubt, { partition, reason: doubt });
  if (taken.length > 0) {
    const offsets = { fromOffset: taken[0].firstOffset, nextOffset: taken.at(-1)!.nextOffset };
    log.write("warn", objectsTaken, { partition, ...offsets });
  }
  if (missing.length === 0) return;
  const path = `/v1/topics/${place.topic}/partitions/${place.partition}/records`;
  const request = `DELETE ${path}?before=${missing.at(-1)!.nextOffset}`;
  log.write("error", objectsMissing, { partition, request });
}

/** The copy of the metadata as the journal stores a state, and its topics. Null: this cluster has none. */
function copyOf(dir: string, clusterId: string | null) {
  const copy = metadataCopyIn(dir, clusterId).read();
  if (copy === null) return null;
  const { start, state } = copy;
  const data = decodeState(state).data();
  const topics = data.topics.map((topic) => ({ ...topic, partitions: topic.assignments.length }));
  const parts = [...partsToStore(start, partsOf(state))];
  return { index: start.index - 1, start, parts, topics, clusterId: data.clusterId };
}

/** When the broker runs, and before clients come. After a refused step the next start does it all again. */
export async function finishLoss(
  dir: string,
  broker: Broker,
  { log, releaseMarkers }: { readonly log: Log } & Pick<Hooks, "releaseMarkers">,
): Promise<void> {
  const file = lossFile(dir);
  const outcomes = JSON.parse(readFileSync(file, "utf8")) as Outcome[];
  const steps = endTransactions(broker, outcomes, {
    releaseMarkers,
    onGuess: (guess) => log.write("warn", outcomeUnknown, { ...guess }),
  });
  let isDone = true;
  for await (const answer of steps) {
    isDone &&= answer.ok;
    if (!answer.ok) log.write("error", stepRefused, { detail: answer.detail, file });
  }
  if (isDone) rmSync(file);
}
