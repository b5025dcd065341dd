// An episode in which survivors die or are cut off in the middle of `cluster recover`. Where none has obeyed, the lost nodes
// come back and take writes, perhaps out of the survivors' sight.
//
//   bun test/simulation/controller-run.ts --episodes breakRecovery
//
// Promise: only what the lost nodes alone had when the command was given is excused.

import { idsOf } from "../../../src/cluster/layout.ts";
import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import type { Machine } from "./machine.ts";
import type { Scene } from "./operator.ts";
import type { Site } from "./site.ts";

const nodesMax = 6;

export function breakRecovery(scene: Scene, random: Stream): void {
  const { site, ledger } = scene;
  const asked = random.pick(site.machines);
  if (site.machines.length < nodesMax && random.chance(0.5)) joinWithout(site, asked);
  const others = site.machines.filter((one) => one !== asked);
  const voters = others.filter(({ broker, nodeId }) =>
    broker?.controller.state.controllerVoters.includes(nodeId),
  );
  const lost = random.some(voters, Math.min(voters.length, (voters.length >> 1) + 1));
  const survivors = site.machines.filter((one) => !lost.includes(one));
  for (const machine of lost) machine.kill();
  asked.start();
  site.run(8_000);
  if (!plansWithAll(site, asked, survivors)) return;
  ledger.lose(lost);
  const { cluster, controller } = asked.broker!;
  const before = asked.recovery;
  void cluster.recover(controller.state.clusterId!);
  strike(site, random, survivors);
  site.run(6_000);
  if (survivors.some((one) => one.hasOrder || one.recovery > before)) return;
  site.trace("the lost nodes return");
  site.network.heal();
  if (random.chance(0.7))
    for (const { nodeId } of lost) site.network.isolate(nodeId, idsOf(survivors));
  for (const machine of random.some(site.machines, site.machines.length)) {
    machine.start();
    site.run(random.below(3_000));
  }
  site.run(random.pick([3_000, 30_000]));
}

function joinWithout(site: Site, sleeper: Machine): void {
  // Else the others may have no leader.
  if (site.machines.length < 3) return;
  sleeper.kill();
  const machine = site.add();
  site.waitFor(() => machine.broker !== null, 30_000);
  site.run(3_000);
}

/** False: nothing is to be recovered, or the plan lacks a node that no other survivor knows (docs/cluster.md). */
function plansWithAll(site: Site, { broker }: Machine, survivors: readonly Machine[]): boolean {
  const plan = broker && site.await(broker.cluster.recoveryPlan());
  if (plan?.ok !== true || plan.controller === null) return false;
  const named = survivors.filter(({ nodeId }) => plan.survivors.includes(nodeId));
  for (const { nodeId, broker: serves } of survivors.filter((one) => !named.includes(one)))
    if (serves !== null && named.some((one) => one.broker?.controller.state.nodes.has(nodeId)))
      throw new Violation("acknowledged records", `node ${nodeId} runs, and counts as lost`);
  return named.length === survivors.length;
}

/** After the command has counted the survivors; most often just when the last notice is written. */
function strike(site: Site, random: Stream, survivors: readonly Machine[]): void {
  if (random.chance(0.3)) site.run(random.between(30, 100));
  else site.time.runUntil(() => survivors.every(({ hasNotice }) => hasNotice), 1_000);
  for (const machine of random.some(survivors, random.between(1, survivors.length))) {
    if (random.chance(0.7)) machine.kill();
    else site.network.isolate(machine.nodeId);
    if (random.chance(0.3)) site.run(random.below(5));
  }
}
