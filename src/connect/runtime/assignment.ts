// Which partitions the task of a sink reads, and from where.
//
// A partition belongs to a task by its topic's name and its number alone. So tasks need not meet, a new topic moves no other,
// and the one owner that src/jobs names for each task is the only reader.

import type { Client, Topic } from "../../../edge/client/client.ts";
import { murmur2 } from "../../bytes/murmur2.ts";
import { findTopics } from "../../jobs/derived-topics.ts";
import { portions } from "../../portions.ts";
import { incarnationOf } from "../../records/incarnation.ts";
import type { ConfigOf } from "../config.ts";
import { wholeNames, type sinkSettings } from "../connector-spec.ts";
import type { Origin } from "../data.ts";
import type { ConnectorContext, SinkPartition } from "../plugin.ts";
import { groupOffsets } from "./offsets.ts";

export type SinkSettings = ConfigOf<typeof sinkSettings>;

/** Each takes some 16 bytes of a URL. */
const partitionsPerQueryMax = 250;

export const placeOf = ({ topic, partition }: Omit<Origin, "offset">): string =>
  `${topic}-${partition}`;

/** Those that are there, by name. */
export async function topicsOf(client: Client, settings: SinkSettings): Promise<Topic[]> {
  if (settings["topics.regex"] === null)
    return await findTopics(client, settings.topics.toSorted());
  const isRead = readBy(settings);
  const all = await Array.fromAsync(client.admin.listTopics());
  return all.filter(({ name }) => isRead(name));
}

/** A pattern passes over names that begin with two underscores. */
export function readBy(settings: SinkSettings): (topic: string) => boolean {
  const pattern = settings["topics.regex"];
  if (pattern === null) return (topic) => settings.topics.includes(topic);
  const wanted = wholeNames(pattern);
  return (topic) => wanted.test(topic) && !topic.startsWith("__");
}

/** Differs when a topic comes, goes, grows or is made anew. */
export const shapeOf = (topics: readonly Topic[]): string =>
  topics.map(({ topicId, partitions }) => `${topicId} ${partitions}`).join();

export interface Assigned extends SinkPartition {
  readonly logStartOffset: number;
  readonly restoredAt: number | undefined;
}

/** A target may have got further than the backup. By the old id its sink would take new records for those that it has. */
export const seenBySink = (one: Assigned): SinkPartition => ({
  ...one,
  topicId: incarnationOf(one),
});

export async function assign(
  client: Client,
  { name, task }: Pick<ConnectorContext<unknown>, "name" | "task">,
  of: {
    readonly topics: readonly Topic[];
    readonly reset: "earliest" | "latest";
    /** Where the group has offsets, `end` may be too low. */
    readonly mayLackEnds?: boolean;
  },
): Promise<Assigned[]> {
  const stored = new Map(
    (await groupOffsets(client, name)).map((one) => [placeOf(one), one.offset]),
  );
  const assigned: Assigned[] = [];
  for (const { name: topic, topicId, restoredAt, partitions: partitionCount } of of.topics) {
    const first = murmur2(new TextEncoder().encode(topic)) >>> 1;
    const all = Array.from({ length: partitionCount }, (_, partition) => partition);
    const own = all.filter((partition) => (first + partition) % task.count === task.index);
    const committedIn = (partition: number) => stored.get(placeOf({ topic, partition }));
    // Else one partition without a leader would keep the task from all its other topics.
    const goesOn = of.mayLackEnds && own.every((partition) => committedIn(partition) !== undefined);
    for (const one of await (goesOn ? knownBounds : toldBounds)(client, topic, own)) {
      const { partition, logStartOffset, nextOffset, highWatermark } = one;
      const committed = committedIn(partition);
      const isAtEnd = committed === undefined && of.reset === "latest";
      const end = isAtEnd ? nextOffset : highWatermark;
      const offset = committed ?? (isAtEnd ? end : logStartOffset);
      const place = { topic, topicId, restoredAt, partition, partitionCount };
      assigned.push({ ...place, offset, end, logStartOffset });
    }
  }
  return assigned;
}

/** Waits for no leader, and may have 0 for a partition whose leader is away. A gap that this hides fails the first read, and
 *  the next task warns of it. */
async function knownBounds(client: Client, topic: string, partitions: readonly number[]) {
  const wanted = new Set(partitions);
  return (await client.admin.listPartitions(topic))
    .filter(({ partition }) => wanted.has(partition))
    .map((one) => ({ ...one, nextOffset: one.highWatermark }));
}

/** Waits for the leaders of these partitions. A list of offsets would wait for those of other tasks too. */
async function toldBounds(client: Client, topic: string, partitions: readonly number[]) {
  const all = [];
  for (const some of portions(partitions, partitionsPerQueryMax))
    all.push(...(await client.read(topic, { from: "latest", partitions: some })).partitions);
  return all;
}
