// Which requests are given up when their caller has hung up (src/leaving.ts).

import { graceMs, onBehalfOf } from "../../src/leaving.ts";
import { changesSomething } from "../../src/security/audit.ts";
import type { Answering } from "../http/message.ts";
import type { RouteContext } from "./route-context.ts";

/** Calls the route's handler; that of an administrator's change for as long as its caller stays. */
export function runRoute(call: RouteContext): Answering {
  const { action, handle, mayUndo, isProcedure } = call.route;
  const isChange = mayUndo === true || (changesSomething(action) && isProcedure !== true);
  return isChange ? forCaller(call, () => handle(call)) : handle(call);
}

export function forCaller<T>({ context }: RouteContext, work: () => T | Promise<T>): Promise<T> {
  const { request, startedAt } = context;
  return onBehalfOf({ signal: request.signal, graceEnd: startedAt + graceMs }, work);
}

/** Whether a read has thrown only because its caller hung up. */
export const isEndedRead = ({ request }: RouteContext["context"], thrown: unknown): boolean =>
  request.method === "GET" && request.signal.aborted && thrown === request.signal.reason;
