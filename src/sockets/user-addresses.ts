// The addresses from which somebody has logged in at one port. A new connection from there is most likely a user's too, and does not
// wait a round of all strangers' addresses before it can show that.

const addressesMax = 16_384;

export class UserAddresses {
  /** That of the latest login stands last. */
  readonly #addresses = new Set<string>();

  add(address: string): void {
    this.#addresses.delete(address);
    this.#addresses.add(address);
    if (this.#addresses.size > addressesMax)
      this.#addresses.delete(this.#addresses.values().next().value!);
  }

  has(address: string): boolean {
    return this.#addresses.has(address);
  }
}
