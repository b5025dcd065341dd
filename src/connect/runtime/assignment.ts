// Which partitions the task of a sink reads, and from where.
//
// A partition belongs to a task by its topic's name and its number alone. So tasks need not meet, a new topic moves no other,
// and the one owner that src/jobs names for each task is the only reader.

import type { Client, Topic } from "../../../edge/client/client.ts";
import { murmur2 } from "../../bytes/murmur2.ts";
import { findTopic } from "../../jobs/client-errors.ts";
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
  if (settings["topics.regex"] === null) return await describe(client, settings.topics.toSorted());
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

export async function describe(client: Client, names: readonly string[]): Promise<Topic[]> {
  const found = Array.from(new Set(names), (name) => findTopic(client, name));
  return (await Promise.all(found)).filter((topic) => topic !== null);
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
  of: { readonly topics: readonly Topic[]; readonly reset: "earliest" | "latest" },
): Promise<Assigned[]> {
  const stored = new Map(
    (await groupOffsets(client, name)).map((one) => [placeOf(one), one.offset]),
  );
  const assigned: Assigned[] = [];
  for (const { name: topic, topicId, restoredAt, partitions: partitionCount } of of.topics) {
    const first = murmur2(new TextEncoder().encode(topic)) >>> 1;
    const all = Array.from({ length: partitionCount }, (_, partition) => partition);
    const own = all.filter((partition) => (first + partition) % task.count === task.index);
    for (const partitions of portions(own, partitionsPerQueryMax)) {
      // A list of partitions may have 0 for one whose leader is away; a list of offsets waits for those of other tasks too.
      const page = await client.read(topic, { from: "latest", partitions });
      for (const { partition, logStartOffset, nextOffset, highWatermark } of page.partitions) {
        const committed = stored.get(placeOf({ topic, partition }));
        const isAtEnd = committed === undefined && of.reset === "latest";
        const end = isAtEnd ? nextOffset : highWatermark;
        const offset = committed ?? (isAtEnd ? end : logStartOffset);
        const place = { topic, topicId, restoredAt, partition, partitionCount };
        assigned.push({ ...place, offset, end, logStartOffset });
      }
    }
  }
  return assigned;
}
