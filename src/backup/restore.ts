// A restore: first a plan that changes nothing, then its steps.
//
//   make the topics --> each object: append it, read it back, compare --> groups --> open the topics --> access rules
//
// Promise: every step may be repeated, and what the cluster has decides where to go on. No topic takes writes before all are
// whole. Left to others: asking a person (cli/restore.ts), the nodes' part (restored-topics.ts).

import { crc32c } from "../bytes/crc32c.ts";
import { joinBytes } from "../bytes/join.ts";
import { offsetsPassedOver } from "../cluster/sole-survivor.ts";
import { Fault } from "../errors.ts";
import { producerAgeMsMax } from "../partition/producers.ts";
import { portions, portionsWithin } from "../portions.ts";
import {
  baseOffsetAt,
  clearProducer,
  maxTimestampAt,
  nextOffsetAt,
} from "../records/batch-layout.ts";
import { schemasTopic } from "../registry/topic.ts";
import { isCredential, needsAuth } from "./access.ts";
import { damageOf, type Archive } from "./archive.ts";
import { checkSelection } from "./back-up.ts";
import type { Cluster } from "./cluster-client.ts";
import {
  hasOffsets,
  notesOnForks,
  objectsOf,
  type Manifest,
  type SavedGroup,
  type SavedRow,
  type SavedTopic,
} from "./manifest.ts";
import { pageBatchesMax, pageBytes, rowsMax, selectorOf } from "./protocol.ts";
import type { Answer, RestoredTopic } from "./protocol.ts";
import { inLanes } from "./tries.ts";

export interface RestoreParts {
  readonly cluster: Cluster;
  readonly archive: Archive;
  /** Hears of each object that is restored and compared. */
  readonly onBytes: (bytes: number) => void;
  /** Hears at once of each object that is given up, by this run or an earlier one. */
  readonly onLoss: (words: string) => void;
}

export interface RestoreWish {
  /** As for a backup; with any, no access rules are taken. */
  readonly topics: readonly string[];
  /** Another name for the one topic, which then comes alone. */
  readonly as: string | null;
  readonly keepsIds: boolean;
  /** Each log ends with a jump of its offsets, as after a recovery. */
  readonly jumps: boolean;
  readonly keepsRetention: boolean;
  /** A damaged object leaves a hole in its partition's offsets, instead of ending the restore. */
  readonly acceptsLoss: boolean;
  readonly withGroups: boolean;
  readonly withAccess: boolean;
  readonly withCredentials: boolean;
}

interface PlannedTopic extends Answer<"begin"> {
  readonly saved: SavedTopic;
  readonly topic: RestoredTopic;
}

export interface Plan {
  readonly manifest: Manifest;
  readonly wish: RestoreWish;
  /** Without those that an earlier run has restored. */
  readonly topics: readonly PlannedTopic[];
  readonly groups: readonly SavedGroup[];
  readonly streams: Manifest["streams"];
  readonly s2Streams: Manifest["s2Streams"];
  readonly rows: readonly SavedRow[];
  /** For a person: the rows that would be added, and what is not as it was. */
  readonly added: readonly string[];
  readonly notes: readonly string[];
}

const offsetsComeAgain =
  "Without --jump-offsets new records get the offsets of lost ones, and a client whose cursor or offset is newer than the backup skips them";
const noLateJump =
  "This run adds no jump to topics that an earlier one has finished. If that had no --jump-offsets, they get one only if they are deleted and restored again";

