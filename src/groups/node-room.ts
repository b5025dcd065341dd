// The memory that a node's group coordinators share: each has a little of its own, and borrows the rest.
//
// Why: one coordinator must have room for a large group, and fifty times that is more than a node has.
//
// Only leaders decide, so what one borrows counts once for each of its replicas: a node follows about as much as it makes others
// follow. Left to others: what is counted, and who may borrow how much (bounds.ts).

import { sumOf } from "./sizes.ts";

/** What has gone is noticed by counting again, which a flood of requests must not cause each time. */
const recountMs = 1_000;
/** Coordinators that are counted again for one request. */
const recountedMax = 4;

export interface Counts {
  groups: number;
  bytes: number;
}

/** Of one coordinator: what was counted, and all that was reserved since. */
export class Usage implements Counts {
  groups = 0;
  bytes = 0;
  replicas = 1;
  /** Monotonic, ms. */
  countedAt = -Infinity;
  readonly #count: () => Counts;

  constructor(count: () => Counts) {
    this.#count = count;
  }

  /** Does nothing if it was counted a moment ago. */
  recount(now: number): void {
    if (now - this.countedAt >= recountMs) Object.assign(this, this.#count(), { countedAt: now });
  }
}

interface Loan {
  readonly bytes: number;
  /** What each coordinator has without borrowing. */
  readonly ownBytes: number;
  /** Of all loans together. */
  readonly bytesMax: number;
}

export class NodeRoom {
  /** Of the coordinators that lead here. */
  readonly usages = new Set<Usage>();

  /** Whether the asker may grow by so many bytes. */
  lends(asker: Usage, { bytes, ownBytes, bytesMax }: Loan, now: number): boolean {
    const borrowedBy = (one: Usage): number =>
      Math.max(0, one.bytes + (one === asker ? bytes : 0) - ownBytes) * one.replicas;
    const fits = (): boolean =>
      borrowedBy(asker) === 0 || sumOf(this.usages, borrowedBy) <= bytesMax;
    if (fits()) return true;
    const stalest = [...this.usages]
      .filter((one) => borrowedBy(one) > 0)
      .sort((a, b) => a.countedAt - b.countedAt);
    for (const one of [asker, ...stalest].slice(0, recountedMax)) one.recount(now);
    return fits();
  }
}
