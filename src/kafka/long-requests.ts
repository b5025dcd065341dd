// Which requests with long lists are worked on now; the others wait as bytes, in the order in which they came.
//
// Why: a list as objects, with its answer, is many times its size on the wire. When all connections advanced side by side,
// 200 requests of 236 KB took 730 MB.
//
// Promise: a request that waits for records, a rebalance or the disk keeps nobody out. Nothing stays queued for a client that
// has left. Left to others: the work of one turn (budget.ts), the bytes that wait (connection.ts).

import type { World } from "../world.ts";
import { ConnectionEnd } from "./api.ts";
import type { Budget } from "./budget.ts";

const busyMax = 4;

interface LongRequest {
  readonly budget: Budget;
  /** Its connection ends. */
  readonly signal: AbortSignal;
}

export class LongRequests {
  readonly #world: Pick<World, "defer">;
  readonly #begun = new Set<LongRequest>();
  readonly #queue = new Map<LongRequest, PromiseWithResolvers<void>>();

  constructor(world: Pick<World, "defer">) {
    this.#world = world;
  }

  /** Resolves in a later turn, when the request may go on. Rejects with ConnectionEnd when its connection ends while there
   *  is no room. */
  enter(request: LongRequest): Promise<void> {
    if (this.#queue.size === 0) this.#world.defer(() => this.#admit());
    const admission = Promise.withResolvers<void>();
    this.#queue.set(request, admission);
    return admission.promise;
  }

  /** The request is answered. Does nothing for one that never entered. */
  leave(request: LongRequest): void {
    this.#begun.delete(request);
  }

  #admit(): void {
    let room = busyMax;
    for (const { budget } of this.#begun) if (budget.isUsedUp) room -= 1;
    for (const [request, { resolve, reject }] of this.#queue) {
      if (room > 0) {
        room -= 1;
        this.#begun.add(request);
        resolve();
      } else if (request.signal.aborted)
        reject(new ConnectionEnd("A long request was given up while it waited behind others"));
      else continue;
      this.#queue.delete(request);
    }
    if (this.#queue.size > 0) this.#world.defer(() => this.#admit());
  }
}
