// What would even out the nodes of each region.
//
//   a node leads 25% more load than the mean                  leaderships go to other voters, which copies nothing; not to one
//                                                             whose CPU is nearly used up, and more so than the giver's
//   a disk is 10 points fuller than the mean, or beyond 80%   replicas go to emptier disks, if it loses 5% of its bytes by that
//
// Promise: pure. A move keeps the placement rules, stays in its region, and leaves its target below where its source was, so
// nothing goes back and forth. A partition with a voter that has not reported stays. Left to others: when (rebalancer.ts).

import type { ClusterState, NodeState, TopicState } from "./cluster-state.ts";
import { logIdOf, movesIn, placeOf } from "./initial-members.ts";
import { idsOf, Layout } from "./layout.ts";
import type { LoadReport } from "./load-reports.ts";
import { machineOf, regionOf } from "./regions.ts";
import { includes, replicasOf } from "./topic-state.ts";

const loadExcessMax = 0.25;
/** Below it a node is not busy, however idle the others are. */
const busyLoadMin = 1_000_000;
/** A node does nearly all its work in one thread. */
const cpuPercentMax = 80;
const diskExcessMax = 0.1;
const diskShareMax = 0.8;
const gainMin = 0.05;

export interface BalanceMove {
  readonly kind: "leader" | "replica";
  readonly logId: string;
  readonly topic: string;
  readonly partition: number;
  /** Node ids. */
  readonly from: number;
  readonly to: number;
  /** To be copied. */
  readonly bytes: number;
  /** Node ids of its voters before the move. */
  readonly voters: readonly number[];
}

/** A node as it would be after the moves so far. */
type Tally = Omit<LoadReport, "load" | "bytes"> & {
  readonly node: NodeState;
  load: number;
  bytes: number;
};

interface Movable extends Pick<BalanceMove, "logId" | "topic" | "partition" | "voters"> {
  readonly configs: TopicState["configs"];
}

/** The move's voters afterwards, the preferred leader first. */
export function votersAfter({
  kind,
  voters,
  from,
  to,
}: Pick<BalanceMove, "kind" | "voters" | "from" | "to">): readonly number[] {
  return kind === "leader"
    ? [to, ...voters.filter((id) => id !== to)]
    : voters.with(voters.indexOf(from), to);
}

/** With the nodes that lose a replica, or may be gaining one: the metadata tells only which ones are not the log's first. */
export function movesUnderWay(
  state: ClusterState,
): readonly { readonly logId: string; readonly nodeIds: readonly number[] }[] {
  if (state.unsettled === 0) return [];
  return [...movesIn(state)].flatMap(({ topic, move, ...place }) => {
    if (move.settled) return [];
    const added = replicasOf(topic, place.partition).filter((one) => !includes(move.initial, one));
    return { logId: logIdOf(place), nodeIds: idsOf([...added, ...move.removing]) };
  });
}

/** Each partition once at most, and none of the `resting` log ids. Cost: listed partitions of overloaded nodes x nodes. */
export function balancePlan(
  state: ClusterState,
  reports: readonly LoadReport[],
  resting: Iterable<string>,
): readonly BalanceMove[] {
  const tallies = reports.flatMap((report) => {
    const node = state.nodes.get(report.nodeId);
    return node?.maintenance !== "none" || node.absent || node.draining ? [] : { ...report, node };
  });
  const balance = new Balance(state, new Set(idsOf(tallies)), new Set(resting));
  return [...Map.groupBy(tallies, ({ node }) => regionOf(node.region)).values()].flatMap(
    (region) => [
      ...region
        .toSorted((a, b) => b.load - a.load)
        .flatMap((from) => balance.leadersOff(from, region)),
      ...region
        .toSorted((a, b) => shareOf(b) - shareOf(a))
        .flatMap((from) => balance.replicasOff(from, region)),
    ],
  );
}

class Balance {
  readonly #state: ClusterState;
  readonly #inService: ReadonlySet<number>;
  /** Log ids. */
  readonly #taken: Set<string>;
  /** Nodes whose reported bytes are about to change: they neither give nor take a replica. */
  readonly #moving: ReadonlySet<number>;

  constructor(state: ClusterState, inService: ReadonlySet<number>, resting: Set<string>) {
    this.#state = state;
    this.#inService = inService;
    this.#taken = resting;
    this.#moving = new Set(movesUnderWay(state).flatMap(({ nodeIds }) => nodeIds));
  }

