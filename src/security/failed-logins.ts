// Failed logins by source address: a stranger must not guess passwords, or have signatures verified, at full speed.
//
// Promise: only failures count, so a thousand clients behind one address pass; memory is bounded.

import { refuse, type Refusal } from "../errors.ts";
import type { World } from "../world.ts";
import { networkOf } from "./hosts.ts";

/** An address may fail `burst` times at once, then once in each interval. */
const burst = 50;
const intervalMs = 100;
const addressesMax = 10_000;

export class FailedLogins {
  readonly #world: World;
  /** By network, the latest failure last: when all its failures are forgiven, monotonic ms. */
  readonly #clearAt = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Asked before a costly check. null: the address may try. */
  refusal(host: string): Refusal | null {
    const clearAt = this.#clearAt.get(networkOf(host)) ?? -Infinity;
    const waitMs = clearAt - this.#world.monotonic() - (burst - 1) * intervalMs;
    if (waitMs <= 0) return null;
    const detail = "Too many logins from this address have failed";
    return refuse("too_many_failed_logins", detail, { retryAfterMs: Math.ceil(waitMs) });
  }

  count(host: string): void {
    const [network, now] = [networkOf(host), this.#world.monotonic()];
    const clearAt = Math.max(this.#clearAt.get(network) ?? now, now) + intervalMs;
    this.#clearAt.delete(network);
    this.#clearAt.set(network, Math.min(clearAt, now + 2 * burst * intervalMs));
    if (this.#clearAt.size > addressesMax) this.#clearAt.delete(this.#clearAt.keys().next().value!);
  }
}
