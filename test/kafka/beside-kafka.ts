// Sends the same requests to a real Kafka and to a node of ours, and prints where the answers differ.
//
//   bun test/kafka/beside-kafka.ts [KAFKA-HOST:PORT]
//
// Without an address a fresh node of Kafka is started from its jars. Ids, addresses and times are compared by their kind.
// Exit code 1 for a difference that `explained` does not know.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { startBroker } from "../../src/testing/index.ts";
import { kafkaClasses, startKafka } from "../clients/apache-kafka.ts";
import { batchOf } from "../partition/batches.ts";
import { WireClient, type Asked } from "./wire-client.ts";

const run = Date.now().toString(36);
const [a, b] = [`beside-${run}`, `beside-${run}-2`];
const records = (...values: string[]): readonly Uint8Array[] => [
  batchOf({ values, timestamp: Date.now() }).bytes.slice(),
];
const write = (
  name: string,
  index: number,
  of: readonly Uint8Array[] | null,
  acks = -1,
): Asked => ({
  name: "Produce",
  version: 9,
  body: { acks, timeoutMs: 5_000, topicData: [{ name, partitionData: [{ index, records: of }] }] },
});
const read = (topic: string, partition: number, fetchOffset: number, version = 11): Asked => ({
  name: "Fetch",
  version,
  body: {
    maxWaitMs: 0,
    minBytes: 0,
    sessionEpoch: -1,
    topics: [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1_000_000 }] }],
    forgottenTopicsData: [],
  },
});
const offsets = (name: string, partitionIndex: number, timestamp: number): Asked => ({
  name: "ListOffsets",
  version: 7,
  body: { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex, timestamp }] }] },
});
const create = (topic: object, more: object = {}): Asked => ({
  name: "CreateTopics",
  version: 7,
  body: {
    topics: [
      { name: a, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [], ...topic },
    ],
    timeoutMs: 10_000,
    ...more,
  },
});
const configs = (changes: readonly object[], more: object = {}): Asked => ({
  name: "IncrementalAlterConfigs",
  version: 1,
  body: {
    resources: [{ resourceType: 2, resourceName: a, configs: changes }],
    validateOnly: false,
    ...more,
  },
});
const batch = (change: (bytes: Uint8Array) => void): readonly Uint8Array[] => {
  const [bytes] = records("x");
  change(bytes);
  return [bytes];
};

