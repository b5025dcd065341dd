// Every state of a small cluster from which node 1 is to leave: the planner comes to rest, and the node is empty or its status says why not.

import { expect, test } from "bun:test";
import { silentForMoves } from "../../src/cluster/absences.ts";
import { hindrances, holdingsOf } from "../../src/cluster/holdings.ts";
import { hasMajority, idsOf } from "../../src/cluster/layout.ts";
import { reassignments } from "../../src/cluster/placement.ts";
import { includes } from "../../src/cluster/topic-state.ts";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { commandRows, type Assignment } from "../../src/cluster/commands.ts";
import { clusterOf, do_, id } from "./states.ts";

const fates = [
  "well",
  "dead",
  "failed",
  "nearly full",
  "full",
  "drained",
  "failed and drained",
  "leaving",
] as const;
type Fate = (typeof fates)[number];
const place = { topicId: id(1), partition: 0 };

/** One partition on the first nodes, whose log does what it can. */
class Model {
  readonly state;
  voters: Assignment;
  fates: readonly Fate[] = [];
  /** Why the status was wrong to give up on a move. */
  falseAlarm: string | undefined;

  constructor(nodes: number, factor: number) {
    const data = clusterOf(Array.from({ length: nodes }, () => null)).data();
    const level = { ...data.level, level: commandRows.releaseReplicas.since };
    this.state = ClusterState.of({ ...data, level });
    this.voters = Array.from({ length: factor }, (_, i) => ({ nodeId: i + 1, incarnation: 1 }));
    const topic = { name: "t", topicId: id(1), assignments: [this.voters], configs: {} };
    do_(this.state, { kind: "createTopic", ...topic, explicitFactor: true });
  }

  that(...some: Fate[]): ReadonlySet<number> {
    return new Set(this.fates.flatMap((fate, i) => (some.includes(fate) ? i + 1 : [])));
  }

  get broken(): ReadonlySet<number> {
    return this.that("dead", "failed", "failed and drained");
  }

  get view() {
    const [down, unfit] = [this.that("dead"), this.that("failed", "failed and drained")];
    const silent = silentForMoves(this.state.nodes.values(), down, unfit);
    const refusing = unfit.union(this.that("full"));
    return { silent, down, unfit, refusing, full: this.that("nearly full", "full") };
  }

  get learners(): ReadonlySet<number> {
    return new Set(
      idsOf(this.state.topic("t")!.assignments[0].filter((one) => !includes(this.voters, one))),
    );
  }

  get hindrance(): string | undefined {
    return hindrances(this.state, [...holdingsOf(this.state, 1)], this.view).at(0)?.detail;
  }

  plan(): boolean {
    const [moves] = reassignments(this.state, 1, this.view);
    return moves !== undefined && do_(this.state, { kind: "assignReplicas", ...moves }).ok;
  }

  move(): boolean {
    const { state, broken } = this;
    if (state.unsettled === 0) return false;
    const {
      assignments: [voters],
      moves,
    } = state.topic("t")!;
    if (![this.voters, voters].every((some) => hasMajority(idsOf(some), broken))) return false;
    if (!this.learners.isDisjointFrom(broken.union(this.that("full")))) return false;
    if (!idsOf(voters).includes(1)) this.falseAlarm ??= this.hindrance;
    this.voters = voters;
    const { revision } = moves.get(0)!;
    return do_(state, { kind: "confirmReplicas", ...place, revision, voters, learners: [] }).ok;
  }

  rests(): boolean {
    for (let step = 0; step < 12; step++) if (!this.plan() && !this.move()) return true;
    return false;
  }
}

function faultOf(model: Model, met: readonly Fate[]): string | null {
  const { state } = model;
  model.fates = met;
  for (const nodeId of model.that("drained", "failed and drained"))
    do_(state, { kind: "markNode", nodeId, maintenance: "drain" });
  for (const nodeId of model.that("leaving")) state.apply({ kind: "drainNode", nodeId }, 0);
  if (!model.rests()) return "no rest";
  const { broken } = model;
  for (const nodeId of broken) do_(state, { kind: "markNode", nodeId, absent: true });
  if (!model.rests()) return "no rest once nodes are absent";
  if (model.falseAlarm !== undefined) return `moved though ${model.falseAlarm}`;
  if ([...holdingsOf(state, 1)].length === 0) return null;
  const { hindrance } = model;
  if (hindrance === undefined || hindrance.startsWith("see ")) return `no reason: ${hindrance}`;
  const isWhole = model.voters.every(({ nodeId }) => !broken.has(nodeId));
  // A move that also drops a replica is not cancelled: the metadata does not tell its target from a voter.
  const keepsFactor = state.topic("t")!.assignments[0].length >= model.voters.length;
  if (isWhole && keepsFactor && !model.learners.isDisjointFrom(broken))
    return "waits for a lost target";
  model.fates = [];
  for (const nodeId of broken) do_(state, { kind: "markNode", nodeId, absent: false });
  return model.rests() && state.unsettled === 0 ? null : "no end once all is mended";
}

function fatesOf(nodes: number): readonly (readonly Fate[])[] {
  if (nodes === 1) return [["well"], ["dead"], ["failed"]];
  return fatesOf(nodes - 1).flatMap((some) => fates.map((fate) => [...some, fate]));
}

const orders = {
  drain: { kind: "markNode", nodeId: 1, maintenance: "drain" },
  removal: { kind: "drainNode", nodeId: 1 },
} as const;

for (const [name, order] of Object.entries(orders))
  for (const isUnderWay of [false, true])
    test.each([1, 2, 3])(
      `a ${name} ${isUnderWay ? "under way" : "that begins"}, factor %d`,
      (factor) => {
        const faults = [3, 4].flatMap(fatesOf).flatMap((met) => {
          const model = new Model(met.length, factor);
          do_(model.state, order);
          if (isUnderWay) model.plan();
          const fault = faultOf(model, met);
          return fault === null ? [] : `${met.join(", ")}: ${fault}`;
        });
        expect(faults).toEqual([]);
      },
      30_000,
    );
