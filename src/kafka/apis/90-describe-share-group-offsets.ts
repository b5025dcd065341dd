// Where share groups start in their partitions, and how much they have left to do.

import type { ShareProgress } from "../../broker/shares.ts";
import { array, int16, int32, int64, list, noUuid, string, uuid } from "../../schema/field.ts";
import { api, type Call } from "../api.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { distinct } from "../request-lists.ts";

export const describeShareGroupOffsets = api({
  key: 90,
  name: "DescribeShareGroupOffsets",
  versions: [0, 1],
  flexible: 0,
  since: 3,
  isSurvey: true,
  request: {
    groups: array({
      groupId: string(),
      topics: array({ topicName: string(), partitions: list(int32()) }, { nullable: 0 }),
    }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    groups: array({
      groupId: string(),
      topics: array({
        topicName: string(),
        topicId: uuid(),
        partitions: array({
          partitionIndex: int32(),
          startOffset: int64(),
          leaderEpoch: int32(),
          lag: int64({ from: 1, default: -1 }),
          errorCode: int16(),
          errorMessage: string({ nullable: 0, default: null }),
        }),
      }),
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
    }),
  },
  handle: async ({ groups }, call) => ({
    groups: await call.budget.each(
      await distinct(groups, ({ groupId }) => groupId, call.budget),
      ({ groupId, topics }) => described(groupId, topics, call),
    ),
  }),
});

interface Wanted {
  readonly topicName: string;
  readonly partitions: readonly number[];
}

/** `wanted` null: all that the group has begun. */
async function described(groupId: string, wanted: readonly Wanted[] | null, call: Call) {
  if (!call.may("describe", { type: "group", name: groupId }))
    return { groupId, topics: [], errorCode: errorCodes.groupAuthorizationFailed };
  const found = await (await call.services.broker.shares()).progress(groupId);
  // As in Kafka, a group that is not there has no offsets.
  if (!found.ok && found.code !== "group_id_not_found")
    return { groupId, topics: [], errorCode: groupErrorCode(found), errorMessage: found.detail };
  const begun = Map.groupBy(found.ok ? found.partitions : [], ({ topic }) => topic);
  const all = Array.from(begun, ([topicName, own]) => {
    return { topicName, partitions: own.map(({ partition }) => partition) };
  }).filter(({ topicName: name }) => call.allows("describe", { type: "topic", name }));
  const topics = await call.budget.each(wanted ?? all, (one) =>
    ofTopic(one, begun.get(one.topicName) ?? [], call),
  );
  return { groupId, topics, errorCode: 0 };
}

/** `begun`: by partition. */
async function ofTopic(wanted: Wanted, begun: readonly ShareProgress[], call: Call) {
  const { topicName } = wanted;
  const may = call.may("describe", { type: "topic", name: topicName });
  const topicId = (may ? call.services.broker.topics.named(topicName)?.topicId : null) ?? noUuid;
  const partitions = await call.budget.map(wanted.partitions, (partitionIndex) => {
    const own = may && partitionIndex >= 0 ? begun.at(partitionIndex) : undefined;
    const { startOffset = -1, lag = -1, leaderEpoch = -1 } = own ?? {};
    const errorCode = may ? 0 : errorCodes.topicAuthorizationFailed;
    return { partitionIndex, startOffset, leaderEpoch, lag, errorCode };
  });
  return { topicName, topicId, partitions };
}
