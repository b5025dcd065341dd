// Damage that no start or read has met: `cluster recover` finds it before it gives the other copies up.

import { expect, spyOn, test } from "bun:test";

import { lostOffsets } from "../../src/cluster/holes.ts";
import { Scrub } from "../../src/cluster/scrub.ts";
import { Fault } from "../../src/errors.ts";
import { sleep, type World } from "../../src/world.ts";
import { sequenced, valuesIn } from "./batches.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { produce } from "./requests.ts";
import { recover } from "./restore-sweep.ts";
import { written } from "./written-partition.ts";

const values = Array.from({ length: 20 }, (_, n) => `v${n}`);

const logOn = ({ journal }: BrokerNode) =>
  [...journal.replicas()].findLast(({ logId }) => logId.endsWith("/0"))!;

/** Of five nodes those of `flips` are left, with a flipped bit at these offsets of "t", of which they know nothing. */
async function withFlips(flips: Readonly<Record<number, readonly number[]>>) {
  const cluster = await BrokerCluster.of(5);
  Object.assign(cluster.journal, { cacheBytesMax: 0 });
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())), 60_000);
  await cluster.world.run(5_000);
  const { broker } = cluster.node(1);
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[1, 4, 2]] })));
  const indexes: number[] = [];
  for (const value of values) {
    must(await cluster.until(cluster.append(1, "t", [value])));
    await cluster.world.run(100);
    indexes.push(logOn(cluster.node(1)).lastIndex);
  }
  await cluster.world.run(1_000);
  for (const node of cluster.nodes) if (!(node.nodeId in flips)) node.crash();
  await cluster.world.run(10_000);
  for (const node of cluster.living)
    for (const offset of flips[node.nodeId])
      expect(node.store.flip({ log: logOn(node).replica, index: indexes[offset] })).toBe(true);
  const ask = () => cluster.until(broker.cluster.recover(broker.controller.state.clusterId!));
  const readAll = async () => {
    await cluster.world.run(30_000);
    const found: string[] = [];
    for (const offset of values.keys()) {
      const positions = [{ topic: "t", partition: 0, offset, maxBytes: 1 }];
      const request = { positions, maxBytes: 1, minBytes: 1, maxWaitMs: 0 };
      const fetched = await cluster.until(cluster.broker(1).records.fetch(request));
      if ("ok" in fetched) throw new Error(fetched.detail);
      const [part] = fetched.partitions;
      if (part.ok) found.push(...part.batches.flatMap((batch) => valuesIn(batch)));
      fetched.release();
    }
    return [...new Set(found)];
  };
  return { cluster, ask, readAll };
}

/** Each read brings one entry, or the fault, after that time. */
function slowDown(cluster: BrokerCluster, nodeId: number, of: { ms: number; fault?: Fault }) {
  const { journal } = cluster.node(nodeId);
  const { replica } = logOn(cluster.node(nodeId));
  const read = journal.read.bind(journal);
  return spyOn(journal, "read").mockImplementation(async (request) => {
    if (request.replica !== replica) return await read(request);
    await sleep(cluster.world, of.ms);
    if (of.fault !== undefined) throw of.fault;
    return await read({ ...request, maxBytes: 1 });
  });
}

test("records that another copy has whole are kept, and the others are named", async () => {
  const { cluster, readAll } = await withFlips({ 1: [3, 9, 15], 4: [5, 9] });
  const [{ best }] = (await recover(cluster)).partitions;
  expect(lostOffsets(best!.holes!)).toEqual([{ offset: 9, endOffset: 10 }]);
  expect(await readAll()).toEqual(values.toSpliced(9, 1));
});

test("copies pass a hole once the lost nodes are given up, though no node takes their place", async () => {
  const { cluster } = await withFlips({ 1: [9], 4: [9] });
  await recover(cluster);
  await cluster.world.run(10_000);
  const { broker } = cluster.node(1);
  for (const nodeId of [3, 5, 2])
    must(await cluster.until(broker.cluster.removeNode(nodeId, { force: true }), 60_000));
  await cluster.eventually("the second voter", () => broker.controller.state.unsettled === 0);
  const copied = await cluster.until(cluster.read(4, "t", { consistency: "local" }));
  expect(copied).toEqual(values.toSpliced(9, 1));
}, 30_000);

