// A node without replicas reads many partitions, and each trip to their leader takes 20 ms.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { FetchRequest } from "../../src/broker/broker.ts";
import { storedBytes } from "../../src/broker/fetch-request.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { PeerCalls } from "../../src/broker/peer-calls.ts";
import { lengthOf } from "../../src/bytes/join.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { at, fetchOf } from "./requests.ts";

setDefaultTimeout(60_000);

const tripMs = 20;

/** Node 1 has a batch for each of the sizes, of each partition. */
async function far(sizes: readonly (readonly number[])[]) {
  const cluster = await BrokerCluster.of(2);
  const replicas = sizes.map(() => [1]);
  must(await cluster.until(cluster.broker(2).topics.create({ name: "t", replicas })));
  for (const [partition, some] of sizes.entries())
    for (const size of some)
      must(await cluster.until(cluster.append(1, "t", ["x".repeat(size)], { partition })));
  const request = fetchOf("t", ...sizes.map((_, partition) => at(partition, 0)));
  // So that it knows the leader.
  await cluster.until(cluster.broker(2).records.fetch({ ...request, maxBytes: 1 }));
  cluster.network.delay(1, 2, { minMs: tripMs, maxMs: tripMs });
  async function fetch(more: Partial<FetchRequest> = {}) {
    using asked = spyOn(PeerCalls.prototype, "ask");
    const began = cluster.world.monotonic();
    const fetched = await cluster.until(cluster.broker(2).records.fetch({ ...request, ...more }));
    if ("ok" in fetched) throw new Error(fetched.detail);
    const answers = asked.mock.results.map(({ value }) => Bun.peek(value));
    return {
      trips: Math.floor((cluster.world.monotonic() - began) / tripMs),
      counts: fetched.partitions.map((one) => (one.ok ? one.batches.length : one.code)),
      bytes: storedBytes(fetched.partitions),
      carriedBytes: lengthOf(answers.flatMap((one) => (one as { batches?: [] }).batches ?? [])),
    };
  }
  return fetch;
}

const times = <T>(length: number, one: T): T[] => Array.from({ length }, () => one);

test.each(["leader", "local", "linearizable"] as const)(
  "a %s read takes the records of 16 partitions in one trip",
  async (consistency) => {
    const { trips, counts } = await (await far(times(100, [10])))({ consistency });
    expect(counts).toEqual(times(100, 1));
    expect(trips).toBeLessThan(10);
  },
);

test("a read of 30 idle partitions asks for their ends side by side", async () => {
  expect((await (await far(times(30, [])))()).trips).toBeLessThan(3);
});

test.each([
  ["small", times(20, 1_000)],
  ["large", times(2, 14_000)],
])("of %s batches no more cross the line than the read has room for", async (_, sizes) => {
  const fetch = await far(times(40, sizes));
  const { trips, counts, bytes, carriedBytes } = await fetch({ maxBytes: 100_000 });
  expect(counts[0]).toBe(sizes.length);
  expect(bytes).toBeWithin(100_000 - sizes[0] - 100, 100_001);
  expect(carriedBytes).toBe(bytes);
  expect(trips).toBeLessThan(10);
});

test("a batch that is larger than its share comes while it fits, and the first one however large", async () => {
  const fetch = await far([[], [400_000], [10], [500_000], [900_000], [10]]);
  expect((await fetch()).counts).toEqual([0, 1, 1, 1, 0, 1]);
  expect((await fetch({ maxBytes: 1_000 })).counts).toEqual([0, 1, 0, 0, 0, 0]);
});

test("a node of an older version, which withholds no batch, fills a read alike", async () => {
  const fetch = await far([[10], [10], [600_000], [900_000], [10]]);
  const run = verbs.fetch.run.bind(verbs.fetch);
  using _ = spyOn(verbs.fetch, "run").mockImplementation((partition, from) =>
    run(partition, { ...from, batchBytesMax: undefined }),
  );
  expect((await fetch()).counts).toEqual([1, 1, 1, 0, 1]);
});

test("a read that is all but full does not have every partition read in vain", async () => {
  const fetch = await far(times(64, [16_000, 16_000]));
  using run = spyOn(verbs.fetch, "run");
  const { counts } = await fetch({ maxBytes: 40_000 });
  expect(counts).toEqual([2, ...times(63, 0)]);
  expect(run).toHaveBeenCalledTimes(1 + 16);
});

test("a description names no leader that is down, though no other was heard of", async () => {
  const cluster = await BrokerCluster.of(2);
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[2]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  cluster.node(2).crash();
  await cluster.world.run(1_000);
  expect(await cluster.until(topics.describePartitions("t"))).toMatchObject([{ leader: null }]);
});
