// An answer without records never names an end beyond the reader: brod would take that for a hole, and skip a record.

import { expect, spyOn, test } from "bun:test";
import { waitingBatchesMax } from "../../src/broker/fetch.ts";
import { Waiter } from "../../src/broker/wait-room.ts";
import { granted } from "../../src/errors.ts";
import { AnswerLine } from "../../src/kafka/answer-line.ts";
import { startCluster, type TestCluster } from "../../src/testing/index.ts";
import { batchOf } from "../broker/batches.ts";
import { Writer } from "../transactions/writer.ts";
import { WireClient } from "./wire-client.ts";

async function start(): Promise<TestCluster> {
  const cluster = await startCluster({ nodes: 1 });
  await cluster.createTopic("t");
  return cluster;
}

const brokerOf = (cluster: TestCluster) => cluster.node(1).running!.broker;

async function write(cluster: TestCluster): Promise<void> {
  const appends = [{ topic: "t", partition: 0, batch: batchOf("one") }];
  const { records } = brokerOf(cluster);
  await records.produce({ acks: "all", timeoutMs: 10_000, appends, trusted: false });
}

async function read(cluster: TestCluster, more = {}) {
  await using client = await WireClient.connect(cluster.kafka);
  const topics = [{ topic: "t", partitions: [{ partition: 0, partitionMaxBytes: 100_000 }] }];
  const body = { maxWaitMs: 30_000, minBytes: 1, topics, ...more };
  const { responses } = await client.ask({ name: "Fetch", version: 10, body });
  const [topic] = responses as { partitions: { errorCode: number; records: Uint8Array }[] }[];
  const [{ errorCode, records }] = topic.partitions;
  return { errorCode, hasRecords: records.length > 0 };
}

test("a record that is committed as the wait ends is in the answer", async () => {
  await using cluster = await start();
  using pause = spyOn(Waiter.prototype, "pause");
  pause.mockImplementationOnce(async function (this: Waiter) {
    await write(cluster);
    this.end();
  });
  expect(await read(cluster)).toEqual({ errorCode: 0, hasRecords: true });
});

test("a node that stops refuses a fetch whose records it had only counted", async () => {
  await using cluster = await start();
  for (let n = 0; n <= waitingBatchesMax; n += 1) await write(cluster);
  const waits = Promise.withResolvers<void>();
  using pause = spyOn(Waiter.prototype, "pause");
  pause.mockImplementationOnce(() => Promise.resolve(waits.resolve()));
  const answer = read(cluster, { minBytes: 100_000 });
  await waits.promise;
  await cluster.restart(1);
  expect(await answer).toEqual({ errorCode: 6, hasRecords: false });
});

test("a node that stops refuses a fetch whose answer stands in line", async () => {
  await using cluster = await start();
  await write(cluster);
  const waits = Promise.withResolvers<void>();
  using _full = spyOn(AnswerLine.prototype, "enter").mockReturnValue(false);
  using _line = spyOn(AnswerLine.prototype, "wait").mockImplementation((_, __, signal) => {
    waits.resolve();
    return new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
  });
  const answer = read(cluster);
  await waits.promise;
  await cluster.restart(1);
  expect(await answer).toEqual({ errorCode: 6, hasRecords: false });
});

test("a committed reader before an open transaction hears no error", async () => {
  await using cluster = await start();
  const writer = new Writer((ask) => ask(brokerOf(cluster)), { transactionalId: "w", version: 2 });
  granted(await writer.init());
  granted(await writer.send("open"));
  const answer = await read(cluster, { isolationLevel: 1, maxWaitMs: 0 });
  expect(answer).toEqual({ errorCode: 0, hasRecords: false });
});
