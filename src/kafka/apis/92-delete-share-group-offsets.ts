// Makes a share group without members forget topics: it begins them anew, as share.auto.offset.reset says.

import { catchUpWith } from "../../broker/late-metadata.ts";
import { array, int16, int32, noUuid, string, uuid } from "../../schema/field.ts";
import { api } from "../api.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";

export const deleteShareGroupOffsets = api({
  key: 92,
  name: "DeleteShareGroupOffsets",
  versions: [0, 0],
  flexible: 0,
  mayUndo: "change",
  since: 3,
  request: { groupId: string(), topics: array({ topicName: string() }) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    responses: array({
      topicName: string(),
      topicId: uuid(),
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
    }),
  },
  handle: async ({ groupId, topics }, call) => {
    if (!call.may("delete", { type: "group", name: groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed, responses: [] };
    const { broker } = call.services;
    const responses = await call.budget.each(topics, async ({ topicName }) => {
      if (!call.may("read", { type: "topic", name: topicName }))
        return { topicName, topicId: noUuid, errorCode: errorCodes.topicAuthorizationFailed };
      await catchUpWith(broker, [{ topic: topicName }]);
      const { topicId = noUuid } = broker.topics.named(topicName) ?? {};
      const errorCode = topicId === noUuid ? errorCodes.unknownTopicOrPartition : 0;
      return { topicName, topicId, errorCode };
    });
    const topicIds = responses.flatMap(({ topicId, errorCode }) =>
      errorCode === 0 ? topicId : [],
    );
    const gone = await (await broker.shares()).deleteOffsets(groupId, [...new Set(topicIds)]);
    if (gone.ok) return { errorCode: 0, responses };
    return { errorCode: groupErrorCode(gone), errorMessage: gone.detail, responses: [] };
  },
});
