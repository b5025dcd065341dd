// Sets where a share group without members starts: from there on everything is delivered anew.

import { catchUpWith } from "../../broker/late-metadata.ts";
import { array, int16, int32, int64, noUuid, string, uuid } from "../../schema/field.ts";
import { api } from "../api.ts";
import { errorCodes, shareGroupErrorCode } from "../errors.ts";
import { auditMove } from "../group-requests.ts";

const unknown = errorCodes.unknownTopicOrPartition;

export const alterShareGroupOffsets = api({
  key: 91,
  name: "AlterShareGroupOffsets",
  versions: [0, 0],
  flexible: 0,
  mayUndo: "change",
  since: 3,
  request: {
    groupId: string(),
    topics: array({
      topicName: string(),
      partitions: array({ partitionIndex: int32(), startOffset: int64() }),
    }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    responses: array({
      topicName: string(),
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
      }),
    }),
  },
  handle: async ({ groupId, topics }, call) => {
    if (!call.may("read", { type: "group", name: groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed, responses: [] };
    const { broker } = call.services;
    const offsets = new Map<string, { topicId: string; partition: number; startOffset: number }>();
    const responses = await call.budget.each(topics, async ({ topicName, partitions: wanted }) => {
      const may = call.may("read", { type: "topic", name: topicName });
      let last = 0;
      await call.budget.map(wanted, (one) => (last = Math.max(last, one.partitionIndex)));
      if (may) await catchUpWith(broker, [{ topic: topicName, partition: last }]);
      const { topicId = noUuid, partitions: count = 0 } =
        (may ? broker.topics.named(topicName) : null) ?? {};
      const partitions = await call.budget.map(
        wanted,
        ({ partitionIndex: partition, startOffset }) => {
          const isKnown = partition >= 0 && partition < count;
          if (isKnown) offsets.set(`${topicId}/${partition}`, { topicId, partition, startOffset });
          const errorCode = may ? (isKnown ? 0 : unknown) : errorCodes.topicAuthorizationFailed;
          return { partitionIndex: partition, errorCode };
        },
      );
      return { topicName, topicId, partitions };
    });
    const set = await (await broker.shares()).setOffsets(groupId, [...offsets.values()]);
    if (!set.ok)
      return { errorCode: shareGroupErrorCode(set), errorMessage: set.detail, responses: [] };
    const moved = responses.flatMap(({ topicName: topic, partitions }) =>
      partitions.some((one) => one.errorCode === 0) ? { topic } : [],
    );
    auditMove(call, groupId, moved);
    return { errorCode: 0, responses };
  },
});