/** Throws Fault: topic_already_exists names all that are in the way. */
export async function planRestore(
  cluster: Cluster,
  backup: Manifest,
  wish: RestoreWish,
): Promise<Plan> {
  const manifest = wish.jumps ? withJumps(backup) : backup;
  checkSelection(wish.topics, manifest);
  if (wish.keepsIds && manifest.clusterId === cluster.clusterId)
    throw new Fault(
      "invalid_request",
      "--keep-id is for a new cluster, and this one has made the backup",
    );
  const isSelected = selectorOf(wish.topics);
  const isNamed = ({ name }: SavedTopic) => isSelected(name);
  const wanted = manifest.topics.filter(
    (one) => isNamed(one) || (one.name === schemasTopic && wish.as === null),
  );
  const all = await inLanes(wanted, async (saved): Promise<PlannedTopic> => {
    const topic = restoredTopicOf(saved, { manifest, wish });
    return { saved, topic, ...(await cluster.ask("begin", { topic, isDryRun: true })) };
  });
  const taken = all.filter(({ state }) => state === "taken");
  refuseTaken(taken.filter(({ saved }) => isNamed(saved)));
  const topics = all.filter(({ state }) => state !== "taken" && state !== "restored");
  const catalogs = streamsIn(manifest, wish.as === null ? wanted : []);
  const isWhole = wish.topics.length === 0;
  const wantedRows = manifest.access.filter(
    (row) => isWhole && (isCredential(row) ? wish.withCredentials : wish.withAccess),
  );
  const rows = wantedRows.filter((row) => cluster.auth !== "off" || !needsAuth(row));
  const hasCredentials = manifest.access.some(isCredential);
  const cautions = [
    [
      rows.length < wantedRows.length,
      "ACLs and credentials are left out, because auth is off here. Once it is on, run this again",
    ],
    [
      taken.length > 0 && manifest.clusterId !== cluster.clusterId,
      "Schemas are left out: this cluster has its own, whose ids may mean other schemas",
    ],
    [
      manifest.auth === "on" && cluster.auth !== "on",
      "The backup's cluster checked its callers, and this one does not: anybody can read what is restored",
    ],
    [
      isWhole && hasCredentials && !wish.withCredentials,
      "The backup has credentials; --with-credentials takes them",
    ],
    [!hasCredentials && wish.withCredentials, "The backup has no credentials"],
    [wish.keepsIds && !wish.jumps && topics.length > 0, offsetsComeAgain],
    [wish.jumps && all.some(({ state }) => ["opening", "restored"].includes(state)), noLateJump],
  ] as const;
  return {
    manifest,
    wish,
    topics,
    groups: wish.withGroups && wish.as === null ? groupsIn(manifest, topics, { isWhole }) : [],
    ...catalogs,
    rows,
    added: await addRows(cluster, rows, { isDryRun: true }),
    notes: [
      ...manifest.notes.filter(
        (note) => isWhole || wanted.some(({ name }) => note.startsWith(`${name} `)),
      ),
      ...topics.flatMap(({ notes }) => notes),
      ...notesOnForks(catalogs.streams),
      ...cautions.flatMap(([holds, words]) => (holds ? words : [])),
    ],
  };
}

function streamsIn({ streams, s2Streams }: Manifest, topics: readonly SavedTopic[]) {
  const ids = new Set(topics.map(({ topicId }) => topicId));
  const isWanted = ({ topicId }: { readonly topicId: string }) => ids.has(topicId);
  return { streams: streams.filter(isWanted), s2Streams: s2Streams.filter(isWanted) };
}

/** Resolves to notes for a person. Throws Fault; a new plan then goes on from there. */
export async function restore(parts: RestoreParts, plan: Plan): Promise<string[]> {
  const { cluster } = parts;
  const { manifest, wish } = plan;
  const begun = await inLanes(plan.topics, async (one) => ({
    ...one,
    ...(await cluster.ask("begin", { topic: one.topic, isDryRun: false })),
  }));
  refuseTaken(begun.filter(({ state }) => state === "taken"));
  if (!wish.jumps) refuseJumped(begun);
  const places = begun.flatMap((topic) => topic.ends.map((_, partition) => ({ topic, partition })));
  await inLanes(places, (place) => fill(parts, place, plan));
  await inLanes(plan.groups, (group) => addGroup(cluster, group));
  const opened = await inLanes(begun, ({ topic, saved }) => {
    const objects = wish.keepsRetention ? [] : objectsOf(saved);
    const oldest =
      objects.length === 0
        ? null
        : objects.reduce((min, one) => Math.min(min, one.oldest), Infinity);
    const bounds = saved.partitions.map(({ start, end }) => ({ start, end }));
    return cluster.ask("open", { topic, bounds, takenAt: manifest.takenAt, oldest });
  });
  // Not earlier: a stream that has expired takes its topic with it.
  for (const streams of portions(plan.streams, rowsMax)) await cluster.ask("streams", { streams });
  for (const streams of portions(plan.s2Streams, rowsMax))
    await cluster.ask("s2Streams", { streams });
  // Last: a rule may shut out this very command.
  if (wish.keepsIds && cluster.auth !== "off")
    await cluster.ask("audience", { audience: manifest.audience });
  await addRows(cluster, plan.rows, { isDryRun: false });
  return opened.flatMap(({ notes }) => notes);
}

