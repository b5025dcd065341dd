// Transactions through whole brokers, in virtual time: single courses of events that seeds seldom draw.

import { expect, test } from "bun:test";
import { offsetsTopic } from "../../src/broker/coordinators.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { partOf } from "../../src/bytes/slab.ts";
import { limits } from "../../src/limits.ts";
import { logIndex } from "../../src/quantities.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { commitOf, fetchOffset, topic, transactionalBatch, Writer, type Call } from "./writer.ts";

const anywhere = { where: "anywhere" } as const;

async function started(nodes = 1) {
  const cluster = await BrokerCluster.of(nodes);
  const call: Call = (ask) => cluster.until(ask(cluster.broker(1)));
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
  const writerOf = async (transactionalId: string): Promise<Writer> => {
    const writer = new Writer(call, { transactionalId, version: 2 });
    must(await writer.init());
    return writer;
  };
  const offset = async (): Promise<string> => {
    await cluster.world.run(100);
    const told = must(await call((broker) => fetchOffset(broker, "g")));
    return `${told.offset}${told.isUnstable ? " unstable" : ""}`;
  };
  const commit = (n: number) =>
    call(({ groups }) => groups.ask({ kind: "commitOffsets", ...commitOf("g", n) }, anywhere));
  const restart = (): Promise<void> => {
    cluster.node(1).crash();
    return cluster.until(cluster.node(1).start());
  };
  return { cluster, call, writerOf, offset, commit, restart };
}

test("of two commits of an offset the later in the log wins, whenever their markers come", async () => {
  const { writerOf, offset, commit } = await started();
  const [a, b] = [await writerOf("a"), await writerOf("b")];
  await commit(1);
  await a.commitOffset("g", 2);
  expect(await offset()).toBe("1 unstable");
  await commit(1);
  await a.end("commit");
  expect(await offset()).toBe("1");
  for (const [outcome, wanted] of [
    ["commit", "4"],
    ["abort", "3"],
  ] as const) {
    await a.commitOffset("g", 3);
    await b.commitOffset("g", 4);
    await b.end(outcome);
    await a.end("commit");
    expect(await offset()).toBe(wanted);
  }
});

test("batches that have timed out keep 64 MiB of frames at most while their coordinator's disk hangs", async () => {
  const { cluster, call, writerOf } = await started();
  const { producer } = await writerOf("a");
  must(await cluster.until(cluster.append(1, topic, ["plain"])));
  const slabs = createSlabPool();
  const transaction = { transactionalId: "a", version: 2 } as const;
  const how = { acks: "all", trusted: false, transaction, sender: {} } as const;
  const produce = async (sequence: number, timeoutMs: number) => {
    const bytes = transactionalBatch("a", producer, sequence);
    const frame = slabs.allocate(limits.journalQueueBytesMax / 8);
    frame.bytes.set(bytes);
    const batch = partOf(frame, frame.bytes.subarray(0, bytes.length));
    const request = { ...how, timeoutMs, appends: [{ topic, partition: 0, batch }] };
    const produced = await call(async ({ records }) => (await records.produce(request))[0]);
    frame.release();
    return produced;
  };
  cluster.node(1).diskMs.append = 5_000;
  for (let i = 0; i < 12; i += 1) await produce(0, 1);
  expect(slabs.bytesInUse).toBe(limits.journalQueueBytesMax);
  expect(await produce(0, 1)).toMatchObject({ code: "overloaded", sideEffects: "none" });
  cluster.node(1).diskMs.append = 0;
  await cluster.world.run(6_000);
  expect(await produce(1, 1_000)).toMatchObject({ ok: true, baseOffset: 2 });
});

test("pending offsets outlive a cut of the log and a restart, and go with their group", async () => {
  const { cluster, call, writerOf, offset, commit, restart } = await started();
  const [a, b] = [await writerOf("a"), await writerOf("b")];
  await a.commitOffset("g", 1);
  await b.commitOffset("g", 2);
  await a.end("commit");
  expect(await offset()).toBe("1 unstable");
  await cluster.until(cluster.node(1).cutLogs(offsetsTopic));
  await restart();
  await b.end("commit");
  expect(await offset()).toBe("2");
  await commit(3);
  await a.commitOffset("g", 4);
  must(await call(({ groups }) => groups.ask({ kind: "deleteGroup", groupId: "g" }, anywhere)));
  await a.end("commit");
  expect(await offset()).toBe("-1");
});

test("an offset that comes behind its transaction's marker is refused", async () => {
  const { call, writerOf, offset } = await started();
  const a = await writerOf("a");
  const who = { transactionalId: "a", version: 1, ...a.producer } as const;
  const { serial } = must(
    await call(({ transactions }) => transactions.addPartitions({ ...who, groupId: "g" })),
  );
  await call(({ transactions }) =>
    transactions.end({ ...who, outcome: "abort", awaitMarkers: true }),
  );
  const late = {
    kind: "commitOffsets",
    ...commitOf("g", 1),
    transaction: { ...who, serial },
  } as const;
  expect(await call(({ groups }) => groups.ask(late, anywhere))).toMatchObject({ ok: false });
  expect(await offset()).toBe("-1");
});

