// Reads while the replica that they use leaves, or an empty one takes its place.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Regions } from "../../src/broker/regions/regions.ts";
import { refuse } from "../../src/errors.ts";
import { Partition } from "../../src/partition/partition.ts";
import type { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { at, openDoors } from "./doors.ts";

setDefaultTimeout(60_000);
const records = "GET /v1/topics/t/records";
const fromStart = {
  positions: [{ topic: "t", partition: 0, offset: 0, maxBytes: 1_000 }],
  maxBytes: 1_000,
  minBytes: 1,
  maxWaitMs: 0,
  consistency: "local",
} as const;

async function openWithSpare() {
  const doors = await openDoors();
  doors.cluster.regions = [...doors.cluster.regions, "af"];
  await doors.cluster.join();
  return doors;
}

async function reassign(cluster: BrokerCluster, nodes: readonly number[]): Promise<void> {
  const wanted = [{ topic: "t", partition: 0, nodes }];
  must((await cluster.until(cluster.broker(1).cluster.reassign(wanted)))[0]);
}

/** For a new node in another region. */
async function leaveNode2(cluster: BrokerCluster, topicId: string): Promise<void> {
  await reassign(cluster, [1, 3, 5]);
  const { host } = cluster.node(2);
  await cluster.eventually("the replica has left", () => !host.logIds().includes(`${topicId}/0`));
  await cluster.world.run(1_000);
}

test.each([
  ["offsets?at=latest", { items: [{ offset: 3 }] }],
  ["offsets?at=0", { items: [{ offset: 0 }] }],
  ["records?last=1", { records: [{ offset: 2 }] }],
  ["records?before=latest&last=1", { records: [{ offset: 2 }] }],
])("%s shows the session's write, though the neighbour has begun anew", async (path, expected) => {
  const { ask, write, world, cluster, topicId } = await openWithSpare();
  const session = { "rivulet-session": (await write(3)).headers.get("rivulet-session")! };
  await world.run(1_000);
  await ask(4, records, at("local"));
  await leaveNode2(cluster, topicId);
  await reassign(cluster, [1, 3, 2]);
  const { regions } = cluster.node(4).broker.internals.logs;
  await cluster.eventually("a neighbour", () => regions.neighboursOf(`${topicId}/0`).length > 0);
  cluster.node(2).diskMs.append = 60_000;
  const { json } = await ask(4, `GET /v1/topics/t/${path}`, { ...session, ...at("local") });
  expect(json).toMatchObject(expected);
});

test.each(["local", "leader"])("a %s read outlives the replica that it began at", async (level) => {
  const { begin, write, world, cluster, topicId } = await openWithSpare();
  await write(3);
  await world.run(1_000);
  const disk = Promise.withResolvers<void>();
  using reads = spyOn(Partition.prototype, "fetch");
  // As the journal answers a read from the disk that its replica's removal has overtaken.
  const gone = refuse("unknown_topic_or_partition", "The replica was dropped");
  reads.mockImplementationOnce(() => disk.promise.then(() => gone));
  const reading = begin(2, `${records}?offset=0`, at(level));
  await cluster.eventually("the read has begun", () => reads.mock.calls.length > 0);
  await leaveNode2(cluster, topicId);
  disk.resolve();
  expect((await cluster.until(reading)).json).toMatchObject({ partitions: [{ nextOffset: 3 }] });
});

test("a read tells the end of what it brings, though its region's replica has left meanwhile", async () => {
  const { write, world, cluster } = await openDoors();
  await write(3);
  await world.run(1_000);
  using neighbours = spyOn(Regions.prototype, "neighboursOf");
  const fetching = cluster.broker(4).records.fetch(fromStart);
  neighbours.mockReturnValue([]);
  const fetched = must(await cluster.until(fetching));
  expect(fetched.partitions).toMatchObject([{ batches: [expect.anything()], highWatermark: 3 }]);
  fetched.release();
});

test("a read that waits for more tells the end of what it has, though an empty replica has come", async () => {
  const { write, world, cluster, topicId } = await openWithSpare();
  await write(3);
  await world.run(1_000);
  const leaving = new AbortController();
  const waiting = { ...fromStart, minBytes: 1_000, maxWaitMs: 60_000, signal: leaving.signal };
  const fetching = cluster.broker(2).records.fetch(waiting);
  await leaveNode2(cluster, topicId);
  await reassign(cluster, [1, 3, 2]);
  const log = cluster.node(2).broker.internals.logs.log(`${topicId}/0`);
  await cluster.eventually("the empty replica", () => log.here?.bounds().highWatermark === 0);
  leaving.abort();
  const fetched = must(await cluster.until(fetching));
  expect(fetched.partitions).toMatchObject([
    { batches: [expect.anything()], highWatermark: 3, lastStableOffset: 3 },
  ]);
  fetched.release();
});

test("what a damaged replica that lags takes from the leader comes with the leader's end", async () => {
  const { write, world, cluster } = await openDoors();
  await write(1);
  await world.run(1_000);
  cluster.node(2).diskMs.append = 60_000;
  await write(2);
  using reads = spyOn(Partition.prototype, "fetch");
  reads.mockReturnValueOnce(refuse("storage_damaged", "Row 7 is damaged"));
  const fetched = must(await cluster.until(cluster.broker(2).records.fetch(fromStart)));
  const batches = [expect.anything(), expect.anything()];
  expect(fetched.partitions).toMatchObject([{ batches, highWatermark: 3 }]);
  fetched.release();
});

test("reading backwards from what the replica has not got yet is not out of range", async () => {
  const { ask, write, world, cluster } = await openDoors();
  await write(1);
  await world.run(1_000);
  cluster.node(2).diskMs.append = 60_000;
  await write(3);
  const { json } = await ask(2, `${records}?before=3`, at("local"));
  expect(json.records.map(({ offset }) => offset)).toEqual([2, 1, 0]);
  expect((await ask(2, `${records}?before=5`, at("local"))).status).toBe(416);
});
