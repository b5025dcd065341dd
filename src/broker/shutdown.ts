// The end of a part's life, told once to everything that works and waits in it.
//
// Promise: after close() nothing new begins, and idle() waits for what had begun.
// Left to others: what to end.

import { refuse, type Refusal } from "../errors.ts";

export class Shutdown {
  #isOver = false;
  readonly #underWay = new Set<Promise<unknown>>();

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Idempotent. */
  close(): void {
    this.#isOver = true;
  }

  /** Does the work unless the end has come; idle() waits for it. */
  async whileOpen<T>(work: () => Promise<T>): Promise<T | Refusal> {
    if (this.#isOver) return stopping();
    const running = work();
    this.#underWay.add(running);
    try {
      return await running;
    } finally {
      this.#underWay.delete(running);
    }
  }

  /** Settles when everything that had begun has ended. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#underWay);
  }
}

export function stopping(): Refusal {
  return refuse("shutting_down", "The node is stopping", { retryAfterMs: 1_000 });
}
