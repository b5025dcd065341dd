// Conditions that somebody waits for, each until a deadline.

import type { World } from "../world.ts";

export class Conditions {
  readonly #looks = new Set<() => void>();

  /** Whether the condition came true in time. It is asked now, and at each check(). */
  until(condition: () => boolean, world: World, timeoutMs: number): Promise<boolean> {
    if (condition()) return Promise.resolve(true);
    return new Promise((resolve) => {
      const over = (came: boolean): void => {
        timer.cancel();
        this.#looks.delete(look);
        resolve(came);
      };
      const look = (): void => {
        if (condition()) over(true);
      };
      const timer = world.setTimer(Math.max(0, timeoutMs), () => over(false));
      this.#looks.add(look);
    });
  }

  /** Calls `look` at each check(), until the answer is called. */
  watch(look: () => void): () => void {
    this.#looks.add(look);
    return () => void this.#looks.delete(look);
  }

  check(): void {
    for (const look of this.#looks) look();
  }
}
