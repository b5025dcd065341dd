// No answer comes from a state that is stale, not committed, or not loaded.

import { describe, expect, setDefaultTimeout, test } from "bun:test";

import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { limits } from "../../src/limits.ts";
import type { Conditions } from "../../src/partition/append.ts";
import { createPartition, type Partition } from "../../src/partition/partition.ts";
import { TestCluster, type TestNode } from "../consensus/cluster.ts";
import { transactionalBatch } from "../transactions/writer.ts";
import { batchOf } from "./batches.ts";
import { Bench, logId } from "./bench.ts";

setDefaultTimeout(60_000);

async function led() {
  const cluster = await TestCluster.of(3);
  const voters = cluster.nodes.map(({ id }) => id);
  const [old, ...others] = cluster.nodes.map(({ host, journal, slabs }) =>
    createPartition({ host, journal, slabs, logId }, { incarnation: 1, voters }),
  );
  await cluster.until(old.warm());
  return { cluster, old, others };
}

/** Node 1 has led. It is cut off, and does not know it yet. */
async function cutOff() {
  const { cluster, old, others } = await led();
  cluster.network.isolate(1);
  const successor = (): Promise<Partition> =>
    cluster.eventually("a successor", () => others.find(({ replica }) => replica.ready));
  return { cluster, old, successor };
}

test("a deposed leader does not say that all records are deleted", async () => {
  const { cluster, old, successor } = await cutOff();
  const leader = await successor();
  const appended = leader.append({ batch: batchOf({ values: ["a"] }), acks: "all" });
  expect(await cluster.until(appended)).toMatchObject({ ok: true });
  expect(old.replica.ready).toBe(true);
  expect(await cluster.until(old.deleteRecords(-1))).toMatchObject({ ok: false });
});

test("a marker is not left out for a seal that may never commit", async () => {
  const { cluster, old } = await cutOff();
  void old.setSeal({ epoch: 0, sealed: true });
  const producer = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, serial: 1 };
  const ended = old.endTransaction({ ...producer, type: "abort" });
  expect(await cluster.until(ended)).toMatchObject({ ok: false });
});

test("a repeated seal or count adds no entry, and shares the fate of the first", async () => {
  const { cluster, old } = await cutOff();
  const before = old.replica.lastIndex;
  const asked = ["a", "b", "c"].flatMap((key) => [
    old.setSeal({ epoch: 0, sealed: true }),
    old.countOfKey({ principal: "p", key, knownCount: 2 }),
  ]);
  await cluster.world.run(100);
  expect(old.replica.lastIndex - before).toBe(2);
  for (const answer of await cluster.until(Promise.all(asked)))
    expect(answer).toMatchObject({ code: "not_leader_or_follower", sideEffects: "unknown" });
});

test("a follower between a snapshot and its first entry does not call the log start out of range", async () => {
  const cluster = await TestCluster.of(3);
  const voters = cluster.nodes.map(({ id }) => id);
  const open = ({ host, journal, slabs }: TestNode) =>
    createPartition({ host, journal, slabs, logId }, { incarnation: 1, voters });
  const [leader] = cluster.nodes.slice(0, 2).map(open);
  await cluster.until(leader.append({ batch: batchOf({ values: ["a", "b"] }), acks: "all" }));
  await cluster.until(leader.deleteRecords(1));
  const { journal } = cluster.node(1);
  const read = journal.read.bind(journal);
  journal.inMemory = () => undefined;
  journal.read = (wanted) => (wanted.maxBytes > 1 ? new Promise(() => undefined) : read(wanted));
  const follower = open(cluster.node(3));
  await cluster.eventually("the snapshot", () => follower.replica.logStart.offset === 1);
  const found = follower.fetch({ offset: 1, maxBytes: 1, consistency: "local" });
  expect(await cluster.until(found)).toMatchObject({ ok: true, batches: [] });
});

/** Offsets 0 and 1 lie in the tier alone, and the state that says so is not loaded. */
async function tieredAndCold(): Promise<Bench> {
  const bench = new Bench();
  const { world, partition } = bench;
  for (const value of ["a", "b", "c"]) await bench.append({ values: [value] });
  const place = { name: "a", region: "", firstOffset: 0, nextOffset: 2, maxTimestamp: 1_000 };
  const object = { ...place, bytes: 1, indexBytes: 1, indexSum: 1 };
  const upload = { writer: "w", serial: 1 };
  await world.until(partition.changeManifest({ kind: "open", offset: 0, upload }));
  await world.until(partition.changeManifest({ kind: "add", object }));
  await world.until(partition.replica.advanceLogStart(await partition.localStartAt(2)));
  await bench.restart();
  return bench;
}

