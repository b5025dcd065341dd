// `rivulet start --accept-loss`: a node that runs alone goes on without its newest flat file (journal/salvage.ts). The
// controller's only voter goes on without the metadata of its learners, and without lost last changes (cluster/recovery-order.ts).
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
import { endTransactions } from "../broker/transactions-after-loss.ts";
import type { TopicPartition } from "../broker/transactions.ts";
import { decodeState } from "../cluster/cluster-snapshot.ts";
import { controllerLogId } from "../cluster/controller.ts";
import { logIdOf, placeOf } from "../cluster/initial-members.ts";
import { isForMetadataAlone, orderWithoutLearners } from "../cluster/recovery-order.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { committedIn, endsBeforeCommit } from "../consensus/committed-index.ts";
import { partsOf, partsToStore } from "../consensus/state-parts.ts";
import { Fault } from "../errors.ts";
import { openCatalogue } from "../journal/catalogue.ts";
import { openFlatFile } from "../journal/flat-file.ts";
import { offsetsSkipped, type Journal } from "../journal/journal.ts";
import { recover } from "../journal/recovery.ts";
import { salvage } from "../journal/salvage.ts";
import { LibsqlFiles } from "../journal/segment-folder.ts";
import { hasLostState } from "../journal/state-copies.ts";
import type { World } from "../world.ts";
import { isMember, journalFolder, lossFile, writeWhole } from "./data-folder.ts";
import type { Log } from "./logs.ts";
import { metadataCopyIn } from "./metadata-copy.ts";
import { readOrder, writeOrder } from "./recovering.ts";
import type { Opened } from "./storage.ts";
import { storedTopics, topicNames } from "./topic-names.ts";

const notForMembers =
  "--accept-loss is for a node that never had --peer. A member takes what it has lost from the others; if most are gone: rivulet cluster recover";
const learnersGivenUp =
  "The other nodes take the metadata anew from this one. Changes that are damaged here are lost: check topics and configs, and leave --accept-loss out from now on";
const onlyIfNeeded =
  "--accept-loss changes nothing unless this start needs damaged metadata and no other node gives it within a minute. If the node serves without that, leave it out";
const noFileLost =
  "No flat file is lost, so --accept-loss changes nothing unless changes of metadata are. If the node serves without that, leave it out";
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
const outcomeUnknown = "How a transaction ended cannot be known: check its records";
const stepRefused =
  "A transaction may stay open, or its producer unfenced. While this file is there, each start tries again and fences all transactional producers";

interface LossNeeds {
  readonly world: World;
  readonly log: Log;
  readonly tier?: BrokerTier | undefined;
  /** Why a start has just failed that needed metadata which nobody gave; null: none has. */
  readonly notGiven: Fault | null;
}

/** Before the journal is opened. Rejects with invalid_config for any other member of a cluster, with tier_unavailable,
 *  and as salvage() does: it can then be done again. */
export async function acceptLoss(opened: Opened, needs: LossNeeds): Promise<void> {
  const { world, log, tier } = needs;
  const { dir, identity } = opened;
  const { disk } = opened.store;
  if (identity !== null && (isMember(identity) || needs.notGiven !== null))
    return await giveUpCommands(opened, needs);
  const fault = await recover(disk, world.monotonic()).catch((thrown: unknown) => thrown);
  const isLost =
    fault instanceof Error
      ? fault instanceof Fault && fault.code === "storage_damaged"
      : await hasLostState(disk);
  if (dir === null || !isLost) {
    log.write("warn", noFileLost);
    return;
  }
  const metadataCopy = copyOf(dir, identity?.clusterId ?? null);
  const places = new Map<string, TopicPartition>();
  const withRecords = new Set<string>();
  for (const { topicId, name, partitions } of [
    ...storedTopics(dir),
    ...(metadataCopy?.topics ?? []),
  ])
    for (let partition = 0; partition < partitions; partition++) {
      const logId = logIdOf({ topicId, partition });
      places.set(logId, { topic: name, partition });
      if (!isInternalTopic(name)) withRecords.add(logId);
    }
  const clusterId = identity?.clusterId ?? metadataCopy?.clusterId ?? null;
  const findManifest =
    tier === undefined || clusterId === null ? null : manifestFinder(tier, world, clusterId);
  const folder = journalFolder(dir);
  const ends = await salvage({
    world,
    disk,
    files: new LibsqlFiles(join(folder, "segments")),
    openFlat: (name) => openFlatFile(join(folder, name)),
    metadataLogId: controllerLogId,
    logIds: places.keys(),
    metadataCopy,
    lastCatalogue: openCatalogue(join(folder, "catalogue.db")),
    holdsRecords: (logId) => withRecords.has(logId),
    findState: async (remains) => {
      if (findManifest === null) return null;
      const found = await findManifest(remains);
      tellOf(found, places.get(remains.logId)!, log);
      return found.copy;
    },
    onRead: (logs) => writeWhole(dir, lossFile(dir), JSON.stringify(outcomesOf(logs))),
    onHole: (logId) => {
      if (logId === controllerLogId) log.write("error", olderMetadataLost);
    },
  });
  for (const [logId, fromOffset] of ends) {
    const place = places.get(logId);
    const facts = {
      partition: place === undefined ? logId : nameOf(place),
      fromOffset,
      nextOffset: fromOffset + offsetsSkipped,
    };
    log.write("warn", "Records may be lost", facts);
  }
}

async function giveUpCommands(
  { dir, identity, store }: Opened,
  { world, log, notGiven }: LossNeeds,
): Promise<void> {
  const recovered = await recover(store.disk, world.monotonic()).catch(() => null);
  const logs = [...(recovered?.table.logs.values() ?? [])];
  const own = logs.findLast(({ logId }) => logId === controllerLogId);
  // A start with the option may have broken off, before its order was obeyed or after.
  const waiting = dir === null ? null : readOrder(dir);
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
export async function finishLoss(dir: string, broker: Broker, log: Log): Promise<void> {
  const file = lossFile(dir);
  const outcomes = JSON.parse(readFileSync(file, "utf8")) as Outcome[];
  const steps = endTransactions(broker, outcomes, (guess) =>
    log.write("warn", outcomeUnknown, { ...guess }),
  );
  let isDone = true;
  for await (const answer of steps) {
    isDone &&= answer.ok;
    if (!answer.ok) log.write("error", stepRefused, { detail: answer.detail, file });
  }
  if (isDone) rmSync(file);
}
