// Sinks and apps name their positions in a URL, and a topic may have 10,000 partitions.

import { expect, test } from "bun:test";
import type { Client } from "../../edge/client/client.ts";
import { SinkReader } from "../../src/connect/runtime/sink-reader.ts";
import { limits } from "../../src/limits.ts";
import { InputTopic } from "../../src/streams/runtime/input-topic.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const topicId = "0b6c0b6c-0b6c-4b6c-8b6c-0b6c0b6c0b6c";
const partitions = limits.partitionsPerTopicMax;
const offsets = Array.from({ length: partitions }, () => 2 ** 52);

/** The client never answers a read. */
async function expectShortCursors(read: (client: Client) => unknown): Promise<void> {
  const lengths: number[] = [];
  await read({
    admin: { describeTopic: async () => ({ topicId, partitions }) },
    read(_: string, { from }: { from: { cursor: string } }) {
      lengths.push(from.cursor.length);
      return new Promise(() => undefined);
    },
  } as unknown as Client);
  expect(Math.max(...lengths)).toBeLessThan(limits.urlBytesMax - 1_024);
  expect(lengths).toHaveLength(10);
}

test("a sink reads the widest topic by several cursors", async () => {
  const place = { topic: "t", topicId, partitionCount: partitions, end: 0 };
  const span = offsets.map((offset, partition) => ({ ...place, partition, offset }));
  await expectShortCursors((client) => new SinkReader(client, [span], 500));
});

test("an app reads the widest topic by several cursors", async () => {
  await expectShortCursors(async (client) => {
    const position = { topicId, offsets, times: [] };
    const { signal } = new AbortController();
    const topic = new InputTopic(
      {
        name: "t",
        from: "earliest",
        position,
        readsAgain: false,
        isOwn: () => true,
        async prepare() {},
      },
      {
        client,
        world: new VirtualWorld(1),
        signal,
        tick: () => 1,
        changed() {},
        failed() {},
        warn() {},
      },
    );
    await topic.open();
    topic.read();
  });
});
