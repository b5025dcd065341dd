// Where replicas shall lie: pure functions over the controller's state. Whoever proposes a topic places it
// (topic-admin); the controller's leader alone plans repairs (planner.ts).
//
//   place()          new partitions       as the rules want (layout.ts), on the nodes with the fewest replicas
//   reassignments()  existing partitions  up to their factor; off nodes that leave; back within the rules; their readers
//
// Promise: replicas and wanted leaderships are balanced as far as each single choice allows; planned again after it was done,
// a plan is empty. Nothing is moved for the balance alone, and nothing for a rule where most of the new voters are silent.
// Left to others: moving data (reconciler.ts).

import { assert } from "../assert.ts";
import type { ClusterState, NodeLoad, NodeState } from "./cluster-state.ts";
import type { Assignment, ReassignedPartition } from "./commands.ts";
import {
  countIn,
  chosenFactor,
  defaultFactorMax,
  hasMajority,
  idsOf,
  Layout,
  least,
  machinesIn,
} from "./layout.ts";
import { isEvacuated, sameNumbers } from "./node-registry.ts";
import { allows, rulesOf } from "./placement-rules.ts";
import type { ProposedLoads } from "./proposed-loads.ts";
import type { ReadDemand } from "./read-demand.ts";
import { machineOf, regionOf } from "./regions.ts";
import type { ConfigValues } from "./topic-settings.ts";
import { newcomersOf, readersOf, succeeds, type TopicState } from "./topic-state.ts";

/** What the metadata does not say of the nodes. */
export interface PlacementView {
  /** Not heard now: they get nothing that would wait for them. */
  readonly silent?: ReadonlySet<number> | undefined;
  /** Not heard for long, and silent too: they are counted on for nothing. */
  readonly down?: ReadonlySet<number>;
  /** Heard, but their disks or lanes are stuck: no replica moves to them. */
  readonly unfit?: ReadonlySet<number>;
  /** Round trip between two nodes, ms; null: not measured. */
  readonly tripMs?: ((from: number, to: number) => number | null) | undefined;
  /** How many more replicas the node may begin to copy now. Left out: any number. */
  readonly room?: (nodeId: number) => number;
  /** Their disks are nearly full: they are the last choice, and do not stand in for an absent node, unless an operator drains that. */
  readonly full?: ReadonlySet<number> | undefined;
  /** For placement.readers=auto. Left out: the readers stay as they are. */
  readonly demand?: Pick<ReadDemand, "regionsOf"> | undefined;
  readonly proposed?: ProposedLoads | undefined;
}

/** The nodes as the controller's leader sees them (planner.ts). */
export type NodesView = Readonly<Record<"silent" | "down" | "unfit" | "full", ReadonlySet<number>>>;

/** Those for which no move should wait: removed, or unable to store anything and absent or drained. */
export function lostNodes(state: ClusterState, view: PlacementView): ReadonlySet<number> {
  const unable = [...(view.silent ?? []), ...(view.unfit ?? [])].flatMap(
    (nodeId) => state.nodes.get(nodeId) ?? [],
  );
  return new Set([...state.removedNodes.keys(), ...idsOf(unable.filter(isEvacuated))]);
}

export interface PlacementWish extends Pick<PlacementView, "tripMs" | "proposed"> {
  /** How many partitions to place, >= 0. */
  readonly partitions: number;
  /** Replicas each, >= 1; fewer when there are not so many machines. */
  readonly factor: number;
  /** The topic's overrides. At least one node must be within its placement.only. */
  readonly configs?: ConfigValues;
  /** Nodes that are down or unfit as far as the proposer knows: chosen only when the others do not suffice, also to survive a region. */
  readonly avoid?: ReadonlySet<number>;
  /** Of those, the ones whose replicas are replaced when they return. A partition that would need their votes begins on the
   *  others alone, if there are any; reassignments() brings it up to its factor later. */
  readonly lost?: ReadonlySet<number>;
}

/** Voters of new partitions, the preferred leader first, every replica in its first incarnation.
 *  Cost: partitions x factor x nodes. */
export function place(state: ClusterState, wish: PlacementWish): readonly Assignment[] {
  const layout = Layout.of(state, wish.configs ?? {});
  assert(layout.machines > 0, "A cluster without nodes has no place for partitions");
  const plan = new Plan(state, {
    silent: wish.avoid,
    tripMs: wish.tripMs,
    proposed: wish.proposed,
  });
  return Array.from({ length: wish.partitions }, () =>
    plan
      .add(layout, layout.factor(wish.factor), wish.lost ?? nobody)
      .map((nodeId) => ({ nodeId, incarnation: 1 })),
  );
}

