// bun test/tier/simulation.ts [SEEDS] [FIRST] [read-errors]
//
// A seed: clients write, read, seek and delete through any node, while nodes lose power, are cut off and hand replicas on, and
// the buckets fail; with read-errors the disks' reads too. After healing every record is there, the disks are freed, and the buckets hold nothing else.

import { Stream } from "../world/random.ts";
import { check, place, TieredSite } from "./tiered-site.ts";

/** Throws Violation, or what a node threw. Answers how many records were acknowledged. */
export function simulateTier(seed: number, { readErrors = false } = {}): number {
  const random = new Stream(seed, "tier");
  using site = new TieredSite(seed, random.pick([1, 3, 4, 4]));
  site.fill(10);
  for (let step = 0; step < 300; step++) {
    if (step % 20 === 0) disturb(site, random);
    if (step % 20 === 0 && readErrors) failReads(site, random);
    if (site.brokers.length > 0) act(site, random).catch((error: unknown) => site.fail(error));
    for (const broker of readErrors && step % 5 === 0 ? site.brokers : [])
      site.askBounds(broker).catch((error: unknown) => site.fail(error));
    site.run(random.below(100));
  }
  for (const machine of site.machines) machine.readErrors.share = 0;
  heal(site);
  site.eu.mode = site.us.mode = "healthy";
  // Uploads that were given up arrive, and a new term sweeps them.
  site.run(4_000);
  site.restartAll();
  site.untilEvicted();
  site.readAll();
  check(site.offset("earliest")! >= site.deleted.done, "deleted records are back");
  site.until(
    "only named objects are left",
    () => site.keys === 2 * (site.leader?.broker?.metrics()["tier_objects"] ?? -1),
  );
  site.await(site.broker.topics.delete("t"));
  site.until("the buckets are empty", () => site.keys === 0);
  return site.acknowledged.size;
}

function act(site: TieredSite, random: Stream): Promise<unknown> {
  const broker = random.pick(site.brokers);
  const offset = random.pick([...site.acknowledged.keys()].slice(-random.pick([20, Infinity])));
  if (random.chance(0.45)) return site.write(broker);
  if (random.chance(0.01)) return site.deleteBefore(broker, offset);
  if (random.chance(0.2)) return site.seek(broker, offset);
  return site.read(broker, offset, {
    consistency: random.pick(["local", "leader", "linearizable"] as const),
    isolation: random.pick(["committed", "uncommitted"] as const),
  });
}

function disturb(site: TieredSite, random: Stream): void {
  const nodes = site.machines.map(({ nodeId }) => nodeId);
  const victim = random.pick([site.leader, undefined]) ?? random.pick(site.machines);
  site.eu.mode = site.us.mode = random.pick([
    "healthy",
    "healthy",
    "down",
    "flaky",
    "slow",
    "lying",
    "lying",
  ] as const);
  if (random.chance(0.6)) heal(site);
  const moved = { ...place, nodes: random.some(nodes, 3) };
  random.pick([
    () => undefined,
    () => victim.kill(),
    () => site.isolate(victim),
    () => void victim.broker?.cluster.reassign([moved]),
  ])();
}

/** They tell most right after a start, when states are loaded. */
function failReads(site: TieredSite, random: Stream): void {
  for (const machine of site.machines) {
    machine.readErrors.draw();
    if (!machine.isOn || !random.chance(0.25)) continue;
    machine.kill();
    machine.start();
  }
}

function heal(site: TieredSite): void {
  site.network.heal();
  for (const machine of site.machines) machine.start();
}

if (import.meta.main) {
  const [count = 100, first = 1] = process.argv.slice(2, 4).map(Number);
  const readErrors = process.argv[4] === "read-errors";
  let [seed, failed, records] = [first, 0, 0];
  const fail = (error: unknown): void => {
    failed += 1;
    console.log(`Seed ${seed}:`, count === 1 ? error : String(error));
  };
  process.on("unhandledRejection", fail);
  for (; seed < first + count; seed++) {
    try {
      records += simulateTier(seed, { readErrors });
    } catch (error) {
      fail(error);
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
  console.log(`${count} seeds from ${first}: ${failed} failures, ${records} records`);
  process.exit(failed > 0 ? 1 : 0);
}
