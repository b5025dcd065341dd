// Reads that a disk fails now and gives later (EIO, EMFILE). Nothing is damaged.
//
// Promise: it draws from a stream of its own, so a seed without it keeps its course. Left to others: when, and what may be answered.

import { storageFault } from "../../src/journal/disk.ts";
import { Stream } from "../world/random.ts";
import type { StoreVerb } from "./simulated-store.ts";

export class ReadErrors {
  /** Of the reads that fail from now on, 0 to 1. */
  share = 0;
  /** Reads that have failed. */
  count = 0;
  readonly #random: Stream;
  #sparesStarts = false;

  constructor(seed: number, nodeId: number) {
    this.#random = new Stream(seed, `read errors ${nodeId}`);
  }

  /** From now on none, some or all fail; perhaps only while the node serves, for many would keep it from starting. */
  draw(): void {
    this.share = this.#random.pick([0, 0.05, 0.3, 0.7, 1, 1]);
    this.#sparesStarts = this.#random.chance(this.share < 0.5 ? 0.3 : 0.9);
  }

  /** For a store's `delay`. Throws storage_failed. */
  meet(verb: StoreVerb, { isStarting }: { readonly isStarting: boolean }): void {
    if (verb !== "read" || this.share === 0 || (isStarting && this.#sparesStarts)) return;
    if (!this.#random.chance(this.share)) return;
    this.count += 1;
    const code = this.#random.pick(["EIO", "EMFILE"]);
    throw storageFault("read", Object.assign(new Error(code), { code }));
  }
}
