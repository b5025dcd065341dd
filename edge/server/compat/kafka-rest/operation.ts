// What Upstash's API and the REST Proxy's have in common: a table of operations, each with the right that it needs.
//
//   row -> caller, quota (compat-route.ts) -> the right on the topic or group of the path -> handler
//
// Left to others: how errors look, and what an operation does.

import type { Action } from "../../../../src/authorize.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { paramsOf, undeclared, type CompatApi } from "../../compat-route.ts";
import type { RouteContext } from "../../route-context.ts";
import type { Method, Route } from "../../route.ts";
import { throttle } from "../../throttling.ts";

export interface RestCall {
  /** About the path's topic or group, if the operation's right is on one. */
  readonly http: RouteContext;
  /** Of the path, decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
}

export type Operation = readonly [
  /** "GET|POST /commit/{group}/{instance}" */
  line: `${string} /${string}`,
  action: Action,
  /** "topics", "groups": the handler asks about each that the request names, and lists those that the caller may see. */
  on: "topic" | "group" | "cluster" | "topics" | "groups",
  handle: (call: RestCall) => HttpAnswer | Promise<HttpAnswer>,
];

export interface Mount {
  /** Label of the metrics. */
  readonly id: string;
  /** A regular expression for what stands before an operation's path. */
  readonly prefix: string;
}

const resources = {
  topic: { resource: "topic", of: "each" },
  topics: { resource: "topic", of: "each" },
  group: { resource: "group", of: "each" },
  groups: { resource: "group", of: "each" },
  cluster: { resource: "cluster" },
} as const;

export function tableOf({ id, prefix }: Mount, operations: readonly Operation[]) {
  return operations.flatMap((operation): CompatApi["table"] => {
    const [line, action, on] = operation;
    const [methods, path] = line.split(" ");
    // Clients that join a URL's parts double a slash now and then.
    const steps = path.split("/").filter((step) => step !== "");
    const template = steps.map((step) => `/+${step.replace(/\{(\w+)\}/, "(?<$1>[^/]+)")}`).join("");
    const pattern = new RegExp(`^${prefix}${template}/?$`);
    return (methods.split("|") as Method[]).map((method) => {
      const route: Route = {
        id,
        method,
        path: prefix,
        summary: line,
        action,
        ...resources[on],
        ...undeclared,
        handle: (http) => perform(http, operation, pattern),
      };
      return { pattern, route };
    });
  });
}

async function perform(
  opened: RouteContext,
  [, action, on, handle]: Operation,
  pattern: RegExp,
): Promise<HttpAnswer> {
  const { context } = opened;
  if (action === "read" || action === "write") checkDeliberate(opened);
  const params = paramsOf(context.path, pattern);
  const http = on === "topic" || on === "group" ? about(opened, on, params[on]) : opened;
  // Before the body is charged: else one that is larger than a second's quota could never be written.
  if (action === "write") granted(await throttle(http, "producer_byte_rate"));
  return await handle({ http, params, query: new URLSearchParams(context.search) });
}

/** The call about one topic or group. Throws unless the caller has its operation's right on it. */
export function about(http: RouteContext, type: "topic" | "group", name: string): RouteContext {
  granted(http.forbidden(http.route.action, { type, name }));
  return http.about(type, name);
}

/** In these APIs a GET writes records, or moves a consumer on. An image on anybody's page is a GET without an Origin, which
 *  the gate lets pass; and the answer to HEAD would drop the records that it has taken. */
function checkDeliberate({ context: { request, headers } }: RouteContext): void {
  if (request.method === "HEAD")
    throw new Fault("method_not_allowed", "This operation changes something: HEAD is not taken");
  const { origin, "sec-fetch-site": site = "none" } = headers;
  if (origin === undefined && site !== "none" && site !== "same-origin")
    throw new Fault("origin_not_allowed", "A link or an image of another site may not call this");
}
