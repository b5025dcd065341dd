// Transactions of a partition that `cluster recover` finds with a leader's state, and without the markers that it covers;
// and of one whose only disk has lost a marker.

import { expect, spyOn, test } from "bun:test";

import { int64At } from "../../src/bytes/big-endian.ts";
import type { FetchedPartition } from "../../src/broker/broker.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { granted, refuse } from "../../src/errors.ts";
import { lostMarkers, markerEntries } from "../../src/partition/lost-markers.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { baseOffsetAt, field, nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isControlAt, isTransactionData, markerAt } from "../../src/records/control-batch.ts";
import { valuesIn } from "../broker/batches.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { topic, Writer, type Answer } from "./writer.ts";

/** Kafka's CompletedFetch: a listed producer is dropped from its first offset until its next abort marker. */
function asKafkaReads({ batches, aborted = [] }: FetchedPartition): string[] {
  const [listed, dropped] = [[...aborted], new Set<number>()];
  return batches.flatMap((batch) => {
    const producerId = int64At(batch, field.producerId);
    while (listed.length > 0 && listed[0].firstOffset <= baseOffsetAt(batch, 0))
      dropped.add(listed.shift()!.producerId);
    if (!isControlAt(batch, 0)) return dropped.has(producerId) ? [] : valuesIn(batch);
    if (producerId >= 0 && markerAt(batch, 0).type === "abort") dropped.delete(producerId);
    return [];
  });
}

/** As compaction reads, which has nothing but the log. */
function asMarkersSay({ batches }: FetchedPartition): string[] {
  const commits = (at: number): boolean => {
    const producerId = int64At(batches[at], field.producerId);
    const marker = batches
      .slice(at)
      .find((one) => isControlAt(one, 0) && int64At(one, field.producerId) === producerId);
    return marker !== undefined && markerAt(marker, 0).type === "commit";
  };
  return batches.filter((one, at) => isTransactionData(one) && commits(at)).flatMap(valuesIn);
}

test("transactions whose markers a recovery has lost end as they did, for every kind of reader", async () => {
  const cluster = await BrokerCluster.of(3);
  const survivor = cluster.node(3);
  const done = async (step: Promise<Answer>) => must(await cluster.until(step, 60_000));
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic, partitions: 1 })));
  const logId = `${cluster.broker(1).topics.named(topic)!.topicId}/0`;
  const writers = ["aborts", "commits", "goes on", "stays open"].map(
    (transactionalId) =>
      new Writer((ask) => ask(cluster.living[0].broker), { transactionalId, version: 1 }),
  );
  const [aborts, commits, goesOn, staysOpen] = writers;
  for (const writer of writers) await done(writer.init(900_000));
  // The survivor's coordinator knows of this one, and can end it.
  await done(staysOpen.add({ partitions: [{ topic, partition: 0 }] }));
  await cluster.world.run(1_000);
  survivor.crash();
  await done(cluster.append(1, topic, ["cut"]));
  await cluster.until(cluster.leaderOf(topic)!.cutLogs(topic));
  await cluster.world.run(2_000);
  await done(aborts.send("aborted"));
  await done(commits.send("committed"));
  await done(goesOn.send("committed too"));
  await done(staysOpen.send("open"));
  // More than a leader sends at once.
  const filler = "x".repeat(900_000);
  for (let n = 0; n < 12; n += 1) await done(cluster.append(1, topic, [filler]));
  await done(aborts.end("abort"));
  await done(commits.end("commit"));
  await done(goesOn.end("commit"));
  await cluster.world.run(1_000);
  await done(goesOn.send("lost"));

  survivor.diskMs.append = 20;
  await cluster.until(survivor.start());
  const lacksMarkers = (): boolean =>
    [...survivor.journal.replicas()].some(
      (log) => log.logId === logId && log.nextOffset > 4 && log.nextOffset <= 17,
    );
  for (let ms = 0; ms < 10_000 && !lacksMarkers(); ms += 1) await cluster.world.run(1);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(survivor.start(), 60_000);
  expect(lacksMarkers()).toBe(true);
  await done(survivor.broker.cluster.recover(survivor.broker.controller.state.clusterId!));
  survivor.crash();
  // They are written on a full disk too.
  const { disk } = survivor.store;
  cluster.journal.freeBytesMin = 100_000_000;
  disk.capacityBytes = disk.usedBytes() + 50_000_000;
  await cluster.until(survivor.start(), 60_000);
  disk.capacityBytes = Infinity;
  await cluster.eventually("room", () => survivor.journal.healthState !== "full");

  await done(staysOpen.end("abort"));
  for (const writer of [aborts, commits, goesOn]) {
    await done(writer.init());
    await done(writer.send(writer === aborts ? "committed later" : "aborted later"));
    await done(writer.end(writer === aborts ? "commit" : "abort"));
  }
  await cluster.world.run(1_000);
  // A page ends where the cache begins.
  survivor.crash();
  await cluster.until(survivor.start(), 60_000);
  const maxBytes = 1 << 24;
  const positions = [{ topic, partition: 0, offset: 1, maxBytes }];
  const request = { positions, maxBytes, minBytes: 1, maxWaitMs: 0 };
  const fetched = await cluster.until(survivor.broker.records.fetch(request));
  if ("ok" in fetched) throw new Error(fetched.detail);
  const [page] = fetched.partitions;
  if (!page.ok) throw new Error(page.detail);
  const read = [visibleBatches(page).flatMap(valuesIn), asKafkaReads(page), asMarkersSay(page)];
  const wanted = ["committed", "committed too", "committed later"];
  expect(read.map((values) => values.filter((value) => value !== filler))).toEqual([
    wanted,
    wanted,
    wanted,
  ]);
}, 60_000);

