// The audit log's line for a change over HTTP. That it was allowed is there already; this says that it was done.

import { changesSomething } from "../../src/security/audit.ts";
import type { HttpAnswer } from "../http/message.ts";
import type { RouteContext } from "./route-context.ts";

type Call = Pick<RouteContext, "services" | "context" | "route">;

/** Behind every answer of a route. */
export function auditIfChange(call: Call, { status }: HttpAnswer): void {
  const { action, auditsItself } = call.route;
  if (status < 300 && changesSomething(action) && auditsItself !== true) auditChange(call);
}

/** Also for a change that needs only `read` or `write`. */
export function auditChange({ services: { security }, context, route }: Call): void {
  const { caller, path, search: query } = context;
  if (security.mode !== "off")
    security.audit.changed(caller, route.id, { method: route.method, path, query });
}
