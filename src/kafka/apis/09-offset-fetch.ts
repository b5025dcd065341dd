// Where groups go on reading. Version 8 asks for many groups at once and has a shape of its own.

import type { FetchedOffset, OfTopic } from "../../broker/groups.ts";
import { limits } from "../../limits.ts";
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
        groups: await call.budget.each(
          await distinct(groups, (one) => one.groupId, call.budget),
          (one) => offsetsOf({ ...one, requireStable }, call),
        ),
      };
    const wanted =
      topics && (await call.budget.map(topics, (one) => ({ ...one, topicId: noUuid })));
    const found = await offsetsOf(
      { groupId, memberId: null, memberEpoch: -1, topics: wanted, requireStable },
      call,
    );
    // Version 1 has no other place for an error of the whole group.
    const isOld = call.version < 2 && found.errorCode !== 0;
    if (!isOld) return found;
    return {
      topics: await call.budget.each(wanted ?? [], (one) => refused(one, found.errorCode, call)),
    };
  },
});

type WantedGroup = Read<typeof wantedGroup> & { readonly requireStable: boolean };
type WantedTopic = Read<typeof wantedTopic>;

async function offsetsOf(wanted: WantedGroup, call: Call) {
  const { groupId, memberId, memberEpoch, topics } = wanted;
  const none = { groupId, topics: [] };
  if (!call.may("describe", { type: "group", name: groupId }))
    return { ...none, errorCode: errorCodes.groupAuthorizationFailed };
  const { budget } = call;
  // How many the group has is known only with the answer.
  if (topics === null) await call.widen(limits.listPageMax);
  const named = await distinctPartitions(topics ?? [], "partitionIndexes", budget);
  const found = await budget.map(named, (one) => {
    const of =
      one.partitionIndexes.length === 0 ? { errorCode: 0 } : topicOf(one, "describe", call);
    return "errorCode" in of ? of : { ...of, partitions: one.partitionIndexes };
  });
  const answer = await call.services.groups.ask({
    kind: "fetchOffsets",
    isPassedOn: call.services.where === "anywhere",
    groupId,
    memberId,
    memberEpoch,
    topics: topics && found.filter((one) => "partitions" in one),
  });
  if (!answer.ok) return { ...none, errorCode: groupErrorCode(answer) };
  const isVisible = ({ topic }: { readonly topic: string }): boolean =>
    call.allows("describe", { type: "topic", name: topic });
  let [at, next] = [0, 0];
  const all =
    topics === null
      ? budget.each(answer.topics.filter(isVisible), (one) => told(one, wanted, call))
      : budget.each(named, (one) => {
          const of = found[at++];
          if ("errorCode" in of) return refused(one, of.errorCode, call);
          const { partitions } = answer.topics[next++];
          return told({ topic: one.name, topicId: one.topicId, partitions }, wanted, call);
        });
  return { groupId, topics: await all, errorCode: 0 };
}

const unstable = {
  committedOffset: -1,
  committedLeaderEpoch: -1,
  metadata: "",
  errorCode: errorCodes.unstableOffsetCommit,
};

async function told(
  { topic: name, topicId, partitions }: OfTopic<FetchedOffset>,
  { requireStable }: WantedGroup,
  { budget }: Call,
) {
  return {
    name,
    topicId,
    partitions: await budget.map(partitions, (one) => ({
      partitionIndex: one.partition,
      committedOffset: one.offset,
      committedLeaderEpoch: one.leaderEpoch,
      metadata: one.metadata,
      errorCode: 0,
      ...(requireStable && one.isUnstable && unstable),
    })),
  };
}

async function refused(
  { name, topicId, partitionIndexes }: WantedTopic,
  errorCode: number,
  { budget }: Call,
) {
  const partitions = await budget.map(partitionIndexes, (partitionIndex) => {
    return { partitionIndex, committedOffset: -1, metadata: "", errorCode };
  });
  return { name, topicId, partitions };
}
