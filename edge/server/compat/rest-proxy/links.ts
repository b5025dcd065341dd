// Where the REST Proxy lies on the HTTP door, and URLs into it.

import { reachedAt, type RequestContext } from "../../request-context.ts";

export const proxyPath = "/compat/rest-proxy";

/** By the name under which the caller came, which may be a balancer's: any node serves what a link leads to. */
export function linkTo(context: RequestContext, steps: readonly (string | number)[]): string {
  const isBehindTls = context.headers["x-forwarded-proto"] === "https";
  const origin = isBehindTls ? reachedAt(context).replace("http:", "https:") : reachedAt(context);
  const path = steps.map((step) => encodeURIComponent(String(step).toWellFormed()));
  return [`${origin}${proxyPath}`, ...path].join("/");
}