/** In an order in which each builds on those before it. */
const steps: readonly (readonly [what: string, asked: Asked])[] = [
  ["a topic that could be", create({}, { validateOnly: true })],
  ["a topic", create({ configs: [{ name: "retention.ms", value: "3600000" }] })],
  ["the topic again", create({})],
  ["a name that is none", create({ name: "a b" })],
  ["no partitions", create({ name: b, numPartitions: 0 })],
  ["more replicas than nodes", create({ name: b, replicationFactor: 7 })],
  ["a config that is none", create({ name: b, configs: [{ name: "no.such", value: "1" }] })],
  [
    "a config with a wrong value",
    create({ name: b, configs: [{ name: "retention.ms", value: "x" }] }),
  ],
  ["metadata", { name: "Metadata", version: 12, body: { topics: [{ name: a }] } }],
  ["metadata of nothing", { name: "Metadata", version: 12, body: { topics: [] } }],
  [
    "metadata of a topic that is not there",
    {
      name: "Metadata",
      version: 12,
      body: { topics: [{ name: "none" }], allowAutoTopicCreation: false },
    },
  ],
  [
    "metadata of a wrong name",
    { name: "Metadata", version: 12, body: { topics: [{ name: "a b" }] } },
  ],
  [
    "metadata of an unknown id",
    {
      name: "Metadata",
      version: 12,
      body: { topics: [{ name: null, topicId: "11111111-2222-4333-8444-555555555555" }] },
    },
  ],
  ["write", write(a, 0, records("one", "two"))],
  ["write with acks=1", write(a, 0, records("three"), 1)],
  ["write with acks=2", write(a, 0, records("x"), 2)],
  ["write nothing", write(a, 0, null)],
  ["write to an unknown partition", write(a, 9, records("x"))],
  ["write to an unknown topic", write("none", 0, records("x"))],
  [
    "write damaged bytes",
    write(
      a,
      0,
      batch((bytes) => void (bytes[bytes.length - 1] ^= 1)),
    ),
  ],
  [
    "write magic 1",
    write(
      a,
      0,
      batch((bytes) => void (bytes[16] = 1)),
    ),
  ],
  ["write two batches", write(a, 0, [...records("x"), ...records("y")])],
  [
    "move replicas to a node that is none",
    {
      name: "AlterPartitionReassignments",
      version: 1,
      body: { topics: [{ name: a, partitions: [{ partitionIndex: 0, replicas: [99] }] }] },
    },
  ],
  [
    "move replicas to nobody",
    {
      name: "AlterPartitionReassignments",
      version: 1,
      body: { topics: [{ name: a, partitions: [{ partitionIndex: 0, replicas: [] }] }] },
    },
  ],
  [
    "call off a move that is none",
    {
      name: "AlterPartitionReassignments",
      version: 1,
      body: { topics: [{ name: a, partitions: [{ partitionIndex: 0, replicas: null }] }] },
    },
  ],
  [
    "move replicas of an unknown partition",
    {
      name: "AlterPartitionReassignments",
      version: 1,
      body: { topics: [{ name: a, partitions: [{ partitionIndex: 9, replicas: [1] }] }] },
    },
  ],
  ["moves", { name: "ListPartitionReassignments", version: 0, body: { topics: null } }],
  [
    "the metadata's quorum",
    {
      name: "DescribeQuorum",
      version: 2,
      body: { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] },
    },
  ],
  [
    "the quorum of a topic",
    {
      name: "DescribeQuorum",
      version: 2,
      body: { topics: [{ topicName: a, partitions: [{ partitionIndex: 0 }] }] },
    },
  ],
  [
    "producers",
    {
      name: "DescribeProducers",
      version: 0,
      body: { topics: [{ name: a, partitionIndexes: [0, 9] }] },
    },
  ],
  ["read", read(a, 0, 0)],
  ["read within a batch", read(a, 0, 1)],
  ["read at the end", read(a, 0, 3)],
  ["read beyond the end", read(a, 0, 4)],
  ["read before the start", read(a, 0, -5)],
  ["read an unknown partition", read(a, 9, 0)],
  ["read an unknown topic", read("none", 0, 0)],
  ["latest", offsets(a, 0, -1)],
  ["earliest", offsets(a, 0, -2)],
  ["largest timestamp", offsets(a, 0, -3)],
  ["since the beginning", offsets(a, 0, 0)],
  ["in the future", offsets(a, 0, 4_000_000_000_000)],
  ["offset of an unknown partition", offsets(a, 9, -1)],
  [
    "end of an epoch",
    {
      name: "OffsetForLeaderEpoch",
      version: 4,
      body: {
        replicaId: -1,
        topics: [{ topic: a, partitions: [{ partition: 0, leaderEpoch: 0 }] }],
      },
    },
  ],
  ["change a config", configs([{ name: "retention.ms", configOperation: 0, value: "7200000" }])],
  [
    "a config twice",
    configs([
      { name: "retention.ms", configOperation: 0, value: "1" },
      { name: "retention.ms", configOperation: 0, value: "2" },
    ]),
  ],
  ["append to no list", configs([{ name: "retention.ms", configOperation: 2, value: "1" }])],
  ["an unknown config", configs([{ name: "no.such", configOperation: 0, value: "1" }])],
  [
    "configs",
    {
      name: "DescribeConfigs",
      version: 4,
      body: {
        resources: [
          {
            resourceType: 2,
            resourceName: a,
            configurationKeys: ["retention.ms", "max.message.bytes", "cleanup.policy"],
          },
        ],
        includeSynonyms: true,
      },
    },
  ],
  [
    "configs of an unknown topic",
    {
      name: "DescribeConfigs",
      version: 4,
      body: { resources: [{ resourceType: 2, resourceName: "none", configurationKeys: null }] },
    },
  ],
  [
    "a config of the node",
    {
      name: "DescribeConfigs",
      version: 4,
      body: {
        resources: [
          {
            resourceType: 4,
            resourceName: "1",
            configurationKeys: ["num.partitions", "log.retention.hours"],
          },
        ],
        includeSynonyms: true,
      },
    },
  ],
  [
    "more partitions",
    {
      name: "CreatePartitions",
      version: 3,
      body: {
        topics: [{ name: a, count: 3, assignments: null }],
        timeoutMs: 9_000,
        validateOnly: false,
      },
    },
  ],
  [
    "fewer partitions",
    {
      name: "CreatePartitions",
      version: 3,
      body: {
        topics: [{ name: a, count: 1, assignments: null }],
        timeoutMs: 9_000,
        validateOnly: false,
      },
    },
  ],
  [
    "partitions of an unknown topic",
    {
      name: "CreatePartitions",
      version: 3,
      body: {
        topics: [{ name: "none", count: 3, assignments: null }],
        timeoutMs: 9_000,
        validateOnly: false,
      },
    },
  ],
  [
    "partitions",
    {
      name: "DescribeTopicPartitions",
      version: 0,
      body: { topics: [{ name: a }], responsePartitionLimit: 2 },
    },
  ],
  [
    "delete records",
    {
      name: "DeleteRecords",
      version: 2,
      body: {
        topics: [{ name: a, partitions: [{ partitionIndex: 0, offset: 2 }] }],
        timeoutMs: 9_000,
      },
    },
  ],
  [
    "delete records beyond the end",
    {
      name: "DeleteRecords",
      version: 2,
      body: {
        topics: [{ name: a, partitions: [{ partitionIndex: 0, offset: 99 }] }],
        timeoutMs: 9_000,
      },
    },
  ],
  ["read what was deleted", read(a, 0, 0)],
  [
    "the cluster",
    { name: "DescribeCluster", version: 1, body: { includeClusterAuthorizedOperations: false } },
  ],
  [
    "access rules",
    {
      name: "DescribeAcls",
      version: 3,
      body: {
        resourceTypeFilter: 1,
        resourceNameFilter: null,
        principalFilter: null,
        hostFilter: null,
        operation: 1,
        permissionType: 1,
      },
    },
  ],
  [
    "elect who leads already",
    {
      name: "ElectLeaders",
      version: 2,
      body: { electionType: 0, topicPartitions: [{ topic: a, partitions: [0] }], timeoutMs: 9_000 },
    },
  ],
  [
    "a producer id",
    {
      name: "InitProducerId",
      version: 4,
      body: { transactionalId: null, transactionTimeoutMs: 1 },
    },
  ],
  [
    "delete",
    { name: "DeleteTopics", version: 6, body: { topics: [{ name: a }], timeoutMs: 9_000 } },
  ],
  [
    "delete what is not there",
    { name: "DeleteTopics", version: 6, body: { topics: [{ name: "none" }], timeoutMs: 9_000 } },
  ],
  [
    "delete an unknown id",
    {
      name: "DeleteTopics",
      version: 6,
      body: {
        topics: [{ name: null, topicId: "11111111-2222-4333-8444-555555555555" }],
        timeoutMs: 9_000,
      },
    },
  ],
];

