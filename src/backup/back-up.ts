// One backup: a cut, what is new up to it, and last the manifest.
//
// Promise: until the manifest is written, no backup has changed; of two runs at once, one counts. A location holds the backups
// of one cluster, so an empty cluster that took a lost one's place cannot push that one's out; nor can a part push out the whole.

import { settingsOf } from "../cluster/topic-settings.ts";
import { Fault } from "../errors.ts";
import { objectName } from "../tier/object-format.ts";
import type { World } from "../world.ts";
import { damageOf, type Archive } from "./archive.ts";
import type { Cluster } from "./cluster-client.ts";
import { objectKey, objectsOf, type Manifest, type SavedTopic } from "./manifest.ts";
import { PartitionCopy, type CopyParts } from "./partition-copy.ts";
import { selectorOf, type Answer, type Question } from "./protocol.ts";
import { inLanes } from "./tries.ts";

export interface BackupParts {
  readonly world: World;
  readonly cluster: Cluster;
  readonly archive: Archive;
  readonly onBytes: (bytes: number) => void;
  /** Tests make objects tiny. */
  readonly objectBytes?: number;
}

export interface BackupWish extends Question<"cut"> {
  /** It uses nothing of the backup before. */
  readonly isFull: boolean;
  /** How often one is taken; null: not known. */
  readonly everyMs: number | null;
}

const objectBytes = 8 * 1024 * 1024;
/** Cuts of one run, each closer to the logs' ends. */
const roundsMax = 5;
/** The first ones. A long copy needs later cuts to catch up, or living keys would be missing. */
const roundsAnewMax = 3;

/** The new backup; its notes are for a person. Throws Fault. */
export async function backUp(parts: BackupParts, wish: BackupWish): Promise<Manifest> {
  const { world, cluster, archive } = parts;
  const numbers = await archive.numbers();
  const number = (numbers.at(-1) ?? 0) + 1;
  await checkOwner(parts, numbers, wish);
  const writer = world.randomBytes(8).toHex();
  let serial = 0;
  const nameFor = (firstOffset: number) =>
    objectName({ firstOffset, term: number, writer, serial: serial++ });
  const copyParts = { objectBytes, ...parts, nameFor };

  const notes = (await archive.prepare()) ? [] : [ignoresConditions];
  const last =
    wish.isFull || number === 1 ? null : await archive.manifest(number - 1).catch(damageOf);
  if (last instanceof Fault) notes.push(`Everything was copied anew. ${last.message}`);
  const before = last instanceof Fault ? null : last;
  let cut = await cluster.ask("cut", wish);
  checkSelection(wish.topics, cut);
  const base = before === null ? [] : await usable(archive, before, cut);
  const ageMs = before === null ? 0 : cut.takenAt - before.takenAt;
  let copied = await copyTopics(copyParts, cut, { topics: base, ageMs, mayCopyAnew: true });
  for (let rounds = 1; rounds < roundsMax && copied.overtaken.length > 0; rounds += 1) {
    const { takenAt } = cut;
    cut = await cluster.ask("cut", wish);
    copied = await copyTopics(copyParts, cut, {
      topics: copied.topics,
      ageMs: cut.takenAt - takenAt,
      mayCopyAnew: rounds < roundsAnewMax,
    });
    notes.push(...copied.stale.map(mayHaveDeletedKeys));
  }
  if (copied.torn !== null)
    throw new Fault(
      "request_timed_out",
      `Cannot copy ${copied.torn}: a transaction might be there in part. If records of an open one were deleted, wait for its end. Else the topic is compacted faster than it is copied: raise its min.compaction.lag.ms`,
    );
  // Again: without a topic that was deleted meanwhile it may be empty, and pruning would keep it in place of all others.
  checkSelection(wish.topics, copied);
  const manifest = {
    ...cut,
    number,
    selection: wish.topics,
    topics: copied.topics,
    notes: [...cut.notes, ...new Set(notes), ...copied.overtaken],
  };
  await archive.addManifest(manifest);
  await cluster.ask("finish", { ...wish, location: archive.name, takenAt: cut.takenAt });
  return manifest;
}

const ignoresConditions =
  "This store ignores If-None-Match, or has no hard links, so nothing keeps two backups apart: never run two at once";

const mayHaveDeletedKeys = (topic: string): string =>
  `${topic} may have keys that were deleted while it was copied. Raise its delete.retention.ms, and take a backup with --full`;

