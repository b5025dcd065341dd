// Carries out the moves that even out load and disks (balance.ts), at the controller's leader.
//
// Promise: nothing begins while it is paused or a move is in its first five minutes, so repairs (planner.ts) come first; an
// imbalance must last; a partition rests after a move, whoever made it. Every node keeps the rests, in memory.

import { refuse, type Refusal } from "../errors.ts";
import type { Timer } from "../world.ts";
import {
  balancePlan,
  isNearlyFull,
  movesUnderWay,
  votersAfter,
  type BalanceMove,
} from "./balance.ts";
import type { BrokerSettings } from "./broker-settings.ts";
import type { TopicChange } from "./cluster-state.ts";
import { logIdOf, placeOf } from "./initial-members.ts";
import { JsonCall } from "./json-call.ts";
import { idsOf } from "./layout.ts";
import { LoadReports, type LoadReport, type LoadReportsParts } from "./load-reports.ts";

const surveyMs = 10_000;
/** A move that takes longer may be stuck, and is not waited for. */
const moveWaitMs = 5 * 60_000;

/** surveys: so many in a row must find such moves. For leaders that outlasts a burst, and the hand-overs of the last round. */
const paces = {
  leader: { surveys: 6, atOnce: 20, perNode: 20, restMs: 30 * 60_000 },
  replica: { surveys: 2, atOnce: 10, perNode: 2, restMs: 6 * 3_600_000 },
} as const;

export interface RebalancePlan {
  readonly paused: boolean;
  /** Partitions whose replicas are on their way now, for whatever reason. */
  readonly moving: number;
  /** Those that have answered. */
  readonly nodes: readonly Omit<LoadReport, "transferable" | "busiest" | "largest">[];
  readonly moves: readonly Omit<BalanceMove, "logId" | "voters">[];
  /** To be copied. */
  readonly bytes: number;
  /** That the node which sends the most needs at cluster.move.bytes.per.second. */
  readonly seconds: number;
}

export interface RebalancerParts extends LoadReportsParts {
  readonly settings: Pick<BrokerSettings, "moveBytesPerSecond">;
}

export class Rebalancer {
  readonly reports: LoadReports;
  /** Nodes whose disks were nearly full at the last survey. */
  full: ReadonlySet<number> = new Set();
  readonly #parts: RebalancerParts;
  readonly #planCall: JsonCall<RebalancePlan>;
  /** By log id: until when, monotonic ms. */
  readonly #resting = new Map<string, number>();
  /** By log id: when this leader first saw its move, monotonic ms. */
  #movingSince = new Map<string, number>();
  readonly #streaks = { leader: 0, replica: 0 };
  readonly #stopHearing: () => void;
  #timer: Timer;