/** Of fields whose value is a matter of the node: only whether there is one. */
const own =
  /^(topicId|clusterId|host|port|producerId|timestamp|logAppendTimeMs|errorMessage|batchIndexErrorMessage|documentation|leaderEpoch|topicAuthorizedOperations)$/;

function comparable(value: unknown, name = ""): unknown {
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  // Configs are told in any order.
  if (Array.isArray(value) && name === "configs")
    return Object.fromEntries(value.map((one: { name: string }) => [one.name, comparable(one)]));
  if (Array.isArray(value)) return value.map((one) => comparable(one));
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([key, one]) => [key, comparable(one, key)]),
    );
  if (!own.test(name)) return value;
  if (typeof value === "number") return value < 0 ? "none" : "some";
  return value === null || value === "" ? "none" : "some";
}

const isObject = (one: unknown): one is Readonly<Record<string, unknown>> =>
  typeof one === "object" && one !== null;

/** Paths at which two answers differ, with both values. */
function differences(kafka: unknown, ours: unknown, path = ""): string[] {
  if (isDeepStrictEqual(kafka, ours)) return [];
  if (!isObject(kafka) || !isObject(ours))
    return [`${path}: Kafka ${JSON.stringify(kafka)}, ours ${JSON.stringify(ours)}`];
  const names = new Set([...Object.keys(kafka), ...Object.keys(ours)]);
  return [...names].flatMap((name) => differences(kafka[name], ours[name], `${path}.${name}`));
}