test("records in the tier are deleted though nobody has loaded the state yet", async () => {
  const { world, partition } = await tieredAndCold();
  expect(await world.until(partition.deleteRecords(1))).toEqual({ ok: true, logStartOffset: 1 });
});

test("a search by time does not pass over the tier though nobody has loaded the state yet", async () => {
  const { world, partition } = await tieredAndCold();
  const found = await world.until(partition.findRecord({ timestamp: 0 }));
  expect(found).toMatchObject({ code: "tier_unavailable" });
});

test.each([1, 2])("a key expires though nothing was written since (body %d)", async (body) => {
  const bench = new Bench();
  const key = { principal: "p", key: "k", partitionCount: 1, knownCount: 1 };
  const write = (byte: number) =>
    bench.append(
      { values: ["a"] },
      { idempotency: { ...key, bodyHash: new Uint8Array(16).fill(byte) } },
    );
  const count = () => bench.world.until(bench.partition.countOfKey(key));
  await write(1);
  bench.world.advance(limits.idempotencyKeyAgeMsMax - 1_000);
  expect([await count(), await write(1)]).toMatchObject([1, { baseOffset: 0, duplicate: true }]);
  bench.world.advance(1_000);
  const anew = { baseOffset: 1, duplicate: false };
  expect([await count(), await write(body)]).toMatchObject([-1, anew]);
  expect(await write(body)).toMatchObject({ baseOffset: 1, duplicate: true });
});

type Write = (partition: Partition) => Promise<unknown>;
const appendIf =
  (conditions: Conditions): Write =>
  (partition) =>
    partition.append({ batch: batchOf({ values: ["a"] }), acks: "all", conditions });
const takeFence: Write = (partition) => partition.setFence("a", null);

describe.each([
  ["a log end", appendIf({ expectedOffset: 0 }), appendIf({ expectedOffset: 0 })],
  ["a fence, to who sets it", takeFence, takeFence],
  ["a fence, to who appends", takeFence, appendIf({ fence: "b" })],
])("a mismatch tells %s,", (_, first, second) => {
  test("only when a crash cannot take it back", async () => {
    const bench = new Bench();
    await bench.world.until(bench.partition.warm());
    void first(bench.partition);
    const told = await bench.world.until(second(bench.partition));
    await bench.restart();
    expect(told).toMatchObject({ code: expect.stringContaining("_mismatch") });
    expect(await bench.world.until(second(bench.partition))).toEqual(told);
  });

  test("not while a majority answers and stores nothing", async () => {
    const { cluster, old } = await led();
    for (const id of [2, 3]) cluster.node(id).journal.enqueue = () => new Promise(() => undefined);
    void first(old);
    const told = second(old);
    await cluster.world.run(200);
    cluster.network.isolate(1);
    const retryable = { code: "not_leader_or_follower", sideEffects: "none" };
    expect(await cluster.until(told)).toMatchObject(retryable);
  });
});

test("a deposed leader takes no batch for a duplicate in a transaction that has ended", async () => {
  const { cluster, old, others } = await led();
  const producer = { producerId: 7, producerEpoch: 0 };
  const write = (value: string) => {
    const batch = privateSlice(transactionalBatch(value, producer, 0));
    const verification = { serial: 1, version: 1 };
    return cluster.until(old.append({ batch, acks: "all", verification }));
  };
  await write("aborted");
  expect(await write("aborted")).toMatchObject({ ok: true, duplicate: true });
  cluster.network.isolate(1);
  const leader = await cluster.eventually("a successor", () =>
    others.find(({ replica }) => replica.ready),
  );
  await cluster.until(
    leader.endTransaction({ ...producer, coordinatorEpoch: 0, serial: 1, type: "abort" }),
  );
  expect(old.replica.ready).toBe(true);
  expect(await write("new")).toMatchObject({
    code: "not_leader_or_follower",
    sideEffects: "unknown",
  });
});
