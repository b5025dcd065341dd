// A voter is given up without a fresh copy in its place only when the leader has read its own copy: that may have damage which nothing has met.

import { expect, spyOn, test } from "bun:test";

import { Fault } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { sequenced, valuesIn } from "./batches.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move } from "./lost-vote-sweep.ts";
import { produce } from "./requests.ts";

const values = Array.from({ length: 20 }, (_, n) => `v${n}`);

const logOn = ({ journal }: BrokerNode) =>
  [...journal.replicas()].findLast(({ logId }) => logId.endsWith("/0"))!;

/** The nodes of `flips` have "t", which node 1 leads, with a flipped bit at these offsets. It can shrink to `factor` replicas. */
async function withFlips(
  flips: Readonly<Record<number, readonly number[]>>,
  { factor = Infinity } = {},
) {
  const cluster = await BrokerCluster.of(4);
  Object.assign(cluster.journal, { cacheBytesMax: 0 });
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())), 60_000);
  await cluster.world.run(5_000);
  const nodes = Object.keys(flips).map(Number);
  must(
    await cluster.until(
      cluster.broker(1).topics.create({ name: "t", replicas: [nodes.slice(0, factor)] }),
    ),
  );
  if (factor < nodes.length) await move(cluster, 1, nodes);
  await cluster.eventually(
    "its voters",
    () => cluster.node(1).broker.controller.state.unsettled === 0,
  );
  const indexes: number[] = [];
  for (const value of values) {
    must(await cluster.until(cluster.append(1, "t", [value])));
    await cluster.world.run(100);
    indexes.push(logOn(cluster.node(1)).lastIndex);
  }
  await cluster.world.run(1_000);
  for (const node of nodes.map((nodeId) => cluster.node(nodeId)))
    for (const offset of flips[node.nodeId])
      expect(node.store.flip({ log: logOn(node).replica, index: indexes[offset] })).toBe(true);
  const read = async (nodeId: number, offset: number) => {
    const positions = [{ topic: "t", partition: 0, offset, maxBytes: 1 }];
    const request = { positions, maxBytes: 1, minBytes: 1, maxWaitMs: 0 };
    const { records } = cluster.broker(nodeId);
    const fetched = await cluster.until(records.fetch({ ...request, consistency: "local" }));
    if ("ok" in fetched) return fetched.code;
    const [part] = fetched.partitions;
    const found = part.ok ? part.batches.flatMap((batch) => valuesIn(batch)).join() : part.code;
    fetched.release();
    return found;
  };
  const expectWholeOn = async (holders: readonly number[]) => {
    await cluster.world.run(90_000);
    expect(holders.flatMap((nodeId) => logOn(cluster.node(nodeId)).damage)).toEqual([]);
    for (const nodeId of holders)
      for (const [offset, value] of values.entries())
        expect(await read(nodeId, offset)).toBe(value);
    expect(cluster.node(1).broker.controller.state.unsettled).toBe(0);
  };
  const expectWhole = async () => {
    await expectWholeOn(nodes);
    expect(logOn(cluster.node(2)).incarnation).toBeGreaterThan(1);
  };
  return { cluster, read, expectWhole, expectWholeOn };
}

/** Each read of the leader brings one entry, or the fault, after that time. */
function slowDown(cluster: BrokerCluster, of: { ms: number; fault?: Fault }) {
  const { journal } = cluster.node(1);
  const { replica } = logOn(cluster.node(1));
  const read = journal.read.bind(journal);
  return spyOn(journal, "read").mockImplementation(async (request) => {
    if (request.replica !== replica) return await read(request);
    await sleep(cluster.world, of.ms);
    if (of.fault !== undefined) throw of.fault;
    return await read({ ...request, maxBytes: 1 });
  });
}

test.each([
  ["the follower of two", { 1: [5], 2: [12] }, 2, 12],
  ["the leader of two", { 1: [5], 2: [12] }, 1, 5],
  ["a follower of three", { 1: [5], 2: [12], 3: [5] }, 2, 12],
  ["the leader of three", { 1: [12], 2: [5], 3: [5] }, 1, 12],
])(
  "no record is lost where %s alone has met its damage",
  async (_, flips, nodeId, offset) => {
    const { read, expectWhole } = await withFlips(flips);
    await read(nodeId, offset);
    await expectWhole();
  },
  60_000,
);

test.each([
  [{ 1: [5], 2: [12] }, 0],
  [{ 1: [5], 2: [12] }, 1_000],
  [{ 1: [5], 2: [12] }, 20_000],
  [{ 1: [5], 2: [12], 3: [5] }, 0],
  [{ 1: [5], 2: [12], 3: [5] }, 1_000],
  [{ 1: [5], 2: [12], 3: [5] }, 20_000],
])(
  "nor of %j where it is away for %d ms when it has told",
  async (flips, awayMs) => {
    const { cluster, read, expectWhole } = await withFlips(flips);
    await read(2, 12);
    cluster.node(2).crash();
    const { controller } = cluster.node(1).broker;
    const place = { topicId: controller.state.topic("t")!.topicId, partition: 0 };
    const replica = { nodeId: 2, incarnation: 1 };
    await cluster.world.run(100);
    void controller.submit({ kind: "replaceReplica", ...place, replica });
    await cluster.world.run(awayMs);
    await cluster.until(cluster.node(2).start());
    await expectWhole();
  },
  60_000,
);

