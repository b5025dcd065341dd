// Asynchronous work, one piece after the other, with a bound on how much waits.

import { Fault } from "../errors.ts";
import { registryLimits } from "./limits.ts";

export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  /** Rejects with what `work` throws, or with the Fault overloaded. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#waiting >= registryLimits.waitingMax)
      throw new Fault("overloaded", `${this.#waiting} requests wait for the schema registry`);
    this.#waiting += 1;
    const done = this.#last.then(work).finally(() => (this.#waiting -= 1));
    this.#last = done.catch(() => undefined);
    return await done;
  }
}
