// A member of a consumer group joins, lives and leaves by one request, and the group assigns for it (KIP-848).

import { topicsToForbid } from "../../broker/forbidden-topics.ts";
import { api, type Call } from "../api.ts";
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
    const allowed: string[] = [];
    await call.budget.map(topics ?? [], (name) => {
      if (call.may("describe", { type: "topic", name })) allowed.push(name);
    });
    if (allowed.length < (topics?.length ?? 0))
      return { errorCode: errorCodes.topicAuthorizationFailed };
    const { epoch, mode } = call.services.security;
    const answer = await call.services.groups.ask({
      kind: "consumerHeartbeat",
      groupId,
      ...clientOf(call),
      memberId: isNew ? newMemberId(call, instanceId) : memberId,
      memberEpoch,
      instanceId,
      rackId,
      rebalanceTimeoutMs,
      topics: topics && allowed,
      pattern: subscribedTopicRegex,
      assignor: request.serverAssignor,
      owned: request.topicPartitions,
      sessionTimeoutMs: -1,
      wantsAssignment: mode === "on" && toldAt.get(call.connection) !== epoch,
    });
    if (!answer.ok) return { errorCode: groupErrorCode(answer), errorMessage: answer.detail };
    if (await reportRights(call, groupId, answer)) toldAt.set(call.connection, epoch);
    else toldAt.delete(call.connection);
    return {
      errorCode: 0,
      memberId: answer.memberId,
      memberEpoch: answer.memberEpoch,
      heartbeatIntervalMs: answer.heartbeatIntervalMs,
      assignment:
        answer.assignment === null
          ? null
          : {
              topicPartitions: answer.assignment.filter(({ topicId }) => isVisible(topicId, call)),
            },
    };
  },
});

/** The epoch of the ACLs by which a connection's member knows its assignment. */
const toldAt = new WeakMap<object, number>();

/** false: the coordinator did not take it, and the next heartbeat must try again. */
async function reportRights(
  call: Call,
  groupId: string,
  answer: Parameters<typeof topicsToForbid>[0],
): Promise<boolean> {
  const { services } = call;
  const topics = topicsToForbid(
    answer,
    (topicId) => services.topicName(topicId),
    (name) => call.allows("describe", { type: "topic", name }),
  );
  if (topics === null) return true;
  const { memberId } = answer;
  return (await services.groups.ask({ kind: "forbidTopics", groupId, memberId, topics })).ok;
}

/** A member hears only of topics that it may describe. */
function isVisible(topicId: string, call: Call): boolean {
  const name = call.services.topicName(topicId);
  return name === null || call.allows("describe", { type: "topic", name });
}
