// Access rules: there are none until there is security, which Kafka says so as well.

import { errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, int8, string } from "../../schema/field.ts";

export const deleteAcls = api({
  key: 31,
  name: "DeleteAcls",
  versions: [1, 3],
  flexible: 2,
  request: {
    filters: array({
      resourceTypeFilter: int8(),
      resourceNameFilter: string({ nullable: 0 }),
      patternTypeFilter: int8({ default: 3 }),
      principalFilter: string({ nullable: 0 }),
      hostFilter: string({ nullable: 0 }),
      operation: int8(),
      permissionType: int8(),
    }),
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
  handle: async ({ filters }, { budget }) => ({
    filterResults: await budget.map(filters, () => ({
      errorCode: errorCodes.securityDisabled,
      errorMessage: "No authorizer is configured",
      matchingAcls: [],
    })),
  }),
});
