// Loads for the Kafka port that no tool of Kafka's makes without a consumer group: single records there and back, and many
// consumers that wait.

import { batchOf } from "../partition/batches.ts";
import { requestBytes, WireClient } from "../kafka/wire-client.ts";

export interface Latency {
  /** From the write's first byte to the record's arrival at a consumer that waits for it, one each. */
  readonly ms: readonly number[];
}

const fetchOf = (topic: string, fetchOffset: number, maxWaitMs: number, partitions = 1) => ({
  name: "Fetch",
  version: 11,
  body: {
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1_000_000,
    sessionEpoch: -1,
    topics: [
      {
        topic,
        partitions: Array.from({ length: partitions }, (_, partition) => ({
          partition,
          fetchOffset,
          partitionMaxBytes: 1_000_000,
        })),
      },
    ],
    forgottenTopicsData: [],
  },
});

/** Writes one record after another and waits for each at a consumer. */
export async function echo(address: string, topic: string, count: number): Promise<Latency> {
  await using writer = await WireClient.connect(address);
  await using reader = await WireClient.connect(address);
  const ms: number[] = [];
  for (let offset = 0; offset < count; offset += 1) {
    const arriving = reader.ask(fetchOf(topic, offset, 30_000));
    const batch = batchOf({ values: ["x".repeat(100)], timestamp: Date.now() });
    const partitionData = [{ index: 0, records: [batch.bytes.slice()] }];
    batch.release();
    const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] };
    const sentAt = performance.now();
    const written = writer.ask({ name: "Produce", version: 9, body });
    await arriving;
    ms.push(performance.now() - sentAt);
    await written;
  }
  return { ms };
}

/** Consumers that wait at the end of a topic and ask again every 500 ms, as Kafka's do: what the server uses, in seconds of
 *  CPU, and how many fetches it answers. */
export async function idle(
  address: string,
  of: {
    readonly topic: string;
    readonly consumers: number;
    readonly seconds: number;
    readonly cpu: () => number;
  },
): Promise<{ readonly cpuSeconds: number; readonly fetches: number }> {
  const asked = requestBytes(fetchOf(of.topic, 0, 500, 6));
  const clients: WireClient[] = [];
  for (let i = 0; i < of.consumers; i += 1) clients.push(await WireClient.connect(address));
  const over = new AbortController();
  let answered = 0;
  const waiting = clients.map(async (client) => {
    while (!over.signal.aborted) {
      await client.send(asked);
      if ((await client.frame()) === null) throw new Error("An idle consumer was cut off");
      answered += 1;
    }
  });
  await Bun.sleep(1_000);
  const before = of.cpu();
  answered = 0;
  await Bun.sleep(of.seconds * 1_000);
  const used = { cpuSeconds: of.cpu() - before, fetches: answered };
  over.abort();
  await Promise.all(waiting);
  for (const client of clients) await client[Symbol.asyncDispose]();
  return used;
}
