// A request that waits for its first record: until its time is over, its caller has left or lost its right, or the
// door closes.
//
// Promise: where too many wait, room is made by those who waited quietest, who answer early with what there is. A request that
// does not wait pays nothing for it. Left to others: what is waited for.

import type { Refusal } from "../../src/errors.ts";
import type { Member } from "../../src/sockets/crowd.ts";
import { pause } from "../../src/world.ts";
import { waiterPlacesOf } from "./heavy-requests.ts";
import { endHeavyTurn } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";

/** A heavy one that had to make room answers so much later. Its caller asks again at once and pushes the next one out: one consumer
 *  too many kept the node busy for ever. */
const pushedOutMs = 1_000;

export class LongPoll implements Member {
  readonly address: string;
  /** Aborted: it waits no longer. A listener must be removed: with one, the signal and all that it holds live as long as the door. */
  readonly signal: AbortSignal;
  readonly #call: RouteContext;
  /** world.monotonic() */
  readonly #until: number;
  /** null: it does not wait. */
  readonly #early: AbortController | null;
  #isPushedOut = false;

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
    this.#isPushedOut = true;
    this.#early?.abort();
  }

  /** One of those who wait, until it is answered. `also`: asks again for rights beside the route's own. */
  during<T>(answer: () => Promise<T>, also?: () => Refusal | null): Promise<T> {
    return this.#early === null ? answer() : this.#among(answer, also);
  }

  async #among<T>(answer: () => Promise<T>, also?: () => Refusal | null): Promise<T> {
    const { services, context } = this.#call;
    const { waiters, steps } = services;
    // With auth off too: the node may begin to send callers away (src/security/disk-hold.ts).
    const unwatch = this.#call.watch(() => this.#early?.abort(), also);
    const { heavy } = context;
    // One that waits no longer is at work again: a crowd must not begin faster than those end whom it pushes out.
    const atWork = (): void => heavy?.turn.weigh(heavy.bytes);
    if (heavy !== null) this.signal.addEventListener("abort", atWork);
    waiters.take(this, waiterPlacesOf(services.world, heavy?.bytes ?? 0));
    context.place.stepAside(context.request.signal);
    // A wait for records takes no room. Its first look is heavy work still, so the next one begins a step later.
    if (heavy !== null)
      void steps.next(this.address).then(() => this.signal.aborted || heavy.turn.weigh(0));
    try {
      const answered = await answer();
      // One with a turn has found a large page meanwhile.
      if (heavy !== null && this.#isPushedOut && context.turn === null) {
        endHeavyTurn(context);
        await pause(services.world, Math.min(this.leftMs, pushedOutMs), services.closing);
      }
      return answered;
    } finally {
      if (heavy !== null) this.signal.removeEventListener("abort", atWork);
      unwatch();
      waiters.leave(this);
    }
  }
}
