// The schema registry on whole brokers in virtual time: clients register and delete at every node, while nodes die, links
// break, leaders move and compaction removes tombstones.
//
//   bun test/simulation/registry/simulation.ts [SEEDS [FIRST]]
//
// Checked: no id means two schemas; what was registered is found at any node at once, and in the end; nothing deleted comes
// back; and the state of every node equals that of a fresh fold of the compacted log.

import type { Registry } from "../../../src/broker/registry/registry.ts";
import { Fault } from "../../../src/errors.ts";
import { localPort } from "../../../src/journal/worker-port.ts";
import type { Version } from "../../../src/registry/content.ts";
import { RegistryError } from "../../../src/registry/errors.ts";
import { FormatVerbs } from "../../../src/registry/format-verbs.ts";
import type { RegistryState } from "../../../src/registry/state.ts";
import { schemasTopic } from "../../../src/registry/topic.ts";
import { sleep } from "../../../src/world.ts";
import { BrokerCluster, BrokerNode } from "../../broker/broker-cluster.ts";
import { recordOf } from "../../registry/client.ts";
import { Violation } from "../cluster/violation.ts";

// Loading takes real time, which must not pass in the middle of a seed.
await import("../../../src/broker/registry/registry.ts");
BrokerNode.formats = { ...localPort(new FormatVerbs()), terminate: () => undefined };

const faultsPerSeed = 6;
const settings = {
  "log.cleaner.backoff.ms": "500",
  "log.cleaner.max.compaction.lag.ms": "100",
};
const tombstoneMs = 500;

/** Runs one seed and tells how many registrations were answered. Throws when something does not hold. */
export async function simulateRegistry(seed: number): Promise<number> {
  try {
    const cluster = await BrokerCluster.of([3, 3, 4, 1][seed % 4], { seed, settings });
    return await cluster.until(new Simulation(cluster).run(), 900_000);
  } catch (error) {
    throw new Error(`Seed ${seed}: ${String(error)}`, { cause: error });
  }
}

class Simulation {
  readonly #cluster: BrokerCluster;
  /** Every text is sent once, so an id may be answered once. */
  readonly #ids = new Set<number>();
  /** A version whose deletion has an unknown outcome is in neither. */
  readonly #kept = new Set<Version>();
  readonly #removed = new Set<Version>();
  #down = new Set<BrokerNode>();
  #sent = 0;
  #isOver = false;

  constructor(cluster: BrokerCluster) {
    this.#cluster = cluster;
  }

