// Durable Streams in a backup: the rows of their catalog, which make streams of topics. Subscriptions and the seed of their
// signatures stay out.

import { durableStreamsTopic } from "../cluster/topic-names.ts";
import { rows, catalogOf } from "../durable-streams/catalog-table.ts";
import { deadlineOf } from "../durable-streams/lifetimes.ts";
import { checkedPath, topicOf } from "../durable-streams/names.ts";
import { granted } from "../errors.ts";
import type { Asked } from "../mirror/source.ts";
import type { SavedStream } from "./manifest.ts";
import type { Question } from "./protocol.ts";
import { backupTimeOf, restoredIdOf } from "./restored-topics.ts";

/** Those of the topics, a fork behind its source. Cost: the catalog's log is read. */
export async function savedStreams(
  { world, broker }: Asked,
  topicIds: ReadonlySet<string>,
): Promise<SavedStream[]> {
  if (broker.topics.named(durableStreamsTopic) === null) return [];
  const { streams } = await catalogOf({ world, broker }).table();
  const depthOf = (path: string): number => {
    const fork = streams.get(path)?.fork;
    return fork ? 1 + depthOf(fork.source) : 0;
  };
  const sorted = [...streams.values()].sort((a, b) => depthOf(a.path) - depthOf(b.path));
  return sorted.flatMap(({ path, topicId, state, contentType, ttlSeconds, expiresAt, fork }) =>
    state !== "creating" && topicIds.has(topicId)
      ? { path, topicId, state, contentType, ttlSeconds, expiresAt, fork }
      : [],
  );
}

/** Each gets the id that its restored topic has here, and its whole TTL. Passed over: a path that has a stream, and a fork whose
 *  source was not restored from the same backup: in another, that path may be another stream's. */
export async function restoreStreams(
  asked: Asked,
  { streams }: Question<"streams">,
): Promise<object> {
  const { world, broker } = asked;
  granted(await broker.cluster.catchUp());
  const restoredId = (path: string) => restoredIdOf(asked, topicOf(checkedPath(path)));
  const backupOf = (path: string) => backupTimeOf(broker.controller.state.topic(topicOf(path))!);
  await catalogOf({ world, broker }).change((table) => {
    const added = new Set<string>();
    const hasSource = ({ path, fork }: SavedStream) =>
      fork === null ||
      ((added.has(fork.source) || table.streams.has(fork.source)) &&
        restoredId(fork.source) !== null &&
        backupOf(fork.source) === backupOf(path));
    return streams.flatMap((saved) => {
      const { path, state } = saved;
      const topicId = restoredId(path);
      if (topicId === null || table.streams.has(path) || !hasSource(saved)) return [];
      added.add(path);
      const deadline = state === "live" ? deadlineOf(saved, world.now()) : null;
      return rows.stream(path, { ...saved, topicId, deadline });
    });
  });
  return {};
}
