// Episodes of a cluster's upkeep, each with crashes and cuts inside. None may lose a record, or need `cluster recover`.
//
//   bun test/simulation/controller-run.ts --episodes drain,absence,replace,renumber

import { idsOf } from "../../../src/cluster/layout.ts";
import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { placesAt } from "./clients.ts";
import type { Machine } from "./machine.ts";
import { heal, type Scene } from "./operator.ts";
import type { Site } from "./site.ts";

export const impatience = {
  "cluster.node.absent.ms": "10000",
  "cluster.region.absent.ms": "20000",
};

export const upkeep = { drain, absence, replace, renumber };

function drain(scene: Scene, random: Stream): void {
  const { site } = scene;
  const victim = random.pick(site.machines);
  const mode = random.pick(["restart", "drain"] as const);
  const cluster = () => random.pick(site.brokers).cluster;
  site.await(cluster().setMaintenance(victim.nodeId, mode));
  disturb(site, random);
  heal(scene, { mayRecover: false });
  if (random.chance(0.8)) {
    demand(site, "the drain ends", () => {
      const status = site.await(cluster().maintenance(victim.nodeId));
      return status !== null && "mode" in status && status.mode === mode && status.pending === 0;
    });
    const mayStay = (voters: readonly number[]) =>
      mode === "restart" || voters.length === site.machines.length;
    if (!votersWith(site, victim).every(mayStay))
      throw new Violation("liveness", "a drained node has replicas");
  }
  site.await(cluster().setMaintenance(victim.nodeId, "none"));
  disturb(site, random);
}

/** A machine is away for long. What has a majority without it moves; the rest waits for it. */
function absence(scene: Scene, random: Stream): void {
  const { site } = scene;
  if (site.machines.length < 3) return;
  heal(scene, { mayRecover: false });
  const victim = random.pick(site.machines);
  const others = site.machines.filter((one) => one !== victim);
  const staying = votersWith(site, victim).filter(
    ({ length }) => length < 3 || length > others.length,
  );
  const state = () => others[0].broker?.controller.state;
  victim.kill();
  demand(
    site,
    "a silent node becomes absent",
    () => state()?.nodes.get(victim.nodeId)!.absent === true,
  );
  disturb(site, random, others);
  demand(
    site,
    "an absent node is replaced",
    () => state()?.unsettled === 0 && votersWith(site, victim).length === staying.length,
  );
  victim.start();
  demand(
    site,
    "a node that is back counts again",
    () => state()?.nodes.get(victim.nodeId)!.absent === false,
  );
}

/** The ledger is told of no loss. */
function replace(scene: Scene, random: Stream): void {
  const { site } = scene;
  if (site.machines.length < 3) return;
  heal(scene, { mayRecover: false });
  const regions = [...Map.groupBy(site.machines, ({ region, port }) => region ?? port).values()];
  const spread = () => idsOf(random.some(regions, 3).map((machines) => random.pick(machines)));
  // Fewer than three voters do not survive a lost disk, and a client's move or topic may still have been on its way.
  let places = placesAt(site.brokers[0]);
  demand(site, "every partition has three voters", () => {
    for (const place of places)
      site.await(site.brokers[0].cluster.reassign([{ ...place, nodes: spread() }]));
    heal(scene, { mayRecover: false });
    const { state } = site.brokers[0].controller;
    places = placesAt(site.brokers[0]).filter(
      ({ topic, partition }) => state.topic(topic)!.assignments[partition].length < 3,
    );
    return places.length === 0;
  });
  const victim = random.pick(site.machines);
  const former = victim.replicaNames();
  victim.replaceFolder(null);
  site.run(2_000);
  victim.address = 100 + Math.max(...site.machines.map(({ address }) => address));
  victim.replaces = victim.nodeId;
  victim.pointAtOthers();
  victim.start();
  disturb(site, random);
  heal(scene, { mayRecover: false });
  if (victim.replicaNames().some((name) => former.includes(name)))
    throw new Violation("equal replicas", "a replacement has a replica of its predecessor's name");
}

/** All machines start at new addresses, or at each other's. --join leads to some of them. */
function renumber({ site }: Scene, random: Stream): void {
  const { machines, network } = site;
  for (let times = random.between(1, 2); times > 0; times -= 1) {
    const addresses = random.some(
      machines.map(({ address }) => address),
      machines.length,
    );
    const shift = Math.min(...addresses) < 100 || random.chance(0.5) ? 100 : 0;
    for (const machine of machines) machine.kill();
    for (const [i, machine] of machines.entries()) machine.address = addresses[i] + shift;
    network.published = random
      .some(machines, random.between(1, machines.length))
      .map(({ address }) => address);
    for (const machine of machines) {
      machine.start();
      site.run(random.below(2_000));
    }
    disturb(site, random);
  }
}

/** Kills or cuts off some of these machines, one after the other. Afterwards all of them are on. */
export function disturb(site: Site, random: Stream, machines = site.machines): void {
  const pause = () => site.run(random.below(random.pick([30, 300, 3_000])));
  for (let turns = random.between(1, 3); turns > 0; turns -= 1) {
    pause();
    const machine = random.pick(machines);
    if (random.chance(0.7)) machine.kill();
    else
      site.network.isolate(machine.nodeId, idsOf(site.machines.filter((one) => one !== machine)));
    pause();
    site.network.heal();
    machine.start();
  }
}

export function demand(site: Site, what: string, condition: () => boolean): void {
  let isMet = false;
  if (!site.waitFor(() => (isMet ||= condition()), 120_000))
    throw new Violation("liveness", `never true: ${what}`);
}

/** The voters of each partition that has one on the machine. */
function votersWith(
  { brokers: [broker] }: Site,
  { nodeId }: Machine,
): readonly (readonly number[])[] {
  const { state } = broker.controller;
  return state.names
    .flatMap((name) => state.topic(name)!.assignments.map(idsOf))
    .filter((voters) => voters.includes(nodeId));
}
