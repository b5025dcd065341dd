// A member of a consumer group joins, lives and leaves by one request, and the group assigns for it (KIP-848).

import { api } from "../api.ts";
import { longList } from "../request-lists.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { clientOf, newMemberId } from "../group-requests.ts";
import { array, int16, int32, list, string, struct, uuid } from "../../schema/field.ts";

const topicPartitions = { topicId: uuid(), partitions: list(int32(), longList) };

export const consumerGroupHeartbeat = api({
  key: 68,
  name: "ConsumerGroupHeartbeat",
  versions: [0, 1],
  flexible: 0,
  request: {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    instanceId: string({ nullable: 0, default: null }),
    rackId: string({ nullable: 0, default: null }),
    rebalanceTimeoutMs: int32({ default: -1 }),
    subscribedTopicNames: list(string(), { nullable: 0, default: null }),
    subscribedTopicRegex: string({ from: 1, nullable: 1, default: null }),
    serverAssignor: string({ nullable: 0, default: null }),
    topicPartitions: array(topicPartitions, { nullable: 0, default: null }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    memberId: string({ nullable: 0, default: null }),
    memberEpoch: int32({ default: 0 }),
    heartbeatIntervalMs: int32({ default: 0 }),
    assignment: struct({ topicPartitions: array(topicPartitions) }, { nullable: 0, default: null }),
  },
  handle: async (request, call) => {
    const { groupId, memberId, memberEpoch, instanceId, rackId } = request;
    if (!call.may("read", { type: "group", name: groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed };
    // From version 1 on members choose their ids themselves.
    const isNew = memberId === "" && memberEpoch === 0 && call.version === 0;
    const { rebalanceTimeoutMs, subscribedTopicNames: topics, subscribedTopicRegex } = request;
    const answer = await call.services.groups.ask({
      kind: "consumerHeartbeat",
      groupId,
      ...clientOf(call),
      memberId: isNew ? newMemberId(call, instanceId) : memberId,
      memberEpoch,
      instanceId,
      rackId,
      rebalanceTimeoutMs,
      topics:
        topics &&
        (
          await call.budget.map(topics, (name) =>
            call.may("describe", { type: "topic", name }) ? name : null,
          )
        ).filter((name) => name !== null),
      pattern: subscribedTopicRegex,
      assignor: request.serverAssignor,
      owned: request.topicPartitions,
      sessionTimeoutMs: -1,
    });
    if (!answer.ok) return { errorCode: groupErrorCode(answer), errorMessage: answer.detail };
    return {
      errorCode: 0,
      memberId: answer.memberId,
      memberEpoch: answer.memberEpoch,
      heartbeatIntervalMs: answer.heartbeatIntervalMs,
      assignment: answer.assignment === null ? null : { topicPartitions: answer.assignment },
    };
  },
});
