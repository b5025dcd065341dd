// New ACLs; one that is there already stays as it is.

import { portions } from "../../portions.ts";
import { errorFields } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, int8, string } from "../../schema/field.ts";
import { addAcls, type Acl } from "../../security/acls.ts";
import { aclOf, aclsPerChange, refuseAclRequest } from "../acl-bindings.ts";
import { longList } from "../request-lists.ts";

export const createAcls = api({
  key: 30,
  name: "CreateAcls",
  versions: [1, 3],
  flexible: 2,
  mayUndo: "change",
  request: {
    creations: array(
      {
        resourceType: int8(),
        resourceName: string(),
        resourcePatternType: int8({ default: 3 }),
        principal: string(),
        host: string(),
        operation: int8(),
        permissionType: int8(),
      },
      longList,
    ),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({ errorCode: int16(), errorMessage: string({ nullable: 0, default: null }) }),
  },
  handle: async ({ creations }, call) => {
    const refusal = refuseAclRequest("alter", call);
    const asked = await call.budget.map(
      creations,
      (one) => refusal ?? aclOf({ ...one, patternType: one.resourcePatternType }),
    );
    const results = [];
    for (const some of portions(asked, aclsPerChange)) {
      const acls = some.filter((one): one is Acl => !("ok" in one));
      const added = await addAcls(call.services.security, call.caller, acls);
      results.push(...some.map((one) => errorFields("ok" in one ? one : added)));
    }
    return { results };
  },
});
