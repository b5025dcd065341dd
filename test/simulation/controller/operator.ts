// Brings a cluster back to health by what docs/cluster.md and the nodes' own messages say, and then checks every promise.
//
// Promise: `cluster recover` is used only where the episode allows it, and excuses only what absent nodes alone have.

import { isDeepStrictEqual } from "node:util";

import { logIdOf } from "../../../src/cluster/initial-members.ts";
import { decodeConfiguration } from "../../../src/consensus/configuration.ts";
import {
  controllerLogId,
  replicaOf,
  type ReplicaIdentity,
} from "../../../src/consensus/identity.ts";
import { Violation } from "../cluster/violation.ts";
import { placesAt, type Clients } from "./clients.ts";
import type { Ledger, Place } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export interface Scene {
  readonly site: Site;
  readonly ledger: Ledger;
  readonly clients: Clients;
}

const roundMs = 6_000;
const roundsMax = 20;

export function heal(scene: Scene, { mayRecover }: { readonly mayRecover: boolean }): void {
  const { site, clients } = scene;
  clients.pauseMs = null;
  site.trace("healing");
  site.network.heal();
  let trouble: string | null = null;
  for (let round = 0; round < roundsMax; round += 1) {
    for (const machine of site.machines) chooseFolder(scene, machine);
    for (const machine of site.machines) restart(scene, machine);
    site.waitFor(() => troubleOf(site) === null, roundMs);
    trouble = troubleOf(site) ?? audit(scene) ?? troubleOf(site);
    if (trouble === null) {
      const logIds = [controllerLogId, ...placesAt(site.brokers[0]).map(logIdOf)];
      for (const logId of logIds) scene.ledger.sturdy.add(logId);
      return;
    }
    site.trace(trouble);
    // region_cut_off comes at once: all rounds would pass before the first heartbeat has crossed the healed link.
    if (site.hasRegions) site.run(1_000);
    if (mayRecover) recover(scene);
  }
  throw new Violation("liveness", trouble ?? "");
}

/** Whether the cluster has taken the command. */
export function recover(scene: Scene): boolean {
  const { site, ledger } = scene;
  const { brokers } = site;
  const broker = brokers.find(({ controller }) => controller.leads) ?? brokers.at(0);
  if (broker === undefined) return false;
  const plan = site.await(broker.cluster.recoveryPlan());
  const late = (plan?.ok === false ? plan.members?.["lateSurvivors"] : null) as number[] | null;
  const running = site.machines.filter(
    ({ nodeId, isOn }) => isOn && late?.includes(nodeId) === true,
  );
  if (running.length > 0) {
    for (const machine of running) machine.kill();
    site.run(roundMs);
    return recover(scene);
  }
  if (plan?.ok !== true) return false;
  const rows = plan.controller === null ? plan.partitions : [plan.controller];
  const absent = site.machines.filter(({ nodeId }) => !plan.survivors.includes(nodeId));
  if (plan.controller !== null) ledger.lose(absent);
  const needless = rows.find(({ logId }) => ledger.sturdy.has(logId));
  if (needless !== undefined && ledger.sturdy.has(controllerLogId))
    throw new Violation("self-healing", `${needless.logId} has its quorum, and needs a recovery`);
  describe(site);
  const done = site.await(broker.cluster.recover(plan.clusterId));
  const kept = plan.partitions.map(
    ({ topic, partition, best }) => `${topic}-${partition} on ${best && named([best.replica])}`,
  );
  site.trace(`recovers ${plan.controller === null ? "" : "the cluster, "}${kept.join(", ")}`);
  site.run(30);
  return done?.ok === true;
}

/** Where a node says that either of two folders may be the copy, the operator knows which one was put back. */
function chooseFolder({ site, ledger }: Scene, machine: Machine): void {
  const otherId = machine.failure?.message.match(/either this node or node (\d+)/)?.[1];
  const other = site.machines.find(({ nodeId }) => String(nodeId) === otherId);
  if (other === undefined) return;
  const [current, restored] = [other, machine].sort((a, b) => a.replacedAt - b.replacedAt);
  ledger.lose([restored], () => restored.replaceFolder(null), restored.replacedAt);
  restored.pointAtOthers();
  for (const one of [current, restored]) one.forgetRefusal();
}

/** A node that refuses its folder is started empty, one that refuses its options without them; one that has stopped
 *  for any reason, with --join. An empty one whose records nobody else has accepts their loss. */
