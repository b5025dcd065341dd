// S2's streams in a backup: the rows of their catalog, each with that of its basin. A basin without streams stays out.

import { fieldsOf } from "../broker/call-fields.ts";
import { s2Topic } from "../cluster/topic-names.ts";
import { granted } from "../errors.ts";
import type { Asked } from "../mirror/source.ts";
import { basinRecord, Catalog, streamRecord } from "../s2/catalog.ts";
import { basinConfigOf, streamConfigOf } from "../s2/config.ts";
import { topicOf } from "../s2/names.ts";
import type { SavedS2Stream } from "./manifest.ts";
import type { Question } from "./protocol.ts";
import { restoredIdOf } from "./restored-topics.ts";

/** Those of the topics. Cost: the catalog's log is read. */
export async function savedS2Streams(
  { world, broker }: Asked,
  topicIds: ReadonlySet<string>,
): Promise<SavedS2Stream[]> {
  if (broker.topics.named(s2Topic) === null) return [];
  const { basins, streams } = await new Catalog(world, broker).table();
  return [...basins.values()]
    .filter(({ deletedAt }) => deletedAt === null)
    .flatMap((basin) =>
      [...(streams.get(basin.name)?.values() ?? [])]
        .filter(({ topicId }) => topicIds.has(topicId))
        .map(({ name, topicId, createdAt, config, fence }) => ({
          basin: {
            name: basin.name,
            createdAt: basin.createdAt,
            location: basin.location,
            config: fieldsOf(basin.config),
          },
          name,
          topicId,
          createdAt,
          config: fieldsOf(config),
          fence,
        })),
    );
}

/** Each gets the id that its restored topic has here. A basin that is there stays as it is. */
export async function restoreS2Streams(
  asked: Asked,
  { streams }: Question<"s2Streams">,
): Promise<object> {
  granted(await asked.broker.cluster.catchUp());
  const catalog = new Catalog(asked.world, asked.broker);
  for (const { basin, ...saved } of streams) {
    const topicId = restoredIdOf(asked, topicOf(basin.name, saved.name));
    if (topicId === null) continue;
    const home = {
      ...basin,
      config: basinConfigOf(basin.config),
      requestHash: null,
      deletedAt: null,
    };
    const config = streamConfigOf(home.config, saved.config);
    // It was read after the cut. At an offset beyond the restored end, no new token would replace it.
    const fence = saved.fence && { ...saved.fence, at: 0 };
    const stream = { ...saved, fence, basin: basin.name, topicId, config, requestHash: null };
    await catalog.change((table) =>
      table.basins.has(home.name) ? [] : [basinRecord(home.name, home)],
    );
    await catalog.change((table) =>
      table.stream(stream)?.topicId === topicId ? [] : [streamRecord(stream, stream)],
    );
  }
  return {};
}
