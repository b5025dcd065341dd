// How far a group has read.

import type { AnswerOf, RequestOf } from "../../broker/groups.ts";
import { api, type Call } from "../api.ts";
import { commitInBatch } from "../commit-batch.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { auditMove, partitionOutcome, topicOf } from "../group-requests.ts";
import { array, int16, int32, int64, string, uuid, type Read } from "../../schema/field.ts";
import { refuseWriter } from "../transaction-requests.ts";

const asked = {
  name: string({ to: 9 }),
  topicId: uuid({ from: 10 }),
  partitions: array({
    partitionIndex: int32(),
    committedOffset: int64(),
    committedLeaderEpoch: int32({ from: 6, default: -1 }),
    committedMetadata: string({ nullable: 0 }),
  }),
};

export const offsetCommit = api({
  key: 8,
  name: "OffsetCommit",
  versions: [2, 10],
  flexible: 8,
  mayUndo: "change",
  request: {
    groupId: string(),
    generationIdOrMemberEpoch: int32({ default: -1 }),
    memberId: string(),
    groupInstanceId: string({ from: 7, nullable: 7, default: null }),
    retentionTimeMs: int64({ to: 4, default: -1 }),
    topics: array(asked),
  },
  response: {
    throttleTimeMs: int32({ from: 3, default: 0 }),
    topics: array({
      name: string({ to: 9 }),
      topicId: uuid({ from: 10 }),
      partitions: array({ partitionIndex: int32(), errorCode: int16() }),
    }),
  },
  handle: (request, call) =>
    answerCommit(request, call, (commit) => {
      const how = { knowsEpochs: call.version >= 9, retentionMs: request.retentionTimeMs };
      return commitInBatch({ kind: "commitOffsets", ...commit, ...how }, call);
    }),
});

interface CommitRequest {
  readonly transactionalId?: string;
  readonly groupId: string;
  readonly memberId: string;
  readonly generationIdOrMemberEpoch: number;
  readonly groupInstanceId: string | null;
  readonly topics: readonly Asked[];
}

type Commit = Omit<RequestOf<"commitOffsets">, "kind" | "knowsEpochs">;

/** Hands to `commit` what the caller may commit, and tells what became of each partition. */
export async function answerCommit(
  request: CommitRequest,
  call: Call,
  commit: (allowed: Commit) => Promise<AnswerOf<"commitOffsets">>,
) {
  const { groupId, memberId, groupInstanceId: instanceId, topics } = request;
  const { budget } = call;
  const denial = denialOf(request, call);
  const mayCommit = denial === null;
  const found = await budget.each(topics, async (one) => {
    const of = mayCommit ? topicOf(one, "read", call) : { errorCode: denial };
    if ("errorCode" in of) return of;
    if (one.partitions.length === 0) return { errorCode: 0 };
    return { ...of, partitions: await budget.map(one.partitions, offsetOf) };
  });
  const who = { groupId, memberId, generation: request.generationIdOrMemberEpoch, instanceId };
  const answer = mayCommit
    ? await commit({ ...who, topics: found.filter((one) => "partitions" in one) })
    : { ok: true as const, topics: [] };
  // Without a generation it is no member, whatever it calls itself. But TxnOffsetCommit has none before version 3.
  const mayNameOne = request.transactionalId === undefined || call.version >= 3;
  if (answer.ok && who.generation < 0 && mayNameOne) auditMove(call, groupId, answer.topics);
  let [at, next] = [0, 0];
  return {
    topics: await budget.each(topics, async (one) => {
      const of = found[at++];
      if ("errorCode" in of) return await refused(one, of.errorCode, call);
      if (!answer.ok) return await refused(one, groupErrorCode(answer), call);
      return {
        ...one,
        partitions: await budget.map(answer.topics[next++].partitions, partitionOutcome),
      };
    }),
  };
}

/** What all partitions hear; null: each topic is asked about. */
function denialOf({ transactionalId, groupId }: CommitRequest, call: Call): number | null {
  if (transactionalId !== undefined && refuseWriter(call, transactionalId) !== null)
    return errorCodes.transactionalIdAuthorizationFailed;
  return call.may("read", { type: "group", name: groupId })
    ? null
    : errorCodes.groupAuthorizationFailed;
}

type Asked = Read<typeof asked>;

function offsetOf(one: Asked["partitions"][number]) {
  return {
    partition: one.partitionIndex,
    offset: one.committedOffset,
    leaderEpoch: one.committedLeaderEpoch,
    metadata: one.committedMetadata ?? "",
  };
}

async function refused(one: Asked, errorCode: number, { budget }: Call) {
  const partitions = await budget.map(one.partitions, ({ partitionIndex }) => ({
    partitionIndex,
    errorCode,
  }));
  return { ...one, partitions };
}
