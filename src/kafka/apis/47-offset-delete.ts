// Forgets committed offsets of topics that no member of the group reads.

import { partitionOutcome } from "../group-requests.ts";
import { api } from "../api.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { array, int16, int32, noUuid, string } from "../../schema/field.ts";

export const offsetDelete = api({
  key: 47,
  name: "OffsetDelete",
  versions: [0, 0],
  flexible: Infinity,
  mayUndo: "change",
  request: {
    groupId: string(),
    topics: array({ name: string(), partitions: array({ partitionIndex: int32() }) }),
  },
  response: {
    errorCode: int16(),
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      name: string(),
      partitions: array({ partitionIndex: int32(), errorCode: int16() }),
    }),
  },
  handle: async ({ groupId, topics }, call) => {
    if (!call.may("delete", { type: "group", name: groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed, topics: [] };
    const { budget, services } = call;
    const asked = await budget.each(topics, async ({ name, partitions }) => ({
      topic: name,
      topicId: noUuid,
      partitions: await budget.map(partitions, ({ partitionIndex }) => partitionIndex),
    }));
    const isAllowed = await budget.map(
      topics,
      ({ name, partitions }) => partitions.length > 0 && call.may("read", { type: "topic", name }),
    );
    const allowed = asked.filter((_, at) => isAllowed[at]);
    const answer = await services.groups.ask({ kind: "deleteOffsets", groupId, topics: allowed });
    if (!answer.ok) return { errorCode: groupErrorCode(answer), topics: [] };
    let [at, next] = [0, 0];
    return {
      errorCode: 0,
      topics: await budget.each(asked, async ({ topic: name, partitions }) => ({
        name,
        partitions: isAllowed[at++]
          ? await budget.map(answer.topics[next++].partitions, partitionOutcome)
          : await budget.map(partitions, denied),
      })),
    };
  },
});

function denied(partitionIndex: number) {
  return { partitionIndex, errorCode: errorCodes.topicAuthorizationFailed };
}
