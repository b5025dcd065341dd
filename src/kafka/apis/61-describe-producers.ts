// Who has written to partitions with a producer id.

import { errorCode, errorCodes } from "../errors.ts";
import { api, type Call } from "../api.ts";
import { stepsPerTurn } from "../budget.ts";
import { distinctPartitions } from "../request-lists.ts";
import { array, int16, int32, int64, list, string } from "../../schema/field.ts";

export const describeProducers = api({
  key: 61,
  name: "DescribeProducers",
  versions: [0, 0],
  flexible: 0,
  isSurvey: true,
  request: { topics: array({ name: string(), partitionIndexes: list(int32()) }) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
        activeProducers: array({
          producerId: int64(),
          producerEpoch: int32(),
          lastSequence: int32({ default: -1 }),
          lastTimestamp: int64({ default: -1 }),
          coordinatorEpoch: int32(),
          currentTxnStartOffset: int64({ default: -1 }),
        }),
      }),
    }),
  },
  handle: async ({ topics: asked }, call) => {
    const topics = await call.budget.each(
      await distinctPartitions(asked, "partitionIndexes", call.budget),
      async ({ name, partitionIndexes }) => ({
        name,
        partitions: await call.budget.each(
          partitionIndexes,
          async (partitionIndex) => ({
            partitionIndex,
            ...(await producersOf(name, partitionIndex, call)),
          }),
          // Each may list 100,000.
          () => stepsPerTurn,
        ),
      }),
    );
    return { topics };
  },
});

async function producersOf(name: string, partition: number, { services, ...call }: Call) {
  if (!call.may("read", { type: "topic", name }))
    return { errorCode: errorCodes.topicAuthorizationFailed, activeProducers: [] };
  const found = await services.records.producers(name, partition);
  if (!found.ok)
    return { errorCode: errorCode(found), errorMessage: found.detail, activeProducers: [] };
  const activeProducers = await call.budget.map(found.producers, (one) => ({
    producerId: one.producerId,
    producerEpoch: one.epoch,
    lastSequence: one.lastSequence,
    lastTimestamp: one.time,
    coordinatorEpoch: one.coordinatorEpoch,
    currentTxnStartOffset: one.transactionOffset,
  }));
  return { errorCode: 0, activeProducers };
}
