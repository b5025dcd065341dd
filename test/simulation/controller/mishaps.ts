// Episodes in which a machine is not as it was: it has other options, fewer files, an older folder, a wrong clock. Where the power
// fails everywhere at once, no peer remembers what its disk had.
//
//   bun test/simulation/controller-run.ts --episodes blackout,loseFiles,restoreUnwarned,wrongClock

import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import type { Machine } from "./machine.ts";
import { heal, type Scene } from "./operator.ts";
import type { Site } from "./site.ts";
import { demand, disturb } from "./upkeep.ts";

export const mishaps = { blackout, loseFiles, restoreUnwarned, wrongClock };

/** Some members were restarted with `--durability os` before. They may refuse that; the ledger is told of no loss. */
function blackout(scene: Scene, random: Stream): void {
  const { site, clients } = scene;
  for (const machine of site.machines.filter(() => random.chance(0.5))) {
    machine.kill();
    machine.durability = "os";
    machine.start();
    site.run(random.below(500));
  }
  heal(scene, { mayRecover: false });
  clients.pauseMs = 60;
  site.run(random.below(1_000));
  clients.pauseMs = 200;
  for (const machine of site.machines) machine.kill();
  startInTurn(site, random);
}

/** Another node may be behind. Without its journal or its identity a member must begin anew; other files cost nothing. */
function loseFiles(scene: Scene, random: Stream): void {
  const { site, ledger } = scene;
  const [victim, other] = random.some(site.machines, 2);
  const files = ["journal", "identity.json", "metadata-copy", "level.json"];
  const lost = random.some(files, random.between(1, 2));
  if (random.chance(0.5)) other.kill();
  site.run(random.below(3_000));
  for (const machine of random.pick([[victim], site.machines])) machine.kill();
  if (lost.includes("journal") || lost.includes("identity.json")) ledger.lose([victim]);
  const forgotten = lost.includes("journal") ? victim.replicaNames() : [];
  victim.loseFiles(lost);
  startInTurn(site, random);
  const reused = victim.replicaNames().find((name) => forgotten.includes(name));
  if (reused !== undefined) throw new Violation("durable votes", `${reused} is made a second time`);
}

/** The node may have run on a new disk since the copy. The cluster is at rest, for a restored node that nobody warns could elect
 *  one that is behind. */
function restoreUnwarned(scene: Scene, random: Stream): void {
  const { site, ledger } = scene;
  const victim = random.pick(site.machines);
  const copy = random.pick(victim.copies.slice(-random.pick([3, Infinity])));
  if (random.chance(0.5)) {
    ledger.lose([victim], () => victim.replaceFolder(null));
    victim.pointAtOthers();
  }
  heal(scene, { mayRecover: true });
  site.run(1_000);
  // A replica that copies unconfirmed records aside does so in real time, and stays behind until it gives up.
  if (isAnyBehind(site)) site.run(6_000);
  for (const machine of site.machines) machine.kill();
  ledger.lose([victim], () => victim.replaceFolder(copy));
  if (random.chance(0.5)) site.network.isolate(victim.nodeId);
  startInTurn(site, random);
}

function isAnyBehind({ machines }: Site): boolean {
  const replicas = machines.flatMap((machine) => machine.replicas());
  return Map.groupBy(replicas, ({ logId }) => logId)
    .values()
    .some((copies) => new Set(copies.map(({ lastIndex }) => lastIndex)).size > 1);
}

/** By two minutes to a year, either way. Exactly the node whose clock is off says so; of two nodes nobody can tell which. */
function wrongClock({ site, clients }: Scene, random: Stream): void {
  if (site.machines.length < 3) return;
  const victim = random.pick(site.machines);
  for (const offsetMs of [random.pick([-60_000, 60_000]) * 2 ** random.between(1, 19), 0]) {
    site.trace(`the clock of m${victim.port} is ${offsetMs} ms ahead`);
    victim.clock.offsetMs = offsetMs;
    clients.pauseMs = 200;
    site.run(random.below(2_000));
    if (random.chance(0.5)) disturb(site, random);
    clients.pauseMs = null;
    demand(site, "wrong clocks are told, and no others", () => site.machines.every(isHonest));
  }
}

/** Some are alone for longer than a start waits for its peers. */
function startInTurn(site: Site, random: Stream): void {
  for (const machine of random.some(site.machines, site.machines.length)) {
    if (machine.isOn) continue;
    machine.start();
    site.run(random.below(random.pick([500, 10_000])));
  }
}

const isHonest = ({ broker, clock }: Machine): boolean =>
  broker?.warnings().some((text) => text.includes("clock")) === (clock.offsetMs !== 0);
