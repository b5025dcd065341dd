// A bound on how many tasks are under way at once. The others begin in the order in which they came.

/** Not a closure: that would keep a task's outcome for as long as the task keeps its place. */
const ignore = (): void => undefined;

export class Semaphore {
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(tasksMax: number) {
    this.#free = tasksMax;
  }

  /** The task's outcome. With a free place it begins before this returns. It may reject, but must not throw. */
  run<T>(task: () => Promise<T>): Promise<T> {
    return this.#enter(() => {
      const outcome = task();
      outcome.then(this.give, this.give);
      return outcome;
    });
  }

  /** As run(), but the task keeps its place until the promise of `leave` settles, be that before its end or after it. */
  runUntil<T>(
    task: () => Promise<T>,
    leave: (outcome: Promise<T>) => Promise<unknown>,
  ): Promise<T> {
    return new Promise((resolve) => {
      this.run(() => {
        const outcome = task();
        resolve(outcome);
        return leave(outcome);
      }).catch(ignore);
    });
  }

  /** A place for a task that is no function. One that is free is taken before this returns. */
  take(): Promise<void> {
    return this.#enter(() => Promise.resolve());
  }

  /** Once for each take(). */
  readonly give = (): void => {
    this.#free += 1;
    this.#waiting.shift()?.();
  };

  #enter<T>(begin: () => Promise<T>): Promise<T> {
    if (this.#free === 0)
      return new Promise((resolve) => void this.#waiting.push(() => resolve(this.#enter(begin))));
    this.#free -= 1;
    return begin();
  }
}
