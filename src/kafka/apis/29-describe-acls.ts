// The ACLs that match a filter.

import { errorFields } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, int8, string } from "../../schema/field.ts";
import { findAcls } from "../../security/acls.ts";
import { bindingOf, filterFields, filterOf, refuseAclRequest } from "../acl-bindings.ts";

export const describeAcls = api({
  key: 29,
  name: "DescribeAcls",
  versions: [1, 3],
  flexible: 2,
  isSurvey: true,
  request: filterFields,
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      patternType: int8({ default: 3 }),
      acls: array({
        principal: string(),
        host: string(),
        operation: int8(),
        permissionType: int8(),
      }),
    }),
  },
  handle: async (request, call) => {
    const filter = refuseAclRequest("describe", call) ?? filterOf(request);
    if ("ok" in filter) return { ...errorFields(filter), resources: [] };
    const found = await call.budget.map(findAcls(call.services.security, filter), bindingOf);
    const byResource = Map.groupBy(
      found,
      (one) => `${one.resourceType} ${one.patternType} ${one.resourceName}`,
    );
    return {
      errorCode: 0,
      resources: await call.budget.map([...byResource.values()], (acls) => ({ ...acls[0], acls })),
    };
  },
});
