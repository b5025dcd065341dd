// A member of a share group joins, lives and leaves by one request, and hears of its topics' partitions (KIP-932).

import { array, int16, int32, list, string, struct, uuid } from "../../schema/field.ts";
import { api } from "../api.ts";
import { errorCodes, shareGroupErrorCode } from "../errors.ts";
import { clientOf } from "../group-requests.ts";

export const shareGroupHeartbeat = api({
  key: 76,
  name: "ShareGroupHeartbeat",
  versions: [1, 1],
  flexible: 0,
  since: 3,
  request: {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    rackId: string({ nullable: 0, default: null }),
    subscribedTopicNames: list(string(), { nullable: 0, default: null }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    memberId: string({ nullable: 0, default: null }),
    memberEpoch: int32({ default: 0 }),
    heartbeatIntervalMs: int32({ default: 0 }),
    assignment: struct(
      { topicPartitions: array({ topicId: uuid(), partitions: list(int32()) }) },
      { nullable: 0, default: null },
    ),
  },
  handle: async ({ subscribedTopicNames: named, ...who }, call) => {
    if (!call.may("read", { type: "group", name: who.groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed };
    const allowed: string[] = [];
    await call.budget.map(named ?? [], (name) => {
      if (call.may("describe", { type: "topic", name })) allowed.push(name);
    });
    if (allowed.length < (named?.length ?? 0))
      return { errorCode: errorCodes.topicAuthorizationFailed };
    const topics = named && allowed;
    const request = { kind: "shareHeartbeat", ...who, ...clientOf(call), topics } as const;
    const answer = await call.services.groups.ask(request);
    if (!answer.ok) return { errorCode: shareGroupErrorCode(answer), errorMessage: answer.detail };
    const { memberEpoch, heartbeatIntervalMs, assignment: topicPartitions } = answer;
    const assignment = topicPartitions && { topicPartitions };
    return { errorCode: 0, memberId: who.memberId, memberEpoch, heartbeatIntervalMs, assignment };
  },
});
