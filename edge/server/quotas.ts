// /v1/quotas: which quotas there are. Left to others: holding callers to them (throttling.ts).

import { alterQuota, quotaTable } from "../../src/security/quota-table.ts";
import { route, type Route } from "./route.ts";

// A quota must not keep an administrator from removing it.
const ofQuotas = {
  path: "/v1/quotas",
  quota: "exempt",
  resource: "cluster",
} as const;

export const quotaRoutes: readonly Route[] = [
  route({
    ...ofQuotas,
    id: "listQuotas",
    method: "GET",
    summary: "The quotas of users and client ids",
    action: "describe_configs",
    answers: { 200: { description: "All", shape: "QuotaList" } },
    handle(call) {
      const rows = call.services.security.rows(quotaTable);
      return call.json(200, { items: [...rows.keys()].sort().map((key) => rows.get(key)) });
    },
  }),
  route({
    ...ofQuotas,
    id: "alterQuota",
    method: "PATCH",
    summary: "Set rates of a user, a client id or both; null removes a rate",
    auditsItself: true,
    action: "alter_configs",
    json: "QuotaChange",
    answers: { 200: { description: "The quota afterwards", shape: "Quota" } },
    async handle(call, body) {
      const changed = await alterQuota(call.services.security, call.caller, body);
      return changed.ok ? call.json(200, changed.quota) : call.refuse(changed);
    },
  }),
];
