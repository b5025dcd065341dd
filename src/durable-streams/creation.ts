// PUT: a stream is made, or is found to be what was asked for.
//
//   an empty topic --> the row "creating" --> the first content --> the row "live"
//
// Promise: nobody sees a stream without its first content. After a crash the empty topic is taken by the next try, and a row
// that stays "creating" expires, unless that content is there. A topic that has records and no row is somebody else's, and is never touched.

import { appendMs } from "../broker/conditional-append.ts";
import { granted } from "../errors.ts";
import { keepingAll } from "../own-configs.ts";
import { sleep } from "../world.ts";
import { rows, type Fork, type Stream } from "./catalog-table.ts";
import { deadlineOf } from "./lifetimes.ts";
import { streamLimits } from "./limits.ts";
import { isJsonType, mediaTypeOf, topicOf } from "./names.ts";
import { invalid, Rejection } from "./rejection.ts";
import type { Extent, StreamParts, Streams } from "./streams.ts";

/** What is null is inherited by a fork, or has its default. */
export interface Wish extends Pick<Stream, "path" | "ttlSeconds" | "expiresAt"> {
  readonly contentType: string | null;
  readonly closes: boolean;
  readonly fork: (Pick<Fork, "source" | "subOffset"> & { readonly offset: number | null }) | null;
  /** The first content, which depends on the type. */
  readonly valuesFor: (contentType: string) => Promise<readonly Uint8Array[]>;
}

type Parts = StreamParts & { readonly streams: Streams };

const topicConfigs: Readonly<Record<string, string>> = {
  ...keepingAll,
  "max.message.bytes": String(streamLimits.batchBytesMax),
};

export async function create(parts: Parts, wish: Wish): Promise<Extent & { isNew: boolean }> {
  const { lifetimes, streams, world } = parts;
  for (;;) {
    const found = await lifetimes.settled(wish.path);
    if (found?.state === "deleted")
      throw new Rejection("STREAM_EXISTS", `${wish.path} was deleted, but forks still read it`);
    if (found?.state === "live") return { ...(await confirm(parts, found, wish)), isNew: false };
    const made = found === undefined ? await make(parts, wish) : null;
    if (made !== null) return { ...(await streams.extentOf(made)), isNew: true };
    // Another request is making it: it succeeds, or its row expires.
    await sleep(world, 20);
  }
}

async function confirm({ streams }: Parts, stream: Stream, wish: Wish): Promise<Extent> {
  const extent = await streams.extentOf(stream);
  const wanted = settingsOf(wish, streams.ancestry(stream).at(-2));
  const isSame =
    mediaTypeOf(wanted.contentType) === mediaTypeOf(stream.contentType) &&
    deadlineOf(wanted, 0) === deadlineOf(stream, 0) &&
    wish.closes === extent.isClosed &&
    wish.fork?.source === stream.fork?.source &&
    wish.fork?.subOffset === stream.fork?.subOffset &&
    (wish.fork?.offset ?? stream.fork?.offset) === stream.fork?.offset;
  if (isSame) return extent;
  throw new Rejection("STREAM_EXISTS", `The stream ${wish.path} exists with other settings`);
}