  async run(): Promise<number> {
    const { nodes } = this.#cluster;
    nodes.forEach(hurryTombstones);
    await Promise.all([this.#faults(), ...Array.from({ length: 4 }, () => this.#client())]);
    await this.#sleep(20_000);
    // The newest id goes, and then its tombstone, while one node is down and others are not looking.
    const newest = await this.#register("newest");
    await this.#states();
    const away = nodes.slice(2, 3);
    this.#crash(away);
    await this.#sleep(3_000);
    if (newest !== null) await this.#remove(newest);
    for (let round = 0; round < 4; round += 1) {
      await this.#at(nodes[0], (one) => one.change("setConfig", { subject: "", body: {} }));
      await this.#sleep(3_000);
    }
    await this.#start(away);
    for (const node of away) await this.#judge(node);
    const before = await this.#states();
    await this.#restart(nodes);
    if (new Set([...before, ...(await this.#states())]).size > 1)
      throw new Violation("one history", "two folds of the log differ");
    return this.#ids.size;
  }

  async #client(): Promise<void> {
    const { world } = this.#cluster;
    while (!this.#isOver) {
      const stays = world.below(2) === 0;
      const one = await this.#register(stays ? `shared-${world.below(3)}` : `own-${this.#sent}`);
      await this.#sleep(world.below(1_500));
      if (one !== null && !stays) await this.#remove(one);
    }
  }

  async #register(subject: string): Promise<Version | null> {
    const request = { subject, schema: recordOf(`f${this.#sent++}`), normalize: false, edits: [] };
    const answer = await this.#anywhere((one) => one.change("register", request));
    if (answer === null) return null;
    const { id, schema } = answer.registered;
    if (this.#ids.has(id)) throw new Violation("one history", `id ${id} was given twice`);
    this.#ids.add(id);
    this.#kept.add(answer.registered);
    const found = await this.#anywhere((one) => one.byId(id));
    if (found !== null && found?.source.text !== schema)
      throw new Violation("one history", `id ${id} is not found behind its registration`);
    await this.#judge(this.#pick(this.#cluster.nodes));
    return answer.registered;
  }

  async #remove(one: Version): Promise<void> {
    this.#kept.delete(one);
    for (const permanent of [false, true]) {
      const kind = this.#pick(["deleteSubject", "deleteVersion"] as const);
      if ((await this.#anywhere((at) => at.change(kind, { ...one, permanent }))) === null) return;
    }
    this.#removed.add(one);
  }

  /** The node's state must show all that was answered before it was asked. */
  async #judge(node: BrokerNode): Promise<RegistryState | null> {
    const [kept, removed] = [[...this.#kept], [...this.#removed]];
    const state = await this.#at(node, (one) => one.current());
    if (state === null) return null;
    for (const one of kept)
      if (this.#kept.has(one) && state.version(one.subject, one.version)?.id !== one.id)
        throw new Violation("one history", `id ${one.id} is lost at node ${node.nodeId}`);
    for (const { id } of removed)
      if (state.withId(id).length > 0)
        throw new Violation("one history", `id ${id} is back at node ${node.nodeId}`);
    return state;
  }

  async #states(): Promise<string[]> {
    const texts = [];
    for (const node of this.#cluster.nodes) {
      const state = (await this.#judge(node)) ?? (await this.#judge(node));
      if (state === null) throw new Violation("readers get on", `node ${node.nodeId} has no state`);
      texts.push(
        JSON.stringify([state.subjects().map((one) => state.versions(one)), [...state.maxIds]]),
      );
    }
    return texts;
  }

  #anywhere<T>(ask: (registry: Registry) => Promise<T>): Promise<T | null> {
    const { nodes } = this.#cluster;
    const up = nodes.filter((node) => !this.#down.has(node));
    return this.#at(this.#pick(up.length > 0 ? up : nodes), ask);
  }

  /** null: no answer. Every request here is valid, so a refusal by the rules is a violation. */
  async #at<T>(node: BrokerNode, ask: (registry: Registry) => Promise<T>): Promise<T | null> {
    if (this.#down.has(node)) return null;
    try {
      return await node.whileAlive(node.broker.schemas().then(ask));
    } catch (thrown) {
      if (thrown instanceof Fault && thrown.retryable) return null;
      throw thrown instanceof RegistryError ? new Violation("one history", thrown.message) : thrown;
    }
  }

  async #faults(): Promise<void> {
    const { network, nodes, world } = this.#cluster;
    for (let n = 0; n < faultsPerSeed; n += 1) {
      await this.#sleep(world.below(2_000));
      const other = this.#pick(nodes);
      const victim = this.#pick([this.#cluster.leaderOf(schemasTopic) ?? other, this.#pick(nodes)]);
      await this.#pick<() => unknown>([
        () => this.#restart([victim]),
        () => this.#restart(nodes),
        () => network.isolate(victim.nodeId),
        () => network.cutOneWay(victim.nodeId, other.nodeId),
        () =>
          victim.broker.cluster.transferLeadership(
            { topic: schemasTopic, partition: 0 },
            other.nodeId,
          ),
      ])();
      await this.#sleep(world.below(5_000));
      network.heal();
    }
    this.#isOver = true;
  }

  async #restart(nodes: readonly BrokerNode[]): Promise<void> {
    this.#crash(nodes);
    await this.#sleep(1_000);
    await this.#start(nodes);
  }

  #crash(nodes: readonly BrokerNode[]): void {
    this.#down = new Set(nodes);
    for (const node of nodes) node.crash();
  }

  async #start(nodes: readonly BrokerNode[]): Promise<void> {
    await Promise.all(nodes.map((node) => node.start().then(() => hurryTombstones(node))));
    this.#down.clear();
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#cluster.world, ms);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#cluster.world.below(items.length)];
  }
}

/** No config makes the registry's tombstones go within the hour, which is longer than a seed. */
function hurryTombstones({ journal: { cleaner } }: BrokerNode): void {
  const [due, clean] = [cleaner.due.bind(cleaner), cleaner.clean.bind(cleaner)];
  cleaner.due = (replica, policy) => due(replica, { ...policy, tombstoneMs });
  cleaner.clean = (replica, policy) => clean(replica, { ...policy, tombstoneMs });
}

if (import.meta.main) {
  const [seeds = 100, first = 1] = process.argv.slice(2).map(Number);
  let registered = 0;
  for (let seed = first; seed < first + seeds; seed += 1)
    registered += await simulateRegistry(seed);
  console.log(`${seeds} seeds from ${first}: ${registered} registrations`);
}
