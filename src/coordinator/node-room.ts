// The memory that a node's coordinators of groups, transactions and queues share: each has a little of its own, and borrows the rest.
//
// Why: one coordinator must have room for a large group, and fifty times that is more than a node has.
//
// Only leaders decide, so what one borrows counts once for each of its replicas: a node follows about as much as it makes others
// follow. Left to others: what is counted, and who may borrow how much (the machines).

import type { MachineTypes, Moment } from "./machine.ts";

/** What has gone is noticed by counting again, which a flood of requests must not cause each time. */
const recountMs = 1_000;
/** For one request, other coordinators are counted again until so much was found: what has gone costs nothing. */
const recountedBytesMax = 4 * 1_048_576;

export interface Counts {
  groups: number;
  bytes: number;
}

/** Of one coordinator: what was counted, and all that was reserved since. */
export class Usage implements Counts {
  groups = 0;
  bytes = 0;
  replicas = 1;
  /** Of what it could do without; not among `bytes`. */
  cachedBytes = 0;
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

type At = Pick<Moment<MachineTypes>, "now" | "replicas">;

interface Loan {
  readonly bytes: number;
  /** How much of what is shared may be lent then, 0 to 1. */
  readonly part: number;
}

export class NodeRoom {
  /** Of the coordinators that lead here. */
  readonly usages = new Set<Usage>();
  readonly #ownBytes: number;
  readonly #sharedBytes: number;

  constructor({ ownBytes = 0, sharedBytes = Infinity } = {}) {
    this.#ownBytes = ownBytes;
    this.#sharedBytes = sharedBytes;
  }

  /** A quarter of it is the 150 coordinators' own. */
  static of(bytes: number): NodeRoom {
    return new NodeRoom({ ownBytes: bytes / 4 / 150, sharedBytes: (bytes * 3) / 4 });
  }

  /** What is left for the asker's cache: all of them get a sixth of what is shared, on top of it. */
  cacheBytesFor(asker: Usage): number {
    const others = this.#sum((one) => one.cachedBytes) - asker.cachedBytes;
    return Math.max(this.#ownBytes, this.#sharedBytes / 6 - others);
  }

  /** Whether the asker may grow by so many bytes; then they are counted. */
  lends(asker: Usage, { bytes, part }: Loan, { now, replicas = asker.replicas }: At): boolean {
    asker.replicas = replicas;
    const borrowedBy = (one: Usage): number =>
      Math.max(0, one.bytes + (one === asker ? bytes : 0) - this.#ownBytes) * one.replicas;
    const fits = (): boolean =>
      borrowedBy(asker) === 0 || this.#sum(borrowedBy) <= this.#sharedBytes * part;
    if (!fits()) {
      const stalest = [...this.usages]
        .filter((one) => borrowedBy(one) > 0)
        .sort((a, b) => a.countedAt - b.countedAt);
      asker.recount(now);
      let found = 0;
      for (const one of stalest) {
        if (found >= recountedBytesMax) break;
        one.recount(now);
        if (one !== asker) found += one.bytes;
      }
      if (!fits()) return false;
    }
    asker.bytes += bytes;
    return true;
  }

  /** Its coordinator takes over. */
  enter(usage: Usage, { now, replicas = 1 }: At): void {
    usage.replicas = replicas;
    usage.recount(now);
    this.usages.add(usage);
  }

  #sum(bytesOf: (one: Usage) => number): number {
    return this.usages.values().reduce((sum, one) => sum + bytesOf(one), 0);
  }
}

export const nodeIsFull = (what: string): string =>
  `This node has no room for ${what}: delete groups that nobody uses, or raise coordinator.state.max.bytes`;
