// The leader of a classic group brings everybody's assignment; every member fetches its own.

import { api } from "../api.ts";
import { errorCodes, memberErrorCode } from "../errors.ts";
import { askInRebalance } from "../group-requests.ts";
import { array, bytes, int16, int32, string } from "../../schema/field.ts";

export const syncGroup = api({
  key: 14,
  name: "SyncGroup",
  versions: [0, 5],
  flexible: 4,
  request: {
    groupId: string(),
    generationId: int32(),
    memberId: string(),
    groupInstanceId: string({ from: 3, nullable: 3, default: null }),
    protocolType: string({ from: 5, nullable: 5, default: null }),
    protocolName: string({ from: 5, nullable: 5, default: null }),
    assignments: array({ memberId: string(), assignment: bytes() }),
  },
  response: {
    throttleTimeMs: int32({ from: 1, default: 0 }),
    errorCode: int16(),
    protocolType: string({ from: 5, nullable: 5, default: null }),
    protocolName: string({ from: 5, nullable: 5, default: null }),
    assignment: bytes(),
  },
  handle: async (request, call) => {
    const { groupId, generationId: generation, memberId, groupInstanceId, assignments } = request;
    const none = { assignment: new Uint8Array(0) };
    if (!call.may("read", { type: "group", name: groupId }))
      return { ...none, errorCode: errorCodes.groupAuthorizationFailed };
    const answer = await askInRebalance(call, {
      kind: "syncGroup",
      groupId,
      memberId,
      generation,
      instanceId: groupInstanceId,
      protocolType: request.protocolType,
      protocol: request.protocolName,
      // The group keeps it, the request's memory is given back.
      assignments: await call.budget.map(assignments, (one) => ({
        ...one,
        assignment: one.assignment.slice(),
      })),
    });
    if (!answer.ok) return { ...none, errorCode: memberErrorCode(answer) };
    const { protocolType, protocol: protocolName, assignment } = answer;
    return { errorCode: 0, protocolType, protocolName, assignment };
  },
});
