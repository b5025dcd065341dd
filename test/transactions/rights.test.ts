// Each API of transactions at a Kafka door whose authorizer denies one right: the error that Kafka gives, and nothing changes.

import { afterAll, expect, test } from "bun:test";
import { Addresses } from "../../src/kafka/addresses.ts";
import { Budget } from "../../src/kafka/budget.ts";
import { Dispatcher, readHead, type Client } from "../../src/kafka/dispatcher.ts";
import { Services } from "../../src/kafka/services.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { systemWorld } from "../../src/world.ts";
import { must } from "../broker/harness.ts";
import { openDoor } from "../edge/harness.ts";
import { answerOf, requestBytes, type Asked } from "../kafka/wire-client.ts";
import { batchOf } from "../partition/batches.ts";
import { stubSecurity } from "../security/stub-security.ts";
import { topic, transactionalBatch, Writer } from "./writer.ts";
import { Logins } from "../../src/kafka/sasl/logins.ts";
import { Session } from "../../src/kafka/sasl/session.ts";

const door = await openDoor();
afterAll(() => door.close());
const { broker } = door;
must(await broker.topics.create({ name: topic, partitions: 2 }));
const writer = new Writer((call) => call(broker), { transactionalId: "pay", version: 2 });
must(await writer.init(900_000));
must(await writer.send("open"));
must(await writer.commitOffset("g", 1));

/** `denied`: "action type". The answer as JSON. */
async function ask(asked: Asked, denied: string): Promise<string> {
  const services = new Services({
    broker,
    addresses: new Addresses(broker, { advertise: null }),
    security: stubSecurity(
      (_, action, { type }) => action !== "cluster_action" && `${action} ${type}` !== denied,
    ),
    world: systemWorld,
    settings: {},
    logDir: "",
  });
  const frame = privateSlice(new Uint8Array(requestBytes(asked).subarray(4)));
  const dispatcher = new Dispatcher(services, (work) => systemWorld.defer(work));
  const { parts } = await dispatcher.answer(readHead(frame.bytes), frame, {
    budget: new Budget(systemWorld),
    session: new Session(new Logins(services.security, Infinity), { remoteAddress: "" }),
  } as Client);
  return JSON.stringify(answerOf(asked, Buffer.concat(parts).subarray(4)));
}

const who = { transactionalId: "pay", groupId: "g", ...writer.producer };
const topics = [{ name: topic, partitionIndexes: [0], partitions: [1] }];
const partitionData = [{ index: 0, records: [transactionalBatch("x", writer.producer, 1)] }];
const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }];
const requests = {
  FindCoordinator: [3, { key: "pay", keyType: 1 }],
  InitProducerId: [5, { ...who, transactionTimeoutMs: 1_000 }],
  AddPartitionsToTxn: [4, { transactions: [{ ...who, topics }] }],
  AddOffsetsToTxn: [3, who],
  Produce: [
    12,
    { ...who, acks: -1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] },
  ],
  TxnOffsetCommit: [5, { ...who, topics: [{ name: topic, partitions }] }],
  EndTxn: [5, { ...who, committed: true }],
  WriteTxnMarkers: [
    1,
    { markers: [{ ...who, transactionResult: true, topics, coordinatorEpoch: 9 }] },
  ],
  DescribeProducers: [0, { topics }],
  DescribeTransactions: [0, { transactionalIds: ["pay"] }],
  ListTransactions: [0, { stateFilters: [], producerIdFilters: [] }],
} as const;

const stored = async () => [
  await broker.transactions.describe("pay"),
  await broker.records.currentBounds(topic, [0]),
  await broker.records.currentBounds("__consumer_offsets", [3]), // Of group g.
];

test.each<[keyof typeof requests, string, string]>([
  ["FindCoordinator", "describe transactional_id", 'Code":53'],
  ["InitProducerId", "write transactional_id", 'Code":53'],
  ["AddPartitionsToTxn", "write transactional_id", 'Code":53'],
  ["AddPartitionsToTxn", "write topic", 'Code":29'],
  ["AddOffsetsToTxn", "write transactional_id", 'Code":53'],
  ["AddOffsetsToTxn", "read group", 'Code":30'],
  ["Produce", "write transactional_id", 'Code":53'],
  ["Produce", "write topic", 'Code":29'],
  ["TxnOffsetCommit", "write transactional_id", 'Code":53'],
  ["TxnOffsetCommit", "read group", 'Code":30'],
  ["TxnOffsetCommit", "read topic", 'Code":29'],
  ["EndTxn", "write transactional_id", 'Code":53'],
  ["WriteTxnMarkers", "alter cluster", 'Code":31'],
  ["DescribeProducers", "read topic", 'Code":29'],
  ["DescribeTransactions", "describe transactional_id", 'Code":53'],
  ["DescribeTransactions", "describe topic", '"topics":[]'],
  ["ListTransactions", "describe transactional_id", '"transactionStates":[]'],
])("%s needs the right to %s", async (name, denied, wanted) => {
  const [version, body] = requests[name];
  const before = await stored();
  expect(await ask({ name, version, body }, denied)).toContain(wanted);
  expect(await stored()).toEqual(before);
});

test.each([
  ["plain", batchOf({ values: ["a"] }).bytes, '"errorCode":0'],
  ["transactional", partitionData[0].records[0], "without a transactional id"],
])("an empty transactional id is none for a %s batch", async (_, batch, wanted) => {
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: [batch] }] }];
  const asked = { name: "Produce", version: 9, body: { transactionalId: "", acks: 1, topicData } };
  expect(await ask(asked, "write transactional_id")).toContain(wanted);
});
