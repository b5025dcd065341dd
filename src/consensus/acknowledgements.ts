// Which disks have an entry, for those who want to know sooner or more than the leader's commit tells: a follower that is the
// second voter (raft/leader-ack.ts), a writer that waits for every region.
//
// Promise: each wait ends once, by its time at the latest. Cost: a look at each waiter in each turn of the replica.

import type { LeaderAck, RawNode } from "../../raft/index.ts";
import type { World } from "../world.ts";
import { Conditions } from "./conditions.ts";
import { nodeOf } from "./identity.ts";

export type { LeaderAck };

export interface AcknowledgementsParts {
  readonly world: World;
  /** The core, while there is one. */
  readonly node: () => RawNode<unknown> | null;
  /** That node's disk takes no records. */
  readonly isFull: (nodeId: number) => boolean;
  /** Asks for a turn. */
  readonly changed: () => void;
}

export class Acknowledgements {
  readonly #parts: AcknowledgementsParts;
  readonly #waiters = new Conditions();

  constructor(parts: AcknowledgementsParts) {
    this.#parts = parts;
  }

  /** Leader: for the voter on that node. Null also where that one is being caught up or is full, and would wait long for the entry. */
  leaderAck(nodeId: number, index: number): LeaderAck | null {
    const node = this.#parts.node();
    const to = node?.core.tracker.configuration.voters.incoming.find((id) => nodeOf(id) === nodeId);
    if (node === null || to === undefined || this.#parts.isFull(nodeId)) return null;
    return node.core.tracker.progress(to)?.state === "replicate" ? node.leaderAck(to, index) : null;
  }

  /** Follower: true once the entry is committed here and nobody else can have led when it was acknowledged. False: not
   *  known within the time. */
  async count(ack: LeaderAck, timeoutMs: number): Promise<boolean> {
    let isCurrent = false as boolean;
    await this.until(timeoutMs, () => {
      const node = this.#parts.node();
      isCurrent = node?.countLeaderAck(ack) === true;
      if (node?.hasReady() === true) this.#parts.changed();
      return !isCurrent || this.isCommitted(ack);
    });
    return isCurrent && this.isCommitted(ack);
  }

  /** That very entry is committed here, and readable. */
  isCommitted({ index, term }: Omit<LeaderAck, "to">): boolean {
    const log = this.#parts.node()?.core.log;
    return log !== undefined && log.applied >= index && log.matches(index, term);
  }

  /** Leader: a member on that node has the log up to the index on its disk. */
  isStoredAt(nodeId: number, index: number): boolean {
    for (const [id, { match }] of this.#parts.node()?.core.tracker.members ?? [])
      if (match >= index && nodeOf(id) === nodeId) return true;
    return false;
  }

  /** Resolves when the condition holds, now or after a turn, or when the time is over. */
  until(timeoutMs: number, holds: () => boolean): Promise<boolean> {
    return this.#waiters.until(holds, this.#parts.world, timeoutMs);
  }

  /** A turn of the replica is over. */
  look(): void {
    this.#waiters.check();
  }
}