/** By the newest summary that can be read. */
async function checkOwner(
  { archive, cluster }: BackupParts,
  numbers: readonly number[],
  wish: BackupWish,
) {
  for (const number of numbers.toReversed()) {
    const summary = await archive.summary(number).catch(damageOf);
    if (summary instanceof Fault) continue;
    if (summary.selection === "all" && wish.topics.length > 0)
      throw new Fault(
        "invalid_request",
        `${archive.name} holds backups of all topics, and restoring and pruning go by the newest. Give one with --topic a location of its own`,
      );
    if (summary.clusterId === cluster.clusterId) return;
    const detail = `${archive.name} holds the backups of cluster ${summary.clusterId}, and this is ${cluster.clusterId}. Give it a location of its own`;
    throw new Fault("wrong_cluster", detail);
  }
}

/** Throws unknown_topic_or_partition for a --topic that takes none of them. */
export function checkSelection(
  patterns: readonly string[],
  { topics }: { readonly topics: readonly { readonly name: string }[] },
): void {
  const names = topics.map(({ name }) => name);
  const vain = patterns.find((one) => !names.some(selectorOf([one])));
  if (vain !== undefined)
    throw new Fault("unknown_topic_or_partition", `--topic ${vain} matches no topic`);
}

/** The topics to go on from. Not one with a missing object; nor one that was restored under its id since, for its last
 *  records may be the same though others are not; nor a compacted one whose tombstones may have come and gone since, or the keys that
 *  they deleted would live again. */
async function usable(
  archive: Archive,
  before: Manifest,
  cut: Answer<"cut">,
): Promise<SavedTopic[]> {
  const there = new Set((await archive.objects()).map(({ key }) => key));
  const current = new Map(cut.topics.map((topic) => [topic.topicId, topic]));
  const ageMs = cut.takenAt - before.takenAt;
  return before.topics.filter((topic) => {
    const { tombstoneMs, restoredAt = 0 } = current.get(topic.topicId) ?? {};
    return (
      restoredAt <= before.takenAt &&
      ageMs < Math.min(tombstoneMs ?? Infinity, tombstoneMsOf(topic)) / 2 &&
      objectsOf(topic).every((object) => there.has(objectKey(object)))
    );
  });
}

/** When it was backed up; Infinity: it was not compacted. */
function tombstoneMsOf({ configs, defaults }: SavedTopic): number {
  const { compaction } = settingsOf(Object.fromEntries(configs), Object.fromEntries(defaults));
  return compaction?.tombstoneMs ?? Infinity;
}

/** What a copy goes on from: the backup before, or an earlier cut of this one. */
interface Base {
  readonly topics: readonly SavedTopic[];
  /** At the new cut. */
  readonly ageMs: number;
  readonly mayCopyAnew: boolean;
}

/** `overtaken`: in words, what has changed under the copy; a later cut mends it. `torn`: a topic that is of no use before that.
 *  `stale`: topics whose tombstones may have gone unseen since the base, and that were not copied anew. */
async function copyTopics(parts: CopyParts & BackupParts, cut: Answer<"cut">, base: Base) {
  const baseAt = parts.world.monotonic() - base.ageMs;
  const before = new Map(base.topics.map(({ topicId, partitions }) => [topicId, partitions]));
  const overtaken = new Set<string>();
  const torn = new Set<string>();
  const stale = new Set<string>();
  const places = cut.topics.flatMap((topic) => topic.partitions.map((_, at) => ({ topic, at })));
  const saved = await inLanes(places, async ({ topic, at }) => {
    const copy = new PartitionCopy(parts, topic, at);
    const earlier = before.get(topic.topicId)?.[at];
    let partition = await copy.save(earlier).catch(nullIfGone);
    // Only now: other topics may have taken hours.
    const isLate = parts.world.monotonic() - baseAt >= (topic.tombstoneMs ?? Infinity) / 2;
    if (earlier !== undefined && copy.wasCompacted && isLate) {
      if (base.mayCopyAnew) partition = await copy.save(undefined).catch(nullIfGone);
      else stale.add(topic.name);
    }
    if (partition === null) overtaken.add(`${topic.name} is left out: it was deleted meanwhile`);
    // An app deletes from its repartition topics what it has dealt with: the results lie beyond this cut.
    else if (partition.start > topic.partitions[at].start)
      overtaken.add(`${topic.name} lacks records that were deleted while it was copied`);
    if (copy.mayBeTorn) torn.add(topic.name);
    if (copy.wasCompacted || copy.mayBeTorn)
      overtaken.add(
        `${topic.name} may lack keys that were written while it was copied: it is compacted faster`,
      );
    return partition;
  });
  const topics = cut.topics.flatMap(({ name, topicId, factor, configs, defaults, ...topic }) => {
    const partitions = saved.splice(0, topic.partitions.length);
    return partitions.every((one) => one !== null)
      ? { name, topicId, factor, configs, defaults, partitions }
      : [];
  });
  return { topics, overtaken: [...overtaken], stale: [...stale], torn: [...torn].at(0) ?? null };
}

function nullIfGone(thrown: unknown): null {
  if (thrown instanceof Fault && thrown.code === "topic_recreated") return null;
  throw thrown;
}
