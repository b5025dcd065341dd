// A partition made of another cluster's batches.

import { expect, test } from "bun:test";
import { createReplicaHost } from "../../src/consensus/host.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { adoptPartition } from "../../src/partition/adoption.ts";
import { createPartition, openPartition } from "../../src/partition/partition.ts";
import { Partitions } from "../../src/partition/partitions.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { buildControlBatch, controlBatchBytes } from "../../src/records/control-batch.ts";
import { TestCluster } from "../consensus/cluster.ts";
import { SimulatedStore } from "../journal/simulated-store.ts";
import { transactionalBatch } from "../transactions/writer.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { batchOf, slabs } from "./batches.ts";

const voter = { nodeId: 1, incarnation: 1 };
const adoption = {
  logId: "topic/0",
  startOffset: 1_000,
  endOffset: 1_041,
  leaderEpoch: 9,
  voter,
  now: new VirtualWorld().now(),
};
const aborting = { producerId: 7, producerEpoch: 0 };
const large = () => batchOf({ values: ["x".repeat(70_000)] }).bytes;
const idempotent = () =>
  batchOf({ values: ["last"], producer: { id: 8, epoch: 0, baseSequence: 0 } });

/** At 1,000, 1,010 and so on, in epochs 5 to 9. */
function source(): Uint8Array[] {
  const marker = new Uint8Array(controlBatchBytes);
  buildControlBatch(marker, { ...aborting, type: "abort", coordinatorEpoch: 0, timestamp: 1 });
  const batches = [
    transactionalBatch("a", aborting, 0),
    large(),
    marker,
    large(),
    idempotent().bytes,
  ];
  batches.forEach((batch, i) =>
    stampBatch(batch, 0, { baseOffset: 1_000 + 10 * i, leaderEpoch: 5 + i }),
  );
  return batches;
}

async function emptyJournal() {
  const world = new VirtualWorld();
  const delay = () => new Promise<void>((resolve) => void world.setTimer(1, resolve));
  const store = new SimulatedStore({ random: () => world.random(), delay });
  const open = (of: SimulatedStore) =>
    world.until(
      openJournal({ world, store: of, slabs, freeBytesMin: 0, cleanedFileBytes: 50_000 }),
    );
  return { world, store, open, journal: await open(store) };
}

test("a power cut at any moment leaves no log, or one that goes on where its source ended", async () => {
  for (let ms = 0; ; ms++) {
    let isDone = false;
    const { world, store, open, journal: first } = await emptyJournal();
    void adoptPartition(first, adoption, source()).then(() => (isDone = true));
    await world.run(ms);
    const journal = await open(store.crash("power"));
    if (!isDone && [...journal.replicas()].length === 0) continue;
    const host = createReplicaHost({ world, journal, nodeId: 1 });
    const partition = await world.until(openPartition({ host, journal, slabs, logId: "topic/0" }));
    const read = await world.until(
      Promise.resolve(partition.fetch({ offset: 1_000, maxBytes: 1e6 })),
    );
    expect(read.ok && Buffer.concat(read.batches).equals(Buffer.concat(source()))).toBe(true);
    expect(read.ok && read.aborted).toEqual([
      { producerId: 7, firstOffset: 1_000, markerOffset: 1_020 },
    ]);
    const retried = await world.until(partition.append({ batch: idempotent(), acks: "all" }));
    const next = await world.until(
      partition.append({ batch: batchOf({ values: ["b"] }), acks: "all" }),
    );
    expect([retried, next]).toMatchObject([
      { baseOffset: 1_040 },
      { baseOffset: 1_041, leaderEpoch: 10, logStartOffset: 1_000 },
    ]);
    if (isDone) return;
  }
});

test.each([
  ["end early", source().slice(0, -1), "invalid_request"],
  ["are out of order", source().toReversed(), "invalid_request"],
  ["fail their checksum", source().map((batch) => batch.fill(1, -2)), "corrupt_message"],
])("batches that %s leave no log", async (_, batches, code) => {
  const { world, journal } = await emptyJournal();
  const fault = await world.until(
    adoptPartition(journal, adoption, batches).catch((error: unknown) => error),
  );
  expect([fault, [...journal.replicas()]]).toMatchObject([{ code }, []]);
});

test("a second replica gets the same bytes", async () => {
  const cluster = await TestCluster.of(2);
  const {
    world,
    nodes: [first, second],
  } = cluster;
  const partsOf = ({ host, journal }: typeof first) => ({ host, journal, slabs, logId: "topic/0" });
  const partitions = new Partitions({ ...partsOf(first), lagMsMax: 30_000 });
  const leader = await world.until(partitions.adopt(adoption, source()));
  const learner = createPartition(partsOf(second), { incarnation: 1, voters: [] });
  await world.until(leader.warm());
  await world.until(leader.replica.changeMembers({ voters: [voter], learners: [second.id] }));
  await cluster.eventually("the copy", () => learner.bounds().highWatermark === 1_041);
  const read = await world.until(Promise.resolve(learner.fetch({ offset: 1_000, maxBytes: 1e6 })));
  expect(read.ok && Buffer.concat(read.batches).equals(Buffer.concat(source()))).toBe(true);
});
