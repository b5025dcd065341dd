// A request that waits for its first record: until its time is over, its caller has left or lost its right, or the
// door closes.
//
// Promise: where too many wait, room is made by those who waited quietest, who answer early with what there is. A request that
// does not wait pays nothing for it. Left to others: what is waited for.

import type { Refusal } from "../../src/errors.ts";
import type { Member } from "../../src/sockets/crowd.ts";
import type { RouteContext } from "./route-context.ts";

export class LongPoll implements Member {
  readonly address: string;
  /** Aborted: it waits no longer. */
  readonly signal: AbortSignal;
  readonly #call: RouteContext;
  /** world.monotonic() */
  readonly #until: number;
  /** null: it does not wait. */
  readonly #early: AbortController | null;

  constructor(call: RouteContext, waitMs: number) {
    const { services, context } = call;
    const { world, closing } = services;
    this.address = context.request.address;
    this.#call = call;
    this.#until = waitMs === 0 ? 0 : world.monotonic() + waitMs;
    this.#early = waitMs === 0 ? null : new AbortController();
    // A signal of several costs a microsecond: only what waits needs one.
    this.signal =
      this.#early === null
        ? closing
        : AbortSignal.any([context.request.signal, closing, this.#early.signal]);
  }

  /** Whole ms that are left. */
  get leftMs(): number {
    if (this.#early === null) return 0;
    return Math.max(0, Math.floor(this.#until - this.#call.services.world.monotonic()));
  }

  /** Others need the room: it answers with what there is. */
  drop(): void {
    this.#early?.abort();
  }

  /** One of those who wait, until it is answered. `also`: asks again for rights beside the route's own. */
  during<T>(answer: () => Promise<T>, also?: () => Refusal | null): Promise<T> {
    return this.#early === null ? answer() : this.#among(answer, also);
  }

  async #among<T>(answer: () => Promise<T>, also?: () => Refusal | null): Promise<T> {
    const { waiters, security } = this.#call.services;
    const unwatch = security.mode === "off" ? null : this.#call.watch(() => this.drop(), also);
    waiters.take(this);
    try {
      return await answer();
    } finally {
      unwatch?.();
      waiters.leave(this);
    }
  }
}
