// Deletes groups without members, and their offsets.

import { api } from "../api.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { distinct } from "../request-lists.ts";
import { array, int16, int32, list, string } from "../../schema/field.ts";

export const deleteGroups = api({
  key: 42,
  name: "DeleteGroups",
  versions: [0, 3],
  flexible: 2,
  mayUndo: "change",
  request: { groupsNames: list(string()) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      groupId: string(),
      errorCode: int16(),
      errorMessage: string({ from: 3, nullable: 3, default: null }),
    }),
  },
  handle: async ({ groupsNames }, call) => {
    const answer = async (groupId: string) => {
      if (!call.may("delete", { type: "group", name: groupId }))
        return { groupId, errorCode: errorCodes.groupAuthorizationFailed };
      const gone = await call.services.groups.ask({ kind: "deleteGroup", groupId });
      if (gone.ok) return { groupId, errorCode: 0 };
      return { groupId, errorCode: groupErrorCode(gone), errorMessage: gone.detail };
    };
    const groupIds = await distinct(groupsNames, String, call.budget);
    return { results: await call.budget.each(groupIds, answer) };
  },
});
