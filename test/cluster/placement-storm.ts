// Rules and nodes change by chance, and a fault strikes at a chosen step of the move that follows; then peace.
//
//   bun test/cluster/placement-storm.ts FIRST_SEED SEEDS       prints how often each step was struck
//
// After each peace the logs' own configurations and the disks are judged, without the code that places: machines, `only`,
// `survive`, `leader`, `readers`, and every committed word on every replica. Last, a region is cut off, and the rest goes on.

import { deepStrictEqual, ok } from "node:assert";
import type { Command } from "../../src/cluster/commands.ts";
import { reassignments } from "../../src/cluster/placement.ts";
import { isFormed } from "../../src/cluster/voters.ts";
import { MemoryCluster, type MemoryNode } from "./memory-cluster.ts";
import { id, standing } from "./states.ts";

const places = ["eu/a@e1", "eu/a@e1", "eu/b@e2", "eu/b@e3", "us@u1", "us@u2", "ap@a1"];
const logIds = [`${id(1)}/0`, `${id(1)}/1`];
const values = {
  survive: ["auto", "machine"],
  leader: ["auto", "eu", "us"],
  only: ["all", "all", "eu", "us", "ap", "eu,us"],
  readers: ["none", "all", "all", "ap"],
};
const steps = ["assigned", "learning", "joint", "changed"] as const;

/** The steps at which faults struck. Throws with the story. */
export async function placementStorm(seed: number, rounds: number): Promise<readonly string[]> {
  const cluster = await MemoryCluster.at(places, seed);
  await cluster.topic("t", { partitions: logIds.length });
  const storm = new Storm(cluster);
  try {
    await storm.peace();
    for (let round = 0; round < rounds; round += 1) await storm.round();
    await storm.loseRegion();
    return storm.struck;
  } catch (cause) {
    throw new Error(
      `seed ${seed}: ${String(cause)}\n${storm.story.join("\n")}\n${replicasIn(cluster)}`,
      { cause },
    );
  }
}

function replicasIn({ living }: MemoryCluster): string {
  const { assignments, moves } = living[0].state.topic("t")!;
  const held = logIds.flatMap((logId) => living.flatMap(({ host }) => host.replica(logId) ?? []));
  const rows = held.map(({ logId, identity, role, members, lastIndex, commitIndex }) => [
    logId.at(-1),
    identity,
    role,
    members,
    lastIndex,
    commitIndex,
  ]);
  return [assignments, ...moves, ...rows]
    .map((row) => JSON.stringify(row))
    .join("\n")
    .replaceAll(/{"nodeId":(\d+),"incarnation":(\d+)}/g, "$1#$2");
}

const regionOf = ({ region }: MemoryNode): string => region!.slice(0, 2);
const machines = (nodes: readonly MemoryNode[]): number =>
  new Set(nodes.map(({ region }) => standing(region).machine)).size;
const regions = (nodes: readonly MemoryNode[]): string[] =>
  [...new Set(nodes.map(regionOf))].sort();

class Storm {
  readonly story: string[] = [];
  readonly struck: string[] = [];
  readonly #cluster: MemoryCluster;
  readonly #said = new Map(logIds.map((logId) => [logId, [] as string[]]));
  #rules = { survive: "auto", leader: "auto", only: "all", readers: "none" };
  #words = 0;

  constructor(cluster: MemoryCluster) {
    this.#cluster = cluster;
  }

