// The addresses from which somebody has logged in at one port. A new connection from there is most likely a user's too, and does not
// wait a round of all strangers' addresses before it can show that.

import { RecencyMap } from "../recency-map.ts";

const addressesMax = 16_384;

export class UserAddresses {
  readonly #addresses = new RecencyMap<string, true>();

  add(address: string): void {
    this.#addresses.renew(address, true);
    this.#addresses.keepNewest(addressesMax);
  }

  has(address: string): boolean {
    return this.#addresses.get(address) ?? false;
  }
}
