// What a Fetch shows of the holes that markers and aborted records leave in a mirror.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { eachBatch } from "../../src/records/batch-layout.ts";
import { startCluster } from "../../src/testing/index.ts";
import { until } from "../node/cluster-processes.ts";
import { Writer } from "../transactions/writer.ts";
import { WireClient } from "./wire-client.ts";

const stack = new AsyncDisposableStack();
let client: WireClient;

// Records at 0 and 4; empty batches at 1, 2 to 3, and 5.
beforeAll(async () => {
  const source = stack.use(await startCluster({ nodes: 1 }));
  const target = stack.use(await startCluster({ nodes: 1 }));
  await source.createTopic("t");
  const answer = await fetch(`${target.node(1).url}/v1/mirrors`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "m", from: { urls: [source.node(1).url] }, pattern: "t" }),
  });
  if (!answer.ok) throw new Error(await answer.text());
  client = stack.use(await WireClient.connect(target.kafka));
  const { broker } = source.node(1).running!;
  const writer = new Writer((ask) => ask(broker), { transactionalId: "w", version: 2 });
  granted(await writer.init());
  for (const [at, outcome] of (["commit", "abort", "commit"] as const).entries()) {
    granted(await writer.send(outcome));
    granted(await writer.end(outcome));
    await until("the copy", async () => (await read({})).highWatermark === 2 * (at + 1));
  }
}, 60_000);

afterAll(() => stack.disposeAsync());

async function read({ version = 11, fetchOffset = 0, partitionMaxBytes = 1_000, maxWaitMs = 0 }) {
  const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes }] }];
  const body = { maxWaitMs, minBytes: 1, topics };
  const { responses } = await client.ask({ name: "Fetch", version, body });
  const [topic] = responses as { partitions: { highWatermark: number; records: Uint8Array }[] }[];
  const [{ highWatermark, records }] = topic.partitions;
  return { highWatermark, offsets: [...eachBatch(records)].map((one) => granted(one).baseOffset) };
}

test("kafka-go's version gets no empty batch", async () => {
  expect(await read({ version: 10 })).toMatchObject({ offsets: [0, 4] });
  expect(await read({ version: 10, fetchOffset: 5 })).toMatchObject({ offsets: [] });
});

test.each([10, 11])(
  "version %d gets the batch behind a hole, whatever its size",
  async (version) => {
    expect((await read({ version, fetchOffset: 1, partitionMaxBytes: 1 })).offsets).toEqual([4]);
  },
);

test("a hole at the end is told, but only after the wait for records", async () => {
  const start = performance.now();
  expect(await read({ fetchOffset: 5, maxWaitMs: 300 })).toMatchObject({ offsets: [5] });
  expect(performance.now() - start).toBeGreaterThan(280);
  expect(await read({ fetchOffset: 5 })).toMatchObject({ offsets: [5] });
});
