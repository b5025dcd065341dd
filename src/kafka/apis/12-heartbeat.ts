// A member of a classic group is alive, and hears whether it has to join again.

import { api } from "../api.ts";
import { errorCodes, memberErrorCode } from "../errors.ts";
import { int16, int32, string } from "../../schema/field.ts";

export const heartbeat = api({
  key: 12,
  name: "Heartbeat",
  versions: [0, 4],
  flexible: 4,
  request: {
    groupId: string(),
    generationId: int32(),
    memberId: string(),
    groupInstanceId: string({ from: 3, nullable: 3, default: null }),
  },
  response: { throttleTimeMs: int32({ from: 1, default: 0 }), errorCode: int16() },
  handle: async ({ groupId, generationId, memberId, groupInstanceId: instanceId }, call) => {
    if (!call.may("read", { type: "group", name: groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed };
    const identity = { memberId, instanceId, generation: generationId };
    const answer = await call.services.groups.ask({ kind: "heartbeat", groupId, ...identity });
    return { errorCode: answer.ok ? 0 : memberErrorCode(answer) };
  },
});