test("after a restart an open transaction holds up readers, and times out though nobody asks", async () => {
  const { cluster, writerOf, restart } = await started();
  await cluster.until(cluster.append(1, topic, ["plain"]));
  must(await (await writerOf("a")).send("open"));
  await restart();
  const latest = () =>
    cluster.until(cluster.broker(1).records.listOffsets([{ topic, partition: 0, at: "latest" }]));
  expect(await latest()).toMatchObject([{ offset: 1 }]);
  await cluster.world.run(61_000);
  expect(await latest()).toMatchObject([{ offset: 3 }]);
});

test("a deleted topic needs no marker, and its successor gets none", async () => {
  const { cluster, call, writerOf } = await started(3);
  const a = await writerOf("a");
  must(await a.send("x"));
  must(await call(({ topics }) => topics.delete(topic)));
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
  must(await a.end("commit"));
  expect(await a.send("y")).toMatchObject({ ok: true, baseOffset: 0 });
});

test.each([
  [1, "transaction_abortable"],
  [2, "out_of_order_sequence_number"],
] as const)("a topic made anew takes no second half in version %d", async (version, code) => {
  const { cluster, call } = await started();
  const writer = new Writer(call, { transactionalId: "a", version });
  must(await writer.init());
  must(await writer.send("debit"));
  must(await call(({ topics }) => topics.delete(topic)));
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
  expect(await writer.prepare("credit")()).toMatchObject({ code });
});

test("the ids of one coordinator are listed over several pages", async () => {
  const { cluster } = await started();
  const { transactions } = cluster.broker(1);
  // "Aa" and "BB" have one hash.
  const ids = Array.from({ length: 512 }, (_, n) =>
    n.toString(2).padStart(9, "0").replaceAll("0", "Aa").replaceAll("1", "BB"),
  );
  const request = { timeoutMs: 1, current: null };
  await cluster.until(
    Promise.all(ids.map((transactionalId) => transactions.init({ transactionalId, ...request }))),
  );
  expect(await cluster.until(transactions.list())).toMatchObject(
    ids.map((transactionalId) => ({ transactionalId })),
  );
});

test("a batch whose verification a marker overtakes opens nothing", async () => {
  const { cluster, call, writerOf } = await started();
  const a = await writerOf("a");
  const { transactions, records } = cluster.broker(1);
  const add = transactions.addPartitions.bind(transactions);
  transactions.addPartitions = async (request) => {
    const added = await add({ ...request, verifyOnly: false });
    await transactions.end({ ...request, outcome: "abort", awaitMarkers: true });
    return added;
  };
  const late = Object.assign(new Writer(call, { transactionalId: "a", version: 1 }), {
    producer: a.producer,
  });
  expect(await late.prepare("late")()).toMatchObject({ code: "coordinator_not_available" });
  expect(records.bounds(topic)).toMatchObject([{ lastStableOffset: 1, highWatermark: 1 }]);
});

test("an offset whose abort marker is damaged does not come with its producer's next commit", async () => {
  const { cluster, writerOf, offset, commit, restart } = await started();
  const [node] = cluster.nodes;
  await commit(1);
  const { topicId } = node.broker.topics.describe(offsetsTopic) as { topicId: string };
  const a = await writerOf("a");
  await a.commitOffset("g", 2);
  await a.end("abort");
  expect(await offset()).toBe("1");
  const { replica: log, lastIndex: index } = [...node.journal.replicas()].find(
    ({ logId, nextOffset }) => logId.startsWith(topicId) && nextOffset > 0,
  )!;
  const other = { ...commitOf("g", 3), topics: [] };
  const who = { transactionalId: "a", version: 2, ...a.producer } as const;
  await cluster.until(node.broker.transactions.commitOffsets(who, other));
  must(await a.end("commit"));
  await cluster.world.run(1_000);
  expect(node.store.flip({ log, index })).toBe(true);
  await restart();
  expect(await offset()).toBe("1");
});

test("an offset whose commit marker is damaged is committed on a new replica", async () => {
  const { cluster, writerOf, offset, commit, restart } = await started();
  const [node] = cluster.nodes;
  cluster.journal.cacheBytesMax = 0;
  await restart();
  await commit(1);
  const { topicId } = node.broker.topics.describe(offsetsTopic) as { topicId: string };
  const a = await writerOf("a");
  await a.commitOffset("g", 2);
  must(await a.end("commit"));
  await cluster.world.run(1_000);
  const {
    replica: log,
    lastIndex: index,
    logId,
  } = [...node.journal.replicas()].find(
    (one) => one.logId.startsWith(topicId) && one.nextOffset > 0,
  )!;
  expect(node.store.flip({ log, index })).toBe(true);
  const heir = await cluster.join();
  const move = {
    topic: offsetsTopic,
    partition: Number(logId.split("/")[1]),
    nodes: [heir.nodeId],
  };
  await cluster.until(node.broker.cluster.reassign([move]));
  await cluster.eventually("its lead", () => heir.host.replica(logId)?.ready === true);
  expect(await offset()).toBe("2");
  expect(heir.journal.state(heir.host.replica(logId)!.number).snapshotIndex).toBe(logIndex(0));
}, 60_000);
