// Which other nodes take no records for want of room, as their heartbeats tell, and what follows for a log.
//
//   the leader's disk is full             it hands over to a voter with room, and the writes go on
//   a follower's disk is full             the leader probes it without entries where those hold records that it would refuse
//   no majority answers and has room      the leader refuses records; full followers still take those that it has appended
//
// Room is made by a log-start entry, which commits only behind everything before it. A single record that a majority
// refused would keep retention and deletions from ever freeing their disks. Promise: followers take no more than the leader
// had admitted before it began to refuse. So they go by the nodes that the leader counts on, which its heartbeats name: by its
// own view, a follower beside a broken link took records below its mark without end. Left to others: the own disk
// (append-quota.ts, journal/space-watch.ts).

import type { ConfState } from "../../../raft/types.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { storageRetryMs } from "../append-quota.ts";
import { isQuorum, votersOf } from "../configuration.ts";
import { nodeOf } from "../identity.ts";
import type { Heartbeat } from "./heartbeat.ts";

export class FullDisks {
  readonly #answers: (nodeId: number) => boolean;
  readonly #nodes = new Set<number>();
  /** By the node that told it, which it does while it knows this one to be full. */
  readonly #toldWithRoom = new Map<number, readonly number[]>();

  /** `answers`: the node is this one, or they hear each other and it is fit: a disk that has failed or hangs takes nothing. */
  constructor(answers: (nodeId: number) => boolean) {
    this.#answers = answers;
  }

  hear(nodeId: number, { isFull, withRoom }: Pick<Heartbeat, "isFull" | "withRoom">): void {
    this.forget(nodeId);
    if (isFull === true) this.#nodes.add(nodeId);
    if (withRoom !== undefined) this.#toldWithRoom.set(nodeId, withRoom);
  }

  forget(nodeId: number): void {
    this.#nodes.delete(nodeId);
    this.#toldWithRoom.delete(nodeId);
  }

  has(nodeId: number): boolean {
    return this.#nodes.has(nodeId);
  }

  /** The node answers, and has not said that it is full. */
  hasRoom(nodeId: number): boolean {
    return !this.has(nodeId) && this.#answers(nodeId);
  }

  /** Null: a log with these voters may be given records. Cost while no node is full: O(1). */
  refusal(state: ConfState): Refusal | null {
    if (this.#nodes.size === 0 || isNodeQuorum(state, (nodeId) => this.hasRoom(nodeId)))
      return null;
    if (!votersOf(state).some((id) => this.has(nodeOf(id)))) return null;
    const detail =
      "Cannot append: half or more of the partition's replicas have a full or failing disk, or are down";
    return refuse("storage_full", detail, { retryAfterMs: storageRetryMs });
  }

  /** The leader's side of isRefusedBy(): a log with these voters commits nothing without a full follower. */
  needsFull(
    state: ConfState,
    leader: { readonly nodeId: number; readonly isFull: boolean },
  ): boolean {
    return !isNodeQuorum(state, (nodeId) =>
      nodeId === leader.nodeId ? !leader.isFull : this.hasRoom(nodeId),
    );
  }

  /** A leader on that node refuses records for a log with these voters, and has told this full node so. */
  isRefusedBy(leaderNode: number, state: ConfState): boolean {
    const withRoom = this.#toldWithRoom.get(leaderNode);
    if (withRoom === undefined) return false;
    return !isNodeQuorum(state, (nodeId) =>
      nodeId === leaderNode ? !this.has(nodeId) : withRoom.includes(nodeId),
    );
  }
}

const isNodeQuorum = (state: ConfState, counts: (nodeId: number) => boolean): boolean =>
  isQuorum(state, (id) => counts(nodeOf(id)));
