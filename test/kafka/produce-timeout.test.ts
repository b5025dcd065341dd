// Kafka heeds a Produce's timeout only while it waits for replicas, so a client may send any.

import { expect, spyOn, test } from "bun:test";
import { Records } from "../../src/kafka/records.ts";
import { startBroker } from "../../src/testing/index.ts";
import { batchOf } from "../partition/batches.ts";
import { requestBytes, WireClient } from "./wire-client.ts";

test("a write without a timeout has 30 s, and so has one with acks=0 and a shorter one", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const metadata = { name: "Metadata", version: 1, body: { topics: [{ name: "t" }] } };
  await client.ask(metadata);
  using produced = spyOn(Records.prototype, "produce");
  const records = [batchOf({ values: ["a"] }).bytes.slice()];
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  for (const [acks, timeoutMs, wantedMs] of [
    [1, 0, 30_000],
    [-1, -1, 30_000],
    [0, 0, 30_000],
    [0, 100, 30_000],
    [0, 60_000, 60_000],
    [1, 1, 2_000],
    [-1, 1_500, 1_500],
    [1, 5_000, 5_000],
  ]) {
    const write = { name: "Produce", version: 8, body: { acks, timeoutMs, topicData } };
    await (acks === 0 ? client.send(requestBytes(write)) : client.ask(write));
    await client.ask(metadata);
    expect(produced.mock.lastCall?.[0].timeoutMs).toBe(wantedMs);
  }
});
