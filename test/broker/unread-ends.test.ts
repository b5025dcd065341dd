// After a start an only replica has no state yet, and without it no last stable offset. Readers stop at the end that a fetch tells.

import { expect, spyOn, test } from "bun:test";
import type { FetchRequest } from "../../src/broker/broker.ts";
import { Applier } from "../../src/consensus/applier.ts";
import { Fault } from "../../src/errors.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { Reading } from "../../src/journal/reading.ts";
import { OpenStateCopies } from "../../src/journal/state-copies.ts";
import { valuesOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { at, fetchOf } from "./requests.ts";

/** Node 1 has the only replicas of two partitions with a record each, and was restarted. The first record fills a fetch. */
async function restarted(nodes: number) {
  const cluster = await BrokerCluster.of(nodes);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1], [1]] })));
  for (const partition of [0, 1])
    must(await cluster.until(cluster.append(1, "t", ["a"], { partition })));
  cluster.node(1).crash();
  await cluster.until(cluster.node(1).start());
  return async (more: Partial<FetchRequest>) => {
    const request = { ...fetchOf("t", at(0, 0), at(1, 0)), maxBytes: 1, ...more };
    const fetched = must(await cluster.until(cluster.broker(1).records.fetch(request)));
    fetched.release();
    return fetched.partitions[1];
  };
}

test.each([
  [1, { consistency: "leader" }],
  [1, { consistency: "local" }],
  [1, { where: "here" }],
  [3, { consistency: "leader" }],
] as const)(
  "a full fetch at one of %d nodes tells the end of a partition that it has not read, with %j",
  async (nodes, more) => {
    const fetch = await restarted(nodes);
    expect(await fetch(more)).toMatchObject({ batches: [], lastStableOffset: 1 });
  },
  60_000,
);

test("a full fetch refuses a partition whose state the disk does not give, unless it is uncommitted", async () => {
  const fetch = await restarted(1);
  const cause = Object.assign(new Error("i/o error"), { code: "EIO" });
  using _ = spyOn(Applier.prototype, "load").mockRejectedValue(storageFault("read", cause, "none"));
  expect(await fetch({ isolation: "uncommitted" })).toMatchObject({ highWatermark: 1 });
  expect(await fetch({ maxBytes: 0 })).toMatchObject({ code: "storage_failed" });
}, 60_000);

test("a partition whose state is lost for good tells no end at which a reader would stop without an error", async () => {
  const cluster = await BrokerCluster.of(1);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 1 })));
  for (const value of "abcd") must(await cluster.until(cluster.append(1, "t", [value])));
  must(await cluster.until(cluster.broker(1).records.deleteRecords("t", 0, 1)));
  await cluster.world.run(1_000);
  const { topicId } = cluster.broker(1).topics.named("t")!;
  const statePart = Reflect.get(Reading.prototype, "statePart");
  using _state = spyOn(Reading.prototype, "statePart").mockImplementation(function (
    this: Reading,
    log,
    part,
  ) {
    if (!log.logId.startsWith(topicId)) return statePart.call(this, log, part);
    return Promise.reject(new Fault("storage_damaged", "Cannot read"));
  });
  using _copy = spyOn(OpenStateCopies.prototype, "read").mockResolvedValue(null);
  cluster.node(1).crash();
  await cluster.until(cluster.node(1).start());
  const { records } = cluster.broker(1);
  expect(await cluster.until(records.currentBounds("t"))).toMatchObject([{ lastStableOffset: 4 }]);
  const fetched = must(await cluster.until(records.fetch(fetchOf("t", at(0, 1)))));
  expect(fetched.partitions).toMatchObject([{ code: "storage_damaged" }]);
  const linearizable = await cluster.until(records.currentBounds("t", [0], "linearizable"));
  expect(linearizable).toMatchObject({ code: "storage_damaged" });
}, 60_000);

test("a fetch that waits elsewhere gets a record that its only replica committed just before a crash", async () => {
  const cluster = await BrokerCluster.of(2);
  const { topics, records } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[2]] })));
  const fetching = records.fetch({ ...fetchOf("t", at(0, 0)), maxWaitMs: 30_000 });
  await cluster.world.run(1_000);
  cluster.network.clog(2, 1);
  must(await cluster.until(cluster.append(2, "t", ["a"])));
  cluster.node(2).crash();
  cluster.network.heal();
  await cluster.until(cluster.node(2).start());
  expect(valuesOf(await cluster.until(fetching))).toEqual([["a"]]);
});
