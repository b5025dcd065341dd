// Which other nodes take no records for want of room, as their heartbeats tell, and what follows for a log.
//
//   the leader's disk is full      it hands over to a voter with room, and the writes go on
//   no majority has room           the leader refuses records; full followers still take those that it has appended
//
// Room is made by a log-start entry, which commits only behind everything before it. A single record that a majority
// refused would keep retention and deletions from ever freeing their disks. Promise: followers take no more than the leader
// had admitted before it heard of them. Left to others: the own disk (append-quota.ts, journal/space-watch.ts).

import type { ConfState } from "../../../raft/types.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { storageRetryMs } from "../append-quota.ts";
import { nodeOf } from "../identity.ts";
import { isMajority } from "./quiescence.ts";

export class FullDisks {
  readonly #nodes = new Set<number>();

  hear(nodeId: number, isFull: boolean): void {
    if (isFull) this.#nodes.add(nodeId);
    else this.#nodes.delete(nodeId);
  }

  has(nodeId: number): boolean {
    return this.#nodes.has(nodeId);
  }

  /** Null: a log with these voters may be given records. */
  refusal(state: ConfState): Refusal | null {
    if (!this.block(state)) return null;
    const detail = "Cannot append: the disks of half or more of the partition's replicas are full";
    return refuse("storage_full", detail, { retryAfterMs: storageRetryMs });
  }

  /** The voters with room are no majority. `alsoFull`: a node that counts as full too. Cost while none is: O(1). */
  block({ voters, votersOutgoing }: ConfState, alsoFull = 0): boolean {
    if (this.#nodes.size === 0 && alsoFull === 0) return false;
    const hasRoom = (id: number): boolean => nodeOf(id) !== alsoFull && !this.has(nodeOf(id));
    return !isMajority(voters, hasRoom) || !isMajority(votersOutgoing, hasRoom);
  }
}
