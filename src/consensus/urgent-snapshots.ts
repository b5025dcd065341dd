// The snapshots that leave this node for voters without which a log can commit nothing.
//
// Promise: at most urgentMax are on their way to nodes that live, each counted from the moment it is taken: more would share a
// link until all count as silent. One to a node that fell silent is in nobody's way while it runs out, and none is taken for
// such a node. Left to others: which are urgent (raft-driver.ts), sending them (state-sending.ts).

import type { Snapshot } from "../../raft/types.ts";

const urgentMax = 8;

export interface UrgentSnapshot {
  readonly isHeard: () => boolean;
  readonly isUnderWay: () => boolean;
}

export class UrgentSnapshots {
  #taken: UrgentSnapshot[] = [];

  take(wanted: UrgentSnapshot, take: () => Snapshot | "unavailable"): Snapshot | "unavailable" {
    this.#taken = this.#taken.filter((one) => one.isUnderWay());
    const heard = this.#taken.filter((one) => one.isHeard());
    if (heard.length >= urgentMax || !wanted.isHeard()) return "unavailable";
    const snapshot = take();
    if (snapshot !== "unavailable") this.#taken.push(wanted);
    return snapshot;
  }
}
