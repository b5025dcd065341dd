// Two clusters of three nodes pass a topic back and forth while every node takes writes and transactions, nodes and whole
// clusters lose power, nodes are isolated, and the link loses messages. Every third seed also promotes.
//
//   bun test/mirror/simulation.ts FIRST LAST
//
// Checked: both end with the same record at each offset, none twice and none that was aborted or refused; every acknowledged
// one is at its offset. Only a promotion excuses two owners at once, or a record in a diverged topic.

import { deepStrictEqual, ok } from "node:assert";
import { Fault, reportUnexpected } from "../../src/errors.ts";
import { isCompared } from "../../src/cluster/topic-owner.ts";
import { sleep } from "../../src/world.ts";
import type { BrokerNode } from "../broker/broker-cluster.ts";
import { produce } from "../broker/requests.ts";
import { beginTransaction, keyedBatch, Sites, type Site } from "./sites.ts";

const stepMs = 100;

function ignoreFault(thrown: unknown): void {
  if (!(thrown instanceof Fault)) throw thrown;
}

class Run {
  readonly sites: Sites;
  readonly pair: Site[] = [];
  /** "partition offset value" */
  readonly acknowledged: string[] = [];
  readonly unwritten = new Set<string>();
  readonly counts = { kills: 0, promotions: 0, writes: 0 };

  constructor(seed: number) {
    this.sites = new Sites(seed);
  }

  step(): void {
    const { world } = this.sites;
    for (const site of this.pair)
      for (const [node, { mirrors }] of site.processes) {
        const isSwitching = this.pair.some((one) => newestOwner(one)?.wanted);
        const once = (among: number): boolean => world.below(among) === 0;
        if (once(3)) this.#write(node).catch(ignoreFault);
        if (once(60)) mirrors.switchOver("m", site.endpoint).catch(ignoreFault);
        if (once(700)) void node.broker.topics.addPartitions("t", 3 + world.below(2));
        if (world.seed % 3 === 0 && once(300)) {
          this.counts.promotions += 1;
          mirrors.promote("m", site.endpoint).catch(ignoreFault);
        }
        if (once(900)) {
          site.cluster.network.isolate(node.nodeId);
          world.setTimer(world.below(3_000), () => site.cluster.network.heal());
        }
        if (once(isSwitching ? 150 : 600))
          for (const victim of once(4) ? site.processes.keys() : [node]) this.#kill(site, victim);
      }
  }

  #kill(site: Site, node: BrokerNode): void {
    const { world } = this.sites;
    this.counts.kills += 1;
    site.kill(node);
    world.setTimer(world.below(1_500), () => void site.start(node));
  }

  async #write({ broker }: BrokerNode): Promise<void> {
    const { world } = this.sites;
    const value = `v${this.counts.writes++}`;
    const partition = world.below(broker.topics.named("t")?.partitions ?? 1);
    if (world.below(12) > 0) {
      const [outcome] = await broker.records.produce(
        produce("t", keyedBatch([value]), { partition }),
      );
      if (outcome.ok) this.acknowledged.push(`${partition} ${outcome.baseOffset} ${value}`);
      else if (outcome.sideEffects === "none") this.unwritten.add(value);
      return;
    }
    this.unwritten.add(value);
    const { baseOffset, end } = await beginTransaction(broker, value, partition);
    await sleep(world, world.below(800));
    if (world.below(2) === 0) return void (await end("abort"));
    this.unwritten.delete(value);
    await end("commit");
    this.acknowledged.push(`${partition} ${baseOffset} ${value}`);
  }

  async check() {
    const [one, other] = [await linesOf(this.pair[0], /^t$/), await linesOf(this.pair[1], /^t$/)];
    deepStrictEqual(one, other, "The clusters differ");
    const kept = [
      ...(await linesOf(this.pair[0], /diverged/)),
      ...(await linesOf(this.pair[1], /diverged/)),
    ];
    const hasDiverged = this.pair.some(({ broker }) =>
      broker.controller.state.names.some((name) => name.includes("diverged")),
    );
    ok(!hasDiverged || this.counts.promotions > 0, "A switch has diverged");
    const found = new Set([...one, ...kept]);
    deepStrictEqual(
      this.acknowledged.filter((line) => !found.has(line)),
      [],
      "Acknowledged records are lost",
    );
    const values = one.map((line) => line.split(" ")[2]);
    ok(new Set(values).size === values.length, "A record is there twice");
    ok(!values.some((value) => this.unwritten.has(value)), "An aborted or refused record is there");
    const owners = this.pair.filter(({ owner }) => !owner?.other);
    ok(owners.length === 1, `${owners.length} owners in the end`);
    const [{ cluster, broker, owner }] = owners;
    for (let partition = 0; partition < broker.topics.named("t")!.partitions; partition += 1)
      ok(
        (await cluster.until(cluster.append(1, "t", ["last"], { partition }))).ok,
        "The owner takes no write",
      );
    return {
      ...this.counts,
      epochs: owner?.epoch ?? 0,
      acknowledged: this.acknowledged.length,
      kept: kept.length,
    };
  }
}

const newest = new WeakMap<Site, Site["owner"]>();

/** The topic's record as the best informed node has had it. */
function newestOwner(site: Site): Site["owner"] {
  for (const { broker } of site.cluster.living) {
    const owner = broker.controller.state.topic("t")?.owner;
    if ((owner?.revision ?? 0) > (newest.get(site)?.revision ?? 0)) newest.set(site, owner);
  }
  return newest.get(site);
}

async function linesOf(site: Site, names: RegExp): Promise<string[]> {
  const { state } = site.broker.controller;
  const lines: string[] = [];
  for (const name of state.names.filter((one) => names.test(one)))
    for (const partition of state.topic(name)!.assignments.keys())
      for (const line of await site.read(partition, name)) lines.push(`${partition} ${line}`);
  return lines;
}

const isSettled = ({ owner }: Site): boolean =>
  !owner || (owner.wanted === null && isCompared(owner));

/** Throws what the checker finds. */
export async function simulate(seed: number, steps = 400) {
  const run = new Run(seed);
  const { sites, pair } = run;
  const { world } = sites;
  pair.push(await sites.add("a", 3), await sites.add("b", 3));
  await world.until(pair[0].broker.topics.create({ name: "t", partitions: 2 }));
  await pair[1].mirror(pair[0]);
  await pair[1].cluster.eventually("the copy", () => pair[1].owner);
  sites.lossChance = 0.03;
  for (let step = 0; step < steps; step += 1) {
    run.step();
    await world.run(stepMs);
    const mirrored = pair.filter((site) => newestOwner(site)?.other);
    ok(mirrored.length > 0 || run.counts.promotions > 0, "Two owners");
  }
  sites.lossChance = 0;
  await world.run(15_000);
  await pair[0].cluster.eventually("the last switch", () => pair.every(isSettled), 60_000);
  await world.run(5_000);
  return await run.check();
}

if (import.meta.main) {
  const [first = 1, last = first] = process.argv.slice(2).map(Number);
  reportUnexpected(console.error);
  for (let seed = first; seed <= last; seed += 1)
    console.log(
      seed,
      await simulate(seed).then(JSON.stringify, (thrown: Error) => {
        process.exitCode = 1;
        return `FAILED ${thrown.message.slice(0, 400)}`;
      }),
    );
}
