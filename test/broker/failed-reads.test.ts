// Reads that the disk fails: while a replica loads its state, and for the clients of a leader.

import { expect, spyOn, test } from "bun:test";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { Reading } from "../../src/journal/reading.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** A node alone that has two records, has restarted, and reads nothing. */
async function unreadable() {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  must(await cluster.until(node.broker.topics.create({ name: "t" })));
  for (const value of ["a", "b"]) must(await cluster.until(cluster.append(1, "t", [value])));
  node.crash();
  await cluster.until(node.start());
  node.readErrors.share = 1;
  return { cluster, node, records: node.broker.records };
}

test("no end is told to a committed reader, who would take the partition for empty", async () => {
  const { cluster, node, records } = await unreadable();
  const latest = () => records.listOffsets([{ topic: "t", partition: 0, at: "latest" }]);
  expect(await cluster.until(latest())).toMatchObject([{ code: "storage_failed" }]);
  node.readErrors.share = 0;
  expect(await cluster.until(latest())).toMatchObject([{ offset: 2 }]);
});

test("a linearizable read that waits is served when the disk reads again", async () => {
  const { cluster, node } = await unreadable();
  cluster.world.setTimer(500, () => (node.readErrors.share = 0));
  const reading = cluster.read(1, "t", { consistency: "linearizable" });
  expect(await cluster.until(reading)).toEqual(["a", "b"]);
});

test("a member starts though one read of its metadata has failed", async () => {
  const cluster = await BrokerCluster.of(3);
  const node = cluster.nodes.find(({ broker }) => !broker.controller.leads)!;
  node.crash();
  const fault = storageFault("read", new Error("EIO"));
  using read = spyOn(Reading.prototype, "read").mockImplementationOnce(() => Promise.reject(fault));
  await cluster.until(node.start(), 90_000);
  expect(read).toHaveBeenCalled();
});

test.each([
  [1, "Cannot read"],
  [2, "has another entry"],
])("older metadata does not pass because node %d fails to read its entry", async (nodeId, why) => {
  const cluster = await BrokerCluster.of(2);
  await cluster.world.run(1_000);
  const first = cluster.node(1);
  const copy = first.store.copy();
  must(await cluster.until(first.broker.topics.create({ name: "t" })));
  await cluster.world.run(3_000);
  first.crash();
  first.store = copy;
  cluster.network.isolate(1);
  await cluster.until(first.start());
  for (const name of "uvwx")
    await cluster.until(first.broker.topics.create({ name, replicas: [[1]] }), 60_000);
  first.crash();
  cluster.network.heal();
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { read } = Reading.prototype;
  let reads = 0;
  using _ = spyOn(Reading.prototype, "read").mockImplementation(function (this: Reading, ...of) {
    // The second node answers before the first reads its own.
    const fails = of[1].maxBytes === 1 && ++reads === 3 - nodeId;
    return fails ? Promise.reject(storageFault("read", new Error("EIO"))) : read.apply(this, of);
  });
  expect(await cluster.until(first.start().then(() => "started", String))).toContain(why);
});

/** Three nodes with two records. */
async function threeNodes() {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicationFactor: 3 })));
  for (const value of ["a", "b"]) must(await cluster.until(cluster.append(1, "t", [value])));
  await cluster.world.run(1_000);
  const leader = cluster.leaderOf("t")!;
  const failReads = (node: typeof leader) =>
    spyOn(node.journal, "read").mockImplementation(() =>
      Promise.reject(storageFault("read", new Error("EIO"))),
    );
  return { cluster, leader, failReads };
}

test.each(["fetch", "search"])("a leader whose disk fails each %s hands over", async (verb) => {
  const { cluster, leader, failReads } = await threeNodes();
  using _ = failReads(leader);
  const search = () =>
    leader.broker.records.listOffsets([{ topic: "t", partition: 0, at: { timestamp: 0 } }]);
  const fails = async () =>
    JSON.stringify(
      await cluster.until<unknown>(verb === "fetch" ? cluster.read(leader.nodeId, "t") : search()),
    ).includes("storage_failed");
  const failed: boolean[] = [];
  for (let seconds = 0; seconds < 20; seconds += 4) {
    failed.push(await fails());
    await cluster.world.run(4_000);
  }
  expect(failed).toEqual([true, true, true, true, false]);
  expect(cluster.leaderOf("t")).not.toBe(leader);
});

