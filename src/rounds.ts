// Who waits for something, in rounds: addresses take turns, and at one of them whoever came first is first. So a crowd holds
// up its own address, and everybody else by one turn a round.

export class Rounds<T> {
  /** The one whose turn is next stands first; none is empty. */
  readonly #waiting = new Map<string, Set<T>>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Each address in its turn, with whoever is first there. */
  firsts(): IteratorObject<readonly [string, T]> {
    return this.#waiting.entries().map(([address, [first]]) => [address, first]);
  }

  countOf(address: string): number {
    return this.#waiting.get(address)?.size ?? 0;
  }

  add(address: string, waiter: T): void {
    const own = this.#waiting.get(address);
    if (own === undefined) this.#waiting.set(address, new Set([waiter]));
    else own.add(waiter);
  }

  /** The next one, which waits no longer; its address stands last now. */
  take(): T | undefined {
    for (const address of this.#waiting.keys()) return this.takeOf(address);
    return undefined;
  }

  /** The same for this address, out of turn. */
  takeOf(address: string): T | undefined {
    const own = this.#waiting.get(address);
    if (own === undefined) return undefined;
    const [first] = own;
    own.delete(first);
    this.#waiting.delete(address);
    if (own.size > 0) this.#waiting.set(address, own);
    return first;
  }

  /** Those that wait, in their turn. */
  addresses(): IteratorObject<string> {
    return this.#waiting.keys();
  }

  /** The round begins anew, with the addresses whose first has the highest rank. Cost: O(addresses x log addresses). */
  rank(rankOf: (first: T) => number): void {
    const ranks = Array.from(this.firsts(), ([address, first]) => ({
      address,
      rank: rankOf(first),
    }));
    for (const { address } of ranks.sort((a, b) => b.rank - a.rank)) {
      const own = this.#waiting.get(address)!;
      this.#waiting.delete(address);
      this.#waiting.set(address, own);
    }
  }

  /** Idempotent. */
  remove(address: string, waiter: T): void {
    const own = this.#waiting.get(address);
    own?.delete(waiter);
    if (own?.size === 0) this.#waiting.delete(address);
  }
}
