// The door's two cookies. Scripts cannot read them, and other hosts cannot set them (the __Host- prefix).
//
// Cookies know no ports, so the cluster's id is in their names: two clusters may run on one host.

import type { RouteContext } from "./route-context.ts";

const cookies = {
  session: { suffix: "", sameSite: "Strict" },
  // A Strict cookie is not sent on the way back from a provider.
  login: { suffix: "-login", sameSite: "Lax" },
} as const;

type Kind = keyof typeof cookies;
type Visit = Pick<RouteContext, "services" | "context">;

export function cookieOf(visit: Visit, kind: Kind): string | undefined {
  const start = `${nameOf(visit, kind)}=`;
  const pairs = visit.context.headers["cookie"]?.split(/; ?/);
  return pairs?.find((pair) => pair.startsWith(start))?.slice(start.length);
}

/** One an answer. `value` must need no quoting; without it the cookie is removed. */
export function setCookie(
  visit: Visit,
  kind: Kind,
  { value, ttlMs } = { value: "", ttlMs: 0 },
): void {
  const life = `Max-Age=${Math.floor(ttlMs / 1_000)}`;
  const { ownHeaders } = visit.context;
  ownHeaders["set-cookie"] =
    `${nameOf(visit, kind)}=${value}; Path=/; ${life}; HttpOnly; Secure; SameSite=${cookies[kind].sameSite}`;
  ownHeaders["cache-control"] = "no-store";
}

const nameOf = ({ services }: Visit, kind: Kind): string =>
  `__Host-rivulet-${services.security.tokens?.audience}${cookies[kind].suffix}`;
