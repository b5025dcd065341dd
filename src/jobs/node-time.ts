// The time of a task: its machine's clock, unless the node has found that to be wrong.
//
// A wrong clock is not corrected by a difference, but left aside: when somebody sets it right, the task would see a time that is as
// far off in the other direction, and a schedule that has seen next week is silent until then.

import type { World } from "../world.ts";
import { beatMs } from "./messages.ts";

export class NodeTime {
  readonly #machine: World;
  /** The node's time minus the monotonic clock; null: the machine's clock is right. */
  #originMs: number | null = null;

  constructor(machine: World) {
    this.#machine = machine;
  }

  now(): number {
    if (this.#originMs === null) return this.#machine.now();
    return Math.floor(this.#originMs + this.#machine.monotonic());
  }

  /** A message that was longer under way than those before it does not set the time back. */
  hear(time: number | null): void {
    const behindMs = time === null || this.#originMs === null ? 0 : this.now() - time;
    if (behindMs > 0 && behindMs < beatMs) return;
    this.#originMs = time === null ? null : time - this.#machine.monotonic();
  }
}
