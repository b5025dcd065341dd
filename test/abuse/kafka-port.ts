// What crowds ask of the Kafka port: small on the wire, and heavy at work or while it waits. The topics are those of attacks.ts.

import { requestBytes } from "../kafka/wire-client.ts";

const all = Array.from({ length: 1_000 }, (_, at) => at);

const versions = requestBytes({ name: "ApiVersions", version: 0, body: {} });

function waitingFetch(): Buffer {
  const partitions = all.map((partition) => ({ partition, partitionMaxBytes: 1e6 }));
  const body = { maxWaitMs: 30_000, minBytes: 1e9, topics: [{ topic: "wide", partitions }] };
  return requestBytes({ name: "Fetch", version: 11, body });
}

/** It is refused, but it takes its place in a slab. */
function write(bytes: number): Buffer {
  const partitionData = [{ index: 0, records: [new Uint8Array(bytes)] }];
  const body = { acks: 1, timeoutMs: 1_000, topicData: [{ name: "small", partitionData }] };
  return requestBytes({ name: "Produce", version: 8, body });
}

export const crowdedKafkaRequests = [
  { name: "Kafka: fetches that wait for 1,000 partitions", count: 2_000, sent: waitingFetch },
  {
    name: "Kafka: writes that stop before their end",
    count: 500,
    sent: () => write(1e6).subarray(0, -1),
  },
  {
    name: "Kafka: small unfinished writes between large ones",
    count: 500,
    sent: () => Buffer.concat([write(1e6), write(100).subarray(0, -1)]),
  },
  {
    name: "Kafka: thousands of requests sent ahead",
    count: 1_000,
    sent: () => Buffer.alloc(5_000 * versions.length, versions),
  },
] as const;
