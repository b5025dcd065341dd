// A request that waits for its first record: until its time is over, its caller has left or the door closes.
//
// Promise: where too many wait, room is made by those who waited quietest, who answer early with what there is. A request that
// does not wait pays nothing for it. Left to others: what is waited for.

import type { Crowd, Member } from "../../src/sockets/crowd.ts";
import type { RouteContext } from "./route-context.ts";
import type { Services } from "./services.ts";

export class LongPoll implements Member {
  readonly address: string;
  /** Aborted: it waits no longer. */
  readonly signal: AbortSignal;
  readonly #services: Services;
  /** world.monotonic() */
  readonly #until: number;
  /** null: it does not wait. */
  readonly #early: AbortController | null;

  constructor({ services, context }: RouteContext, waitMs: number) {
    const { world, closing } = services;
    this.address = context.request.address;
    this.#services = services;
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
    return Math.max(0, Math.floor(this.#until - this.#services.world.monotonic()));
  }

  /** Others need the room: it answers with what there is. */
  drop(): void {
    this.#early?.abort();
  }

  /** One of those who wait, until it is answered. */
  during<T>(answer: () => Promise<T>): Promise<T> {
    return this.#early === null ? answer() : this.#among(this.#services.waiters, answer);
  }

  async #among<T>(waiters: Crowd, answer: () => Promise<T>): Promise<T> {
    waiters.take(this);
    try {
      return await answer();
    } finally {
      waiters.leave(this);
    }
  }
}
