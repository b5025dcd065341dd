// Access rules: there are none until there is security, which Kafka says so as well.

import { errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, int8, string } from "../../schema/field.ts";

export const createAcls = api({
  key: 30,
  name: "CreateAcls",
  versions: [1, 3],
  flexible: 2,
  request: {
    creations: array({
      resourceType: int8(),
      resourceName: string(),
      resourcePatternType: int8({ default: 3 }),
      principal: string(),
      host: string(),
      operation: int8(),
      permissionType: int8(),
    }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({ errorCode: int16(), errorMessage: string({ nullable: 0, default: null }) }),
  },
  handle: async ({ creations }, { budget }) => ({
    results: await budget.map(creations, () => ({
      errorCode: errorCodes.securityDisabled,
      errorMessage: "No authorizer is configured",
    })),
  }),
});