test("a leader whose disk fails the read for a deletion hands over", async () => {
  const { cluster, leader, failReads } = await threeNodes();
  using _ = failReads(leader);
  const deleted: boolean[] = [];
  for (let seconds = 0; seconds < 20; seconds += 4) {
    deleted.push((await cluster.until(leader.broker.records.deleteRecords("t", 0, 1))).ok);
    await cluster.world.run(4_000);
  }
  expect(deleted).toEqual([false, false, false, false, true]);
});

test("a leader stays whose reads fail for a moment, long after the last time", async () => {
  const { cluster, leader, failReads } = await threeNodes();
  using _ = failReads(leader);
  for (const ms of [1_000, 11 * 60_000, 1_000]) {
    expect(await cluster.until(cluster.read(leader.nodeId, "t"))).toBe("storage_failed");
    await cluster.world.run(ms);
    expect(cluster.leaderOf("t")).toBe(leader);
  }
});

test("where no replica can be read, writes go on between few handovers", async () => {
  const { cluster, failReads } = await threeNodes();
  using failing = new DisposableStack();
  for (const node of cluster.nodes) failing.use(failReads(node));
  const leaders: unknown[] = [];
  for (let ms = 0; ms < 60_000; ms += 200) {
    const leader = cluster.leaderOf("t");
    if (leader !== null && leader !== leaders.at(-1)) leaders.push(leader);
    expect(await cluster.until(cluster.read(1, "t"))).toBe("storage_failed");
    if (ms % 2_000 === 0) must(await cluster.until(cluster.append(2, "t", ["c"])));
    await cluster.world.run(200);
  }
  expect(leaders.length).toBeWithin(2, 18);
});

const fail = () => Promise.reject(storageFault("read", new Error("EIO")));

/** One replica gives a deleted key's value, but fails the reads behind it and so its compaction. The others have dropped the tombstone. */
async function uncompacted(nodeId: number) {
  const cluster = await BrokerCluster.of(3, { settings: { "log.cleaner.backoff.ms": "500" } });
  const broker = cluster.broker(1);
  const configs = {
    "cleanup.policy": "compact",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "1000",
  };
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[1, 2, 3]], configs })));
  const { journal } = cluster.node(nodeId);
  const read = journal.read.bind(journal);
  const clean = spyOn(journal.cleaner, "clean").mockImplementation(fail);
  spyOn(journal, "read").mockImplementation((request) =>
    "offset" in request.from && request.from.offset > 0
      ? fail()
      : read({ ...request, maxBytes: 1 }),
  );
  for (const [key, value] of [["a", "deleted"], ["a"], ["b", "kept"]]) {
    const record = { key: Buffer.from(key), value: value ? Buffer.from(value) : null };
    const records = [{ ...record, headers: [], timestamp: 1_700_000_000_000 }];
    const bytes = new Uint8Array(batchBytes(records));
    buildBatch(bytes, records, {});
    const appends = [{ topic: "t", partition: 0, batch: privateSlice(bytes) }];
    const request = { acks: "all", timeoutMs: 30_000, appends, trusted: false } as const;
    must((await cluster.until(broker.records.produce(request)))[0]);
  }
  await cluster.world.run(20_000);
  expect(await cluster.until(cluster.read(2, "t", { consistency: "local" }))).toEqual(["kept"]);
  return { cluster, clean };
}

test.each(["leader", "local"] as const)(
  "a follower that fails a read of a compacted partition brings no deleted key back (%p)",
  async (consistency) => {
    const { cluster } = await uncompacted(3);
    expect(await cluster.until(cluster.read(3, "t", { consistency }))).toBe("storage_failed");
  },
);

test("a leader that fails reads of a compacted partition stays, so that no deleted key comes back", async () => {
  const { cluster } = await uncompacted(1);
  for (let seconds = 0; seconds < 30; seconds += 2) {
    expect(await cluster.until(cluster.read(1, "t"))).toBe("storage_failed");
    await cluster.world.run(2_000);
    expect(cluster.leaderOf("t")?.nodeId).toBe(1);
  }
});

test("a node warns of a compaction that its disk fails, until a pass succeeds", async () => {
  const { cluster, clean } = await uncompacted(3);
  const warnings = () => cluster.broker(3).warnings().join();
  expect(warnings()).toContain("the last compaction of 1 partitions failed");
  clean.mockRestore();
  await cluster.eventually("a pass", () => warnings() === "", 60_000);
});
