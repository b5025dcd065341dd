// Where groups go on reading. Version 8 asks for many groups at once and has a shape of its own.

import type { FetchedOffset, OfTopic } from "../../broker/groups.ts";
import { api, type Call } from "../api.ts";
import { distinct, distinctPartitions } from "../request-lists.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { topicOf } from "../group-requests.ts";
import {
  array,
  bool,
  int16,
  int32,
  int64,
  list,
  noUuid,
  string,
  uuid,
  type Read,
} from "../../schema/field.ts";

const partition = {
  partitionIndex: int32(),
  committedOffset: int64(),
  committedLeaderEpoch: int32({ from: 5, default: -1 }),
  metadata: string({ nullable: 0 }),
  errorCode: int16(),
};

const wantedTopic = {
  name: string({ to: 9 }),
  topicId: uuid({ from: 10 }),
  partitionIndexes: list(int32()),
};

const wantedGroup = {
  groupId: string(),
  memberId: string({ from: 9, nullable: 9, default: null }),
  memberEpoch: int32({ from: 9, default: -1 }),
  topics: array(wantedTopic, { nullable: 8 }),
};

export const offsetFetch = api({
  key: 9,
  name: "OffsetFetch",
  versions: [1, 10],
  flexible: 6,
  request: {
    groupId: string({ to: 7 }),
    topics: array({ name: string(), partitionIndexes: list(int32()) }, { to: 7, nullable: 2 }),
    groups: array(wantedGroup, { from: 8 }),
    requireStable: bool({ from: 7, default: false }),
  },
  response: {
    throttleTimeMs: int32({ from: 3, default: 0 }),
    topics: array({ name: string(), partitions: array(partition) }, { to: 7, default: [] }),
    errorCode: int16({ from: 2, to: 7, default: 0 }),
    groups: array(
      {
        groupId: string(),
        topics: array({
          name: string({ to: 9 }),
          topicId: uuid({ from: 10 }),
          partitions: array(partition),
        }),
        errorCode: int16({ default: 0 }),
      },
      { from: 8, default: [] },
    ),
  },
  handle: async ({ groupId, topics, groups, requireStable }, call) => {
    if (call.version >= 8)
      return {
        groups: await call.each(
          distinct(groups, (one) => one.groupId),
          (one) => offsetsOf({ ...one, requireStable }, call),
        ),
      };
    const wanted = topics?.map((one) => ({ ...one, topicId: noUuid })) ?? null;
    const found = await offsetsOf(
      { groupId, memberId: null, memberEpoch: -1, topics: wanted, requireStable },
      call,
    );
    // Version 1 has no other place for an error of the whole group.
    const isOld = call.version < 2 && found.errorCode !== 0;
    return isOld ? { topics: refused(wanted ?? [], found.errorCode) } : found;
  },
});

type WantedGroup = Read<typeof wantedGroup> & { readonly requireStable: boolean };
type WantedTopic = Read<typeof wantedTopic>;

async function offsetsOf(wanted: WantedGroup, call: Call) {
  const { groupId, memberId, memberEpoch, topics } = wanted;
  const none = { groupId, topics: [] };
  if (!call.may("describe", { type: "group", name: groupId }))
    return { ...none, errorCode: errorCodes.groupAuthorizationFailed };
  const found =
    topics && distinctPartitions(topics).map((one) => ({ one, of: topicOf(one, call) }));
  const answer = await call.services.groups.ask({
    kind: "fetchOffsets",
    groupId,
    memberId,
    memberEpoch,
    topics:
      found?.flatMap(({ one, of }) =>
        "errorCode" in of ? [] : [{ ...of, partitions: one.partitionIndexes }],
      ) ?? null,
  });
  if (!answer.ok) return { ...none, errorCode: groupErrorCode(answer) };
  const mayRead = ({ topic }: { readonly topic: string }): boolean =>
    call.may("read", { type: "topic", name: topic });
  if (found === null)
    return {
      groupId,
      topics: answer.topics.filter(mayRead).map((one) => told(one, wanted)),
      errorCode: 0,
    };
  const answers = answer.topics.map((one) => told(one, wanted));
  return {
    groupId,
    topics: found.flatMap(({ one, of }) => {
      if ("errorCode" in of) return refused([one], of.errorCode);
      const next = answers.shift();
      return next === undefined ? [] : [{ ...next, name: one.name, topicId: one.topicId }];
    }),
    errorCode: 0,
  };
}

const unstable = {
  committedOffset: -1,
  committedLeaderEpoch: -1,
  metadata: "",
  errorCode: errorCodes.unstableOffsetCommit,
};

function told(
  { topic: name, topicId, partitions }: OfTopic<FetchedOffset>,
  { requireStable }: WantedGroup,
) {
  return {
    name,
    topicId,
    partitions: partitions.map((one) => ({
      partitionIndex: one.partition,
      committedOffset: one.offset,
      committedLeaderEpoch: one.leaderEpoch,
      metadata: one.metadata,
      errorCode: 0,
      ...(requireStable && one.isUnstable && unstable),
    })),
  };
}

function refused(topics: readonly WantedTopic[], errorCode: number) {
  return topics.map(({ name, topicId, partitionIndexes }) => ({
    name,
    topicId,
    partitions: partitionIndexes.map((partitionIndex) => {
      return { partitionIndex, committedOffset: -1, metadata: "", errorCode };
    }),
  }));
}