export interface TopicReassignments {
  readonly topicId: string;
  readonly changes: readonly ReassignedPartition[];
}

/** What has to move and can: at most `limit` partitions, one row a topic. Cost: the partitions, and factor x nodes for each
 *  that moves or lies unlike those before it. */
export function reassignments(
  state: ClusterState,
  limit: number,
  view: PlacementView = {},
): readonly TopicReassignments[] {
  const plan = new Plan(state, view);
  const rows: TopicReassignments[] = [];
  let left = limit;
  for (const name of state.names) {
    if (left <= 0) break;
    const topic = state.topic(name)!;
    const changes = plan.repair(topic, left);
    left -= changes.length;
    if (changes.length > 0) rows.push({ topicId: topic.topicId, changes });
  }
  return rows;
}

/** Partitions that have no replica but on this node, not counting nodes that were removed, nor those that a move may not have
 *  filled yet. */
export function soleHoldings(
  state: ClusterState,
  nodeId: number,
): readonly { readonly topic: string; readonly partition: number }[] {
  const isLastOf = (holders: Assignment): boolean =>
    holders.some((one) => one.nodeId === nodeId) &&
    holders.every((one) => one.nodeId === nodeId || !state.nodes.has(one.nodeId));
  return state.names.flatMap((name) => {
    const topic = state.topic(name)!;
    return topic.assignments.flatMap((assignment, partition) => {
      const move = topic.moves.get(partition);
      const holders =
        move?.initial.length === 1 && !move.grown && !move.settled ? move.initial : assignment;
      const moving = move?.settled === false ? [...move.removing, ...assignment] : [];
      const isSole =
        isLastOf(holders) ||
        isOldestSurvivor(state, nodeId, moving) ||
        idsOf(move?.sole ?? []).includes(nodeId);
      return isSole ? { topic: name, partition } : [];
    });
  });
}

/** Another node has lost its replica, and all that are left elsewhere are newer than this node's. Until a move has ended the
 *  metadata does not say which of those were filled, so this errs towards asking. */
function isOldestSurvivor(state: ClusterState, nodeId: number, all: Assignment): boolean {
  const others = all.filter((one) => one.nodeId !== nodeId);
  const left = others.filter(
    (one) => state.nodes.has(one.nodeId) && !others.some((newer) => succeeds(newer, one)),
  );
  return (
    left.length < others.length &&
    all.some(
      (own) => own.nodeId === nodeId && left.every((one) => one.incarnation > own.incarnation),
    )
  );
}

/** The node from which a partition's only replica is being copied; null: there is no such move. */
function soleSource({ factor, assignments, moves }: TopicState, partition: number): number | null {
  if (factor !== 1 || assignments[partition].length > 1) return null;
  return moves.get(partition)?.removing.at(0)?.nodeId ?? null;
}

/** All that a repair knows of a partition; nodes by id. */
interface Placed {
  readonly factor: number | null;
  readonly voters: readonly number[];
  readonly readers: readonly number[];
  /** Regions that shall have a replica. */
  readonly readIn: readonly string[];
  readonly settled: boolean;
  /** See soleSource(). */
  readonly source: number | null;
  /** May have its records without being assigned: the retained ones, and those that may be the log's only voter. */
  readonly former: readonly number[];
}

const nobody: ReadonlySet<number> = new Set();
/** Round trips count in such steps, ms: jitter must not outweigh the balance. */
const tripStepMs = 20;

/** What lies on the nodes while a plan grows. */
class Plan {
  readonly #state: ClusterState;
  readonly #view: PlacementView;
  readonly #silent: ReadonlySet<number>;
  readonly #down: ReadonlySet<number>;
  /** No replica moves to these now. */
  readonly #unable: ReadonlySet<number>;
  /** Those of them for which no removal waits. */
  readonly #givenUp: ReadonlySet<number>;
  readonly #lost: ReadonlySet<number>;
  readonly #loads = new Map<number, NodeLoad>();
  /** Node ids, one for each replica that this plan has to be copied. */
  readonly #copies: number[] = [];
  /** By rules. Partitions lie in few ways: those for which nothing is to be done are judged once. */
  readonly #layouts = new Map<string, { readonly layout: Layout; readonly resting: Set<string> }>();
  /** By pair of regions, in steps. */
  readonly #trips = new Map<string, number>();

