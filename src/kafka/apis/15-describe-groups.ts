// Classic groups and who is in them. One that is not there is "Dead"; so are the other kinds, which have their own APIs.

import { api, type Call } from "../api.ts";
import { distinct } from "../request-lists.ts";
import { authorizedOperations } from "../authorized-operations.ts";
import { codes } from "../../errors.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { array, bool, bytes, int16, int32, list, string } from "../../schema/field.ts";

export const describeGroups = api({
  key: 15,
  name: "DescribeGroups",
  versions: [0, 6],
  flexible: 5,
  isSurvey: true,
  request: { groups: list(string()), includeAuthorizedOperations: bool({ from: 3 }) },
  response: {
    throttleTimeMs: int32({ from: 1, default: 0 }),
    groups: array({
      errorCode: int16(),
      errorMessage: string({ from: 6, nullable: 6, default: null }),
      groupId: string(),
      groupState: string(),
      protocolType: string(),
      protocolData: string(),
      members: array({
        memberId: string(),
        groupInstanceId: string({ from: 4, nullable: 4, default: null }),
        clientId: string(),
        clientHost: string(),
        memberMetadata: bytes(),
        memberAssignment: bytes(),
      }),
      authorizedOperations: int32({ from: 3, default: -2147483648 }),
    }),
  },
  handle: async ({ groups, includeAuthorizedOperations }, call) => ({
    groups: await call.budget.each(await distinct(groups, String, call.budget), async (name) => ({
      ...(await described(name, call)),
      ...(includeAuthorizedOperations && {
        authorizedOperations: authorizedOperations({ type: "group", name }, call),
      }),
    })),
  }),
});

async function described(groupId: string, call: Call) {
  const none = { groupId, groupState: "", protocolType: "", protocolData: "", members: [] };
  if (!call.may("describe", { type: "group", name: groupId }))
    return { ...none, errorCode: errorCodes.groupAuthorizationFailed };
  const group = await call.services.groups.ask({ kind: "describeGroup", groupId });
  if (!group.ok && group.code !== "group_id_not_found")
    return { ...none, errorCode: groupErrorCode(group) };
  if (!group.ok || group.type !== "classic") {
    const errorMessage = group.ok ? `Group ${groupId} is not a classic group.` : group.detail;
    const isTold = call.version >= 6;
    const errorCode = isTold ? codes.group_id_not_found.kafka : 0;
    return { ...none, groupState: "Dead", errorCode, errorMessage: isTold ? errorMessage : null };
  }
  return {
    errorCode: 0,
    groupId,
    groupState: group.state,
    protocolType: group.protocolType,
    protocolData: group.protocol,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      memberMetadata: member.metadata,
      memberAssignment: member.assignment,
    })),
  };
}
