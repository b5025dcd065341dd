// Which requests are given up when their caller has hung up (src/leaving.ts).

import type { Refusal } from "../../src/errors.ts";
import { confirmRight, graceMs, onBehalfOf } from "../../src/leaving.ts";
import type { Answering } from "../http/message.ts";
import type { RouteContext } from "./route-context.ts";

/** Calls the route's handler; that of an administrator's change for as long as its caller stays. */
export function runRoute(call: RouteContext): Answering {
  const { handle, isProcedure } = call.route;
  return call.isChange && isProcedure !== true ? forCaller(call, () => handle(call)) : handle(call);
}

/** `signal`: gives the work up. */
export function forCaller<T>(
  call: RouteContext,
  work: () => T | Promise<T>,
  signal = call.context.request.signal,
): Promise<T> {
  const { startedAt } = call.context;
  // Nobody can revoke local.key, so it serves an operator whose node cannot catch up.
  const isSure = call.services.security.mode === "off" || call.caller.mechanism === "local_key";
  const lapsed = isSure ? undefined : () => call.recheck();
  return onBehalfOf({ signal, graceEnd: startedAt + graceMs, lapsed }, work);
}

/** call.recheck() by current keys and ACLs, for a change on whose way nobody else asks. */
export const confirmCaller = (call: RouteContext): Promise<Refusal | null> =>
  forCaller(call, () => confirmRight(call.services.broker.cluster));

/** Whether a read has thrown only because its caller hung up. */
export const isEndedRead = ({ request }: RouteContext["context"], thrown: unknown): boolean =>
  request.method === "GET" && request.signal.aborted && thrown === request.signal.reason;
