// A group whose offsets a transaction of version 1 is about to commit.

import { api } from "../api.ts";
import { errorCodes } from "../errors.ts";
import { refuseWriter, transactionErrorCode } from "../transaction-requests.ts";
import { int16, int32, int64, string } from "../../schema/field.ts";

export const addOffsetsToTxn = api({
  key: 25,
  name: "AddOffsetsToTxn",
  versions: [0, 4],
  flexible: 3,
  mayUndo: "transaction",
  request: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    groupId: string(),
  },
  response: { throttleTimeMs: int32({ default: 0 }), errorCode: int16() },
  handle: async (request, call) => {
    const { broker, where } = call.services;
    if (refuseWriter(call, request.transactionalId) !== null)
      return { errorCode: errorCodes.transactionalIdAuthorizationFailed };
    if (!call.may("read", { type: "group", name: request.groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed };
    const added = await broker.transactions.addPartitions({ ...request, version: 1 }, where);
    return { errorCode: transactionErrorCode(added, call, 2) };
  },
});
