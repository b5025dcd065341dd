// Replicas of new partitions that this node has proposed, and that the metadata does not count yet.
//
// Why: all topics of one CreateTopics are placed before the first is committed. They would all get the same nodes and leader.

import { Sums } from "../sums.ts";
import type { NodeLoad } from "./cluster-state.ts";
import type { Assignment } from "./commands.ts";

export class ProposedLoads {
  readonly #replicas = new Sums<number>();
  readonly #leads = new Sums<number>();

  /** They count until `proposal` settles. */
  hold(assignments: readonly Assignment[], proposal: Promise<unknown>): void {
    this.#count(assignments, 1);
    const release = (): void => this.#count(assignments, -1);
    void proposal.then(release, release);
  }

  addedTo({ replicas, leads }: NodeLoad, nodeId: number): NodeLoad {
    return {
      replicas: replicas + this.#replicas.of(nodeId),
      leads: leads + this.#leads.of(nodeId),
    };
  }

  #count(assignments: readonly Assignment[], sign: 1 | -1): void {
    for (const assignment of assignments)
      for (const [place, { nodeId }] of assignment.entries()) {
        this.#replicas.add(nodeId, sign);
        if (place === 0) this.#leads.add(nodeId, sign);
      }
  }
}
