// Sets and removes quotas (KIP-546).

import { objectFrom } from "../../bytes/numeric-names.ts";
import { theCluster } from "../../authorize.ts";
import { refuse } from "../../errors.ts";
import { alterQuota, refuseQuotaChange } from "../../security/quota-table.ts";
import { api, type Call } from "../api.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { entityField, entityParts, refuseEntityTypes } from "../quota-entities.ts";
import { markRepeated, shortList } from "../request-lists.ts";
import { array, bool, float64, int16, int32, string, type Read } from "../../schema/field.ts";

const entry = {
  entity: entityField,
  ops: array({ key: string(), value: float64(), remove: bool() }, shortList),
};

export const alterClientQuotas = api({
  key: 49,
  name: "AlterClientQuotas",
  versions: [0, 1],
  flexible: 1,
  mayUndo: "change",
  request: { entries: array(entry, shortList), validateOnly: bool() },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    entries: array({
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
      entity: entityField,
    }),
  },
  handle: async ({ entries, validateOnly }, call) => {
    const mayAlter = call.may("alter_configs", theCluster);
    const answer = async (one: Entry) => ({
      entity: one.entity,
      ...(mayAlter
        ? errorFields(await alter(one, { validateOnly }, call))
        : { errorCode: errorCodes.clusterAuthorizationFailed }),
    });
    return {
      entries: await call.budget.each(
        await markRepeated(entries, entityKey, call.budget),
        answer,
        ({ entity, ops }) => entity.length + ops.length,
      ),
    };
  },
});

type Entry = Read<typeof entry> & { readonly isRepeated: boolean };

const entityKey = ({ entity }: Read<typeof entry>): string =>
  entity
    .map((one) => JSON.stringify([one.entityType, one.entityName]))
    .sort()
    .join();

async function alter(
  { entity, ops, isRepeated }: Entry,
  { validateOnly }: { readonly validateOnly: boolean },
  call: Call,
) {
  if (isRepeated) return refuse("invalid_request", "The entity is changed twice");
  const refusal = refuseEntityTypes(entity);
  if (refusal !== null) return refusal;
  const rates = objectFrom(ops.map(({ key, value, remove }) => [key, remove ? null : value]));
  if (Object.keys(rates).length < ops.length)
    return refuse("invalid_request", "A rate is changed twice");
  const parts = entity.map((one) => [entityParts.get(one.entityType)!, one.entityName] as const);
  const change = { ...Object.fromEntries(parts), rates };
  if (validateOnly) return refuseQuotaChange(change) ?? { ok: true as const };
  return await alterQuota(call.services.security, call.caller, change);
}
