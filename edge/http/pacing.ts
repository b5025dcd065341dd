// When one connection may go on: which budget (src/turn-budget.ts) pays for its reads, and its places in the budgets' queues.
//
// Promise: a connection that is closed stands in no queue; one may take half a minute to move. Left to others: what requests and
// answers cost, and pausing the socket (connection.ts).

import type { Crowd } from "../../src/sockets/crowd.ts";
import { costs } from "../../src/sockets/turn-costs.ts";
import type { UserAddresses } from "../../src/sockets/user-addresses.ts";
import type { TurnBudget } from "../../src/turn-budget.ts";
import type { SlowedSenders } from "./slowed-senders.ts";

export interface Budgets {
  /** For small requests of those who have asked before. */
  readonly budget: TurnBudget;
  /** For all else, so that the first kind never waits behind it ... */
  readonly dearBudget: TurnBudget;
  /** ... but for large reads behind a socket's first, and tails that catch up. Else each piece waits a round of all who connect. */
  readonly uploadBudget: TurnBudget;
}

export interface PacingParts extends Budgets {
  /** In place of those, for connections that have logged in: a round of 3,000 strangers' addresses takes seconds. */
  readonly ofUsers: Budgets;
  /** Likewise until they have, at `userAddresses`. Strangers behind a users' proxy come here, and not among the users. */
  readonly ofLikelyUsers: Budgets;
  readonly userAddresses: UserAddresses;
  /** Bytes that wait for callers. */
  readonly held: Crowd;
  readonly slowed: SlowedSenders;
}

interface Paced {
  readonly address: string;
  /** `isHeldBack` has changed. */
  counted(): void;
}

/** What has fewer bytes is short work, read or written. */
export const smallBytesMax = 16_384;

/** What pays for a read of so many bytes, in either version of HTTP. */
export function budgetOfRead(
  { slowed }: PacingParts,
  { address, bytes }: { readonly address: string; readonly bytes: number },
  usual: TurnBudget,
): TurnBudget {
  return bytes < smallBytesMax ? usual : (slowed.budgetOf(address, "large") ?? usual);
}

export class Pacing {
  readonly #parts: PacingParts;
  readonly #paced: Paced;
  /** null: it has never waited. */
  #queued: Map<() => void, TurnBudget> | null = null;
  /** Its first read is still to come, and is charged to this budget as a large one. */
  #prepaid: TurnBudget | null = null;
  #reads = 0;
  #isClosed = false;
  /** The socket is not to be read before the budget allows. */
  isHeldBack = false;
  /** Of its side. */
  budgets: Budgets;

  constructor(parts: PacingParts, paced: Paced) {
    this.#parts = parts;
    this.#paced = paced;
    this.budgets = parts.userAddresses.has(paced.address) ? parts.ofLikelyUsers : parts;
  }

  loggedIn(): void {
    this.budgets = this.#parts.ofUsers;
    this.#parts.userAddresses.add(this.#paced.address);
  }

  /** For the socket, and its first request if that is small. */
  get newcomerBudget(): TurnBudget {
    return this.budgets.dearBudget.orSpareFor(this.#paced.address);
  }

  open(): void {
    this.#prepaid = this.#parts.slowed.budgetOf(this.#paced.address, "first");
    const budget = this.#prepaid ?? this.newcomerBudget;
    const cost = this.#prepaid === null ? costs.open : costs.crowdingOpen;
    if (budget.isSpent) this.#holdBack(budget, cost);
    else budget.spend(cost);
  }

  /** So many bytes have come, and are not looked at yet. */
  received(bytes: number): void {
    if (bytes < smallBytesMax && !this.isHeldBack) this.#prepaid?.refund(costs.crowdingOpen);
    this.#prepaid = null;
    this.#reads += 1;
  }

  /** After a read of `smallBytesMax` or more. */
  chargeLargeRead(bytes: number, { sendsMore }: { readonly sendsMore: boolean }): void {
    const usual = this.#reads > 1 ? this.budgets.uploadBudget : this.budgets.dearBudget;
    const budget = budgetOfRead(this.#parts, { address: this.#paced.address, bytes }, usual);
    budget.spend(bytes * costs.byte);
    if (sendsMore && budget.isSpent) this.#holdBack(budget, bytes * costs.byte);
  }

  /** After a read that nobody wants. Never by the clock: many senders see their refusal only once they have sent all. */
  chargeDiscarded(bytes: number): void {
    const budget = this.budgets.uploadBudget;
    budget.spend(bytes * costs.byte);
    if (budget.isSpent) this.#holdBack(budget, bytes * costs.byte);
  }

  /** Calls `send` now or in a later turn: the sockets of a thousand tails can drain in the same one. */
  afterDrain(send: () => void): void {
    const budget = this.budgets.uploadBudget;
    if (budget.isSpent) return this.later(budget, () => this.afterDrain(send));
    budget.spend(costs.drained);
    send();
  }

  /** As TurnBudget.later(), unless the connection is closed before. */
  later(budget: TurnBudget, work: () => void): void {
    if (this.#isClosed) return;
    const queued = (this.#queued ??= new Map());
    const go = (): void => {
      queued.delete(go);
      work();
    };
    queued.set(go, budget);
    budget.later(this.#paced.address, go);
  }

  close(): void {
    this.#isClosed = true;
    for (const [go, budget] of this.#queued ?? []) budget.withdraw(this.#paced.address, go);
    this.#queued = null;
  }

  /** The runtime reads every socket in every turn: sixty uploads made turns of 30 ms. `cost`: what the next read is likely to take. */
  #holdBack(budget: TurnBudget, cost: number): void {
    if (this.isHeldBack) return;
    this.isHeldBack = true;
    this.#paced.counted();
    this.later(budget, () => {
      this.isHeldBack = false;
      budget.spend(cost);
      this.#paced.counted();
    });
  }
}
