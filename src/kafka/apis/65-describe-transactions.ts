// The state of transactional ids, and the partitions of their open transactions (KIP-664).

import { api, type Call } from "../api.ts";
import { distinct } from "../request-lists.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { array, int16, int32, int64, list, string } from "../../schema/field.ts";

export const describeTransactions = api({
  key: 65,
  name: "DescribeTransactions",
  versions: [0, 0],
  flexible: 0,
  isSurvey: true,
  request: { transactionalIds: list(string()) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    transactionStates: array({
      errorCode: int16(),
      transactionalId: string(),
      transactionState: string({ default: "" }),
      transactionTimeoutMs: int32({ default: 0 }),
      transactionStartTimeMs: int64({ default: 0 }),
      producerId: int64({ default: 0 }),
      producerEpoch: int16({ default: 0 }),
      topics: array({ topic: string(), partitions: list(int32()) }, { default: [] }),
    }),
  },
  handle: async ({ transactionalIds }, call) => ({
    transactionStates: await call.budget.each(
      await distinct(transactionalIds, String, call.budget),
      (id) => describe(id, call),
    ),
  }),
});

async function describe(transactionalId: string, call: Call) {
  if (!call.may("describe", { type: "transactional_id", name: transactionalId }))
    return { transactionalId, errorCode: errorCodes.transactionalIdAuthorizationFailed };
  const { broker, where } = call.services;
  const found = await broker.transactions.describe(transactionalId, where);
  if (!found.ok) return { transactionalId, errorCode: groupErrorCode(found) };
  return {
    transactionalId,
    errorCode: 0,
    transactionState: found.status,
    transactionTimeoutMs: found.timeoutMs,
    transactionStartTimeMs: found.startTime,
    producerId: found.producerId,
    producerEpoch: found.producerEpoch,
    topics: found.topics.filter(({ topic: name }) =>
      call.allows("describe", { type: "topic", name }),
    ),
  };
}