/** Node 3 alone has "first" at offset 0, "aborted", its damaged marker at 2, "committed" and its marker. */
async function withLostMarker(state: "saved behind it" | "saved before it" | "none") {
  const cluster = await BrokerCluster.of(3);
  const [{ broker }, heir, node] = cluster.nodes;
  const done = async (step: Promise<Answer>) => must(await cluster.until(step, 60_000));
  const restart = async () => {
    node.crash();
    await cluster.until(node.start());
  };
  cluster.journal.cacheBytesMax = 0;
  await restart();
  must(await cluster.until(broker.topics.create({ name: topic, replicas: [[3]] })));
  const logId = `${broker.topics.named(topic)!.topicId}/0`;
  const writer = new Writer((ask) => ask(broker), { transactionalId: "w", version: 2 });
  await done(writer.init());
  await done(cluster.append(1, topic, ["first"]));
  // So a new replica gets the state, which has seen the marker.
  if (state === "saved behind it") await cluster.until(node.cutLogs(topic));
  await done(writer.send("aborted"));
  if (state === "saved before it") await done(broker.records.deleteRecords(topic, 0, 1));
  await done(writer.end("abort"));
  await cluster.world.run(1_000);
  const { number: log, lastIndex: index } = node.host.replica(logId)!;
  await done(writer.send("committed"));
  await done(writer.end("commit"));
  await cluster.world.run(1_000);
  expect(node.store.flip({ log, index })).toBe(true);
  const move = async () => {
    await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes: [heir.nodeId] }]));
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
  };
  /** What Kafka's consumers and our own take from the offsets before `end`. */
  const read = async (from: number, end: number): Promise<string[][]> => {
    const pages: FetchedPartition[] = [];
    for (let next = from; next < end; next = nextOffsetAt(pages.at(-1)!.batches.at(-1)!, 0)) {
      const positions = [{ topic, partition: 0, offset: next, maxBytes: 1 << 20 }];
      const request = { positions, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0 };
      const fetched = await cluster.until(heir.broker.records.fetch(request));
      if ("ok" in fetched) throw new Error(fetched.detail);
      const [page] = fetched.partitions;
      if (!page.ok) throw new Error(page.detail);
      pages.push(page);
    }
    return [pages.flatMap(asKafkaReads), pages.flatMap(visibleBatches).flatMap(valuesIn)];
  };
  return { node, restart, move, read };
}

test.each(["saved behind it", "none"] as const)(
  "a new replica ends a transaction as aborted whose marker the sole voter has lost: state %s",
  async (state) => {
    const { move, read } = await withLostMarker(state);
    await move();
    expect(await read(1, 5)).toEqual([["committed"], ["committed"]]);
  },
  60_000,
);

