// Asynchronous work, one piece after the other. Owners take turns, so a piece waits for one piece of each other owner.

import { Fault } from "./errors.ts";

export class FairQueue {
  readonly #waitingMax: number;
  /** Those with work. Each has one piece at a time in #line. */
  readonly #owners = new Map<string, { last: Promise<unknown>; waiting: number }>();
  #line: Promise<unknown> = Promise.resolve();

  /** `waitingMax`: pieces of one owner. */
  constructor(waitingMax = Infinity) {
    this.#waitingMax = waitingMax;
  }

  /** Rejects with what `work` throws, with the Fault overloaded, or at once with what `unwanted` rejects with before the work has
   *  begun: nothing of it is kept then. */
  async run<T>(owner: string, work: () => Promise<T>, unwanted?: Promise<never>): Promise<T> {
    const own = this.#owners.get(owner) ?? { last: Promise.resolve(), waiting: 0 };
    if (own.waiting >= this.#waitingMax)
      throw new Fault("overloaded", `${own.waiting} requests of this caller wait for their turn`);
    this.#owners.set(owner, own);
    own.waiting += 1;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    let pending: typeof work | null = work;
    const begin = async (): Promise<void> => {
      const taken = pending;
      pending = null;
      if (taken !== null) resolve(await taken());
    };
    own.last = own.last.then(() => (this.#line = this.#line.then(begin).catch(reject)));
    unwanted?.catch((why: unknown) => {
      if (pending !== null) reject(why);
      pending = null;
    });
    try {
      return await promise;
    } finally {
      if (--own.waiting === 0) this.#owners.delete(owner);
    }
  }
}