/** What differs on purpose: step (all when empty), path with both values, and why. */
const explained: readonly (readonly [step: string, path: RegExp, why: string])[] = [
  ["", /rrorMessage: Kafka "none", ours "some"/, "ours says what is wrong"],
  ["", /min\.insync\.replicas\.configSource/, "set by Kafka's eligible leader replicas"],
  ["", /synonyms\.\d: Kafka undefined/, "ours always names the broker's setting behind a default"],
  [
    "the metadata's quorum",
    /highWatermark|logEndOffset|Timestamp|DirectoryId/,
    "each has entries, clocks and folders of its own",
  ],
  [
    "",
    /configs\.(placement|(\w+\.)*schema)\.[\w.]+: Kafka undefined/,
    "Kafka has no regions or registry",
  ],
  ...["earliest", "largest timestamp", "since the beginning"].map(
    (step) =>
      [step, /leaderEpoch: Kafka "some", ours "none"/, "only the end has an epoch"] as const,
  ),
  ["write nothing", /no answer/, "Kafka 4.4 leaves such a request without an answer"],
];

const answerMs = 5_000;
const folder = mkdtempSync(join(tmpdir(), "beside-kafka-"));
const [, , given] = process.argv;
const classes = given === undefined ? kafkaClasses() : "";
if (typeof classes !== "string") throw new Error(`Kafka cannot be started: ${classes.why}`);
const started = given === undefined ? await startKafka(classes, folder) : null;
const address = given ?? started?.address ?? "";
await using broker = await startBroker();
let unexplained = 0;
// Kafka answers before it has ids to give.
for (let isLoading = true; isLoading;) {
  await using client = await WireClient.connect(address);
  const body = { transactionalId: null, transactionTimeoutMs: 60_000 };
  const { errorCode } = await client.ask({ name: "InitProducerId", version: 1, body });
  isLoading = errorCode !== 0;
}
for (const [what, asked] of steps) {
  const answers = [];
  for (const at of [address, broker.kafka]) {
    await using client = await WireClient.connect(at);
    const asking = client.ask(asked).catch((ended: Error) => ({ ended: ended.message }));
    answers.push(await Promise.race([asking, Bun.sleep(answerMs).then(() => "no answer")]));
  }
  for (const difference of differences(comparable(answers[0]), comparable(answers[1]))) {
    const known = explained.find(
      ([step, path]) => (step === "" || step === what) && path.test(difference),
    );
    if (known === undefined) unexplained += 1;
    console.log(
      `${known === undefined ? "DIFFERS" : "known"}  ${what}  ${difference}  ${known?.[2] ?? ""}`,
    );
  }
}
console.log(`${steps.length} requests, ${unexplained} unexplained differences`);
await started?.stop();
rmSync(folder, { recursive: true });
process.exitCode = unexplained === 0 ? 0 : 1;
