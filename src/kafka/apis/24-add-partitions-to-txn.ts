// Partitions that a transaction of version 1 is about to write to. Versions from 4 on name many transactions: Kafka keeps
// them for its brokers, but some clients choose them.

import { api, type Call } from "../api.ts";
import { stepsPerTurn } from "../budget.ts";
import type { Place } from "../records.ts";
import { errorCodes } from "../errors.ts";
import { refuseWriter, transactionErrorCode } from "../transaction-requests.ts";
import { array, bool, int16, int32, int64, list, string, type Read } from "../../schema/field.ts";

const topic = { name: string(), partitions: list(int32()) };
const transaction = {
  transactionalId: string(),
  producerId: int64(),
  producerEpoch: int16(),
  verifyOnly: bool({ default: false }),
  topics: array(topic),
};
const topicResult = {
  name: string(),
  resultsByPartition: array({ partitionIndex: int32(), partitionErrorCode: int16() }),
};

export const addPartitionsToTxn = api({
  key: 24,
  name: "AddPartitionsToTxn",
  versions: [0, 5],
  flexible: 3,
  mayUndo: "transaction",
  request: {
    transactions: array(transaction, { from: 4 }),
    v3AndBelowTransactionalId: string({ to: 3 }),
    v3AndBelowProducerId: int64({ to: 3 }),
    v3AndBelowProducerEpoch: int16({ to: 3 }),
    v3AndBelowTopics: array(topic, { to: 3 }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16({ from: 4, default: 0 }),
    resultsByTransaction: array(
      { transactionalId: string(), topicResults: array(topicResult) },
      { from: 4, default: [] },
    ),
    resultsByTopicV3AndBelow: array(topicResult, { to: 3, default: [] }),
  },
  handle: async (request, call) => {
    const { transactions } = request;
    // Each costs all partitions that its transaction has, and a request may name a wide one thousands of times.
    const moreSteps = (): number => (transactions.length > 1 ? stepsPerTurn / 4 : 0);
    if (call.version >= 4)
      return {
        resultsByTransaction: await call.budget.each(
          transactions,
          (one) => add(one, call),
          moreSteps,
        ),
      };
    const only = {
      transactionalId: request.v3AndBelowTransactionalId,
      producerId: request.v3AndBelowProducerId,
      producerEpoch: request.v3AndBelowProducerEpoch,
      verifyOnly: false,
      topics: request.v3AndBelowTopics,
    };
    return { resultsByTopicV3AndBelow: (await add(only, call)).topicResults };
  },
});

/** All partitions, or none. */
async function add({ topics, ...who }: Read<typeof transaction>, call: Call) {
  const { broker, where } = call.services;
  const { budget } = call;
  const told = async (codeOf: (name: string, partition: number) => number) => ({
    transactionalId: who.transactionalId,
    topicResults: await budget.each(topics, async ({ name, partitions }) => ({
      name,
      resultsByPartition: await budget.map(partitions, (at) => ({
        partitionIndex: at,
        partitionErrorCode: codeOf(name, at),
      })),
    })),
  });
  const refusal = refuseWriter(call, who.transactionalId);
  const places = new Map<string, Place>();
  let faults = 0;
  for (const { name, partitions } of topics)
    await budget.map(partitions, (partition) => {
      if (faultOf(name, partition, call) !== null) faults += 1;
      else places.set(`${name}/${partition}`, { topic: name, partition });
    });
  if (refusal === null && faults > 0)
    return await told(
      (name, partition) => faultOf(name, partition, call) ?? errorCodes.operationNotAttempted,
    );
  const partitions = [...places.values()];
  const added =
    refusal ?? (await broker.transactions.addPartitions({ ...who, version: 1, partitions }, where));
  return await told(() => transactionErrorCode(added, call, 2));
}

function faultOf(name: string, partition: number, call: Call): number | null {
  if (!call.may("write", { type: "topic", name })) return errorCodes.topicAuthorizationFailed;
  const count = call.services.broker.topics.named(name)?.partitions ?? 0;
  return partition >= 0 && partition < count ? null : errorCodes.unknownTopicOrPartition;
}