test.each([[{ 1: [5], 2: [12] }], [{ 1: [5], 2: [12], 3: [5] }]])(
  "nor of %j where a start meets it",
  async (flips) => {
    const { cluster, read, expectWhole } = await withFlips(flips);
    cluster.node(2).crash();
    await cluster.world.run(1_000);
    await cluster.until(cluster.node(2).start());
    await read(2, 12);
    await expectWhole();
  },
  60_000,
);

test("a leader with a large log mends itself from the damaged replica, and leads on", async () => {
  const { cluster, read, expectWhole } = await withFlips({ 1: [5], 2: [12] });
  spyOn(cluster.node(1).journal.copies, "isSmall").mockReturnValue(false);
  await read(2, 12);
  await expectWhole();
  expect(logOn(cluster.node(1)).incarnation).toBe(1);
}, 60_000);

test("beside a whole leader it is replaced at once", async () => {
  const { cluster, read } = await withFlips({ 1: [], 2: [12] });
  await read(2, 12);
  await cluster.world.run(3_000);
  expect(logOn(cluster.node(2)).incarnation).toBeGreaterThan(1);
}, 60_000);

test.each([
  ["reads for long", { ms: 3_000 }],
  ["cannot read", { ms: 10, fault: new Fault("storage_failed", "EIO") }],
])(
  "it stays, and records are taken, while the leader %s",
  async (_, disk) => {
    const { cluster, read, expectWhole } = await withFlips({ 1: [18], 2: [12] });
    const reads = slowDown(cluster, disk);
    await read(2, 12);
    await cluster.world.run(40_000);
    expect(logOn(cluster.node(2)).incarnation).toBe(1);
    reads.mockRestore();
    must(await cluster.until(cluster.append(1, "t", ["more"])));
    await expectWhole();
  },
  60_000,
);

test("a leader that stops meanwhile hands over to the voter that is whole", async () => {
  const { cluster, read } = await withFlips({ 1: [], 2: [12], 3: [] });
  must(await cluster.until(cluster.broker(1).cluster.transferLeadership("controller", 2)));
  slowDown(cluster, { ms: 3_000 });
  await read(2, 12);
  await cluster.world.run(2_000);
  expect(await cluster.node(1).handOver(cluster.world)).toEqual({ handed: 1, kept: 0 });
}, 60_000);

test("reads that fail for a moment do not end the wait, though another voter stays", async () => {
  const { cluster, read, expectWhole } = await withFlips({ 1: [5], 2: [12], 3: [5] });
  const reads = slowDown(cluster, { ms: 10, fault: new Fault("storage_failed", "EMFILE") });
  await read(2, 12);
  await cluster.world.run(4_000);
  reads.mockRestore();
  await expectWhole();
}, 60_000);

test.each([
  [{ 1: [5], 2: [] }, [1]],
  [{ 1: [], 2: [5] }, [2]],
  [{ 1: [5], 2: [12] }, [1]],
  [{ 1: [5], 2: [], 3: [] }, [1]],
  [{ 1: [5], 2: [5], 3: [] }, [1, 2]],
  [{ 1: [], 2: [5], 3: [5] }, [2, 3]],
  [{ 1: [5], 2: [5], 3: [] }, [1, 2, 4]],
  [{ 1: [5], 2: [] }, [4]],
])(
  "no record of %j is lost by a reassignment to %j",
  async (flips, nodes) => {
    const { cluster, read, expectWholeOn } = await withFlips(flips, { factor: 1 });
    await move(cluster, 1, nodes);
    await cluster.world.run(30_000);
    // A follower that stays is mended when a read meets its damage.
    for (const nodeId of nodes) await read(nodeId, 5);
    await expectWholeOn(nodes);
  },
  60_000,
);

test("a partition does not shrink while its leader cannot read", async () => {
  const { cluster, expectWholeOn } = await withFlips({ 1: [], 2: [], 3: [] }, { factor: 1 });
  const reads = slowDown(cluster, { ms: 10, fault: new Fault("storage_failed", "EIO") });
  await move(cluster, 1, [1, 2]);
  await cluster.world.run(40_000);
  expect(logOn(cluster.node(3))).toBeDefined();
  reads.mockRestore();
  await expectWholeOn([1, 2]);
}, 60_000);

test("a leader that is left alone does not depend on a state that it saved long ago", async () => {
  const { cluster } = await withFlips({ 1: [], 2: [] }, { factor: 1 });
  const first = cluster.node(1);
  const write = () => cluster.until(first.broker.records.produce(produce("t", sequenced("a", 0))));
  must((await write())[0]);
  must(await cluster.until(first.broker.records.deleteRecords("t", 0, values.length + 1)));
  await cluster.world.run(3_000);
  must(await cluster.until(cluster.append(1, "t", ["more"])));
  expect(first.store.flipStates()).toBe(true);
  await move(cluster, 1, [1]);
  await cluster.eventually("the move", () => first.broker.controller.state.unsettled === 0);
  first.crash();
  await cluster.until(first.start());
  expect(await write()).toMatchObject([{ ok: true, duplicate: true }]);
}, 60_000);