/** null: another request was faster. */
async function make(parts: Parts, wish: Wish): Promise<Stream | null> {
  const { catalog, streams, world } = parts;
  const { path, closes } = wish;
  // Only here: version 0.2 made streams with more, which must still be read and restored.
  if (path.split("/").length > streamLimits.pathSegmentsMax)
    throw invalid(`A path may have ${streamLimits.pathSegmentsMax} segments`);
  const {
    source,
    fork = null,
    inherited = [],
  } = wish.fork === null ? {} : await branch(parts, wish);
  const settings = settingsOf(wish, source);
  const values = [...inherited, ...(await wish.valuesFor(settings.contentType))];
  const topicId = await emptyTopic(parts, path);
  if (topicId === null) return null;
  const row = { path, topicId, ...settings, fork };
  const live = (): Stream => ({ ...row, state: "live", deadline: deadlineOf(row, world.now()) });
  const hasContent = values.length > 0 || closes;
  const creating: Stream = { ...row, state: "creating", deadline: world.now() + 2 * appendMs };

  const isOurs = await catalog.change((table) => {
    if (table.streams.has(path)) return [];
    if (table.topicIds.has(topicId)) throw topicTaken(path);
    const current = source && table.streams.get(source.path);
    if (current?.state !== source?.state || current?.topicId !== source?.topicId) return [];
    return [rows.stream(path, hasContent ? creating : live())];
  });
  if (!isOurs || !hasContent) return isOurs ? live() : null;
  try {
    await streams.append(creating, { values, closes, producer: null, seq: null });
  } catch (fault) {
    await parts.lifetimes.delete(creating).catch(() => undefined);
    throw fault;
  }
  return (await parts.lifetimes.makeLive(creating)) ? live() : null;
}

function settingsOf(wish: Wish, source: Stream | undefined) {
  const { ttlSeconds, expiresAt } =
    (wish.ttlSeconds ?? wish.expiresAt ?? null) === null ? (source ?? wish) : wish;
  const contentType = wish.contentType ?? source?.contentType ?? "application/octet-stream";
  return { contentType, ttlSeconds, expiresAt };
}

/** Where a fork leaves its source. Nothing is copied but the piece of an append that a sub-offset cuts off. */
async function branch({ lifetimes, streams }: Parts, { fork: wanted, contentType }: Wish) {
  const { source: path, subOffset } = wanted!;
  if ((await lifetimes.settled(path))?.state === "deleted")
    throw new Rejection("SOURCE_DELETED", `Cannot fork ${path}: it was deleted`);
  const source = await streams.find(path);
  if (contentType !== null && mediaTypeOf(contentType) !== mediaTypeOf(source.contentType))
    throw new Rejection("CONTENT_TYPE_MISMATCH", `A fork of ${path} has ${source.contentType}`);
  if (streams.ancestry(source).length > streamLimits.forkDepthMax)
    throw invalid(`Forks of forks may go ${streamLimits.forkDepthMax} deep`);
  const extent = await streams.extentOf(source);
  const offset = wanted!.offset ?? extent.tail;
  const isJson = isJsonType(source.contentType);
  const base = isJson ? offset + subOffset : offset;
  if (base > extent.tail) throw invalid(`Cannot fork ${path} beyond its end`);
  const fork: Fork = { source: path, offset, subOffset, base };
  if (isJson || subOffset === 0) return { source, fork, inherited: [] };
  const [cut] = (await streams.read(extent, offset)).values;
  if (subOffset > (cut?.length ?? 0))
    throw invalid(`Cannot fork ${path}: the sub-offset lies beyond the append at that offset`);
  return { source, fork, inherited: [cut.subarray(0, subOffset)] };
}

/** The id of the path's topic. null: the path has a stream by now. */
async function emptyTopic({ broker, catalog }: Parts, path: string): Promise<string | null> {
  const name = topicOf(path);
  const created = await broker.topics.create({ name, partitions: 1, configs: topicConfigs });
  if (!("ok" in created)) return created.topicId;
  if (created.code !== "topic_already_exists") granted(created);
  granted(await broker.cluster.catchUp());
  const topic = broker.topics.describe(name);
  const bounds = await broker.records.currentBounds(name, [0], "linearizable");
  if ((await catalog.table()).streams.has(path) || "ok" in topic) return null;
  const isAsWeMakeThem =
    topic.partitions === 1 &&
    topic.configs.every((one) => one.value === (topicConfigs[one.name] ?? one.value));
  if (isAsWeMakeThem && granted(bounds)[0].highWatermark === 0) return topic.topicId;
  throw topicTaken(path);
}

const topicTaken = (path: string): Rejection =>
  new Rejection("TOPIC_TAKEN", `Cannot create ${path}: there is another topic ${topicOf(path)}`);
