// What the placement rules mean on the nodes that the cluster has now: which sets of voters are right.
//
//   one region, or a node without a label    any machines, in different zones where there are some
//   survive a machine (always in 2 regions)  all in the home region: a write waits for a neighbour
//   survive a region                         no region has half of them: 1 + 1 + 1, or 2 + 2 + 1
//
// Promise: pure. Never two on one machine, never one outside placement.only. Among right sets choose() keeps the voters that
// there are, so what it chose once it chooses again. Left to others: load and silence (placement.ts, voters.ts).

import { majorityOf } from "../majority.ts";
import type { ClusterState, NodeState, TopicState } from "./cluster-state.ts";
import { isEvacuated } from "./node-registry.ts";
import { allows, rulesOf, type PlacementRules } from "./placement-rules.ts";
import { machineOf, regionOf } from "./regions.ts";
import type { ConfigValues } from "./topic-settings.ts";

/** Replicas of a partition for which nobody chose a factor; fewer survive no loss, wherever they lie. */
export const defaultFactorMax = 3;

/** The replicas that a person chose for a partition, at the topic's creation or by moving it to more nodes; null: nobody did.
 *  The first partition stands for the topic, as in Kafka. */
export function chosenFactor({ factor, assignments }: TopicState, partition = 0): number | null {
  const voters = assignments[partition]?.length ?? 0;
  return voters > (factor ?? defaultFactorMax) ? voters : factor;
}

export interface Choice {
  /** Voters wanted; fewer come where there are not so many machines. */
  readonly size: number;
  /** Node ids of the voters now. */
  readonly current: readonly number[];
  readonly among: readonly NodeState[];
  /** Chosen only when the others do not suffice, whatever the regions want. */
  readonly avoid?: ReadonlySet<number>;
  /** Decides between nodes that are equally right: the least, column by column. */
  readonly weight?: (node: NodeState, chosen: readonly NodeState[]) => readonly number[];
}

export class Layout {
  readonly rules: PlacementRules;
  /** Members that may get a replica: not draining, and within placement.only. By ascending id. */
  readonly nodes: readonly NodeState[];
  readonly machines: number;
  /** Machines by region, the region of the oldest node first. */
  readonly regions: ReadonlyMap<string, number>;
  /** The voters are to survive the loss of a region. */
  readonly spreads: boolean;
  /** The region, of several, that keeps the voters together; null: none does. */
  readonly home: string | null;
  /** Those that placement.readers asks for; none with `auto`, where the demand decides. */
  readonly readerRegions: readonly string[];
  /** Of placement.leader, those that have a node. */
  readonly #named: readonly string[];

