// How far a group has read, if a transaction commits. From version 5 on that adds the group to the transaction (KIP-890).

import { api } from "../api.ts";
import { writeRefusal } from "../transaction-requests.ts";
import { array, int16, int32, int64, string, uuid } from "../../schema/field.ts";
import { answerCommit } from "./08-offset-commit.ts";

export const txnOffsetCommit = api({
  key: 28,
  name: "TxnOffsetCommit",
  versions: [0, 6],
  flexible: 3,
  mayUndo: "transaction",
  request: {
    transactionalId: string(),
    groupId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    generationIdOrMemberEpoch: int32({ from: 3, default: -1 }),
    memberId: string({ from: 3, default: "" }),
    groupInstanceId: string({ from: 3, nullable: 3, default: null }),
    topics: array({
      name: string({ to: 5 }),
      topicId: uuid({ from: 6 }),
      partitions: array({
        partitionIndex: int32(),
        committedOffset: int64(),
        committedLeaderEpoch: int32({ from: 2, default: -1 }),
        committedMetadata: string({ nullable: 0 }),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      name: string({ to: 5 }),
      topicId: uuid({ from: 6 }),
      partitions: array({ partitionIndex: int32(), errorCode: int16() }),
    }),
  },
  handle: (request, call) =>
    answerCommit(request, call, async (commit) => {
      const { broker, where } = call.services;
      const { transactionalId, producerId, producerEpoch } = request;
      const answer = await broker.transactions.commitOffsets(
        { transactionalId, producerId, producerEpoch, version: call.version >= 5 ? 2 : 1 },
        { ...commit, knowsEpochs: call.version >= 6 },
        where,
      );
      if (answer.ok) return answer;
      // Clients of version 1 take it for fatal here.
      if (answer.code === "concurrent_transactions")
        return { ...answer, code: "coordinator_load_in_progress" };
      return writeRefusal(answer, call, 4);
    }),
});