  async round(): Promise<void> {
    const { world } = this.#cluster;
    const logId = this.#pick(logIds);
    const step = this.#pick(steps);
    const before = this.#membersOf(logId);
    await this.#change();
    const isThere = (): boolean => {
      const now = this.#membersOf(logId);
      if (now === undefined || this.#members[0].state.unsettled === 0) return false;
      const differ = (role: "voters" | "learners") => !Bun.deepEquals(now[role], before?.[role]);
      const changed = !now.joint && differ("voters");
      return { assigned: true, learning: differ("learners"), joint: now.joint, changed }[step];
    };
    for (let ms = 0; ms < 1_500 && !isThere(); ms += 1) await world.run(1);
    if (isThere()) this.struck.push(step);
    this.story.push(`${step}: ${await this.#strike(logId)}`);
    const word = `w${(this.#words += 1)}`;
    if (await this.#cluster.trySaying(logId, word)) this.#said.get(logId)!.push(word);
    await world.run(this.#pick([0, 0, 500, 2_000, 2_000, 35_000]));
    await this.peace();
  }

  async peace(): Promise<void> {
    const cluster = this.#cluster;
    cluster.network.heal();
    const down = cluster.nodes.filter((node) => !node.alive && !node.removed);
    await cluster.until(Promise.all(down.map((node) => node.start())), 90_000);
    for (let second = 0; ; second += 1) {
      try {
        for (const logId of logIds) await this.#say(logId);
        await cluster.world.run(1_000);
        return this.#judge();
      } catch (fault) {
        if (second === 90) throw fault;
        await cluster.world.run(100);
      }
    }
  }

  async loseRegion(): Promise<void> {
    await this.#setRules({ survive: "auto", leader: "auto", only: "all", readers: "none" });
    await this.peace();
    const lost = this.#pick(regions(this.#members));
    for (const node of this.#members) if (regionOf(node) === lost) node.crash();
    this.story.push(`lose ${lost}`);
    for (const logId of logIds) await this.#cluster.say(logId, "after");
    await this.#submit({ kind: "holdLevel" });
  }

  get #members(): readonly MemoryNode[] {
    return this.#cluster.living.filter((node) => !node.removed);
  }

  #membersOf(logId: string) {
    return this.#cluster.leading(logId)?.host.replica(logId)?.members;
  }

  #pick<T>(of: readonly T[]): T {
    return of[this.#cluster.world.below(of.length)];
  }

  async #say(logId: string): Promise<void> {
    const word = `w${(this.#words += 1)}`;
    ok(await this.#cluster.trySaying(logId, word), `${logId} takes no word`);
    this.#said.get(logId)!.push(word);
  }

  async #submit(command: Command): Promise<void> {
    this.story.push(JSON.stringify(command));
    await this.#cluster.submit(this.#members[0], command);
  }

  async #change(): Promise<void> {
    const node = this.#pick(this.#members);
    const isLast = this.#members.filter((other) => regionOf(other) === regionOf(node)).length === 1;
    if (isLast || this.#cluster.world.below(4) > 0) return await this.#setRules();
    await this.#submit({ kind: "drainNode", nodeId: node.nodeId });
  }

  async #setRules(given?: Record<keyof typeof values, string>): Promise<void> {
    const [survive, leader, only, readers] = Object.values(values).map((some) => this.#pick(some));
    this.#rules = given ?? { survive, leader, only, readers };
    const changes = Object.entries(this.#rules).map(
      ([name, value]) => [`placement.${name}`, value] as const,
    );
    await this.#submit({
      kind: "alterConfigs",
      topicId: id(1),
      changes: Object.fromEntries(changes),
    });
  }

  async #strike(logId: string): Promise<string> {
    const cluster = this.#cluster;
    const holders = this.#members.filter((node) => node.incarnationOf(logId) !== null);
    const victim =
      this.#pick([cluster.leading(logId), cluster.leading("controller"), null]) ??
      this.#pick(holders);
    const region = this.#members.filter((node) => regionOf(node) === regionOf(victim));
    const others = this.#members.filter((node) => !region.includes(node));
    const faults = {
      crash: () => victim.crash(),
      isolate: () => cluster.network.isolate(victim.nodeId),
      "crash the region of": () => region.forEach((node) => node.crash()),
      "cut off the region of": () => {
        for (const a of region) for (const b of others) cluster.network.cut(a.nodeId, b.nodeId);
      },
      "other rules, not": () => this.#setRules(),
    };
    const [name, fault] = this.#pick(Object.entries(faults));
    await fault();
    return `${name} ${victim.nodeId}`;
  }

  #judge(): void {
    const { state, replica } = this.#cluster.leading("controller")!.controller;
    ok(state.unsettled === 0, "a move has not ended");
    ok(![...state.nodes.values()].some(({ draining }) => draining), "a node drains");
    ok(isFormed(state, replica.members), "the controller's voters change");
    deepStrictEqual(reassignments(state, 1), []);
    for (const logId of logIds) this.#judgeLog(logId);
  }

  #judgeLog(logId: string): void {
    const cluster = this.#cluster;
    const { survive, leader, only, readers } = this.#rules;
    const members = this.#membersOf(logId)!;
    const [voters, learners] = [members.voters, members.learners].map((some) =>
      some.map(({ nodeId }) => cluster.node(nodeId)),
    );
    const allowed = this.#members.filter((node) => only === "all" || only.includes(regionOf(node)));
    const holders = [...voters, ...learners];
    for (const node of this.#members)
      ok(holders.includes(node) === (node.incarnationOf(logId) !== null), `disk of ${node.nodeId}`);
    ok(
      holders.every((node) => allowed.includes(node)),
      "only",
    );
    ok(machines(holders) === holders.length, "a machine is shared");
    ok(voters.length === Math.min(3, machines(allowed)), "factor");
    const sizeOf = (region: string, of = allowed) =>
      machines(of.filter((node) => regionOf(node) === region));
    const homes = sizeOf(leader) > 0 ? [leader] : regions(allowed);
    const most = (of: MemoryNode[]) =>
      Math.min(3, Math.max(...homes.map((home) => sizeOf(home, of))));
    const spreads = survive === "auto" && regions(allowed).length === 3;
    ok(spreads ? regions(voters).length === 3 : most(voters) === most(allowed), "survive");
    ok(homes.includes(regionOf(cluster.leading(logId)!)), "leader");
    const reading = regions(allowed).filter(
      (one) => [one, "all"].includes(readers) && sizeOf(one, voters) === 0,
    );
    deepStrictEqual(learners.map(regionOf).sort(), reading);
    const said = this.#said.get(logId)!;
    for (const node of holders)
      deepStrictEqual(
        cluster.heard(node, logId).filter((word) => said.includes(word)),
        said,
      );
  }
}

if (import.meta.main) {
  const [first = 1, seeds = 20] = process.argv.slice(2).map(Number);
  const struck: Record<string, number> = {};
  for (let seed = first; seed < first + seeds; seed += 1) {
    const at = await placementStorm(seed, 8).catch((fault: unknown) => {
      console.log(String(fault));
      process.exitCode = 1;
      return ["FAILED"];
    });
    for (const step of at) struck[step] = (struck[step] ?? 0) + 1;
  }
  console.log(struck);
}