/** A group that had read everything goes on behind the jump, which would count as its lag. */
function withJumps(manifest: Manifest): Manifest {
  const logs = new Map(manifest.topics.map(({ name, partitions }) => [name, partitions]));
  const moved = <T extends SavedGroup["startOffsets"][number]>(one: T): T =>
    one.offset === logs.get(one.topic)?.[one.partition]?.end
      ? { ...one, offset: one.offset + offsetsPassedOver }
      : one;
  return {
    ...manifest,
    topics: manifest.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((one) => ({ ...one, end: one.end + offsetsPassedOver })),
    })),
    groups: manifest.groups.map((group) => ({
      ...group,
      offsets: group.offsets.map(moved),
      startOffsets: group.startOffsets.map(moved),
    })),
  };
}

function restoredTopicOf(
  saved: SavedTopic,
  { manifest, wish }: Pick<Plan, "manifest" | "wish">,
): RestoredTopic {
  return {
    ...saved,
    name: wish.as ?? saved.name,
    origin: `${new Date(manifest.takenAt).toISOString()} ${saved.topicId}`,
    partitions: saved.partitions.length,
    keepsId: wish.keepsIds,
  };
}

function refuseTaken(taken: readonly PlannedTopic[]): void {
  if (taken.length === 0) return;
  const names = taken
    .slice(0, 20)
    .map(({ topic, notes }) => topic.name + notes.map((note) => ` (${note})`).join(""));
  const more = taken.length > names.length ? ` and ${taken.length - names.length} more` : "";
  const detail = `A restore never overwrites, and the cluster has ${names.join(", ")}${more}. Choose others by --topic, give one another name by --as, or delete what is in the way, with all that the backup lacks`;
  throw new Fault("topic_already_exists", detail);
}

/** Before any other topic is opened without its jump. */
function refuseJumped(begun: readonly PlannedTopic[]): void {
  const jumped = begun.find(({ saved, ends }) =>
    saved.partitions.some(({ end }, at) => ends[at] === end + offsetsPassedOver),
  );
  if (jumped === undefined) return;
  const detail = `Cannot go on with ${jumped.topic.name} without --jump-offsets: an earlier run has made its offsets jump`;
  throw new Fault("precondition_failed", detail);
}

/** With their offsets in the topics that are not open yet. One that has only configs belongs to no topic. */
function groupsIn(
  { groups }: Manifest,
  topics: readonly PlannedTopic[],
  { isWhole }: { readonly isWhole: boolean },
): SavedGroup[] {
  const names = new Set(
    topics.filter(({ state }) => state !== "opening").map(({ saved }) => saved.name),
  );
  const isWanted = ({ topic }: { readonly topic: string }) => names.has(topic);
  return groups
    .map((group) => ({
      ...group,
      offsets: group.offsets.filter(isWanted),
      startOffsets: group.startOffsets.filter(isWanted),
    }))
    .filter((group, at) => hasOffsets(group) || (isWhole && !hasOffsets(groups[at])));
}

async function addGroup(cluster: Cluster, group: SavedGroup): Promise<void> {
  const [first = [], ...others] = portions(group.offsets, rowsMax);
  await cluster.ask("group", { ...group, offsets: first });
  for (const offsets of others)
    await cluster.ask("group", { groupId: group.groupId, configs: [], offsets, startOffsets: [] });
}

