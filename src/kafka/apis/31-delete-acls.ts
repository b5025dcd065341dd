// Removes the ACLs that match filters, one filter after the other.

import { portions } from "../../portions.ts";
import { errorFields } from "../errors.ts";
import { api, type Call } from "../api.ts";
import { array, int16, int32, int8, string } from "../../schema/field.ts";
import { findAcls, removeAcls, type AclFilter } from "../../security/acls.ts";
import {
  aclsPerChange,
  bindingOf,
  filterFields,
  filterOf,
  refuseAclRequest,
} from "../acl-bindings.ts";
import { stepsPerTurn } from "../budget.ts";
import { shortList } from "../request-lists.ts";

export const deleteAcls = api({
  key: 31,
  name: "DeleteAcls",
  versions: [1, 3],
  flexible: 2,
  mayUndo: "change",
  isSurvey: true,
  request: {
    filters: array(filterFields, shortList),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    filterResults: array({
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
      matchingAcls: array({
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
        resourceType: int8(),
        resourceName: string(),
        patternType: int8({ default: 3 }),
        principal: string(),
        host: string(),
        operation: int8(),
        permissionType: int8(),
      }),
    }),
  },
  handle: async ({ filters }, call) => {
    // Old metadata would match nothing, which reads as success.
    const ready = refuseAclRequest("alter", call) ?? (await call.services.broker.cluster.catchUp());
    const filterResults = [];
    for (const one of filters) {
      const filter = ready.ok ? filterOf(one) : ready;
      if ("ok" in filter) filterResults.push({ ...errorFields(filter), matchingAcls: [] });
      else filterResults.push({ errorCode: 0, matchingAcls: await remove(filter, call) });
    }
    return { filterResults };
  },
});

async function remove(filter: AclFilter, { budget, caller, services: { security } }: Call) {
  await budget.spend(stepsPerTurn);
  const outcomes = [];
  for (const acls of portions(findAcls(security, filter), aclsPerChange)) {
    const outcome = errorFields(await removeAcls(security, caller, acls));
    outcomes.push(...acls.map((acl) => ({ ...outcome, ...bindingOf(acl) })));
  }
  return outcomes;
}
