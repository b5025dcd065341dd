// Which users have a password, for which mechanisms (KIP-554).

import { theCluster } from "../../authorize.ts";
import { refuse } from "../../errors.ts";
import { scramMechanisms } from "../../security/scram.ts";
import { credentialsOfUser, userNames } from "../../security/scram-users.ts";
import { api } from "../api.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { shortList } from "../request-lists.ts";
import { array, int16, int32, int8, string } from "../../schema/field.ts";

export const describeUserScramCredentials = api({
  key: 50,
  name: "DescribeUserScramCredentials",
  versions: [0, 0],
  flexible: 0,
  isSurvey: true,
  request: { users: array({ name: string() }, { nullable: 0, ...shortList }) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    results: array({
      user: string(),
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
      credentialInfos: array({ mechanism: int8(), iterations: int32() }, { default: [] }),
    }),
  },
  handle: async ({ users }, call) => {
    if (!call.may("describe", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed, results: [] };
    const { security } = call.services;
    const names =
      users === null || users.length === 0 ? userNames(security) : users.map(({ name }) => name);
    const results = await call.budget.map([...Map.groupBy(names, String)], ([user, { length }]) => {
      if (length > 1)
        return {
          user,
          ...errorFields(refuse("duplicate_resource", "The user is asked for twice")),
        };
      const credentialInfos = credentialsOfUser(security, user).map(
        ({ mechanism, iterations }) => ({
          mechanism: scramMechanisms.indexOf(mechanism) + 1,
          iterations,
        }),
      );
      if (credentialInfos.length > 0) return { user, errorCode: 0, credentialInfos };
      return { user, ...errorFields(refuse("resource_not_found", "The user has no password")) };
    });
    return { errorCode: 0, results };
  },
});
