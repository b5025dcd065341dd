// Share groups and their members. Workers that lease over HTTP are none.

import { array, bool, int16, int32, list, string } from "../../schema/field.ts";
import { api } from "../api.ts";
import {
  assignmentField,
  assignmentOf,
  describedGroups,
  type GroupOfType,
} from "../described-groups.ts";

export const shareGroupDescribe = api({
  key: 77,
  name: "ShareGroupDescribe",
  versions: [1, 1],
  flexible: 0,
  since: 3,
  isSurvey: true,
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
        assignment: assignmentField,
      }),
      authorizedOperations: int32({ default: -2147483648 }),
    }),
  },
  handle: async (request, call) => ({
    groups: await describedGroups(request, call, { type: "share", tell }),
  }),
});

function tell(group: GroupOfType<"share">) {
  return {
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.epoch,
    assignorName: group.assignor,
    members: group.members.map(({ topics, assigned, ...member }) => ({
      ...member,
      subscribedTopicNames: topics,
      assignment: assignmentOf(assigned),
    })),
  };
}
