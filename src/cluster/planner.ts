// What the controller's leader alone decides: who votes in the controller, what moves because nodes or rules have changed,
// and when a node that was emptied is removed.
//
//   a change of nodes or of a moved partition, a node that came up or fell silent, or the slow tick
//     --> next command --> submitted, applied --> next ...
//
// Promise: one command at a time, each from the state that the one before left; only so many partitions move at once
// (copies-under-way.ts); silent where this node does not lead. It plans again from the state alone, so that a new
// leader goes on where the former one stopped. Left to others: the plans themselves (placement.ts, voters.ts), carrying
// them out (reconciler.ts).

import type { Timer, World } from "../world.ts";
import { Absences, silentForMoves } from "./absences.ts";
import type { BrokerSettings } from "./broker-settings.ts";
import type { Change, ClusterState } from "./cluster-state.ts";
import type { Command } from "./commands.ts";
import type { Controller } from "./controller.ts";
import { idsOf } from "./layout.ts";
import { sameNumbers } from "./node-registry.ts";
import { CopiesUnderWay, movesMax } from "./copies-under-way.ts";
import { reassignments, type NodesView, type PlacementView } from "./placement.ts";
import type { ReadSurvey } from "./read-survey.ts";
import type { Rebalancer } from "./rebalancer.ts";
import { movesIn } from "./initial-members.ts";
import { votersPlan } from "./voters.ts";

/** A voter that is silent so long gives its vote to a node that is up, where there is one to spare in a fitting region. */
export const downMs = 30_000;
const tickMs = 5_000;
/** How often it is looked whether a node has come up or fallen silent. */
const lookMs = 250;

export interface PlannerParts
  extends Pick<PlacementView, "tripMs">, Pick<BrokerSettings, "absentMs"> {
  readonly world: World;
  readonly controller: Controller;
  readonly reads?: Pick<ReadSurvey, "demand">;
  readonly rebalancer?: Pick<Rebalancer, "full">;
}

export class Planner {
  readonly #parts: PlannerParts;
  /** Since when a node has been silent, monotonic ms; only where this node leads. */
  readonly #silentSince = new Map<number, number>();
  readonly #absences: Absences;
  readonly #copies: CopiesUnderWay;
  readonly #ends: (() => void)[] = [];
  #tick: Timer | null = null;
  #watch: Timer | null = null;
  #planning = false;
  #again = false;
  #closed = false;

