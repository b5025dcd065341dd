// Failed logins by source address: a stranger must not guess passwords, or have signatures verified, at full speed.
//
// Promise: only failures count, so a thousand clients behind one address pass; one client with a wrong credential locks out
// no other user's password and no OIDC login; memory is bounded.

import { murmur2 } from "../bytes/murmur2.ts";
import { encodeUtf8 } from "../bytes/unicode.ts";
import { refuse, type Refusal } from "../errors.ts";
import { RecencyMap } from "../recency-map.ts";
import type { World } from "../world.ts";
import { networkOf } from "../hosts.ts";

/** The password of a name (known or not, so that the limit does not tell which), an OIDC callback, or a key or token. */
export type Attempt = { readonly user: string } | "oidc" | "other";

/** As many failures as this time allows may come at once. */
const burstMs = 5_000;
/** Between failures after that. `passwords`: of all names at one address together. */
const intervalsMs = { each: 100, passwords: 25 } as const;
const countersMax = 20_000;

export class FailedLogins {
  readonly #world: World;
  /** By counter, the latest failure last: when all its failures are forgiven, monotonic ms. */
  readonly #clearAt = new RecencyMap<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Asked before a costly check. null: the address may try. */
  refusal(host: string, attempt: Attempt = "other"): Refusal | null {
    const ends = countersOf(host, attempt).map(
      ([key, intervalMs]) => (this.#clearAt.get(key) ?? -Infinity) + intervalMs,
    );
    const waitMs = Math.max(...ends) - this.#world.monotonic() - burstMs;
    if (waitMs <= 0) return null;
    const detail = "Too many logins from this address have failed";
    return refuse("too_many_failed_logins", detail, { retryAfterMs: Math.ceil(waitMs) });
  }

  count(host: string, attempt: Attempt = "other"): void {
    const now = this.#world.monotonic();
    for (const [key, intervalMs] of countersOf(host, attempt)) {
      const clearAt = Math.max(this.#clearAt.get(key) ?? now, now) + intervalMs;
      this.#clearAt.renew(key, Math.min(clearAt, now + 2 * burstMs));
      this.#clearAt.keepNewest(countersMax);
    }
  }
}

function countersOf(host: string, attempt: Attempt): [key: string, intervalMs: number][] {
  const network = networkOf(host);
  if (typeof attempt === "string") return [[`${network} ${attempt}`, intervalsMs.each]];
  return [
    [`${network} ${murmur2(encodeUtf8(attempt.user))}`, intervalsMs.each],
    [`${network} passwords`, intervalsMs.passwords],
  ];
}
