// A producer id for an idempotent producer; for a transactional one also its next epoch, which fences the instance before.

import { theCluster } from "../../authorize.ts";
import { errorCode, errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { refuseWriter, transactionErrorCode } from "../transaction-requests.ts";
import { bool, int16, int32, int64, string } from "../../schema/field.ts";

export const initProducerId = api({
  key: 22,
  name: "InitProducerId",
  versions: [0, 6],
  flexible: 2,
  mayUndo: "transaction",
  request: {
    transactionalId: string({ nullable: 0 }),
    transactionTimeoutMs: int32(),
    producerId: int64({ from: 3, default: -1 }),
    producerEpoch: int16({ from: 3, default: -1 }),
    enable2Pc: bool({ from: 6, default: false }),
    keepPreparedTxn: bool({ from: 6, default: false }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    producerId: int64({ default: -1 }),
    producerEpoch: int16(),
    ongoingTxnProducerId: int64({ from: 6, default: -1 }),
    ongoingTxnProducerEpoch: int16({ from: 6, default: -1 }),
  },
  handle: async (request, call) => {
    const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request;
    const { broker, security, where } = call.services;
    if (transactionalId === null) {
      if (
        !call.allows("idempotent_write", theCluster) &&
        !security.authorizeAny(call.caller, "write", "topic")
      )
        return refused(errorCodes.clusterAuthorizationFailed);
      const made = await broker.records.initProducerId();
      if (!made.ok) return refused(errorCode(made));
      return { errorCode: 0, producerId: made.producerId, producerEpoch: made.epoch };
    }
    // As Kafka answers while transaction.two.phase.commit.enable is false, its default.
    if (request.enable2Pc) return refused(errorCodes.transactionalIdAuthorizationFailed);
    if (request.keepPreparedTxn) return refused(errorCodes.unsupportedVersion);
    if ((producerId === -1) !== (producerEpoch === -1)) return refused(errorCodes.invalidRequest);
    const current = producerId === -1 ? null : { producerId, producerEpoch };
    const next =
      refuseWriter(call, transactionalId) ??
      (await broker.transactions.init({ transactionalId, timeoutMs, current }, where));
    return next.ok ? { ...next, errorCode: 0 } : refused(transactionErrorCode(next, call, 4));
  },
});

const refused = (code: number) => ({ errorCode: code, producerId: -1, producerEpoch: -1 });
