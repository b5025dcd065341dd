// The header Idempotency-Key: its form, and one try for requests that cannot be answered a second time.

import type { AtomicCommit } from "../../src/broker/atomic/atomic.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { RouteContext } from "./route-context.ts";

/** `description`: what the route does with a repeat. */
export const idempotencyKeyField = (description: string) =>
  ({ schema: { type: "string", pattern: "^[!-~]{1,255}$", description } }) as const;

/** Spends the key on an empty commit of its own. null: this request has made that one, and alone goes on. A repeat hears `detail`. */
export async function spendKey(
  { services: { broker, options } }: RouteContext,
  idempotency: AtomicCommit["idempotency"],
  detail: string,
): Promise<Refusal | null> {
  const timeoutMs = options.requestTimeoutMs;
  const spent = await broker.atomic.commit({ records: [], idempotency, timeoutMs });
  if (!spent.ok) return spent;
  if (!spent.duplicate) return null;
  return refuse("idempotency_key_reused", detail, { sideEffects: "unknown" });
}
