// What faults may take from disks for good, and what that excuses.
//
//   bit flip        one entry of one replica     the replica is replaced, and reads of it may fail until then
//   older folder    what came after the copy     the same; where a majority lacks it then, the group goes on without it
//   lost node       everything on it             another node takes its places
//
// Promise: in each group one replica at a time, where two others are. Whoever else counts as damaged is a violation: an
// oracle that forgives "damage somewhere" forgives the bug beside it. Left to others: when (nemesis.ts), what was
// harmed (node-disk.ts), what is void after a loss (committed-log.ts, history.ts).

import { raftIdOf, type ReplicaIdentity } from "../../../src/consensus/identity.ts";
import type { CopiedReplica } from "./node-disk.ts";
import type { Group, SimulatedNode } from "./node.ts";
import { Violation } from "./violation.ts";

/** What becomes of the votes of a node whose folder goes back. */
export type Votes = "kept" | "forgotten";

export class Losses {
  readonly #nodes: ReadonlyMap<number, SimulatedNode>;
  readonly #logs: ReadonlyMap<string, Group>;

  constructor(of: {
    readonly nodes: ReadonlyMap<number, SimulatedNode>;
    readonly logs: ReadonlyMap<string, Group>;
  }) {
    this.#nodes = of.nodes;
    this.#logs = of.logs;
  }

  /** A member of the group on a node other than `besides` has lost entries, or holds some that the others have lost; and
   *  perhaps nobody knows yet. */
  harmed(logId: string, besides: SimulatedNode | null = null): boolean {
    const { placement, invariants } = this.#logs.get(logId)!;
    return placement.target.voters.some(({ nodeId }) => {
      // One that is to be replaced is a member until its successor is.
      const incarnation = placement.incarnationOn(nodeId);
      if (nodeId === besides?.id || incarnation === undefined) return false;
      const identity = { nodeId, incarnation };
      return this.#isHarmed(logId, identity) || invariants.holdsLost(raftIdOf(identity));
    });
  }

  /** What the group has on the node can be lost for good. Of one or two voters none can: the others are no majority,
   *  and no change can be made without one. */
  spares(logId: string, node: SimulatedNode): boolean {
    const { voters } = this.#logs.get(logId)!.placement.target;
    if (voters.every(({ nodeId }) => nodeId !== node.id)) return true;
    return voters.length >= 3 && !this.harmed(logId, node);
  }

  /** The whole node can be lost, with its votes. */
  sparesAll(node: SimulatedNode): boolean {
    return [...this.#logs].every(
      ([logId, { placement }]) => placement.isConfirmed && this.spares(logId, node),
    );
  }

  /** A copy of the node's folder may be put back: no membership has changed since, and the node has given no vote, unless it may forget those. */
  fits(node: SimulatedNode, replicas: readonly CopiedReplica[], votes: Votes): boolean {
    return [...this.#logs].every(([logId, { placement, invariants }]) => {
      const incarnation = placement.incarnationOn(node.id);
      if (incarnation === undefined) return true;
      const copy = replicas.find((one) => one.logId === logId);
      if (copy?.incarnation !== incarnation || copy.lastIndex < invariants.changedAt) return false;
      const now = invariants.disk(raftIdOf({ nodeId: node.id, incarnation }), node.disk.lineage);
      const { term, vote } = copy.hardState;
      const isKept = term === now.term && vote === now.vote;
      return (isKept || votes === "forgotten") && this.spares(logId, node);
    });
  }

  /** Throws where a replica counts as damaged though no fault took anything from it, nor from a majority of its group.
   *  */
  excuse(logId: string, identity: ReplicaIdentity, why: string): void {
    const { isParted } = this.#logs.get(logId)!.invariants.log;
    if (isParted || this.#isHarmed(logId, identity)) return;
    const who = `${logId} #${raftIdOf(identity)}`;
    throw new Violation("spread damage", `nothing of ${who} was harmed, but: ${why}`);
  }

  #isHarmed(logId: string, { nodeId, incarnation }: ReplicaIdentity): boolean {
    return (this.#nodes.get(nodeId)?.disk.harmed(logId, incarnation).length ?? 0) > 0;
  }
}
