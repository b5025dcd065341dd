// A follower reads many partitions as their leader has them, and each trip to it takes 20 ms.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { FetchRequest } from "../../src/broker/broker.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { valuesOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { at, fetchOf } from "./requests.ts";

setDefaultTimeout(60_000);

const tripMs = 20;

/** Node 1 leads, and node 2 has the record "a" of each partition. */
async function followed(length: number) {
  const cluster = await BrokerCluster.of(3);
  const partitions = Array.from({ length }, (_, partition) => partition);
  const replicas = partitions.map(() => [1, 2, 3]);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  const appending = partitions.map((partition) => cluster.append(1, "t", ["a"], { partition }));
  await cluster.until(Promise.all(appending));
  await cluster.world.run(2_000);
  cluster.network.delay(1, 2, { minMs: tripMs, maxMs: tripMs });
  async function fetch(offset: number, more: Partial<FetchRequest> = {}) {
    const request = fetchOf("t", ...partitions.map((partition) => at(partition, offset)));
    return valuesOf(await cluster.broker(2).records.fetch({ ...request, ...more }));
  }
  return { cluster, fetch };
}

test.each([
  ["leader", 12, 2],
  ["leader", 48, 4],
  ["linearizable", 48, 7],
] as const)(
  "a %s read of %d partitions ends within %d trips",
  async (consistency, length, trips) => {
    const { cluster, fetch } = await followed(length);
    const values = await cluster.until(fetch(0, { consistency }), trips * tripMs);
    expect(values).toEqual(Array.from({ length }, () => ["a"]));
  },
);

test("a read that waits is woken by the replica's next record", async () => {
  const { cluster, fetch } = await followed(3);
  const fetching = fetch(1, { maxWaitMs: 30_000 });
  await cluster.world.run(1_000);
  must(await cluster.until(cluster.append(1, "t", ["b"], { partition: 2 })));
  expect(await cluster.until(fetching, 1_000)).toEqual([[], [], ["b"]]);
});

test("a record and a deletion count before the replica has them", async () => {
  const { cluster, fetch } = await followed(3);
  using _ = spyOn(cluster.node(2).host, "onPacket").mockImplementation(() => undefined);
  must(await cluster.until(cluster.broker(1).records.deleteRecords("t", 0, 1)));
  must(await cluster.until(cluster.append(1, "t", ["b"], { partition: 2 })));
  expect(await cluster.until(fetch(0))).toEqual(["offset_out_of_range", ["a"], ["a", "b"]]);
});

test.each([
  ["fails", () => Promise.reject(storageFault("read", new Error("EIO")))],
  ["hangs", () => new Promise<never>(() => undefined)],
])("the leader serves what a replica cannot load because its disk %s", async (_, read) => {
  const { cluster, fetch } = await followed(3);
  const node = cluster.node(2);
  node.crash();
  await cluster.until(node.start());
  spyOn(node.journal, "read").mockImplementation(read);
  expect(await cluster.until(fetch(0), 5_000)).toEqual([["a"], ["a"], ["a"]]);
});

test("a read that waits hears of the leader's next record when the replica is damaged meanwhile", async () => {
  const { cluster, fetch } = await followed(3);
  const node = cluster.node(2);
  const logId = `${node.broker.topics.named("t")!.topicId}/0`;
  const leader = cluster.node(1).host.replica(logId)!;
  spyOn(leader, "changeMembers").mockReturnValue(new Promise(() => undefined));
  const fetching = fetch(1, { maxWaitMs: 30_000 });
  await cluster.world.run(1_000);
  await cluster.until(node.loseVote(logId));
  node.host.replica(logId)!.lookForDamage();
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  expect(await cluster.until(fetching, 1_000)).toEqual([["b"], [], []]);
});
