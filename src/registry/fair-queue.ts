// Asynchronous work, one piece after the other. Owners take turns, so a piece waits for one piece of each other owner.

import { Fault } from "../errors.ts";

export class FairQueue {
  readonly #waitingMax: number;
  /** Those with work. Each has one piece at a time in #line. */
  readonly #owners = new Map<string, { last: Promise<unknown>; waiting: number }>();
  #line: Promise<unknown> = Promise.resolve();

  /** `waitingMax`: pieces of one owner. */
  constructor(waitingMax = Infinity) {
    this.#waitingMax = waitingMax;
  }

  /** Rejects with what `work` throws, or with the Fault overloaded. */
  async run<T>(owner: string, work: () => Promise<T>): Promise<T> {
    const own = this.#owners.get(owner) ?? { last: Promise.resolve(), waiting: 0 };
    if (own.waiting >= this.#waitingMax)
      throw new Fault("overloaded", `${own.waiting} requests wait for the schema registry`);
    this.#owners.set(owner, own);
    own.waiting += 1;
    const enter = (): Promise<T> => (this.#line = this.#line.then(work, work));
    try {
      return await (own.last = own.last.then(enter, enter));
    } finally {
      if (--own.waiting === 0) this.#owners.delete(owner);
    }
  }
}