async function addRows(
  cluster: Cluster,
  rows: readonly SavedRow[],
  how: { readonly isDryRun: boolean },
): Promise<string[]> {
  const added: string[] = [];
  for (const some of portions(rows, rowsMax))
    added.push(...(await cluster.ask("access", { rows: some, ...how })).added);
  return added;
}

async function fill(
  parts: RestoreParts,
  { topic: planned, partition }: { readonly topic: PlannedTopic; readonly partition: number },
  { manifest: { takenAt }, wish }: Plan,
): Promise<void> {
  const { cluster, archive, onBytes, onLoss } = parts;
  const { topic, saved, ends } = planned;
  const { start: logStartOffset, end, objects, tail } = saved.partitions[partition];
  const target = { topic: topic.name, origin: topic.origin, partition, logStartOffset };
  const all = [...objects, ...tail];
  // The object that an earlier run has written last may not have been compared.
  const first = Math.max(
    0,
    all.findLastIndex(({ firstOffset }) => firstOffset < ends[partition]),
  );
  let from = all[first - 1]?.nextOffset ?? 0;
  for (const [at, object] of all.entries()) {
    const offsets = `offsets ${Math.max(object.firstOffset, logStartOffset)} to ${object.nextOffset - 1} of ${topic.name}-${partition}`;
    // Each object ends with a batch of records, so the sum of its last offset is 0 only in a hole.
    const last = { ...target, from: object.nextOffset - 1, end: object.nextOffset };
    const isPassed = last.end <= ends[partition];
    if (isPassed && (await cluster.ask("sum", last)).sum === 0) {
      if (!wish.acceptsLoss) throw givenUpBefore(offsets);
      onLoss(`Given up: ${offsets}. An earlier run found them damaged`);
      continue;
    }
    if (at < first) continue;
    const placed = { ...object, topicId: saved.topicId, partition };
    const stored = await archive.batches(placed).catch(damageOf);
    if (stored instanceof Fault) {
      if (!wish.acceptsLoss || saved.name === schemasTopic) throw cannotRestore(saved, stored);
      if (!isPassed) onLoss(`Given up: ${offsets}. ${stored.message}`);
      continue;
    }
    const batches = stored.filter((batch) => nextOffsetAt(batch, 0) > logStartOffset);
    // A partition remembers each producer for a day from its append: those of a whole history would leave no room for new ones.
    for (const batch of batches)
      if (maxTimestampAt(batch, 0) < takenAt - producerAgeMsMax) clearProducer(batch, 0);
    for (const page of portionsWithin(batches, { bytes: pageBytes, pieces: pageBatchesMax })) {
      const nextOffset = nextOffsetAt(page.at(-1)!, 0);
      await cluster.ask("append", { ...target, from, batches: joinBytes(page), nextOffset });
      from = nextOffset;
    }
    const { sum } = await cluster.ask("sum", {
      ...target,
      from: baseOffsetAt(batches[0], 0),
      end: from,
    });
    if (sum !== batches.reduce((before, batch) => crc32c(batch, before), 0)) {
      const detail = `${topic.name}-${partition} reads back as other records than the backup's, from offset ${object.firstOffset} on. Delete the topic, and restore it again`;
      throw new Fault("storage_damaged", detail);
    }
    onBytes(object.bytes);
  }
  if (from < end)
    await cluster.ask("append", { ...target, from, batches: new Uint8Array(0), nextOffset: end });
}

function givenUpBefore(offsets: string): Fault {
  const detail = `Cannot go on without --accept-loss: an earlier run has given up ${offsets}. If the backup is whole now, delete that topic, and run this again`;
  return new Fault("precondition_failed", detail);
}

function cannotRestore({ name }: SavedTopic, damage: Fault): Fault {
  const otherwise =
    name === schemasTopic
      ? "bring each topic alone by --topic and --as. --accept-loss does not hold for schemas: their ids would be given out again"
      : "give its records up by --accept-loss";
  const detail = `Cannot restore ${name}: ${damage.message}. Put a whole copy of that object there and run this again, or ${otherwise}`;
  return new Fault("storage_damaged", detail);
}