  leadersOff(from: Tally, region: readonly Tally[]): readonly BalanceMove[] {
    const loadMax = Math.max(busyLoadMin, (1 + loadExcessMax) * meanOf(region, ({ load }) => load));
    const cpuMax = Math.max(cpuPercentMax, from.cpuPercent ?? 0);
    const moves: BalanceMove[] = [];
    for (const [logId, load] of from.busiest) {
      if (from.load <= loadMax) break;
      const log = this.#movable(logId);
      // A hundred such moves would not be felt.
      if (log?.voters[0] !== from.nodeId || load * 100 < gainMin * from.load) continue;
      // The giver is among them.
      const [to] = region
        .filter(({ nodeId, cpuPercent = 0 }) => log.voters.includes(nodeId) && cpuPercent <= cpuMax)
        .sort((a, b) => a.load - b.load);
      if (to.load + load > (1 - gainMin) * from.load) continue;
      from.load -= load;
      to.load += load;
      moves.push(this.#take(log, { kind: "leader", from: from.nodeId, to: to.nodeId, bytes: 0 }));
    }
    return moves;
  }

  replicasOff(from: Tally, region: readonly Tally[]): readonly BalanceMove[] {
    const shareMax = Math.min(diskShareMax, meanOf(region, shareOf) + diskExcessMax);
    if (shareOf(from) <= shareMax) return [];
    const worthwhile = (1 - gainMin) * shareOf(from);
    const before = region.map(({ bytes }) => bytes);
    const moves: BalanceMove[] = [];
    // First the replicas of which every byte is a gain: their target stays the emptier of the two.
    for (const ceiling of [
      (bytes: number) => shareOf(from, -bytes),
      () => (1 - gainMin) * shareOf(from),
    ])
      for (const [logId, bytes] of from.largest) {
        const log = shareOf(from) > Math.min(shareMax, worthwhile) ? this.#movable(logId) : null;
        if (log === null || !log.voters.includes(from.nodeId)) continue;
        const to = region
          .filter((one) => shareOf(one, bytes) <= ceiling(bytes))
          .sort((a, b) => shareOf(a, bytes) - shareOf(b, bytes))
          .find(({ node }) => this.#allows(log, { from: from.node, to: node }));
        if (to === undefined) continue;
        from.bytes -= bytes;
        to.bytes += bytes;
        moves.push(this.#take(log, { kind: "replica", from: from.nodeId, to: to.nodeId, bytes }));
      }
    if (shareOf(from) <= worthwhile) return moves;
    for (const [i, bytes] of before.entries()) region[i].bytes = bytes;
    for (const { logId } of moves) this.#taken.delete(logId);
    return [];
  }

  #movable(logId: string): Movable | null {
    const { topicId = "", partition = 0 } = placeOf(logId) ?? {};
    const topic = this.#state.topicById(topicId);
    if (topic === null || this.#taken.has(logId) || topic.moves.get(partition)?.settled === false)
      return null;
    const voters = idsOf(topic.assignments[partition] ?? []);
    if (!voters.every((nodeId) => this.#inService.has(nodeId))) return null;
    return { logId, topic: topic.name, partition, voters, configs: topic.configs };
  }

  /** Nodes of one machine are taken to share a disk. */
  #allows({ voters, configs }: Movable, { from, to }: Record<"from" | "to", NodeState>): boolean {
    if (this.#moving.has(from.nodeId) || this.#moving.has(to.nodeId)) return false;
    const after = votersAfter({ kind: "replica", voters, from: from.nodeId, to: to.nodeId });
    const zones = (ids: readonly number[]) =>
      new Set(ids.map((id) => this.#state.nodes.get(id)!.region)).size;
    if (machineOf(from) === machineOf(to) || zones(after) < zones(voters)) return false;
    return Layout.of(this.#state, configs).fault(after) === null;
  }

  #take(
    { logId, topic, partition, voters }: Movable,
    move: Omit<BalanceMove, keyof Movable>,
  ): BalanceMove {
    this.#taken.add(logId);
    return { ...move, logId, topic, partition, voters };
  }
}

/** How full its disk is with `more` bytes, 0 to 1. */
const shareOf = ({ bytes, capacityBytes }: LoadReport, more = 0): number =>
  (bytes + more) / capacityBytes;

export const isNearlyFull = (report: LoadReport): boolean => shareOf(report) > diskShareMax;

const meanOf = (nodes: readonly Tally[], of: (node: Tally) => number): number =>
  nodes.reduce((sum, node) => sum + of(node), 0) / nodes.length;
