// Addresses whose large body was read and then refused or cut off for want of room. They should come back in a second, and
// until then what they send is read by the clock (src/sockets/turn-costs.ts): most of it would be refused too.

const refusedMs = 1_000;
const bodyBytesMin = 1_048_576;
const addressesMax = 1_024;

export class RefusedSenders {
  readonly #now: () => number;
  readonly #until = new Map<string, number>();

  /** `now`: monotonic ms. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** A request of this address, with a body of so many bytes, was answered with 503 or cut off. */
  add(address: string, bodyBytes: number): void {
    if (bodyBytes < bodyBytesMin) return;
    if (this.#until.size >= addressesMax) this.#until.clear();
    this.#until.set(address, this.#now() + refusedMs);
  }

  has(address: string): boolean {
    return (this.#until.get(address) ?? -Infinity) > this.#now();
  }
}
