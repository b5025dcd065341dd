// What one fetch may hold and how long it may read, when batches are small, partitions many or the disk slow.

import { afterEach, expect, spyOn, test } from "bun:test";
import type { FetchRequest, FetchResponse } from "../../src/broker/broker.ts";
import { PartitionLog } from "../../src/broker/partition-log.ts";
import { limits } from "../../src/limits.ts";
import { Reader } from "../../src/partition/reader.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { readPages } from "../../src/views/log-pages.ts";
import { settle } from "../world/real-time.ts";
import { batchOf, valuesOf } from "./batches.ts";
import { must } from "./harness.ts";
import { at, fetchOf, produce } from "./requests.ts";
import { startNode, stopNodes } from "./whole-node.ts";

afterEach(stopNodes);

async function nodeWith(partitions: number) {
  const node = await startNode();
  const { topics, records } = node.broker;
  must(await topics.create({ name: "t", partitions }));
  const all = Array.from({ length: partitions }, (_, partition) => partition);
  return {
    ...node,
    /** One batch to each partition. */
    write(value: string) {
      const appends = all.map((partition) => ({ topic: "t", partition, batch: batchOf(value) }));
      return records.produce(produce("t", batchOf(""), { appends }));
    },
    fetch: async (more: Partial<FetchRequest> = {}) =>
      must(await records.fetch({ ...fetchOf("t", ...all.map((one) => at(one, 0))), ...more })),
  };
}

const countsOf = ({ partitions }: FetchResponse): number[] =>
  partitions.map((one) => (one.ok ? one.batches.length : -1));

// oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
const { fetch: read } = Reader.prototype;

/** Every read is as if from the disk. */
const slowReads = (meanwhile: () => void) =>
  spyOn(Reader.prototype, "fetch").mockImplementation(function (this: Reader, ...asked) {
    return Promise.resolve(read.apply(this, asked)).finally(meanwhile);
  });

test("a fetch that waits for more keeps few batches, and brings them all in the end", async () => {
  const node = await nodeWith(1);
  let held = 0;
  using _ = spyOn(Reader.prototype, "fetch").mockImplementation(function (this: Reader, ...asked) {
    const found = must(read.apply(this, asked) as Awaited<ReturnType<typeof read>>);
    held += found.batches.length;
    return { ...found, release: () => [(held -= found.batches.length), found.release()] };
  });
  const values = Array.from({ length: 300 }, (__, i) => String(100 + i));
  const minBytes = values.length * batchOf("100").bytes.length;
  const waiting = node.fetch({ minBytes, maxWaitMs: 30_000 });
  for (const value of values.slice(0, -1)) {
    await node.write(value);
    expect(held).toBeLessThan(70);
  }
  expect(Bun.peek.status(waiting)).toBe("pending");
  await node.write(values.at(-1)!);
  expect(valuesOf(await waiting)).toEqual([values]);
  expect(held).toBe(0);
});

test("a fetch of very many small batches ends early and does not wait, and names every end", async () => {
  const node = await nodeWith(100);
  await Promise.all(Array.from({ length: 100 }, () => node.write("v")));
  const fetched = await node.fetch({ minBytes: 1 << 20, maxWaitMs: 30_000 });
  const full = Math.ceil(limits.fetchBatchesMax / 100);
  expect(countsOf(fetched)).toEqual([...Array(full).fill(100), ...Array(100 - full).fill(0)]);
  expect(fetched.partitions.every((one) => one.ok && one.highWatermark === 100)).toBe(true);
  expect(fetched.isCutShort).toBe(true);
}, 30_000);

test("a fetch from a slow disk answers with what it has after a second", async () => {
  const node = await nodeWith(6);
  await node.write("v");
  using _ = slowReads(() => node.world.advance(400));
  expect(countsOf(await node.fetch())).toEqual([1, 1, 1, 0, 0, 0]);
});

test("the disk is not read on for a caller that has left", async () => {
  const node = await nodeWith(3);
  await node.write("v");
  const leaving = new AbortController();
  using _ = slowReads(() => leaving.abort());
  expect(countsOf(await node.fetch({ signal: leaving.signal }))).toEqual([1, 0, 0]);
});

