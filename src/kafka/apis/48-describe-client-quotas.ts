// The quotas whose entity matches a filter (KIP-546).

import { theCluster } from "../../authorize.ts";
import { quotaTable, type Quota } from "../../security/quota-table.ts";
import { api } from "../api.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { entityField, entityParts, entityRows, refuseEntityTypes } from "../quota-entities.ts";
import { shortList } from "../request-lists.ts";
import { array, bool, float64, int16, int32, int8, string, type Read } from "../../schema/field.ts";

const component = { entityType: string(), matchType: int8(), match: string({ nullable: 0 }) };
const matchTypes = { exact: 0, default: 1, any: 2 } as const;

export const describeClientQuotas = api({
  key: 48,
  name: "DescribeClientQuotas",
  versions: [0, 1],
  flexible: 1,
  isSurvey: true,
  request: { components: array(component, shortList), strict: bool() },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    entries: array(
      { entity: entityField, values: array({ key: string(), value: float64() }) },
      { nullable: 0 },
    ),
  },
  handle: async ({ components, strict }, call) => {
    if (!call.may("describe_configs", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed, entries: null };
    const refusal = refuseEntityTypes(components);
    if (refusal !== null) return { ...errorFields(refusal), entries: null };
    const found = [...call.services.security.rows(quotaTable).values()]
      .filter((quota) => components.every((one) => matches(quota, one)))
      .filter((quota) => !strict || entityRows(quota).length === components.length);
    const entries = await call.budget.map(found, (quota) => ({
      entity: entityRows(quota),
      values: Object.entries(quota.rates).map(([key, value]) => ({ key, value })),
    }));
    return { errorCode: 0, entries };
  },
});

function matches(quota: Quota, { entityType, matchType, match }: Read<typeof component>): boolean {
  const name = quota[entityParts.get(entityType)!];
  if (matchType === matchTypes.any) return name !== undefined;
  return name === (matchType === matchTypes.default ? null : match);
}
