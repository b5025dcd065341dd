// Slows the writer to the speed of sealing, while no more full files may be left behind.
//
//   without   | flush flush flush flush |  waits for the rest of a file   |
//   with      | flush | step | flush | step | flush | step | flush | step |
//
// Promise: at most one wait for each step's worth of bytes, and none longer than `waitMsMax`. Left to others: when it applies,
// and the bound on full files (compactor.ts).

import type { World } from "../world.ts";
import { stepBytes } from "./segment-job.ts";

/** Sealing may stand still for a while, at a start for one: the room in the active file is there for that. */
const waitMsMax = 50;
/** What a step lets the writer write: less than it sealed, which leaves room for the time between two files. */
const earnedBytes = 0.75 * stepBytes;

export class WritePace {
  readonly #world: World;
  /** Written and not matched by sealing; below 0 by one step at most. */
  #aheadBytes = 0;
  #endWait: (() => void) | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  get isWaiting(): boolean {
    return this.#endWait !== null;
  }

  /** What to await before the next flush; null: nothing. */
  wrote(bytes: number): Promise<void> | null {
    this.#aheadBytes += bytes;
    if (this.#aheadBytes < stepBytes || this.isWaiting) return null;
    return new Promise((resolve) => {
      const timer = this.#world.setTimer(waitMsMax, () => this.reset());
      this.#endWait = () => {
        this.#endWait = null;
        timer.cancel();
        resolve();
      };
    });
  }

  sealedStep(): void {
    this.#aheadBytes = Math.max(-stepBytes, this.#aheadBytes - earnedBytes);
    if (this.#aheadBytes < stepBytes) this.#endWait?.();
  }

  reset(): void {
    this.#aheadBytes = 0;
    this.#endWait?.();
  }
}
