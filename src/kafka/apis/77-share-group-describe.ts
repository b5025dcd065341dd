// Share groups and their members. Workers that lease over HTTP are none.

import { codes } from "../../errors.ts";
import { array, bool, int16, int32, list, string, struct, uuid } from "../../schema/field.ts";
import { api, type Call } from "../api.ts";
import { authorizedOperations } from "../authorized-operations.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { distinct } from "../request-lists.ts";

export const shareGroupDescribe = api({
  key: 77,
  name: "ShareGroupDescribe",
  versions: [1, 1],
  flexible: 0,
  since: 3,
  request: { groupIds: list(string()), includeAuthorizedOperations: bool() },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    groups: array({
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
      groupId: string(),
      groupState: string({ default: "" }),
      groupEpoch: int32({ default: 0 }),
      assignmentEpoch: int32({ default: 0 }),
      assignorName: string({ default: "" }),
      members: array({
        memberId: string(),
        rackId: string({ nullable: 0, default: null }),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: list(string()),
        assignment: struct({
          topicPartitions: array({
            topicId: uuid(),
            topicName: string(),
            partitions: list(int32()),
          }),
        }),
      }),
      authorizedOperations: int32({ default: -2147483648 }),
    }),
  },
  handle: async ({ groupIds, includeAuthorizedOperations }, call) => ({
    groups: await call.budget.each(await distinct(groupIds, String, call.budget), async (name) => ({
      ...(await described(name, call)),
      ...(includeAuthorizedOperations && {
        authorizedOperations: authorizedOperations({ type: "group", name }, call),
      }),
    })),
  }),
});

async function described(groupId: string, call: Call) {
  const none = { groupId, members: [] };
  if (!call.may("describe", { type: "group", name: groupId }))
    return { ...none, errorCode: errorCodes.groupAuthorizationFailed };
  const group = await call.services.groups.ask({ kind: "describeGroup", groupId });
  if (!group.ok) return { ...none, errorCode: groupErrorCode(group), errorMessage: group.detail };
  if (group.type !== "share") {
    const errorMessage = `Group ${groupId} is not a share group.`;
    return { ...none, errorCode: codes.group_id_not_found.kafka, errorMessage };
  }
  const isVisible = (name: string): boolean => call.allows("describe", { type: "topic", name });
  if (!group.members.every(({ topics }) => topics.every(isVisible))) {
    const errorMessage = "The group reads topics that the client may not describe";
    return { ...none, errorCode: errorCodes.topicAuthorizationFailed, errorMessage };
  }
  return {
    errorCode: 0,
    groupId,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.epoch,
    assignorName: group.assignor,
    members: group.members.map(({ topics, assigned, ...member }) => ({
      ...member,
      subscribedTopicNames: topics,
      assignment: { topicPartitions: assigned.map((one) => ({ ...one, topicName: one.topic })) },
    })),
  };
}