test("of equal copies, one whose saved state is whole goes on", async () => {
  const cluster = await BrokerCluster.of(5);
  const first = cluster.node(1);
  const write = () => cluster.until(first.broker.records.produce(produce("t", sequenced("a", 0))));
  must(await cluster.until(first.broker.topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must((await write())[0]);
  must(await cluster.until(first.broker.records.deleteRecords("t", 0, 1)));
  await cluster.world.run(3_000);
  for (const nodeId of [3, 4, 5]) cluster.node(nodeId).crash();
  await cluster.world.run(10_000);
  expect(first.store.flipStates()).toBe(true);
  must(await cluster.until(first.broker.cluster.recover(first.broker.controller.state.clusterId!)));
  const survivors = cluster.living;
  for (const node of survivors) node.crash();
  await cluster.until(Promise.all(survivors.map((node) => node.start())));
  expect(await write()).toMatchObject([{ ok: true, duplicate: true }]);
});

test("a partition goes on whose voters have all stepped aside for their saved states", async () => {
  const { cluster, logId, write, start } = await written([5, 4]);
  await write("b");
  must(await cluster.until(cluster.broker(1).records.deleteRecords("t", 0, 1)));
  await cluster.world.run(3_000);
  const voters = [cluster.node(5), cluster.node(4)];
  for (const node of voters) expect(node.store.flipStates()).toBe(true);
  for (const node of voters) node.crash();
  await start(...voters);
  const append = () => cluster.until(cluster.append(1, "t", ["c"]));
  expect(await append()).toMatchObject({ ok: false });
  expect(voters.map(({ host }) => host.replica(logId)?.damaged)).toEqual([true, true]);
  await recover(cluster);
  // Only a sole voter gives its state up.
  expect(await append()).toMatchObject({ detail: expect.stringContaining("cluster recover") });
  await recover(cluster);
  expect(await append()).toMatchObject({ ok: true, logStartOffset: 1 });
}, 30_000);

test("a whole copy goes on that lacks only the no-ops of a stand-in", async () => {
  const { cluster, start } = await written([5, 4, 3]);
  const [damaged, whole, behind] = [5, 4, 3].map((nodeId) => cluster.node(nodeId));
  const { records, cluster: admin } = cluster.broker(1);
  const write = () => cluster.until(records.produce(produce("t", sequenced("b", 0))));
  behind.crash();
  must((await write())[0]);
  must(await cluster.until(records.deleteRecords("t", 0, 2)));
  await cluster.world.run(3_000);
  const { lastIndex } = logOn(whole);
  expect(damaged.store.flipStates()).toBe(true);
  for (const node of [damaged, whole]) node.crash();
  await start(damaged, behind);
  expect(await write()).toMatchObject([{ ok: false }]);
  await cluster.eventually("stand-ins", () => logOn(damaged).lastIndex > lastIndex + 2, 120_000);
  behind.crash();
  await cluster.world.run(4_000);
  must(await cluster.until(admin.removeNode(3, { force: true })));
  await cluster.until(whole.start());
  await cluster.world.run(1_000);
  await recover(cluster);
  expect(await write()).toMatchObject([{ ok: true, duplicate: true }]);
}, 30_000);

test("a long read takes several commands, and halts nobody", async () => {
  const { cluster, ask, readAll } = await withFlips({ 1: [18], 4: [2] });
  const reads = [1, 4].map((nodeId) => slowDown(cluster, nodeId, { ms: 2_000 }));
  const left: unknown[] = [];
  for (let done = await ask(); !done.ok; done = await ask()) {
    expect(cluster.living.map(({ wasHalted }) => wasHalted)).toEqual([false, false]);
    expect(done.members?.["unreadBytes"]).toBeLessThan(Number(left.at(-1) ?? Infinity));
    left.push(done.members?.["unreadBytes"]);
  }
  expect(left.length).toBeGreaterThan(5);
  for (const read of reads) read.mockRestore();
  for (const node of cluster.living) {
    node.crash();
    await cluster.until(node.start());
  }
  expect(await readAll()).toEqual(values);
});

test("a disk that fails stops the recovery only if it has the best copy", async () => {
  const { cluster, ask } = await withFlips({ 1: [], 4: [] });
  const failing = { ms: 6_000, fault: new Fault("storage_failed", "EIO") };
  const read = slowDown(cluster, 1, failing);
  slowDown(cluster, 4, failing);
  expect(await ask()).toMatchObject({ ok: false, members: { nodeId: 1 } });
  read.mockRestore();
  expect(await ask()).toMatchObject({ ok: true });
});

test("the only copy that is left is not read", async () => {
  const { cluster, ask } = await withFlips({ 1: [], 5: [] });
  const read = slowDown(cluster, 1, { ms: 60_000 });
  expect(await ask()).toMatchObject({ ok: true });
  read.mockRestore();
});

test("what was read an hour ago counts no longer", async () => {
  const { cluster } = await withFlips({ 1: [], 4: [] });
  const { journal, host } = cluster.node(1);
  const log = logOn(cluster.node(1));
  let now = 0;
  const world = Object.create(cluster.world, { monotonic: { value: () => now } }) as World;
  const calls = { serve: () => undefined, call: () => Promise.reject(new Error("Not asked")) };
  const scrub = new Scrub({ world, journal, host, nodeId: 1, calls });
  await cluster.until(scrub.read([{ logId: log.logId, nodeId: 1, isBest: true }]));
  const isReadAfter = (ms: number) => ((now += ms), scrub.of(log).isRead);
  expect([3_000_000, 3_000_000, 3_600_001].map(isReadAfter)).toEqual([true, true, false]);
});