test.each(["saved before it", "none"] as const)(
  "a sole voter's replay has a transaction in doubt whose marker it has lost: state %s",
  async (state) => {
    const { node, restart, read } = await withLostMarker(state);
    await restart();
    expect(await read(1, 2).catch(String)).toContain("Cannot tell whether offset 1");
    expect(await read(3, 5)).toEqual([["committed"], ["committed"]]);
    expect(node.abortedAtLoss).toMatchObject([{ firstOffset: 1, markerOffset: 2 }]);
  },
  60_000,
);

test.each([
  { lost: "batch", restarts: 0 },
  { lost: "marker", restarts: 1 },
  { lost: "marker", restarts: 2 },
])(
  "what a sole voter's replay has aborted comes back if its learner has the lost $lost, after $restarts restarts",
  async ({ lost, restarts }) => {
    const cluster = await BrokerCluster.of(2);
    const [learner, node] = cluster.nodes;
    const { broker } = learner;
    const done = async (step: Promise<Answer>) => must(await cluster.until(step, 60_000));
    Object.assign(cluster.journal, { cacheBytesMax: 0, mendedLogBytesMin: 0 });
    must(await cluster.until(broker.topics.create({ name: topic, replicas: [[2]] })));
    const logId = `${broker.topics.named(topic)!.topicId}/0`;
    const writer = new Writer((ask) => ask(broker), { transactionalId: "w", version: 2 });
    await done(writer.init());
    await done(writer.send("committed"));
    await done(cluster.append(1, topic, ["damaged"]));
    const { number: log, lastIndex: index } = node.host.replica(logId)!;
    await done(writer.end("commit"));
    await cluster.world.run(1_000);
    void broker.cluster.reassign([{ topic, partition: 0, nodes: [2, 1] }]);
    while (learner.host.replica(logId)?.nextOffset !== 3) await cluster.world.run(1);
    expect(node.store.flip({ log, index: lost === "batch" ? index : index + 1 })).toBe(true);
    // The learner's disk gives nothing while the replay asks.
    const reads = spyOn(learner.journal.copies, "readRange").mockResolvedValue([]);
    using changes = spyOn(HostedReplica.prototype, "changeMembers");
    if (restarts > 0) changes.mockResolvedValue(refuse("overloaded", "It stays the only voter"));
    node.crash();
    await cluster.until(node.start());
    await cluster.eventually("the replay", () => node.abortedAtLoss.length > 0);
    // The second start reads the checkpoint of the first.
    for (let count = 0; count < restarts; count += 1) {
      await cluster.until(node.host.close());
      node.crash();
      await cluster.until(node.start());
    }
    reads.mockRestore();
    changes.mockRestore();
    const isWhole = () => [...node.journal.replicas()].every(({ damage }) => damage.length === 0);
    await cluster.eventually(
      "the repair",
      () => isWhole() && node.host.replica(logId)?.members.voters.length === 2,
    );
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
    const leader = cluster.leaderOf(topic)!;
    if (leader !== node) await done(leader.host.replica(logId)!.transferLeadership(2));
    await cluster.eventually("its lead", () => node.host.replica(logId)!.ready);

    const positions = [{ topic, partition: 0, offset: 0, maxBytes: 1 }];
    const request = { positions, maxBytes: 1, minBytes: 1, maxWaitMs: 0 };
    const fetched = await cluster.until(node.broker.records.fetch(request));
    if ("ok" in fetched) throw new Error(fetched.detail);
    expect(asKafkaReads(granted(fetched.partitions[0]))).toEqual(["committed"]);
  },
  60_000,
);

test("a lost marker aborts where the state has forgotten aborts that came behind the log's end", () => {
  const state = new PartitionState();
  const marker = { producerEpoch: 1, coordinatorEpoch: 1, serial: 1, type: "commit" } as const;
  const markers = Array.from({ length: 10_001 }, (_, producerId) => ({ ...marker, producerId }));
  const place = { index: logIndex(1), term: term(1), baseOffset: offset(0), time: 1 };
  for (const entry of markerEntries(markers, place)) state.apply(entry);
  expect([state.appliedEnd, state.producers.size]).toEqual([10_001, 10_001]);
  state.aborted.add({ producerId: 0, firstOffset: 20_000, markerOffset: 20_001 });
  state.aborted.forgetBefore(20_002);
  const types = (end: number) => new Set(lostMarkers(state, end).map(({ type }) => type));
  expect([types(20_001), types(20_002)]).toEqual([new Set(["abort"]), new Set(["commit"])]);
});
