// Replicas compact by themselves, and a reader may go from one to another.

import { expect, spyOn, test } from "bun:test";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { keyedBatch } from "./keyed-log.ts";

/** Too few new bytes for a pass follow a compacted value: its tombstone, and a last record. */
async function withTombstone(replicas: number[]) {
  const cluster = await BrokerCluster.of(3, { settings: { "log.cleaner.backoff.ms": "500" } });
  const broker = cluster.broker(1);
  const configs = { "cleanup.policy": "compact", "delete.retention.ms": "20000" };
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [replicas], configs })));
  const put = async (...records: Parameters<typeof keyedBatch>[0]) => {
    const batch = privateSlice(keyedBatch(records, { timestamp: 1_700_000_000_000 }));
    const appends = [{ topic: "t", partition: 0, batch }];
    const request = { acks: "all", timeoutMs: 30_000, appends, trusted: false } as const;
    must((await cluster.until(broker.records.produce(request)))[0]);
  };
  await put(["a", "deleted"], ["large", "x".repeat(5_000)]);
  await cluster.world.run(5_000);
  await put(["a", null], ["b", "last"]);
  const valuesAt = (nodeId: number) =>
    cluster.until(cluster.read(nodeId, "t", { consistency: "local" }));
  return { cluster, valuesAt };
}

test("a replica below its dirty ratio loses a deleted value before another drops the tombstone", async () => {
  const { cluster, valuesAt } = await withTombstone([1, 2, 3]);
  const { cleaner } = cluster.node(1).journal;
  const due = cleaner.due.bind(cleaner);
  spyOn(cleaner, "due").mockImplementation((log, policy) =>
    due(log, { ...policy, dirtyRatioMin: 0 }),
  );
  await cluster.world.run(8_000);
  expect(await valuesAt(1)).not.toContain("deleted");
  expect(await valuesAt(2)).toContain("deleted");
  await cluster.world.run(8_000);
  for (const nodeId of [2, 3]) expect(await valuesAt(nodeId)).not.toContain("deleted");
});

test("an only replica goes by its dirty ratio", async () => {
  const { cluster, valuesAt } = await withTombstone([1]);
  await cluster.world.run(60_000);
  expect(await valuesAt(1)).toContain("deleted");
});
