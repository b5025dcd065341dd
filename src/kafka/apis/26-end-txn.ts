// Commits or aborts a transaction. From version 5 on that raises the producer's epoch (KIP-890).

import { api } from "../api.ts";
import { refuseWriter, transactionErrorCode } from "../transaction-requests.ts";
import { bool, int16, int32, int64, string } from "../../schema/field.ts";

export const endTxn = api({
  key: 26,
  name: "EndTxn",
  versions: [0, 5],
  flexible: 3,
  mayUndo: "transaction",
  request: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    committed: bool(),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    producerId: int64({ from: 5, default: -1 }),
    producerEpoch: int16({ from: 5, default: -1 }),
  },
  handle: async ({ committed, ...who }, call) => {
    const { broker, where } = call.services;
    const outcome = committed ? "commit" : "abort";
    const version = call.version >= 5 ? 2 : 1;
    const ended =
      refuseWriter(call, who.transactionalId) ??
      (await broker.transactions.end({ ...who, outcome, version }, where));
    if (!ended.ok) return { errorCode: transactionErrorCode(ended, call, 2) };
    return { errorCode: 0, producerId: ended.producerId, producerEpoch: ended.producerEpoch };
  },
});
