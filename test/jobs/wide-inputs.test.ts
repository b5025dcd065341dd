// Sinks and apps name their positions in a URL and in a commit, and a topic may have 10,000 partitions.

import { expect, spyOn, test } from "bun:test";
import type { Client } from "../../edge/client/client.ts";
import { alterOffsets } from "../../src/connect/runtime/alter-offsets.ts";
import { SinkReader } from "../../src/connect/runtime/sink-reader.ts";
import { SinkSession } from "../../src/connect/runtime/sink-task.ts";
import { limits } from "../../src/limits.ts";
import { InputTopic } from "../../src/streams/runtime/input-topic.ts";
import { Progress } from "../../src/streams/runtime/progress.ts";
import { StillWorld, VirtualWorld } from "../world/virtual-world.ts";

const topicId = "0b6c0b6c-0b6c-4b6c-8b6c-0b6c0b6c0b6c";
const partitions = limits.partitionsPerTopicMax;
const offsets = Array.from({ length: partitions }, () => 2 ** 52);

/** The client never answers a read. */
async function expectShortCursors(count: number, read: (client: Client) => unknown): Promise<void> {
  const lengths: number[] = [];
  await read({
    admin: { describeTopic: async () => ({ topicId, partitions }) },
    read(_: string, { from }: { from: { cursor: string } }) {
      lengths.push(from.cursor.length);
      return new Promise(() => undefined);
    },
  } as unknown as Client);
  expect(Math.max(...lengths)).toBeLessThan(limits.urlBytesMax - 1_024);
  expect(lengths.length).toBe(count);
}

test("a sink reads the widest topic by several cursors", async () => {
  const place = { topic: "t", topicId, partitionCount: partitions, end: 0 };
  const span = offsets.map((offset, partition) => ({ ...place, partition, offset }));
  await expectShortCursors(10, (client) => new SinkReader(client, [span], { maxRecords: 500 }));
});

test("a sink of a thousand topics does not read a megabyte of each ahead", () => {
  let bytes = 0;
  const read = (_: string, { maxBytes = 2 ** 20 }) => new Promise(() => (bytes += maxBytes));
  const place = { topicId, partitionCount: 1, partition: 0, offset: 0, end: 0 };
  const spans = Array.from({ length: 1_000 }, (_, at) => [{ ...place, topic: `t${at}` }]);
  new SinkReader({ read } as unknown as Client, spans, { maxRecords: 500 }).close();
  expect(bytes).toBeWithin(60e6, 70e6);
});

async function readAsApp(client: Client, world = new VirtualWorld(1)): Promise<void> {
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
    { client, world, signal, tick: () => 1, changed() {}, failed() {}, warn() {} },
  );
  await topic.open();
  topic.read();
}

test("an app reads the widest topic by several cursors", async () => {
  await expectShortCursors(40, readAsApp);
});

test("an app does not take the widest topic for out of reach as soon as a narrow one", async () => {
  const world = new VirtualWorld(1);
  using timers = spyOn(world, "setTimer");
  await expectShortCursors(40, (client) => readAsApp(client, world));
  expect(Math.min(...timers.mock.calls.map(([ms]) => ms))).toBe(50_000);
});

const longest = "t".repeat(limits.topicNameCharsMax);
const places = offsets.map((offset, partition) => ({ topic: longest, partition, offset }));

async function expectSmallCommits(commit: (client: Client) => Promise<unknown>): Promise<void> {
  const commits: unknown[][] = [];
  const take = async (body?: { offsets: unknown[] }) => void commits.push(body?.offsets ?? []);
  await commit({
    admin: {
      describeTopic: async (name: string) => ({ name, topicId, partitions }),
      listPartitions: async () => places.map((one) => ({ ...one, highWatermark: one.offset })),
    },
    raiseFence: async () => null,
    async read(_: string, { partitions: named }: { partitions?: number[] }) {
      return named
        ? { partitions: named.map((at) => ({ partition: at, highWatermark: offsets[at] })) }
        : null;
    },
    ask: ({ body }: never) => take(body).then(() => ({ items: places })),
    atomically: (_: unknown, how?: { offsets: never }) => take(how?.offsets),
  } as unknown as Client);
  const lengths = commits.map((one) => JSON.stringify(one).length);
  expect(Math.max(...lengths)).toBeLessThan(limits.adminBodyBytesMax - 1_024);
  expect(commits.flat().length).toBe(partitions);
}

test("a sink commits the offsets of the widest topic in parts", async () => {
  await expectSmallCommits(async (client) => {
    const [world, { signal }] = [new VirtualWorld(1), new AbortController()];
    const task = { client, world, signal, spec: { name: "a" }, raiseFence() {}, warn() {} };
    const instance = {
      raw: {
        name: "a",
        "connector.class": "any",
        topics: longest,
        "consumer.override.auto.offset.reset": "latest",
      },
      context: { name: "a", task: { index: 0, count: 1 }, world, warn() {} },
      module: { open: () => Promise.reject("committed") },
    };
    const session = new SinkSession(task as never, instance as never, null as never);
    expect(await session.run().catch(String)).toBe("committed");
  });
});

test("the offsets of a sink on the widest topic are forgotten in parts", async () => {
  const queries: URLSearchParams[] = [];
  const client = {
    admin: { describeTopic: async (name: string) => ({ name, topicId, partitions }) },
    raiseFence: async () => null,
    read: async () => null,
    atomically: async () => null,
    async ask({ method, query }: { method: string; query: URLSearchParams }) {
      if (method === "DELETE") queries.push(query);
      return { items: places };
    },
  } as unknown as Client;
  await alterOffsets(client, { name: "a", spec: { type: "sink" } as never, tasks: 1 } as never, 0);
  const lengths = queries.map((query) => String(query).length);
  expect(Math.max(...lengths)).toBeLessThan(limits.urlBytesMax - 1_024);
  expect(queries.flatMap((query) => query.getAll("partition")).length).toBe(partitions);
});

test("an app tells its progress in the widest topic in parts", async () => {
  await expectSmallCommits(async (client) => {
    const [world, { signal }] = [new VirtualWorld(1), new AbortController()];
    const parts = { client, world, signal, app: "a", repartitionTopics: [], warn() {} };
    await new Progress(parts).tellLast({ [longest]: { topicId, offsets, times: [] } });
  });
});

test("an app purges a wide repartition topic to its last partition, and tells its lag meanwhile", async () => {
  const world = new StillWorld();
  const [purged, warnings] = [new Set<string>(), new Set<string | null>()];
  const ask = async ({
    method,
    path,
    signal,
  }: {
    method: string;
    path: string;
    signal: AbortSignal;
  }) => {
    signal.throwIfAborted();
    if (method === "DELETE") purged.add(path.replace(/\?.*/, ""));
    world.advance(10);
  };
  const progress = new Progress({
    client: { ask } as unknown as Client,
    world,
    app: "a",
    repartitionTopics: ["r"],
    signal: new AbortController().signal,
    warn: (_, message) => warnings.add(message),
  });
  for (let offset = 1; offset <= 4; offset += 1) {
    await progress.tellLast({ r: { topicId, offsets: Array(500).fill(offset), times: [] } });
    world.advance(30_000);
  }
  expect([purged.size, ...warnings]).toEqual([500, null]);
});
