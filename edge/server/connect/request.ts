// One request to Connect's REST API, and its reply.

import type { RouteContext } from "../route-context.ts";
import type { Method } from "../route.ts";

export type Line = `${Method} /${string}`;

export interface Request {
  readonly http: RouteContext;
  /** Of the path: a connector's or a plugin's; "" where it has none. */
  readonly name: string;
  /** Of the path; NaN where it has none. */
  readonly task: number;
  readonly query: URLSearchParams;
  readonly body: () => Promise<unknown>;
}

export interface Reply {
  readonly status: number;
  readonly json?: unknown;
  readonly location?: string;
}
