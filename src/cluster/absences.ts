// When a silent node is given up for now, and when it is counted on again.
//
//   silent for 15 minutes, while its region is heard    absent: its replicas are made anew elsewhere
//   silent for 6 hours, with all of its region          likewise; links heal, and a copy of a whole region costs more
//   heard for a minute                                  no longer absent
//
// A node that is heard but unfit, as with a failed disk, counts as silent here: its replicas store nothing either.
// The first two times are settings. All are counted by the controller's leader, so they begin anew with each.

import type { BrokerSettings } from "./broker-settings.ts";
import type { NodeState } from "./cluster-state.ts";
import type { Command } from "./commands.ts";
import { regionOf } from "./regions.ts";

const heardMs = 60_000;

interface Period {
  readonly node: NodeState;
  /** Who is silent. */
  readonly kind: "nobody" | "node" | "region";
  /** Monotonic ms. */
  readonly since: number;
}

/** With the unfit nodes that are absent. No move that needs one begins, unless an operator drains it: it might never end. */
export function silentForMoves(
  nodes: Iterable<NodeState>,
  silent: Iterable<number>,
  unfit: ReadonlySet<number>,
): ReadonlySet<number> {
  const all = new Set(silent);
  for (const { nodeId, absent, maintenance } of nodes)
    if (absent && unfit.has(nodeId) && maintenance !== "drain") all.add(nodeId);
  return all;
}

export class Absences {
  /** By node id. A region's return begins a new period, so that the last of its nodes to start is not replaced at once. */
  #periods = new Map<number, Period>();
  readonly #patienceMs: Readonly<Record<Period["kind"], number>>;

  constructor(absentMs: BrokerSettings["absentMs"]) {
    this.#patienceMs = { ...absentMs, nobody: heardMs };
  }

  clear(): void {
    this.#periods.clear();
  }

  /** To be called whenever `silent` changes. Returns a verdict that is due, if any. Cost: the nodes. */
  observe(nodes: readonly NodeState[], silent: ReadonlySet<number>, now: number): Command | null {
    const heardIn = new Set(
      nodes.filter(({ nodeId }) => !silent.has(nodeId)).map(({ region }) => regionOf(region)),
    );
    const periods = nodes.map((node): Period => {
      const isAlone = node.region === null || heardIn.has(regionOf(node.region));
      const kind = !silent.has(node.nodeId) ? "nobody" : isAlone ? "node" : "region";
      const known = this.#periods.get(node.nodeId);
      return { node, kind, since: known?.kind === kind ? known.since : now };
    });
    this.#periods = new Map(periods.map((period) => [period.node.nodeId, period]));
    const due = periods.find(
      ({ node, kind, since }) =>
        node.absent === (kind === "nobody") && now - since >= this.#patienceMs[kind],
    );
    return due === undefined
      ? null
      : { kind: "markNode", nodeId: due.node.nodeId, absent: !due.node.absent };
  }
}