  constructor(members: Iterable<NodeState>, rules: PlacementRules) {
    this.rules = rules;
    this.nodes = [...members]
      .filter(({ draining, region }) => !draining && allows(rules, region))
      .sort((a, b) => a.nodeId - b.nodeId);
    this.machines = machinesIn(this.nodes);
    const byRegion = Map.groupBy(this.nodes, ({ region }) => regionOf(region));
    this.regions = new Map(
      [...byRegion].flatMap(([region, nodes]) =>
        region === null ? [] : [[region, machinesIn(nodes)]],
      ),
    );
    const { readers } = rules;
    this.readerRegions =
      readers === "all" ? [...this.regions.keys()] : readers === "auto" ? [] : readers;
    this.#named = rules.leader.filter((region) => this.regions.has(region));
    // Labels are given one restart after the other: nothing moves by half of the picture.
    const regions = byRegion.has(null) ? 1 : this.regions.size;
    this.spreads = regions >= 3 && rules.survive !== "machine";
    this.home =
      regions < 2 || this.spreads
        ? null
        : (this.#named[0] ?? least([...this.regions], ([, machines]) => [-machines])[0]);
  }

  /** Of a topic with these overrides. Cost: the nodes. */
  static of(state: ClusterState, configs: ConfigValues): Layout {
    return new Layout(state.nodes.values(), rulesOf(state, configs));
  }

  /** The replicas that a topic can have here; `factor` null: nobody chose one. */
  factor(factor: number | null): number {
    return Math.min(factor ?? defaultFactorMax, this.machines);
  }

  /** Those of the ids that may hold a replica, in their order. */
  among(nodeIds: readonly number[]): readonly NodeState[] {
    return nodeIds.flatMap((id) => this.nodes.find(({ nodeId }) => nodeId === id) ?? []);
  }

  /** Place of the node's region in placement.leader; behind all where it is not named. */
  leaderRank({ region }: NodeState): number {
    return rankIn(this.#named, region);
  }

  /** Cost: size x size x nodes. */
  choose({ size, current, among, avoid, weight }: Choice): readonly NodeState[] {
    const chosen: NodeState[] = [];
    const minority = Math.floor((size - 1) / 2);
    const named = this.#named.slice(0, this.home === null ? size : 1 + minority);
    for (let left = among; left.length > 0 && chosen.length < size;) {
      const unserved = named.filter((region) => countIn(chosen, region) === 0);
      const next = least(left, (node) => {
        const stays = current.includes(node.nodeId);
        return [
          Number(avoid?.has(node.nodeId) === true),
          Number(isEvacuated(node)),
          rankIn(unserved, node.region),
          stays && minority === 0 ? 0 : this.#misfit(node, chosen, minority),
          Number(!stays),
          ...(weight?.(node, chosen) ?? []),
        ];
      });
      chosen.push(next);
      left = left.filter((node) => machineOf(node) !== machineOf(next));
    }
    return chosen;
  }

  /** Why the voters of a partition must not lie on these nodes, for a person; null: they may. */
  fault(nodeIds: readonly number[]): string | null {
    const { only, leader } = this.rules;
    if (nodeIds.length === 0) return "at least one node is wanted";
    if (new Set(nodeIds).size < nodeIds.length) return "each node is wanted once";
    const stranger = nodeIds.find((nodeId) => this.among([nodeId]).length === 0);
    if (stranger !== undefined) {
      const outside = only === null ? "" : ` is outside placement.only=${only.join(",")},`;
      return `node ${stranger}${outside} is no member, or is about to leave`;
    }
    const nodes = this.among(nodeIds);
    for (const [machine, some] of Map.groupBy(nodes, machineOf))
      if (some.length > 1) return `nodes ${idsOf(some).join(" and ")} share the machine ${machine}`;
    const right = this.choose({ size: nodes.length, current: nodeIds, among: this.nodes });
    const missing = right.find((node) => !nodes.includes(node));
    if (missing === undefined) return null;
    const evacuated = nodes.find((node) => isEvacuated(node) && !right.includes(node));
    if (evacuated !== undefined)
      return `node ${evacuated.nodeId} is ${evacuated.absent ? "absent" : "drained"}`;
    const region = regionOf(missing.region)!;
    if (leader.includes(region) && countIn(nodes, region) === 0)
      return `placement.leader wants a voter in ${region}`;
    return this.spreads
      ? "too many voters are in one region to survive its loss (placement.survive)"
      : `the voters belong in the home region ${region}; placement.leader names another one`;
  }

  /** Whether a majority of these voters is left whichever region is lost. */
  survivesRegion(voters: readonly NodeState[]): boolean {
    return (
      this.spreads && voters.every(({ region }) => countIn(voters, region) * 2 < voters.length)
    );
  }

  /** The region whose loss would leave these voters without a majority, though the rules want it survived: any where they
   *  spread, any but the home region where there is one. null: there is none. */
  fatalRegion(voters: readonly NodeState[]): string | null {
    if (!this.spreads && this.home === null) return null;
    const isFatal = (region: string | null): boolean =>
      region !== this.home && countIn(voters, region) * 2 >= voters.length;
    return voters.map(({ region }) => regionOf(region)).find(isFatal) ?? null;
  }

  /** 0: one more voter in the node's region is right. */
  #misfit({ region }: NodeState, chosen: readonly NodeState[], minority: number): number {
    if (this.spreads) return Math.max(0, countIn(chosen, region) + 1 - Math.max(1, minority));
    return Number(this.home !== null && regionOf(region) !== this.home);
  }
}

export const idsOf = (nodes: readonly { readonly nodeId: number }[]): number[] =>
  nodes.map(({ nodeId }) => nodeId);

export const machinesIn = (nodes: readonly NodeState[]): number =>
  new Set(nodes.map(machineOf)).size;

/** How many of the nodes stand in the region of that label. */
export function countIn(nodes: readonly NodeState[], label: string | null): number {
  return nodes.filter(({ region }) => regionOf(region) === regionOf(label)).length;
}

/** Whether more than half of the nodes are heard. */
export function hasMajority(nodeIds: readonly number[], silent: ReadonlySet<number>): boolean {
  return nodeIds.filter((nodeId) => !silent.has(nodeId)).length >= majorityOf(nodeIds.length);
}

function rankIn(regions: readonly string[], label: string | null): number {
  const rank = regions.indexOf(regionOf(label) ?? "");
  return rank < 0 ? regions.length : rank;
}

/** The item of least weight, compared column by column; there is at least one. */
export function least<T>(items: readonly T[], weight: (item: T) => readonly number[]): T {
  let [best, bestWeight] = [items[0], weight(items[0])];
  for (const item of items.slice(1)) {
    const its = weight(item);
    const column = its.findIndex((value, i) => value !== bestWeight[i]);
    if (column >= 0 && its[column] < bestWeight[column]) [best, bestWeight] = [item, its];
  }
  return best;
}