test("wide fetches that have too little look again by the clock, a thousand partitions at a time", async () => {
  const node = await nodeWith(256);
  await node.write("v");
  const leaving = new AbortController();
  const wanted = { minBytes: 1 << 20, maxWaitMs: 30_000, signal: leaving.signal };
  const waiting = Array.from({ length: 12 }, () => node.fetch(wanted));
  const waits = (): number => node.broker.metrics()["fetch_waits_total"];
  while (waits() < 12) await settle();
  using reads = spyOn(Reader.prototype, "fetch");
  await node.write("v");
  for (let i = 0; i < 20; i += 1) await settle();
  expect(reads.mock.calls.length).toBeLessThanOrEqual(1_024);
  leaving.abort();
  for (const one of waiting) expect(new Set(countsOf(await one))).toEqual(new Set([2]));
}, 30_000);

test("a fetch's second begins with its first records, not with the idle partitions before them", async () => {
  const node = await nodeWith(8);
  await node.write("v");
  using _ = slowReads(() => node.world.advance(400));
  const { positions } = fetchOf("t", ...[0, 1, 2, 3, 4, 5, 6, 7].map((n) => at(n, n < 4 ? 1 : 0)));
  expect(countsOf(await node.fetch({ positions }))).toEqual([0, 0, 0, 0, 1, 1, 1, 0]);
});

test("a view's copy gets to every shard though the first ones always have news and are slow", async () => {
  const node = await nodeWith(6);
  using _ = slowReads(() => node.world.advance(400));
  let offsets = [0, 0, 0, 0, 0, 0];
  for (let round = 0; round < 12; round += 1) {
    await node.write("v");
    const pages = await readPages(node.broker, "t", { offsets, waitMs: 0 });
    expect(pages.map(({ partition }) => partition)).toEqual([0, 1, 2, 3, 4, 5]);
    offsets = pages.map(({ nextOffset }) => nextOffset);
  }
  expect(offsets).not.toContain(0);
});

test("wide fetches that have ended do not stand in the way of one that looks again", async () => {
  const node = await nodeWith(256);
  await node.write("v");
  const waits = (): number => node.broker.metrics()["fetch_waits_total"];
  const leaving = new AbortController();
  const wanted = { minBytes: 1 << 20, maxWaitMs: 30_000, signal: leaving.signal };
  const ended = Array.from({ length: 24 }, () => node.fetch(wanted));
  while (waits() < 24) await settle();
  await node.write("v");
  leaving.abort();
  await Promise.all(ended);
  const waiting = node.fetch({ minBytes: 3 * 256 * batchOf("v").bytes.length, maxWaitMs: 30_000 });
  while (waits() < 25) await settle();
  await node.write("v");
  node.world.advance(10);
  for (let i = 0; i < 20; i += 1) await settle();
  expect(Bun.peek.status(waiting)).toBe("fulfilled");
}, 30_000);

test("slow reads that find nothing end when the second is over, or the caller has left", async () => {
  const node = await nodeWith(8);
  await node.write("v");
  using reads = slowReads(() => node.world.advance(400));
  const idle = [1, 2, 3, 4, 5, 6, 7].map((n) => at(n, 1));
  await node.fetch({ positions: fetchOf("t", at(0, 0), ...idle).positions });
  expect(reads).toHaveBeenCalledTimes(3);
  reads.mockClear();
  // It may only have closed its sending side, so it has a second to find something.
  await node.fetch({ positions: fetchOf("t", ...idle).positions, signal: AbortSignal.abort() });
  expect(reads).toHaveBeenCalledTimes(3);
});

test("each wide fetch in line is woken once", async () => {
  const node = await nodeWith(256);
  await node.write("v");
  using queued = spyOn(TurnBudget.prototype, "later");
  await Promise.all(Array.from({ length: 40 }, () => node.fetch()));
  expect(queued.mock.calls.length).toBeWithin(1, 41);
});

test("wide waits that end together are answered in turns", async () => {
  const node = await nodeWith(256);
  const leaving = new AbortController();
  const wanted = { minBytes: 1, maxWaitMs: 30_000, signal: leaving.signal };
  const waiting = Array.from({ length: 12 }, () => node.fetch(wanted));
  while (node.broker.metrics()["fetch_waits_total"] < 12) await settle();
  using queued = spyOn(TurnBudget.prototype, "later");
  leaving.abort();
  await Promise.all(waiting);
  expect(queued.mock.calls.length).toBeGreaterThanOrEqual(8);
});

test("a fetch opens a few logs in each turn", async () => {
  const node = await nodeWith(256);
  using opened = spyOn(PartitionLog.prototype, "open");
  const fetched = node.fetch();
  expect(opened).toHaveBeenCalledTimes(64);
  expect(countsOf(await fetched)).toHaveLength(256);
});
