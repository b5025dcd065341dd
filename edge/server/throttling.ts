// Quotas at the HTTP door: a caller in debt waits up to a second, and is refused beyond that; an open stream slows down.
//
// Promise: handleThrottled() applies nothing of what it refuses. Left to others: the buckets (src/security/quotas.ts), charging bytes
// (wherever they are known).

import { refuse, type Refusal } from "../../src/errors.ts";
import { waitOutDebt } from "../../src/security/debt.ts";
import type { RateName } from "../../src/security/quota-table.ts";
import { sleep } from "../../src/world.ts";
import type { HttpAnswer } from "../http/message.ts";
import { setRetryAfter } from "./problem.ts";
import type { RouteContext } from "./route-context.ts";
import type { Route } from "./route.ts";

const delayMsMax = 1_000;

/** As handle(call), while there are quotas. */
export async function handleThrottled(
  call: RouteContext,
  handle: (call: RouteContext) => HttpAnswer | Promise<HttpAnswer>,
): Promise<HttpAnswer> {
  const { route, caller } = call;
  const { quotas } = call.services.security;
  const rate = route.quota ?? usualQuota(route);
  if (rate === "exempt") return await handle(call);
  const ms = delayOf(call, ["request_percentage", rate]);
  if (typeof ms !== "number") return call.refuse(ms);
  quotas.chargeRequest(caller, { bytes: 0, steps: 0 });
  if (ms === 0) return await handle(call);
  await sleep(call.services.world, ms);
  const lapsed = call.recheck();
  return lapsed === null ? await handle(call) : call.refuse(lapsed);
}

/** For a rate of which only the body tells that the request uses it. null: it has waited, and may go on. */
export async function throttle(call: RouteContext, rate: RateName): Promise<Refusal | null> {
  const ms = delayOf(call, [rate]);
  if (typeof ms !== "number") return ms;
  if (ms > 0) await sleep(call.services.world, ms);
  return null;
}

/** The largest debt in ms, or the refusal of one that is too long to wait for. */
function delayOf(call: RouteContext, rates: readonly RateName[]): number | Refusal {
  const debts = rates.map((rate) => ({ rate, ms: call.charge(rate, 0) }));
  const [{ rate, ms }] = debts.sort((a, b) => b.ms - a.ms);
  if (ms <= delayMsMax) return ms;
  // Other systems' APIs make their own answers of the refusal.
  setRetryAfter(call.context, ms);
  const detail = `The quota ${rate} of ${call.caller.principal} is used up for ${ms} ms`;
  return refuse("throttling_quota_exceeded", detail, { retryAfterMs: ms });
}

/** Between two pieces of a stream: waits for the debt that there is now, or until the caller leaves or the door closes. */
export async function payDebt(call: RouteContext, rate: RateName): Promise<void> {
  for await (const _ of waitInDebt(call, rate));
}

/** payDebt() for who gives signs of life: after each second that leaves a debt, the ms waited so far. */
export async function* waitInDebt(call: RouteContext, rate: RateName): AsyncGenerator<number> {
  if (call.charge(rate, 0) === 0) return;
  const { world, closing } = call.services;
  const debtMs = () => (closing.aborted ? 0 : call.charge(rate, 0));
  yield* waitOutDebt(world, debtMs, call.context.request.signal);
}

/** Of the route's topic; 0: it is not there. */
export function partitionCountOf({
  services,
  topic,
}: Pick<RouteContext, "services" | "topic">): number {
  return services.broker.topics.named(topic)?.partitions ?? 0;
}

function usualQuota({ action, resource }: Route): RateName | "exempt" {
  // A quota must not fail a health check.
  if (resource === "public") return "exempt";
  if (action === "write") return "producer_byte_rate";
  return action === "read" && resource === "topic" ? "consumer_byte_rate" : "request_percentage";
}