  constructor(parts: PlannerParts) {
    this.#parts = parts;
    this.#absences = new Absences(parts.absentMs);
    this.#copies = new CopiesUnderWay(parts.world);
    const { controller } = parts;
    this.#ends.push(
      controller.onChange((change) => {
        if (!concernsPlans(change)) return;
        // A plan looks at every move, and a new disk begins thousands at once: their steps wait for the next look.
        if (change.kind === "topicChanged" && controller.state.unsettled > movesMax)
          this.#again = true;
        else this.plan();
      }),
      controller.onLeader(() => this.plan()),
    );
    this.plan();
    this.#look();
  }

  /** Looks for something to do, behind this turn. Idempotent until then. */
  plan(): void {
    if (this.#closed) return;
    this.#again = true;
    if (!this.#planning) void this.#run();
  }

  /** What it plans by; null: this node does not lead. */
  view(): NodesView | null {
    return this.#parts.controller.leads ? this.#view() : null;
  }

  close(): void {
    this.#closed = true;
    this.#tick?.cancel();
    this.#watch?.cancel();
    for (const end of this.#ends.splice(0)) end();
  }

  async #run(): Promise<void> {
    const { controller, world } = this.#parts;
    this.#planning = true;
    // What is told now is told while entries are applied.
    await Promise.resolve();
    this.#tick?.cancel();
    while (this.#again && !this.#closed && controller.leads) {
      this.#again = false;
      await this.#planOnce();
    }
    this.#planning = false;
    if (controller.leads && !this.#closed) this.#tick = world.setTimer(tickMs, () => this.plan());
  }

  /** A refused command is planned again by the tick, or by what made it wrong. */
  async #planOnce(): Promise<void> {
    this.#listen();
    const command = this.#next();
    if (command === null) return;
    const { controller } = this.#parts;
    if (command.kind === "assignReplicas") this.#copies.begin(controller.state, command);
    // A topic that is being created may lie on the node that looks empty.
    const outcome = await (command.kind === "removeNode"
      ? controller.submitUnlessBusy(command)
      : controller.submit(command));
    if (outcome.ok) this.#again = true;
  }

  #view(): NodesView {
    const { controller, rebalancer } = this.#parts;
    const unfit = new Set(
      controller.replica.progress().flatMap((one) => (one.unfit ? one.identity.nodeId : [])),
    );
    const silent = silentForMoves(controller.state.nodes.values(), this.#silentSince.keys(), unfit);
    return { silent, down: this.#down(), unfit, full: rebalancer?.full ?? new Set() };
  }

  #next(): Command | null {
    const { world, controller, tripMs, reads } = this.#parts;
    const { state } = controller;
    const leader = controller.replica.identity.nodeId;
    const nodes = [...state.nodes.values()];
    const seen = this.#view();
    const { silent, down, unfit } = seen;
    const verdict = this.#absences.observe(nodes, silent.union(unfit), world.monotonic());
    if (verdict !== null) return verdict;
    const voting = new Set(idsOf(controller.replica.members.voters));
    const unfitSpares = unfit.difference(voting);
    const voters = votersPlan(state, {
      down: down.union(unfitSpares),
      silent: silent.union(unfitSpares),
      downSpares: down.union(unfit).difference(voting),
      leader,
    });
    if (voters !== null)
      return { kind: "setControllerVoters", voters, expected: state.controllerVoters };
    const view = { ...seen, tripMs, demand: reads?.demand, room: this.#copies.room(state, silent) };
    const [moves] = reassignments(state, this.#copies.movesLeft(state, silent), view);
    if (moves !== undefined) return { kind: "assignReplicas", ...moves };
    const nodeId = this.#emptied(state);
    return nodeId === null ? null : { kind: "removeNode", nodeId };
  }

  /** A draining node on which nothing is left, nor may be. */
  #emptied(state: ClusterState): number | null {
    const { members } = this.#parts.controller.replica;
    if (members.joint) return null;
    for (const { nodeId, draining } of state.nodes.values()) {
      if (!draining || state.load(nodeId).replicas > 0) continue;
      // Cut off, it goes on taking writes to a deleted topic, whose name its removal would free.
      if (state.deletionsAwaiting(nodeId).size > 0) continue;
      if (state.controllerVoters.includes(nodeId)) continue;
      if (members.voters.some((voter) => voter.nodeId === nodeId)) continue;
      if (!movesIn(state).some(({ move }) => idsOf(move.removing).includes(nodeId))) return nodeId;
    }
    return null;
  }

  #look(): void {
    const { controller, world } = this.#parts;
    if (this.#closed) return;
    this.#watch = world.setTimer(lookMs, () => this.#look());
    if (!controller.leads) {
      this.#silentSince.clear();
      this.#absences.clear();
      return;
    }
    const known = [...this.#silentSince.keys()];
    this.#listen();
    if (this.#again || !sameNumbers(known, [...this.#silentSince.keys()])) this.plan();
  }

  /** Every node has a replica of the controller's log, so that its leader hears of every node. Cost: the nodes. */
  #listen(): void {
    const { controller, world } = this.#parts;
    const active = new Set([controller.replica.identity.nodeId]);
    for (const one of controller.replica.progress())
      if (one.active) active.add(one.identity.nodeId);
    for (const nodeId of controller.state.nodes.keys()) {
      if (active.has(nodeId)) this.#silentSince.delete(nodeId);
      else if (!this.#silentSince.has(nodeId)) this.#silentSince.set(nodeId, world.monotonic());
    }
    for (const nodeId of this.#silentSince.keys())
      if (!controller.state.nodes.has(nodeId)) this.#silentSince.delete(nodeId);
  }

  #down(): ReadonlySet<number> {
    const limit = this.#parts.world.monotonic() - downMs;
    const down = [...this.#silentSince].filter(([, since]) => since <= limit);
    return new Set(down.map(([nodeId]) => nodeId));
  }
}

/** Topics that are created or deleted are where they shall be. */
function concernsPlans(change: Change): boolean {
  if (change.kind === "topicChanged")
    return (
      change.topic.moves !== change.before.moves || change.topic.configs !== change.before.configs
    );
  return change.kind === "nodeChanged" || change.kind === "controllerVoters";
}
