// When a request to delete records is answered: once the log start outlives a crash, whoever asked for it. And that what
// it deleted misleads no search.

import { expect, spyOn, test } from "bun:test";

import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { createReplicaHost } from "../../src/consensus/host.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { createPartition, type Partition } from "../../src/partition/partition.ts";
import { systemWorld } from "../../src/world.ts";
import { FolderJournal } from "../journal/folder-journal.ts";
import { SimulatedStore } from "../journal/simulated-store.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { batchOf } from "./batches.ts";

test("a second request to delete the same records is answered no sooner than the first", async () => {
  const world = new VirtualWorld();
  const delay = () => new Promise<void>((resolve) => void world.setTimer(10, resolve));
  const store = new SimulatedStore({ random: () => world.random(), delay });
  const slabs = createSlabPool();
  const journal = await world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const host = createReplicaHost({ world, journal, nodeId: 1 });
  const partition = createPartition({ host, journal, slabs, logId: "topic/0" });
  await world.until(partition.append({ batch: batchOf({ values: ["a", "b"] }), acks: "all" }));

  const answered: string[] = [];
  const remove = (who: string): void =>
    void partition.deleteRecords(1).then(({ ok }) => answered.push(`${who} ${ok}`));
  remove("first");
  while (partition.bounds().logStartOffset < 1) await world.run(1);
  remove("second");
  await world.run(1);
  expect(answered).toEqual([]);
  await world.run(100);
  expect(answered).toEqual(["first true", "second true"]);
});

test("a search by time goes on behind a segment whose only young record was deleted", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 100 });
  const journal = await rig.open();
  const host = createReplicaHost({ world: systemWorld, journal, nodeId: 1 });
  const partition = createPartition({ host, journal, slabs: rig.slabs, logId: "topic/0" });
  for (let i = 0; i < 250; i++) {
    const timestamp = i === 0 || i === 240 ? 9_000 : 1_000;
    const batch = batchOf({ values: ["x".repeat(4_000)], timestamp }, rig.slabs);
    await partition.append({ batch, acks: "all" });
  }
  await rig.sealed();
  await partition.deleteRecords(30);
  const found = await partition.findRecord({ timestamp: 5_000 });
  await host.close();
  expect(found).toEqual({ offset: 240, timestamp: 9_000 });
}, 30_000);

test("a search by time whose first match was deleted within its entry does not read all behind it", async () => {
  await using rig = new FolderJournal({ fileRowsMax: 100 });
  const journal = await rig.open();
  const host = createReplicaHost({ world: systemWorld, journal, nodeId: 1 });
  const partition = createPartition({ host, journal, slabs: rig.slabs, logId: "topic/0" });
  const append = (timestamp: number) =>
    partition.append({ batch: batchOf({ values: ["x"], timestamp }, rig.slabs), acks: "all" });
  await append(1_000);
  await Promise.all([9_000, 1_000].map(append));
  for (let i = 3; i < 250; i++) await append(i === 150 ? 5_000 : 1_000);
  await rig.sealed();
  await partition.deleteRecords(2);
  const read = spyOn(journal, "read");
  const found = await Promise.all(
    [5_000, 9_000].map((timestamp) => partition.findRecord({ timestamp })),
  );
  await host.close();
  expect(found).toEqual([{ offset: 150, timestamp: 5_000 }, null]);
  expect(read.mock.calls.length).toBe(5);
}, 30_000);

test("such a search also ends where the deleted match is not sealed yet", async () => {
  await using rig = new FolderJournal();
  const journal = await rig.open();
  const host = createReplicaHost({ world: systemWorld, journal, nodeId: 1 });
  const partition = createPartition({ host, journal, slabs: rig.slabs, logId: "topic/0" });
  const append = (timestamp: number) =>
    partition.append({ batch: batchOf({ values: ["x"], timestamp }, rig.slabs), acks: "all" });
  for (const entry of [[1_000], [9_000, 1_000], [1_000], [5_000]])
    await Promise.all(entry.map(append));
  await partition.deleteRecords(2);
  const read = journal.read.bind(journal);
  let reads = 0;
  journal.read = (request) => (++reads > 3 ? Promise.reject(new Error("A circle")) : read(request));
  const found = await partition.findRecord({ timestamp: 5_000 });
  await host.close();
  expect(found).toEqual({ offset: 4, timestamp: 5_000 });
}, 30_000);

/** A partition of three entries, whose next read of the journal waits for goOn(). */
async function withHeldRead() {
  const world = new VirtualWorld();
  const store = new SimulatedStore({ random: () => world.random() });
  const slabs = createSlabPool();
  const journal = await world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const host = createReplicaHost({ world, journal, nodeId: 1 });
  const partition = createPartition({ host, journal, slabs, logId: "topic/0" });
  for (const value of "abc")
    await world.until(partition.append({ batch: batchOf({ values: [value] }), acks: "all" }));
  const { promise, resolve: goOn } = Promise.withResolvers<void>();
  spyOn(journal, "read").mockImplementationOnce((request) =>
    promise.then(() => journal.read(request)),
  );
  return { world, host, partition, goOn };
}

test.each<[string, (partition: Partition) => unknown, object]>([
  [
    "a read from the disk is told the new log start",
    (partition) => partition.fetch({ offset: 0, maxBytes: 1_000 }),
    { code: "offset_out_of_range", members: { logStartOffset: 2, highWatermark: 3 } },
  ],
  [
    "a search by time goes on",
    (partition) => partition.findRecord({ timestamp: 0 }),
    { offset: 2 },
  ],
  ["a search by offset goes on", (partition) => partition.findRecord({ offset: 0 }), { offset: 2 }],
  ["a smaller one succeeds", (partition) => partition.deleteRecords(1), { logStartOffset: 2 }],
])("when a deletion overtakes it, %s", async (_, ask, expected) => {
  const { world, partition, goOn } = await withHeldRead();
  const answer = Promise.resolve(ask(partition));
  await world.run(1);
  await world.until(partition.deleteRecords(2));
  goOn();
  expect(await world.until(answer)).toMatchObject(expected);
});

test("searches that wait while their replica is removed are told so", async () => {
  const { world, host, partition, goOn } = await withHeldRead();
  const answers = Promise.all([0, 1].map((timestamp) => partition.findRecord({ timestamp })));
  await world.until(host.remove(partition.logId));
  goOn();
  const gone = { code: "unknown_topic_or_partition" };
  expect(await world.until(answers)).toMatchObject([gone, gone]);
});
