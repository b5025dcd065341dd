// What ConsumerGroupDescribe and ShareGroupDescribe do alike: who may see a group, and why it is not told.

import type { DescribedGroup, OfTopic } from "../broker/groups.ts";
import { codes } from "../errors.ts";
import { array, int32, list, string, struct, uuid } from "../schema/field.ts";
import type { Call } from "./api.ts";
import { authorizedOperations } from "./authorized-operations.ts";
import { errorCodes, groupErrorCode } from "./errors.ts";
import { distinct } from "./request-lists.ts";

type GroupType = "consumer" | "share";
export type GroupOfType<Type extends GroupType> = Extract<DescribedGroup, { readonly type: Type }>;

interface DescribeRequest {
  readonly groupIds: readonly string[];
  readonly includeAuthorizedOperations: boolean;
}

export const assignmentField = struct({
  topicPartitions: array({ topicId: uuid(), topicName: string(), partitions: list(int32()) }),
});

export const assignmentOf = (topics: readonly OfTopic<number>[]) => ({
  topicPartitions: topics.map((one) => ({ ...one, topicName: one.topic })),
});

/** A row for each distinct group. `tell` gives the fields of one that is of that type and may be seen. */
export async function describedGroups<Type extends GroupType, Told extends object>(
  { groupIds, includeAuthorizedOperations }: DescribeRequest,
  call: Call,
  { type, tell }: { readonly type: Type; readonly tell: (group: GroupOfType<Type>) => Told },
) {
  return await call.budget.each(await distinct(groupIds, String, call.budget), async (groupId) => {
    const found = await visibleGroup(groupId, type, call);
    return {
      groupId,
      ...("errorCode" in found
        ? { ...found, members: [] }
        : { errorCode: 0, ...tell(found as GroupOfType<Type>) }),
      ...(includeAuthorizedOperations && {
        authorizedOperations: authorizedOperations({ type: "group", name: groupId }, call),
      }),
    };
  });
}

async function visibleGroup(
  groupId: string,
  type: GroupType,
  call: Call,
): Promise<DescribedGroup | { readonly errorCode: number; readonly errorMessage?: string }> {
  if (!call.may("describe", { type: "group", name: groupId }))
    return { errorCode: errorCodes.groupAuthorizationFailed };
  const group = await call.services.groups.ask({ kind: "describeGroup", groupId });
  if (!group.ok) return { errorCode: groupErrorCode(group), errorMessage: group.detail };
  if (group.type !== type) {
    const errorMessage = `Group ${groupId} is not a ${type} group.`;
    return { errorCode: codes.group_id_not_found.kafka, errorMessage };
  }
  const isVisible = (name: string): boolean => call.allows("describe", { type: "topic", name });
  if (group.members.every(({ topics }) => topics.every(isVisible))) return group;
  const errorMessage = "The group reads topics that the client may not describe";
  return { errorCode: errorCodes.topicAuthorizationFailed, errorMessage };
}