  constructor(state: ClusterState, view: PlacementView) {
    this.#state = state;
    this.#view = view;
    this.#silent = view.silent ?? nobody;
    this.#down = view.down ?? nobody;
    this.#lost = lostNodes(state, view);
    const unfit = [...(view.unfit ?? [])];
    this.#unable = new Set([...this.#silent, ...unfit]);
    this.#givenUp = new Set([...this.#down, ...unfit.filter((id) => state.nodes.get(id)?.absent)]);
  }

  /** Node ids of a new partition's voters. */
  add(layout: Layout, size: number, lost: ReadonlySet<number>): readonly number[] {
    const choose = (avoid: ReadonlySet<number>) =>
      layout.choose({
        size,
        current: [],
        among: layout.nodes,
        avoid,
        weight: (node, others) => [
          Number(this.#silent.has(node.nodeId)),
          ...this.#weight(layout, node, others),
        ],
      });
    const isSafe = (nodes: readonly NodeState[]): boolean =>
      layout.fatalRegion(nodes) === null && hasMajority(idsOf(nodes), this.#silent);
    const heard = choose(this.#silent);
    // A silent region gets its voter all the same: with two in another one, that one alone would acknowledge writes.
    const chosen = isSafe(heard) ? heard : ([choose(nobody)].find(isSafe) ?? heard);
    const left = chosen.filter(({ nodeId }) => !lost.has(nodeId));
    const beginsSmall = left.length > 0 && !hasMajority(idsOf(chosen), lost);
    const voters = this.#leaderFirst(layout, beginsSmall ? left : chosen);
    this.#count(voters, 1);
    return voters;
  }

  repair(topic: TopicState, limit: number): readonly ReassignedPartition[] {
    const { layout, resting } = this.#layoutOf(topic);
    const changes: ReassignedPartition[] = [];
    for (const [partition, assignment] of topic.assignments.entries()) {
      if (changes.length === limit) break;
      const { settled = true, sole = [], retained = [] } = topic.moves.get(partition) ?? {};
      const placed: Placed = {
        factor: chosenFactor(topic, partition),
        voters: idsOf(assignment),
        readers: idsOf(readersOf(topic, partition)),
        readIn: this.#readIn(layout, topic, partition),
        settled,
        source: soleSource(topic, partition),
        former: idsOf([...sole, ...retained]),
      };
      const key = `${placed.factor} ${placed.settled} ${placed.source} ${placed.former.join()} ${placed.voters.join()} ${placed.readers.join()} ${placed.readIn.join()}`;
      const change = resting.has(key) ? null : this.#change(layout, placed);
      if (change === null) resting.add(key);
      const next = change ?? this.#wayBack(topic, partition);
      if (next !== null) changes.push({ partition, expected: placed.voters, ...next });
    }
    return changes;
  }

  /** A move whose target is lost, and that cannot go elsewhere, is cancelled. That copies nothing. */
  #wayBack(topic: TopicState, partition: number): Pick<ReassignedPartition, "nodes"> | null {
    const target = newcomersOf(topic, partition).find(({ nodeId }) => this.#lost.has(nodeId));
    if (target === undefined) return null;
    const voters = idsOf(topic.assignments[partition]);
    // Where the move drops a replica, the newest one may have been a voter for long.
    if (voters.length < (topic.factor ?? defaultFactorMax)) return null;
    const { rules } = this.#layoutOf(topic).layout;
    const source = topic.moves.get(partition)!.retained.find(({ nodeId, incarnation }) => {
      const node = this.#state.nodes.get(nodeId);
      if (node === undefined || this.#unable.has(nodeId)) return false;
      return incarnation < target.incarnation && allows(rules, node.region);
    });
    if (source === undefined) return null;
    const nodes = [...voters.filter((nodeId) => nodeId !== target.nodeId), source.nodeId];
    // The state would refuse it again and again, and the planner get no further.
    return nodes.every((nodeId) => this.#state.nodes.has(nodeId)) ? { nodes } : null;
  }

  #layoutOf({ configs }: TopicState) {
    const key = JSON.stringify(rulesOf(this.#state, configs));
    if (!this.#layouts.has(key))
      this.#layouts.set(key, { layout: Layout.of(this.#state, configs), resting: new Set() });
    return this.#layouts.get(key)!;
  }

  #readIn(
    { rules, regions, readerRegions }: Layout,
    topic: TopicState,
    partition: number,
  ): readonly string[] {
    if (regions.size === 0) return [];
    if (rules.readers !== "auto") return readerRegions;
    const having = readersOf(topic, partition).flatMap(
      ({ nodeId }) => this.#regionOf(nodeId) ?? [],
    );
    return this.#view.demand?.regionsOf({ topicId: topic.topicId, partition }, having) ?? having;
  }

  /** null: it stays as it is, or has to wait. */
  #change(layout: Layout, placed: Placed): Pick<ReassignedPartition, "nodes" | "readers"> | null {
    const before = [...placed.voters, ...placed.readers];
    const from = this.#withoutLostTarget(placed);
    // Nobody is left who has the data: it would begin anew, empty, under the same name.
    const holders = [...from.voters, ...from.readers, ...from.former];
    if (!holders.some((nodeId) => this.#state.nodes.has(nodeId))) return null;
    const chosen = this.#voters(layout, from);
    if (chosen === null) return null;
    this.#count(before, -1);
    const nodes = this.#ordered(layout, chosen, placed.voters);
    const readers = this.#readers(layout, chosen, placed);
    const after = [...nodes, ...readers];
    const coming = after.filter((nodeId) => !before.includes(nodeId));
    const differs = nodes.join() !== placed.voters.join() || !sameNumbers(readers, placed.readers);
    const goes = differs && coming.every((nodeId) => this.#hasRoom(nodeId));
    this.#count(goes ? after : before, 1);
    if (!goes) return null;
    this.#copies.push(...coming);
    return { nodes, readers };
  }

  /** A sole replica whose target is lost is planned again from where its records are. */
  #withoutLostTarget(placed: Placed): Placed {
    const {
      source,
      voters: [target],
    } = placed;
    const node = this.#state.nodes.get(target);
    const isLost = node === undefined || (isEvacuated(node) && this.#silent.has(target));
    return isLost && source !== null && !this.#silent.has(source)
      ? { ...placed, voters: [source], settled: true }
      : placed;
  }

  /** null: some must go, and cannot now. */
  #voters(
    layout: Layout,
    { factor, voters, readers, settled }: Placed,
  ): readonly NodeState[] | null {
    const staying = layout.among(voters);
    const without = (absent: ReadonlySet<number>): readonly NodeState[] => [
      ...staying,
      ...layout.nodes.filter(({ nodeId }) => !voters.includes(nodeId) && !absent.has(nodeId)),
    ];
    const loses = machinesIn(staying) < voters.length;
    const standsIn =
      !loses && staying.some(({ absent, maintenance }) => absent && maintenance !== "drain");
    const among = without(
      standsIn ? new Set([...this.#unable, ...(this.#view.full ?? [])]) : this.#unable,
    );
    const wanted = layout.factor(factor);
    const size = Math.min(wanted, machinesIn(among));
    // Two copies on one machine are better than one, and its name may be a mistake.
    if (
      staying.length === voters.length &&
      size < Math.min(voters.length, factor ?? defaultFactorMax)
    )
      return null;
    // The silent or unfit node that could take the place will be back, or given up.
    if (size === 0 || (loses && size < Math.min(wanted, machinesIn(without(this.#givenUp)))))
      return null;
    const isAnyLost = staying.some((node) => isEvacuated(node) && this.#silent.has(node.nodeId));
    // Without a majority the move could not end, and the metadata would no longer say where the records are.
    if (isAnyLost && !loses && !hasMajority(voters, this.#silent)) return staying;
    // Regions alone are no reason to turn a move around.
    if (!settled && !loses && !isAnyLost && size === voters.length) return staying;
    const chosen = layout.choose({
      size,
      current: voters,
      among,
      weight: (node, others) => [
        Number(this.#silent.has(node.nodeId)),
        Number(this.#view.unfit?.has(node.nodeId) === true),
        // The leader stays, and a reader has the records already.
        Number(node.nodeId !== voters[0] && !readers.includes(node.nodeId)),
        Number(this.#view.full?.has(node.nodeId) === true),
        ...this.#weight(layout, node, others),
      ],
    });
    const isOrdered = voters.some((nodeId) => this.#state.nodes.get(nodeId)?.draining !== false);
    if (isOrdered || hasMajority(idsOf(chosen), this.#silent)) return chosen;
    return loses ? null : staying;
  }

  /** One in each region that wants a replica and has no voter. Fewer than three voters get none: one of them that comes back
   *  from an older copy goes on, and a reader would be ahead of it. */
  #readers(layout: Layout, voters: readonly NodeState[], placed: Placed): readonly number[] {
    if (voters.length < defaultFactorMax) return [];
    const mayAdd = placed.settled && sameNumbers(idsOf(voters), placed.voters);
    const isNew = (nodeId: number): boolean => !placed.readers.includes(nodeId);
    const taken = [...voters];
    for (const region of placed.readIn) {
      const able = layout.nodes
        .filter((node) => !isEvacuated(node))
        .filter(
          (node) =>
            regionOf(node.region) === region && !taken.map(machineOf).includes(machineOf(node)),
        )
        .filter(({ nodeId }) => !isNew(nodeId) || (mayAdd && !this.#unable.has(nodeId)));
      if (able.length > 0 && countIn(taken, region) === 0)
        taken.push(
          least(able, ({ nodeId }) => [Number(isNew(nodeId)), this.#load(nodeId).replicas]),
        );
    }
    return idsOf(taken.slice(voters.length));
  }

  /** Voters that all stay keep their order, unless placement.leader wants another one in front. */
  #ordered(
    layout: Layout,
    chosen: readonly NodeState[],
    before: readonly number[],
  ): readonly number[] {
    const after = this.#leaderFirst(layout, chosen, before[0]);
    if (!sameNumbers(after, before)) return after;
    const [now, best] = layout.among([before[0], after[0]]);
    if (layout.rules.leader.length === 0 || this.#silent.has(best.nodeId)) return before;
    return this.#down.has(now.nodeId) || layout.leaderRank(best) < layout.leaderRank(now)
      ? after
      : before;
  }

  #leaderFirst(layout: Layout, nodes: readonly NodeState[], former?: number): readonly number[] {
    const first = least(nodes, (node) => [
      Number(this.#silent.has(node.nodeId)),
      layout.leaderRank(node),
      // Beside another voter, which can follow it in the same region.
      -countIn(nodes, node.region),
      // The writers may be there.
      Number(former !== undefined && regionOf(node.region) !== this.#regionOf(former)),
      this.#load(node.nodeId).leads,
    ]);
    return idsOf([first, ...nodes.filter((node) => node !== first)]);
  }

  #weight(layout: Layout, node: NodeState, chosen: readonly NodeState[]): readonly number[] {
    const { replicas, leads } = this.#load(node.nodeId);
    const opensRegion = layout.regions.size > 2 && countIn(chosen, node.region) === 0;
    return [
      Number(layout.spreads && opensRegion),
      opensRegion ? Math.max(0, ...chosen.map((other) => this.#trip(other, node))) : 0,
      chosen.filter(({ region }) => region === node.region).length,
      replicas,
      // The first one shall lead; whoever leads much follows rather.
      chosen.length === 0 ? leads : -leads,
    ];
  }

  /** The same for all nodes of two regions; 0 while it is not measured. */
  #trip(from: NodeState, to: NodeState): number {
    const pair = `${regionOf(from.region)} ${regionOf(to.region)}`;
    const ms = this.#trips.has(pair) ? null : (this.#view.tripMs?.(from.nodeId, to.nodeId) ?? null);
    if (ms !== null) this.#trips.set(pair, Math.round(ms / tripStepMs));
    return this.#trips.get(pair) ?? 0;
  }

  #regionOf(nodeId: number): string | null {
    const { nodes, removedNodes } = this.#state;
    return regionOf((nodes.get(nodeId) ?? removedNodes.get(nodeId))?.region ?? null);
  }

  #hasRoom(nodeId: number): boolean {
    return (
      this.#copies.filter((to) => to === nodeId).length < (this.#view.room?.(nodeId) ?? Infinity)
    );
  }

  #load(nodeId: number): NodeLoad {
    const planned = this.#loads.get(nodeId);
    if (planned !== undefined) return planned;
    const committed = this.#state.load(nodeId);
    return this.#view.proposed?.addedTo(committed, nodeId) ?? committed;
  }

  #count(nodes: readonly number[], sign: 1 | -1): void {
    nodes.forEach((nodeId, place) => {
      const { replicas, leads } = this.#load(nodeId);
      this.#loads.set(nodeId, {
        replicas: replicas + sign,
        leads: leads + (place === 0 ? sign : 0),
      });
    });
  }
}
