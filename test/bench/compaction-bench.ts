// One pass of log compaction beside Kafka's, and what it does to a writer of another topic.
//
//   bun test/bench/compaction-bench.ts [--mb N] [--smoke]
//
// A topic is filled, each key four times on average, and then made compacted. The pass is over when the last record that
// it must remove is gone. Kafka runs when its jars are here; it does not sync the other topic's writes, Rivulet does.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import { baseOffsetAt } from "../../src/records/batch-layout.ts";
import { hasKafka, kafkaClasses, startKafka } from "../clients/apache-kafka.ts";
import { keyedBatch, type Pair } from "../compaction/keyed-log.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { WireClient } from "../kafka/wire-client.ts";
import { until } from "../node/cluster-processes.ts";
import { Stream } from "../world/random.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("compaction");
const megabytes = Number(report.flag("mb") ?? (report.smoke ? 2 : 200));
const restMs = report.smoke ? 50 : 3_000;
const batchBytes = 64_000;
const resourceTypes = { topic: 2, broker: 4 } as const;

/** Returns the batch's offset. */
async function produce(client: WireClient, name: string, pairs: readonly Pair[]): Promise<number> {
  const records = [keyedBatch(pairs, { timestamp: Date.now() })];
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  const body = { transactionalId: null, acks: -1, timeoutMs: 60_000, topicData };
  const { responses } = await client.ask({ name: "Produce", version: 9, body });
  const [topic] = responses as {
    partitionResponses: { errorCode: number; baseOffset: number }[];
  }[];
  const [{ errorCode, baseOffset }] = topic.partitionResponses;
  if (errorCode !== 0) throw new Error(`Produce was answered with ${errorCode}`);
  return baseOffset;
}

async function isGone(client: WireClient, topic: string, fetchOffset: number): Promise<boolean> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }];
  const body = { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [] };
  const { responses } = await client.ask({ name: "Fetch", version: 11, body });
  const [{ records }] = (responses as { partitions: { records: Uint8Array }[] }[])[0].partitions;
  return baseOffsetAt(records, 0) > fetchOffset;
}

async function alter(
  client: WireClient,
  of: { type: keyof typeof resourceTypes; name: string },
  [name, value]: Pair,
): Promise<void> {
  const configs = [{ name, configOperation: 0, value }];
  const resources = [{ resourceType: resourceTypes[of.type], resourceName: of.name, configs }];
  await client.ask({
    name: "IncrementalAlterConfigs",
    version: 1,
    body: { resources, validateOnly: false },
  });
}

async function create(client: WireClient, name: string): Promise<void> {
  await client.ask({
    name: "Metadata",
    version: 4,
    body: { topics: [{ name }], allowAutoTopicCreation: true },
  });
  await until(name, async () => (await produce(client, name, [["first", ""]])) >= 0);
}

/** Returns the offset of the last record that compaction must remove. */
async function fill(client: WireClient, name: string, valueBytes: number): Promise<number> {
  const [random, value] = [new Stream(1), "v".repeat(valueBytes)];
  const keys = (megabytes * 1e6) / valueBytes / 4;
  await create(client, name);
  for (let bytes = 0; bytes < megabytes * 1e6; bytes += batchBytes) {
    const pair = (): Pair => [`key-${random.below(keys)}`, value];
    await produce(client, name, Array.from({ length: batchBytes / valueBytes }, pair));
  }
  const last = await produce(client, name, [["last", "old"]]);
  await produce(client, name, [["last", "new"]]);
  // Kafka spares the segment that it writes to.
  await alter(client, { type: "topic", name }, ["segment.ms", "1"]);
  await Bun.sleep(restMs);
  await produce(client, name, [["behind", ""]]);
  await Bun.sleep(restMs);
  return last;
}

/** Latencies of small writes, one every few ms, until `isOver`. */
async function writeBeside(
  client: WireClient,
  isOver: () => boolean | Promise<boolean>,
): Promise<number[]> {
  const ms: number[] = [];
  const deadline = performance.now() + 300_000;
  do {
    const began = performance.now();
    if (began > deadline) throw new Error("The topic is not compacted");
    await produce(client, "beside", [["k", "v"]]);
    ms.push(performance.now() - began);
    await Bun.sleep(2);
  } while (ms.length % 5 !== 0 || !(await isOver()));
  return ms;
}

async function measure(
  server: string,
  { address, pid }: { address: string; pid: number },
): Promise<BenchRow[]> {
  await using client = await WireClient.connect(address);
  await create(client, "beside");
  if (server === "Kafka")
    await alter(client, { type: "broker", name: "1" }, ["log.cleaner.backoff.ms", "50"]);
  const rows: BenchRow[] = [];
  for (const valueBytes of [1_000, 100]) {
    const name = `table-${valueBytes}`;
    const empty = usageOf(pid);
    const last = await fill(client, name, valueBytes);
    const calmUntil = performance.now() + restMs;
    const calm = await writeBeside(client, () => performance.now() > calmUntil);
    const [before, began] = [usageOf(pid), performance.now()];
    await alter(client, { type: "topic", name }, ["cleanup.policy", "compact"]);
    const busy = await writeBeside(client, () => isGone(client, name, last));
    const after = usageOf(pid);
    rows.push({
      server: `${server}, values of ${valueBytes} B`,
      "MB/s": megabytes / ((performance.now() - began) / 1_000),
      "CPU s": after && before && after.cpuSeconds - before.cpuSeconds,
      "written a byte":
        ((after?.writtenBytes ?? NaN) - (empty?.writtenBytes ?? NaN)) / (megabytes * 1e6),
      "p50 ms before": quantile(calm, 0.5),
      "p50 beside": quantile(busy, 0.5),
      "p99 before": quantile(calm, 0.99),
      "p99 beside": quantile(busy, 0.99),
    });
  }
  return rows;
}

const folder = mkdtempSync(join(tmpdir(), "rivulet-compaction-"));
try {
  const address = `127.0.0.1:${await sparePort()}`;
  const args = ["--kafka", address, "--config", "log.cleaner.backoff.ms=50"];
  await using node = await startNodeProcess({ data: join(folder, "rivulet"), args });
  const rows = await measure("Rivulet", { address, pid: node.pid });
  await node.stop();
  const classes = hasKafka() && !report.smoke ? kafkaClasses() : null;
  if (typeof classes === "string") {
    const kafka = await startKafka(classes, join(folder, "kafka"));
    await using _ = { [Symbol.asyncDispose]: () => kafka.stop() };
    rows.push(...(await measure("Kafka", kafka)));
  }
  const notes = [
    "written a byte: from the first append to the end of the pass, for a byte of values",
  ];
  report.table(
    `Compacting ${megabytes} MB of values`,
    rows,
    typeof classes === "string" ? notes : [...notes, "Kafka was skipped"],
  );
} finally {
  rmSync(folder, { recursive: true, force: true });
}