  constructor(parts: RebalancerParts) {
    this.#parts = parts;
    this.reports = new LoadReports(parts);
    this.#planCall = new JsonCall({ ...parts, verb: "rebalance-plan", timeoutMs: 8_000 }, () =>
      this.#describe(),
    );
    this.#stopHearing = parts.controller.onChange((change) => {
      if (change.kind === "topicChanged") this.#noteMoves(change);
    });
    this.#timer = parts.world.setTimer(surveyMs, () => void this.#survey());
  }

  /** What the controller's leader would do by fresh reports. Changes nothing. */
  async plan(): Promise<RebalancePlan | Refusal> {
    const plan = await this.#planCall.ask(this.#parts.controller.leaderId);
    return (
      plan ??
      refuse("not_leader_or_follower", "Cannot plan: the controller's leader does not answer")
    );
  }

  close(): void {
    this.#timer.cancel();
    this.#stopHearing();
  }

  /** A partition that only gains replicas has not moved. */
  #noteMoves({ topic: { topicId, assignments }, before, partitions }: TopicChange): void {
    for (const partition of partitions) {
      const former = before.assignments[partition];
      if (former === undefined || former === assignments[partition]) continue;
      const [from, to] = [former, assignments[partition]].map(idsOf);
      const kind = from.every((nodeId) => to.includes(nodeId)) ? "leader" : "replica";
      if (kind === "leader" && (from[0] === to[0] || from.length < to.length)) continue;
      const logId = logIdOf({ topicId, partition });
      const until = this.#parts.world.monotonic() + paces[kind].restMs;
      this.#resting.set(logId, Math.max(until, this.#resting.get(logId) ?? 0));
    }
  }

  async #survey(): Promise<void> {
    const { world, controller } = this.#parts;
    this.#timer = world.setTimer(surveyMs, () => void this.#survey());
    const reports =
      controller.leads && controller.state.nodes.size > 1 ? await this.reports.all() : [];
    this.full = new Set(idsOf(reports.filter(isNearlyFull)));
    for (const [logId, until] of this.#resting)
      if (until <= world.monotonic()) this.#resting.delete(logId);
    const { rebalancePaused } = controller.state;
    const isWaiting = this.#waitsForMoves();
    const plan = rebalancePaused || isWaiting || !controller.leads ? [] : this.#movesBy(reports);
    const due = (["leader", "replica"] as const).flatMap((kind) => {
      const moves = plan.filter((move) => move.kind === kind);
      this.#streaks[kind] =
        moves.length === 0 ? 0 : (this.#streaks[kind] + 1) % paces[kind].surveys;
      return this.#streaks[kind] === 0 ? firstRound(moves, paces[kind]) : [];
    });
    await Promise.all(due.map((move) => this.#begin(move)));
  }

  #waitsForMoves(): boolean {
    const { world, controller } = this.#parts;
    const now = world.monotonic();
    const moving = controller.leads ? movesUnderWay(controller.state) : [];
    this.#movingSince = new Map(
      moving.map(({ logId }) => [logId, this.#movingSince.get(logId) ?? now]),
    );
    return [...this.#movingSince.values()].some((since) => now - since < moveWaitMs);
  }

  #movesBy(reports: readonly LoadReport[]): readonly BalanceMove[] {
    const { controller, host } = this.#parts;
    // A node whose disk has failed still reports, and looks the idlest of all.
    const fit = reports.filter(({ nodeId }) => !host.isUnfit(nodeId));
    return balancePlan(controller.state, fit, this.#resting.keys());
  }

  async #begin(move: BalanceMove): Promise<void> {
    const { topicId, partition } = placeOf(move.logId)!;
    const changes = [{ partition, nodes: votersAfter(move), expected: move.voters }];
    await this.#parts.controller.submit({ kind: "assignReplicas", topicId, changes });
  }

  async #describe(): Promise<RebalancePlan> {
    const { controller, settings } = this.#parts;
    const reports = await this.reports.all();
    const moves = this.#movesBy(reports);
    const bySender = [...Map.groupBy(moves, ({ voters }) => voters[0]).values()].map(bytesOf);
    return {
      paused: controller.state.rebalancePaused,
      moving: controller.state.unsettled,
      nodes: reports.map(({ nodeId, bytes, capacityBytes, load, cpuPercent }) => ({
        nodeId,
        bytes,
        capacityBytes,
        load,
        ...(cpuPercent !== undefined && { cpuPercent }),
      })),
      moves: moves.map(({ logId: _logId, voters: _voters, ...shown }) => shown),
      bytes: bytesOf(moves),
      seconds: Math.ceil(Math.max(0, ...bySender) / settings.moveBytesPerSecond),
    };
  }
}

function firstRound(
  moves: readonly BalanceMove[],
  { atOnce, perNode }: Record<"atOnce" | "perNode", number>,
): readonly BalanceMove[] {
  const round: BalanceMove[] = [];
  const hasRoom = (nodeId: number): boolean =>
    round.filter(({ from, to }) => from === nodeId || to === nodeId).length < perNode;
  for (const move of moves)
    if (round.length < atOnce && hasRoom(move.from) && hasRoom(move.to)) round.push(move);
  return round;
}

const bytesOf = (moves: readonly BalanceMove[]): number =>
  moves.reduce((sum, { bytes }) => sum + bytes, 0);
