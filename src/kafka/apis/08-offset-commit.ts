// How far a group has read.

import type { AnswerOf, RequestOf } from "../../broker/groups.ts";
import { codes } from "../../errors.ts";
import { api, type Call } from "../api.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { topicOf } from "../group-requests.ts";
import { array, int16, int32, int64, string, uuid, type Read } from "../../schema/field.ts";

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
    answerCommit(request, call, (commit) =>
      call.services.groups.ask({
        kind: "commitOffsets",
        ...commit,
        knowsEpochs: call.version >= 9,
      }),
    ),
});

interface CommitRequest {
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
  if (!call.may("read", { type: "group", name: groupId }))
    return { topics: topics.map((one) => refused(one, errorCodes.groupAuthorizationFailed)) };
  const found = topics.map((one) => ({ one, of: topicOf(one, call) }));
  const answer = await commit({
    groupId,
    memberId,
    generation: request.generationIdOrMemberEpoch,
    instanceId,
    topics: found.flatMap(({ one, of }) => ("errorCode" in of ? [] : [{ ...of, ...offsets(one) }])),
  });
  const outcomes = answer.ok ? [...answer.topics] : [];
  return {
    topics: found.map(({ one, of }) => {
      if ("errorCode" in of) return refused(one, of.errorCode);
      if (!answer.ok) return refused(one, groupErrorCode(answer));
      const partitions = outcomes.shift()?.partitions ?? [];
      return {
        ...one,
        partitions: partitions.map(({ partition: partitionIndex, code }) => {
          return { partitionIndex, errorCode: code === null ? 0 : codes[code].kafka };
        }),
      };
    }),
  };
}

type Asked = Read<typeof asked>;

function offsets({ partitions }: Asked) {
  return {
    partitions: partitions.map((one) => ({
      partition: one.partitionIndex,
      offset: one.committedOffset,
      leaderEpoch: one.committedLeaderEpoch,
      metadata: one.committedMetadata ?? "",
    })),
  };
}

function refused({ name, topicId, partitions }: Asked, errorCode: number) {
  return {
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  };
}
