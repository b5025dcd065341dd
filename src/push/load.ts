// What the subscriptions of one node share: requests under way, and the records that they hold.
//
// Promise: no party takes all of either. A party is a principal, and with auth off a target's origin.

import type { Security } from "../security/security.ts";
import { Semaphore } from "../semaphore.ts";
import type { Subscription } from "./subscription.ts";

/** Each has a socket. */
const requestsMax = { ofNode: 512, ofParty: 384 } as const;
/** Of the records that are held for deliveries. A party's bound counts while the node is beyond its own. */
export const heldCharsMax = { ofNode: 128 * 1_048_576, ofParty: 16 * 1_048_576 } as const;

interface Party {
  readonly requests: Semaphore;
  heldChars: number;
  /** Requests and deliveries; it is forgotten without any. */
  uses: number;
}

export class Load {
  drivers = 0;
  /** For showing large records: one write may wake every subscription. */
  readonly turns = new Semaphore(1);
  readonly #security: Security;
  readonly #requests = new Semaphore(requestsMax.ofNode);
  readonly #parties = new Map<string, Party>();
  #heldChars = 0;

  constructor(security: Security) {
    this.#security = security;
  }

  /** Then each subscription has one small delivery at a time. */
  get isCrowded(): boolean {
    return this.#heldChars > heldCharsMax.ofNode;
  }

  hasRoomForLarge(subscription: Subscription): boolean {
    const held = this.#parties.get(this.#nameOf(subscription))?.heldChars ?? 0;
    return !this.isCrowded || held <= heldCharsMax.ofParty;
  }

  /** Until the answer is called, once. */
  hold(subscription: Subscription, chars: number): () => void {
    const { party, leave } = this.#enter(subscription);
    const count = (change: number): void => {
      party.heldChars += change;
      this.#heldChars += change;
    };
    count(chars);
    return () => {
      count(-chars);
      leave();
    };
  }

  /** When it is its turn. */
  request<T>(subscription: Subscription, send: () => Promise<T>): Promise<T> {
    const { party, leave } = this.#enter(subscription);
    return party.requests.run(() => this.#requests.run(send)).finally(leave);
  }

  #enter(subscription: Subscription) {
    const name = this.#nameOf(subscription);
    const party = this.#parties.get(name) ?? {
      requests: new Semaphore(requestsMax.ofParty),
      heldChars: 0,
      uses: 0,
    };
    this.#parties.set(name, party);
    party.uses += 1;
    return { party, leave: () => void (--party.uses === 0 && this.#parties.delete(name)) };
  }

  #nameOf({ owner, origin }: Subscription): string {
    return this.#security.mode === "on" ? owner.principal : origin;
  }
}
