// Consumer groups, who is in them, what each has and shall have.

import { api, type Call } from "../api.ts";
import {
  assignmentField,
  assignmentOf,
  describedGroups,
  type GroupOfType,
} from "../described-groups.ts";
import { array, bool, int16, int32, int8, list, string } from "../../schema/field.ts";

const memberTypes = { classic: 0, consumer: 1 } as const;

export const consumerGroupDescribe = api({
  key: 69,
  name: "ConsumerGroupDescribe",
  versions: [0, 1],
  flexible: 0,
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
        instanceId: string({ nullable: 0, default: null }),
        rackId: string({ nullable: 0, default: null }),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: list(string()),
        subscribedTopicRegex: string({ nullable: 0, default: null }),
        assignment: assignmentField,
        targetAssignment: assignmentField,
        memberType: int8({ from: 1, default: -1 }),
      }),
      authorizedOperations: int32({ default: -2147483648 }),
    }),
  },
  handle: async (request, call) => ({
    groups: await describedGroups(request, call, {
      type: "consumer",
      tell: (group) => toldGroup(group, call),
    }),
  }),
});

function toldGroup(group: GroupOfType<"consumer">, call: Call) {
  const isVisible = (name: string): boolean => call.allows("describe", { type: "topic", name });
  return {
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: group.assignor,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      rackId: member.rackId,
      memberEpoch: member.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: member.topics,
      subscribedTopicRegex: member.pattern === "" ? null : member.pattern,
      assignment: assignmentOf(member.assigned.filter(({ topic }) => isVisible(topic))),
      targetAssignment: assignmentOf(member.target.filter(({ topic }) => isVisible(topic))),
      memberType: member.isClassic ? memberTypes.classic : memberTypes.consumer,
    })),
  };
}