function restart({ ledger }: Scene, machine: Machine): void {
  const holder = machine.failure?.message.match(/node (\d+): nobody else has/)?.[1];
  if (holder !== undefined) [machine.acceptsLoss, machine.replaces] = [true, Number(holder)];
  if (machine.failure?.code === "policy_violation") {
    ledger.lose([machine], () => machine.replaceFolder(null), machine.replacedAt);
  }
  if (machine.failure?.code === "invalid_config") machine.durability = "full";
  machine.hasJoin = machine.failure !== null;
  if (machine.hasJoin) machine.pointAtOthers();
  machine.start();
}

function troubleOf({ machines }: Site): string | null {
  for (const { port, broker, failure } of machines) {
    if (broker === null) return `m${port} does not serve: ${failure?.message ?? "it is starting"}`;
    const { state, reachesLeader, isBeingReplaced, replica } = broker.controller;
    if (!reachesLeader || isBeingReplaced) return `m${port} lacks current metadata`;
    if (state.nodes.size !== machines.length) return `m${port} knows ${state.nodes.size} nodes`;
    if (named(replica.members.voters) !== named(state.controllerTarget().voters))
      return `the metadata's voters are not the wanted ones at m${port}`;
    if ([...state.nodes.values()].some((node) => node.quarantined)) return "a quarantine lasts";
    if (state.unsettled > 0) return "a move lasts";
    if ([...state.deleted.values()].some(({ quorums }) => quorums.length > 0))
      return "the name of a deleted topic is held";
    if (!isDeepStrictEqual(placesAt(broker), placesAt(machines[0].broker!)))
      return `m${port} knows other topics`;
  }
  return null;
}

/** Throws where a promise is broken; returns what does not work yet. */
function audit(scene: Scene): string | null {
  const { site, ledger } = scene;
  const places = placesAt(site.brokers[0]);
  const known = new Set(places.map(logIdOf));
  for (const receipt of ledger.receipts)
    if (!known.has(logIdOf(receipt))) ledger.check(receipt, new Map());
  const troubles = site.await(Promise.all(places.map((place) => auditPartition(scene, place))));
  return troubles === null ? "no answer" : (troubles.find((one) => one !== null) ?? null);
}

async function auditPartition({ site, ledger, clients }: Scene, place: Place) {
  const earlier = [...ledger.receipts];
  const receipt = await clients.write(site.brokers[0], place);
  if ("ok" in receipt) return receipt.detail;
  const copies: ReadonlyMap<number, string>[] = [];
  for (const broker of site.brokers) {
    const records = await clients.readAfter(broker, receipt);
    if (records === null) return `${place.topic}-${place.partition} cannot be read everywhere`;
    ledger.check(place, records, earlier);
    copies.push(records);
  }
  // Read last: a client may have deleted records between the reads.
  const logStart = ledger.logStarts.get(logIdOf(place)) ?? 0;
  const isKept = ([offset]: [number, string]) => offset >= logStart && offset <= receipt.offset;
  const views = new Set(copies.map((records) => [...records].filter(isKept).join(" ")));
  if (views.size > 1) throw new Violation("equal replicas", [...views].join(" | "));
  return null;
}

/** Traces what the metadata wants and what the disks hold. */
export function describe(site: Site): void {
  const { onTrace } = site;
  if (onTrace === undefined) return;
  const state = site.brokers.at(0)?.controller.state;
  for (const place of site.brokers.slice(0, 1).flatMap(placesAt)) {
    const { assignments, moves } = state!.topic(place.topic)!;
    const { removing = [], settled = true } = moves.get(place.partition) ?? {};
    const wanted = `on ${named(assignments[place.partition])} leaving ${named(removing)}`;
    onTrace(`- ${logIdOf(place)} = ${place.topic} ${wanted} ${settled ? "" : "MOVING"}`);
  }
  for (const machine of site.machines)
    for (const { logId, incarnation, configuration, ...log } of machine.replicas().map(factsOf)) {
      const [replica, facts] = [`${machine.nodeId}.${incarnation}`, JSON.stringify(log)];
      onTrace(`- ${logId} @ ${replica} ${configuration} ${facts}`);
    }
}

function factsOf(log: ReturnType<Machine["replicas"]>[number]) {
  const { logId, incarnation, lastTerm, lastIndex, hardState, damage } = log;
  const known = log.configuration && decodeConfiguration(log.configuration);
  const { voters = [], votersOutgoing = [], learners = [] } = known?.state ?? {};
  const sets = [voters, votersOutgoing, learners].map((ids) => named(ids.map(replicaOf)));
  const configuration = `[${sets.join(" | ")}] of ${known?.index}`;
  const { commit } = hardState;
  return { logId, incarnation, configuration, lastTerm, lastIndex, commit, damage: damage.length };
}

const named = (replicas: readonly ReplicaIdentity[]): string =>
  replicas
    .map(({ nodeId, incarnation }) => `${nodeId}.${incarnation}`)
    .sort()
    .join();
