// Whole nodes with their controller, from the founding of a cluster on. A seed is a row of episodes:
//
//   clients work, folders are backed up --> a fault, under load --> the operator heals --> every promise is checked
//
// Promise: one seed, one course of events. Faults stay within the limits that docs/cluster.md names. Left to others: Raft's
// own invariants, damaged disks, and what expires by clocks (../cluster).

import { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { roundTripsOf } from "../distances.ts";
import { breakRecovery } from "./broken-recovery.ts";
import { cancelMove } from "./cancelled-move.ts";
import { Clients } from "./clients.ts";
import { recreate } from "./recreation.ts";
import { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { impatience, upkeep } from "./upkeep.ts";
import { describe, heal, recover, type Scene } from "./operator.ts";
import { mishaps } from "./mishaps.ts";
import { pipeline } from "./producers.ts";
import { ensure } from "./rival-puts.ts";
import { burnRegion, cutInTurn, cutRegion } from "./regions.ts";
import { changeRules } from "./rules.ts";
import { readElsewhere } from "./sessions.ts";
import { Site } from "./site.ts";

const episodesPerSeed = 4;
const nodesMax = { plain: 5, regions: 7 };

const anywhere = { kill, partition, cutLeader, join, remove, restore, loseDisk, loseMajority };
const episodes = { ...anywhere, cutRegion, cutInTurn, burnRegion };
/** Drawn only by name. */
const named = {
  ...upkeep,
  ...mishaps,
  pipeline,
  ensure,
  breakRecovery,
  fillDisk,
  failReads,
  breakLinks,
  cancelMove: (scene: Scene, random: Stream) => {
    const fault = random.pick([null, null, restore, restore, loseDisk, kill]);
    cancelMove(scene, random, fault && (() => fault(scene, random)));
  },
  recreate,
  readElsewhere,
  changeRules: (scene: Scene, random: Stream) =>
    changeRules(scene, random, () => random.pick([kill, partition])(scene, random)),
};
const all = { ...episodes, ...named };
export type Episode = keyof typeof all;
const destructive: readonly Episode[] = ["restore", "restore", "loseDisk", "loseMajority"];
const mayNeedRecovery = [
  ...destructive,
  "burnRegion",
  "breakRecovery",
  "cancelMove",
  "loseFiles",
  "restoreUnwarned",
];
const mix = [...(Object.keys(anywhere) as Episode[]), ...destructive];
const regionalMix = [...(Object.keys(episodes) as Episode[]), "cutRegion", "burnRegion"] as const;

export interface ControllerOptions {
  readonly seed: number;
  /** Drawn from; left out: all but the named ones. */
  readonly episodes?: readonly Episode[] | undefined;
  /** Three to seven nodes in three regions; under odd seeds an asking node is the second voter. */
  readonly regions?: boolean;
  /** With regions: under every seed. */
  readonly secondVoter?: boolean;
  readonly onTrace?: ((line: string) => void) | undefined;
}

/** Throws Violation, or what a node threw. */
export function simulateController(options: ControllerOptions) {
  const { seed, regions = false, episodes: drawn = regions ? regionalMix : mix, onTrace } = options;
  using site = new Site(seed, onTrace);
  if (regions) {
    site.hasRegions = true;
    site.network.roundTripMs = roundTripsOf(seed);
  }
  const settings = {
    "replica.second.voter.enable": String(
      regions && (options.secondVoter === true || seed % 2 === 1),
    ),
    ...(drawn.includes("absence") ? impatience : {}),
  };
  site.configure = (node) => ({ ...node, settings });
  const ledger = new Ledger(site);
  const scene = { site, ledger, clients: new Clients(site, ledger) };
  const random = new Stream(seed, "episodes");
  try {
    for (
      let nodes = random.pick(regions ? [3, 3, 4, 5, 6] : [2, 3, 3, 3, 4, 5]);
      nodes > 0;
      nodes -= 1
    )
      join(scene, random);
    heal(scene, { mayRecover: false });
    for (let left = episodesPerSeed; left > 0; left -= 1) {
      const name = random.pick(drawn);
      work(scene, random);
      site.trace(`EPISODE ${name}`);
      scene.clients.pauseMs = 200;
      all[name](scene, random);
      heal(scene, { mayRecover: mayNeedRecovery.includes(name) });
    }
  } finally {
    describe(site);
  }
  const excused = ledger.receipts.filter((one) => ledger.isExcused(one)).length;
  return { hash: site.hash, acknowledged: ledger.receipts.length, excused };
}

function work({ site, clients }: Scene, random: Stream): void {
  clients.pauseMs = 60;
  site.run(random.below(600));
  for (const machine of site.machines) if (machine.broker !== null) machine.backUp();
  // Peers hear once a heartbeat how far a disk has come.
  site.run(random.between(600, 1_000));
}

/** Within a few flushes, an election, or a timeout. */
const someMs = (random: Stream): number => random.below(random.pick([50, 1_000, 4_000]));

function kill({ site }: Scene, random: Stream): void {
  for (let turns = random.between(2, 8); turns > 0; turns -= 1) {
    const machine = random.pick(site.machines);
    if (machine.isOn) machine.kill();
    else machine.start();
    site.run(someMs(random));
  }
}

function partition({ site }: Scene, random: Stream): void {
  const nodes = site.machines.map(({ nodeId }) => nodeId);
  const apart = random.some(nodes, random.between(1, 2));
  const others = nodes.filter((nodeId) => !apart.includes(nodeId));
  site.trace(`${apart.join()} cut off`);
  for (const nodeId of apart) site.network.isolate(nodeId, others);
  site.run(2 * someMs(random));
}

/** Some nodes reach everybody but the controller's leader: they lead partitions and serve, by metadata that grows old. */
function cutLeader(scene: Scene, random: Stream): void {
  const { site, clients } = scene;
  const leader = site.machines.find(({ broker }) => broker?.controller.leads === true);
  const others = site.machines.filter((one) => one !== leader).map(({ nodeId }) => nodeId);
  if (leader === undefined) return;
  // Mostly it keeps its majority.
  const countMax = random.chance(0.8) ? Math.max(1, others.length >> 1) : others.length;
  const stale = random.some(others, random.between(1, countMax));
  site.trace(`${stale.join()} cut off from the controller's leader ${leader.nodeId}`);
  site.network.isolate(leader.nodeId, stale);
  clients.pauseMs = 60;
  site.run(2_000 + 2 * someMs(random));
  clients.pauseMs = 200;
  if (random.chance(0.5)) kill(scene, random);
}

/** One link or two, for so long that leaderships move away from their ends. */
function breakLinks(scene: Scene, random: Stream): void {
  const { site } = scene;
  for (let links = random.between(1, 2); links > 0; links -= 1) {
    const [from, to] = random.some(site.machines, 2).map(({ nodeId }) => nodeId);
    const cut = random.pick(["cut", "cutOneWay"] as const);
    site.trace(`${cut} from ${from} to ${to}`);
    site.network[cut](from, to);
    site.run(random.between(12_000, 20_000));
  }
  if (random.chance(0.5)) kill(scene, random);
}

/** Topics are made, moved and deleted while writes of one node wait for room. */
function fillDisk({ site, clients }: Scene, random: Stream): void {
  const machine = random.pick(site.machines);
  clients.pauseMs = random.pick([20, 60]);
  machine.leaveRoom(random.below(random.pick([1, 2_000, 20_000])));
  site.run(1_000 + 3 * someMs(random));
  machine.leaveRoom(Infinity);
  site.run(2_000);
}

/** Nodes restart, so that they need their disks. Once reads work, each that is still starting gets on without another start. */
function failReads({ site, clients }: Scene, random: Stream): void {
  // Each new entry makes its replicas try again.
  if (random.chance(0.5)) clients.pauseMs = null;
  for (let turns = random.between(2, 5); turns > 0; turns -= 1) {
    for (const machine of site.machines) {
      machine.readErrors.draw();
      if (random.chance(0.4)) machine.kill();
      machine.start();
    }
    site.run(someMs(random));
  }
  for (const machine of site.machines) machine.readErrors.share = 0;
  if (!site.waitFor(() => site.machines.every(hasEndedStart), 20_000))
    throw new Violation(
      "liveness",
      "a start is stuck, or blames something else, after failed reads",
    );
}

const hasEndedStart = ({ isOn, broker, failure }: Machine): boolean =>
  isOn ? broker !== null : failure?.code === "storage_failed";

function join(scene: Scene, random: Stream): void {
  const { site } = scene;
  if (site.machines.length === nodesMax[site.hasRegions ? "regions" : "plain"]) return;
  const machine = site.add();
  site.waitFor(() => machine.broker !== null, 30_000);
  if (random.chance(0.5)) work(scene, random);
}

/** The node may be down for a while meanwhile. */
function remove({ site, clients }: Scene, random: Stream): void {
  if (site.machines.length < 3) return;
  const [leaving, { broker }] = random.some(site.machines, 2);
  site.trace(`node ${leaving.nodeId} is to be removed`);
  if (random.chance(0.5)) site.time.after(random.below(200), () => leaving.kill());
  if (site.await(broker!.cluster.removeNode(leaving.nodeId))?.ok !== true) return site.run(200);
  clients.pauseMs = null;
  site.run(200);
  leaving.start();
  if (!site.waitFor(() => broker!.controller.state.removedNodes.has(leaving.nodeId), 90_000))
    throw new Violation("liveness", `node ${leaving.nodeId} is never removed`);
  leaving.kill();
  site.machines = site.machines.filter((one) => one !== leaving);
}

/** Another node may be behind, or down, as long as a third can warn the restored one, which may crash while it starts. */
function restore(scene: Scene, random: Stream): void {
  const { site, ledger } = scene;
  const [victim, other] = random.some(site.machines, 2);
  // It may have joined within this episode.
  if (victim.copies.length === 0) victim.backUp();
  const copy = random.pick(victim.copies.slice(-random.pick([3, Infinity])));
  if (site.machines.length > 2 && random.chance(0.5)) {
    other.kill();
    site.run(someMs(random));
  }
  ledger.lose([victim], () => victim.replaceFolder(copy));
  if (random.chance(0.5)) other.start();
  site.run(someMs(random));
  victim.start();
  if (random.chance(0.4)) {
    site.run(random.below(random.pick([100, 500])));
    victim.kill();
    victim.start();
  }
  site.run(1_000 + someMs(random));
  if (!random.chance(0.3)) return;
  // Members that joined after the copy warn late where no other one tells who they are, and must run until then (docs/cluster.md).
  const running = site.machines.filter((one) => one !== victim && one.isOn);
  if (running.length > 0 && running.every(({ addedAt }) => addedAt >= copy.madeAt))
    site.waitFor(() => victim.broker?.controller.isBeingReplaced === true, 10_000);
  kill(scene, random);
}

/** The machine is started by its usual command, which for the first one has no --join. */
function loseDisk(scene: Scene, random: Stream): void {
  const { site, ledger } = scene;
  const victim = random.pick(site.machines);
  ledger.lose([victim], () => victim.replaceFolder(null));
  if (victim.port !== 1) victim.pointAtOthers();
  site.run(someMs(random));
  victim.start();
  site.run(1_000 + someMs(random));
  if (random.chance(0.3)) kill(scene, random);
}

/** Those that were given up come back afterwards, with their folders or without. */
function loseMajority(scene: Scene, random: Stream): void {
  const { site } = scene;
  const { length } = site.machines;
  const victims = random.some(site.machines, random.between(Math.ceil(length / 2), length - 1));
  if (random.chance(0.6)) random.pick([partition, cutLeader])(scene, random);
  for (const victim of victims) victim.kill();
  site.network.heal();
  site.run(6_000);
  if (site.brokers.some(({ controller }) => controller.reachesLeader) || !recover(scene)) return;
  site.run(someMs(random));
  if (random.chance(0.4)) {
    const survivor = random.pick(site.machines.filter(({ isOn }) => isOn));
    survivor.kill();
    survivor.start();
  }
  site.run(1_000);
  for (const victim of victims.filter(() => random.chance(0.5))) {
    victim.replaceFolder(null);
    victim.pointAtOthers();
  }
}
