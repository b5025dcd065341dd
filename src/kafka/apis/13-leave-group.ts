// Members leave a classic group: one its own, or several whom an administrator names.

import { codes } from "../../errors.ts";
import { api } from "../api.ts";
import { longList } from "../request-lists.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { array, int16, int32, string } from "../../schema/field.ts";

export const leaveGroup = api({
  key: 13,
  name: "LeaveGroup",
  versions: [0, 5],
  flexible: 4,
  request: {
    groupId: string(),
    memberId: string({ to: 2 }),
    members: array(
      {
        memberId: string(),
        groupInstanceId: string({ nullable: 3, default: null }),
        reason: string({ from: 5, nullable: 5, default: null }),
      },
      { from: 3, ...longList },
    ),
  },
  response: {
    throttleTimeMs: int32({ from: 1, default: 0 }),
    errorCode: int16(),
    members: array(
      {
        memberId: string(),
        groupInstanceId: string({ nullable: 3 }),
        errorCode: int16(),
      },
      { from: 3, default: [] },
    ),
  },
  handle: async ({ groupId, memberId, members }, call) => {
    if (!call.may("read", { type: "group", name: groupId }))
      return { errorCode: errorCodes.groupAuthorizationFailed };
    const leaving =
      call.version < 3 ? [{ memberId, groupInstanceId: null, reason: null }] : members;
    const answer = await call.services.groups.ask({
      kind: "leaveGroup",
      groupId,
      members: await call.budget.map(leaving, ({ groupInstanceId: instanceId, ...one }) => ({
        ...one,
        instanceId,
      })),
    });
    if (!answer.ok) return { errorCode: groupErrorCode(answer) };
    const outcomes = await call.budget.map(
      answer.members,
      ({ code, instanceId: groupInstanceId, ...one }) => ({
        memberId: one.memberId,
        groupInstanceId,
        errorCode: code === null ? 0 : codes[code].kafka,
      }),
    );
    return { errorCode: call.version < 3 ? outcomes[0].errorCode : 0, members: outcomes };
  },
});
