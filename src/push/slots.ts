// So many at a time, the others in the order in which they came.

export class Slots {
  readonly #waiting = new Set<() => void>();
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  /** A slot that is free is taken at once, before the promise is awaited. */
  take(): Promise<void> {
    if (this.#free === 0) return new Promise((resolve) => void this.#waiting.add(resolve));
    this.#free -= 1;
    return Promise.resolve();
  }

  /** Once for each take(). */
  give(): void {
    const { value: next } = this.#waiting.values().next();
    if (next === undefined) this.#free += 1;
    else this.#waiting.delete(next);
    next?.();
  }

  async during<T>(work: () => T | Promise<T>): Promise<T> {
    await this.take();
    try {
      return await work();
    } finally {
      this.give();
    }
  }
}
