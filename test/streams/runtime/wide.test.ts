// Inputs of many partitions, against a log that counts what it is asked.

import { expect, test } from "bun:test";
import type { Client } from "../../../edge/client/client.ts";
import { Graph } from "../../../src/dataflow/graph.ts";
import { readCursor } from "../../../src/records/cursor.ts";
import { Inputs } from "../../../src/streams/runtime/inputs.ts";
import { pause, systemWorld, type World } from "../../../src/world.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";

interface Shape {
  readonly partitions: number;
  /** Records in each; their times go round the partitions, the last one first. */
  readonly each: number;
  readonly value?: string;
  /** Records that a partition gives before the next has its turn. */
  readonly share: number;
}

type Asked = { from: { cursor: string }; maxRecords: number; maxBytes: number; waitMs: number };

function pageOf({ partitions, each, value = "1", share }: Shape, asked: Asked) {
  const bounds = readCursor(asked.from.cursor)!.positions.map(({ partition, offset }) => ({
    partition,
    nextOffset: offset,
    highWatermark: each,
  }));
  const room = Math.min(asked.maxRecords, Math.ceil(asked.maxBytes / (100 + value.length)));
  const records = [];
  for (let before = -1; before < records.length;) {
    before = records.length;
    for (const one of bounds)
      for (let n = 0; n < share && one.nextOffset < each && records.length < room; n++) {
        const [partition, offset] = [one.partition, one.nextOffset++];
        const timestamp = (offset + 1) * partitions - partition - 1;
        records.push({ partition, offset, timestamp, headers: [], toJSON: () => ({ value }) });
      }
  }
  return { records, partitions: bounds };
}

/** Of one topic. */
async function inputsOf(of: {
  partitions: number;
  read: unknown;
  world: World;
  signal: AbortSignal;
}) {
  const { partitions, read, world, signal } = of;
  const topic = { topicId: crypto.randomUUID(), partitions };
  const inputs = new Inputs({
    client: { admin: { describeTopic: () => topic }, read } as unknown as Client,
    world,
    signal,
    warn: () => undefined,
    graph: new Graph(),
    topics: ["in"],
    timedTopics: ["in"],
    timeOf: ({ timestamp }) => timestamp,
    positions: {},
    from: () => "earliest",
    shard: 0,
    shards: 1,
  });
  await inputs.open();
  return inputs;
}

async function opened(shape: Shape) {
  const stop = new AbortController();
  const counts = { reads: 0, positions: 0, records: 0 };
  async function read(_: string, asked: Asked & { signal: AbortSignal }) {
    const page = pageOf(shape, asked);
    if (asked.waitMs > 0 && page.records.length === 0)
      await new Promise((_, reject) => asked.signal.addEventListener("abort", reject));
    counts.reads += 1;
    counts.positions += page.partitions.length;
    counts.records += page.records.length;
    return page;
  }
  const inputs = await inputsOf({ ...shape, read, world: systemWorld, signal: stop.signal });
  /** Takes so many records, and gives the first whose time, or the stream's, is not its number. */
  async function firstOutOfOrder(count: number): Promise<number | null> {
    for (let taken = 0; taken < count;) {
      const next = inputs.peek();
      if (next === null) await inputs.changed(60_000, stop.signal);
      else if (next.head!.time !== taken || inputs.mark(0).time > taken++) return taken;
      else next.take(0);
    }
    return null;
  }
  return { counts, firstOutOfOrder, [Symbol.dispose]: () => stop.abort() };
}

test("a short backlog in a thousand partitions comes in order of time, in few reads", async () => {
  using wide = await opened({ partitions: 1_000, each: 20, share: 1 });
  expect(await wide.firstOutOfOrder(20_000)).toBeNull();
  expect(wide.counts.reads).toBeLessThan(40);
});

test("a long backlog in many partitions is not read ahead into all the memory there is", async () => {
  using wide = await opened({ partitions: 500, each: 1e6, value: "v".repeat(5_000), share: 1e6 });
  expect(await wide.firstOutOfOrder(1)).toBeNull();
  expect(wide.counts.records * 5_000).toBeLessThan(140 * 2 ** 20);
  expect(wide.counts.positions).toBeLessThan(500 * 20);
});

test("after a read of many partitions has failed, few are asked alone at once, and the silent ones make room", async () => {
  const [world, { signal }] = [new VirtualWorld(), new AbortController()];
  let hanging = 0;
  function read(_: string, { from }: Asked) {
    if (readCursor(from.cursor)!.positions.length > 1) throw new Error("down");
    return new Promise(() => (hanging += 1));
  }
  (await inputsOf({ partitions: 500, read, world, signal })).readAhead();
  await world.run(900);
  expect(hanging).toBe(64);
  await world.run(200);
  expect(hanging).toBe(128);
});

test("a request that is answered late does not make its records late", async () => {
  const [world, { signal }] = [new VirtualWorld(), new AbortController()];
  const began = world.monotonic();
  // Each has one record, written at that time. From the first on, the requests for its partition take until 5,000.
  const written = new Map([
    [0, 2_000],
    [299, 2_100],
  ]);
  const has = (partition: number) =>
    world.monotonic() - began >= (written.get(partition) ?? Infinity);
  async function read(_: string, { from, waitMs }: Asked) {
    const { positions } = readCursor(from.cursor)!;
    const fresh = () => positions.filter(({ partition, offset }) => offset === 0 && has(partition));
    if (waitMs > 0) while (fresh().length === 0) await pause(world, 100, signal);
    if (positions[0].partition === 0 && has(0))
      await pause(world, Math.max(1, began + 5_000 - world.monotonic()), signal);
    return {
      records: fresh().map((at) => ({
        ...at,
        timestamp: written.get(at.partition),
        headers: [],
        toJSON: () => ({ value: "1" }),
      })),
      partitions: positions.map(({ partition }) => {
        const end = Number(has(partition));
        return { partition, nextOffset: end, highWatermark: end };
      }),
    };
  }
  const inputs = await inputsOf({ partitions: 300, read, world, signal });
  const taken = [];
  for (let turn = 0, time = -1; turn < 70; turn++) {
    for (let next; (next = inputs.peek()) !== null; next.take(world.monotonic()))
      taken.push({ partition: next.partition, isLate: next.head!.time < time });
    time = Math.max(time, inputs.mark(world.monotonic()).time);
    inputs.readAhead();
    await world.run(100);
  }
  expect(taken).toEqual([
    { partition: 299, isLate: false },
    { partition: 0, isLate: false },
  ]);
  expect(inputs.mark(world.monotonic())).toEqual({ time: 2_100, isIdle: true });
});

test("a wide input is idle soon after its backlog, also when the latest record has waited long", async () => {
  const [world, { signal }] = [new VirtualWorld(), new AbortController()];
  let reads = 0;
  async function read(_: string, asked: Asked) {
    reads += 1;
    const page = pageOf({ partitions: 300, each: 1, share: 1 }, asked);
    await pause(world, page.records.length === 0 ? Math.max(1, asked.waitMs) : 1, signal);
    return page;
  }
  const inputs = await inputsOf({ partitions: 300, read, world, signal });
  // A hundred records a second, then 3 s without any.
  for (let turn = 0; turn < 600; turn++) {
    const next = inputs.peek();
    inputs.mark(world.monotonic());
    next?.take(world.monotonic());
    if (turn % 10 === 0) inputs.readAhead();
    await world.run(10);
  }
  expect(inputs.mark(world.monotonic())).toEqual({ time: 299, isIdle: true });
  const before = reads;
  inputs.readAhead();
  expect(reads).toBe(before);
});
