// A stored batch that an earlier version took and this one does not unpack: its checksum holds, so the journal knows of no damage.

import { expect, spyOn, test } from "bun:test";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import type { Codec } from "../../src/records/batch-layout.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { ascii, compressBatch, record } from "../records/samples.ts";

const topic = "t";
const configs = {
  "cleanup.policy": "compact,delete",
  "retention.ms": "-1",
  "min.cleanable.dirty.ratio": "0",
  "min.compaction.lag.ms": "0",
};

test("a node warns of a batch that stops compaction, and goes on once it is deleted", async () => {
  const cluster = await BrokerCluster.of(1, { settings: { "log.cleaner.backoff.ms": "500" } });
  const [{ broker }] = cluster.nodes;
  must(await cluster.until(broker.topics.create({ name: topic, configs })));
  const put = async (value: string, codec: Codec = "none") => {
    const bytes = compressBatch([record({ key: ascii(value[0]), value: ascii(value) })], codec);
    const appends = [{ topic, partition: 0, batch: privateSlice(bytes) }];
    const request = { acks: "all", timeoutMs: 30_000, appends, trusted: false } as const;
    must((await cluster.until(broker.records.produce(request)))[0]);
  };
  await put("a0", "zstd");
  await put("b0");
  await put("c0");
  await cluster.eventually("one block", () => broker.metrics().compaction_passes_total > 0);

  using _ = spyOn(Bun, "zstdDecompressSync").mockImplementation(() => {
    throw new Error("stricter now");
  });
  await put("c1");
  await cluster.eventually("failures", () => broker.metrics().compaction_failures_total > 1);
  expect(broker.warnings().join()).toMatch(/t-0: .*offsets 0 to 0: .*stricter now/);

  must(await cluster.until(broker.records.deleteRecords(topic, 0, 1)));
  await cluster.eventually("no warning", () => broker.warnings().length === 0);
  expect(broker.metrics().compaction_passes_total).toBe(2);
});
