// The groups that a node coordinates; clients ask every node.

import { api } from "../api.ts";
import { shortList } from "../request-lists.ts";
import { listErrorCode } from "../errors.ts";
import { array, int16, int32, list, string } from "../../schema/field.ts";
import { theCluster } from "../../authorize.ts";

export const listGroups = api({
  key: 16,
  name: "ListGroups",
  versions: [0, 5],
  flexible: 3,
  isSurvey: true,
  request: {
    statesFilter: list(string(), { from: 4, ...shortList }),
    typesFilter: list(string(), { from: 5, ...shortList }),
  },
  response: {
    throttleTimeMs: int32({ from: 1, default: 0 }),
    errorCode: int16(),
    groups: array({
      groupId: string(),
      protocolType: string(),
      groupState: string({ from: 4, default: "" }),
      groupType: string({ from: 5, default: "" }),
    }),
  },
  handle: async ({ statesFilter, typesFilter }, call) => {
    const groups = await call.services.groups.list();
    if ("ok" in groups) return { errorCode: listErrorCode(groups), groups: [] };
    const states = new Set(statesFilter.map((state) => state.toLowerCase()));
    const types = new Set(typesFilter.map((type) => type.toLowerCase()));
    const isWanted = ({ state, type }: (typeof groups)[number]): boolean =>
      (states.size === 0 || states.has(state.toLowerCase())) &&
      (types.size === 0 || types.has(type));
    const seesAll = call.allows("describe", theCluster);
    return {
      errorCode: 0,
      groups: groups
        .filter(isWanted)
        .filter(({ groupId: name }) => seesAll || call.allows("describe", { type: "group", name }))
        .map(({ groupId, protocolType, state, type }) => ({
          groupId,
          protocolType,
          groupState: state,
          groupType: type,
        })),
    };
  },
});
