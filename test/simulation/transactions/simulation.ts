// Transactions on whole brokers in virtual time, while coordinators, leaders and clients die.
//
//   bun test/simulation/transactions/simulation.ts [SEEDS [FIRST [second-voter | read-errors]]]
//
//   [ clients and faults ] -> [ every client dies, perhaps every node too ] -> [ nobody asks anything ] -> [ judged ]
//
// Promise: one seed, one course of events. Every transaction ends by itself, so that committed readers reach the end of every
// partition at every node, and all of them see the same. Left to others: what they may see (ledger.ts).

import { offsetsTopic, transactionsTopic } from "../../../src/broker/coordinators.ts";
import { Fault } from "../../../src/errors.ts";
import { sleep, type Timer } from "../../../src/world.ts";
import { secondVoters, BrokerCluster, type BrokerNode } from "../../broker/broker-cluster.ts";
import { must } from "../../broker/harness.ts";
import { fetchOffset, topic } from "../../transactions/writer.ts";
import { Violation } from "../cluster/violation.ts";
import { checkMovesEnded, perhapsMoveReplicas } from "../replica-moves.ts";
import { Clients, groupsOf, partitions, timeoutMs, type Reader } from "./clients.ts";
import { TransactionLedger } from "./ledger.ts";

const producers = [
  { transactionalId: "one", version: 1 },
  { transactionalId: "two", version: 2 },
  { transactionalId: "three", version: 1 },
] as const;
const faultsPerSeed = 8;
/** Reads fail for so long from the beginning of a fault, and so beyond its restarts and elections. */
const readErrorsMs = 6_000;
/** Markers and aborted records vanish under the readers. */
const compacting = {
  "log.cleanup.policy": "compact",
  "log.cleaner.backoff.ms": "700",
  "log.cleaner.max.compaction.lag.ms": "100",
};

/** Runs one seed; every fourth moves replicas, every fifth has full disks, every sixth regions with second voters anyway.
 *  Throws with the seed in the message when something does not hold. */
export async function simulateTransactions(
  seed: number,
  { secondVoter = seed % 6 === 2, readErrors = false } = {},
) {
  try {
    const settings = {
      ...(seed % 3 === 1 && compacting),
      ...(secondVoter && secondVoters.settings),
    };
    const cluster = await BrokerCluster.of([3, 3, 4, secondVoter ? 3 : 1][seed % 4], {
      seed,
      ...(secondVoter && secondVoters),
      settings,
    });
    return await cluster.until(new Simulation(cluster, { readErrors }).run(), 600_000);
  } catch (error) {
    throw new Error(`Seed ${seed}: ${String(error)}`, { cause: error });
  }
}

class Simulation {
  readonly #cluster: BrokerCluster;
  readonly #ledger = new TransactionLedger();
  readonly #failure = Promise.withResolvers<never>();
  readonly #clients: Clients;
  readonly #hasReadErrors: boolean;
  #readsHeal: Timer | null = null;
  readonly #readers = partitions.flatMap((partition) =>
    (["leader", "local"] as const).map((consistency): Reader => ({
      partition,
      consistency,
      offset: 0,
      seen: [],
    })),
  );

  constructor(cluster: BrokerCluster, { readErrors }: { readonly readErrors: boolean }) {
    this.#hasReadErrors = readErrors;
    this.#cluster = cluster;
    this.#clients = new Clients(cluster, this.#ledger, this.#failure.reject);
  }

  run() {
    return Promise.race([this.#run(), this.#failure.promise]);
  }

  async #run() {
    const [clients, { world }] = [this.#clients, this.#cluster];
    must(
      await this.#cluster.broker(1).topics.create({ name: topic, partitions: partitions.length }),
    );
    for (const one of producers) clients.produce(one).catch(this.#failure.reject);
    for (const one of this.#readers) clients.follow(one).catch(this.#failure.reject);
    for (let n = 0; n < faultsPerSeed; n += 1) {
      await clients.sleep(1_500);
      await perhapsMoveReplicas(this.#cluster);
      this.#failReads();
      await this.#fault();
    }
    await clients.sleep(3_000);
    clients.isOver = true;
    this.#failReads();
    if (world.below(2) === 0) await this.#restart(this.#cluster.nodes);
    if (this.#hasReadErrors) await sleep(world, readErrorsMs);
    // A request may wait ten seconds for its leader, and begin a transaction then.
    await new Promise<void>((resolve) => void world.setTimer(15_000 + timeoutMs, resolve));
    const committed = this.#ledger.judge(await this.#readAll(), await this.#offsets());
    await checkMovesEnded(this.#cluster);
    return { attempts: this.#ledger.attempts.size, committed };
  }

  #failReads(): void {
    if (!this.#hasReadErrors) return;
    const { nodes, world } = this.#cluster;
    for (const { readErrors } of nodes) readErrors.draw();
    this.#clients.areReadsFailing = true;
    this.#readsHeal?.cancel();
    this.#readsHeal = world.setTimer(readErrorsMs, () => {
      for (const { readErrors } of nodes) readErrors.share = 0;
      this.#clients.areReadsFailing = false;
    });
  }

  /** One fault and its end. */
  async #fault(): Promise<void> {
    const { network, nodes, world } = this.#cluster;
    const [victim, other] = [this.#pick(nodes), this.#pick(nodes)];
    const during = async (begin: () => void, end = (): void => network.heal()): Promise<void> => {
      begin();
      await this.#clients.sleep(5_000);
      end();
    };
    const link = [victim.nodeId, other.nodeId] as const;
    const { disk } = victim.store;
    const fillDisk = (): Promise<void> =>
      during(
        () => (disk.capacityBytes = disk.usedBytes() + world.below(2_000)),
        () => (disk.capacityBytes = Number.MAX_SAFE_INTEGER),
      );
    await this.#pick([
      () => this.#killAtRecord(victim),
      () => this.#killAtRecord(victim),
      () => this.#restart([victim]),
      () => this.#restart(nodes),
      () => during(() => network.isolate(victim.nodeId)),
      () => during(() => network.cutOneWay(...link)),
      () =>
        during(
          () => network.clog(...link),
          () => network.unclog(...link),
        ),
      () => this.#moveLeaders(victim),
      () => this.#cutLogs(victim),
      ...(world.seed % 5 === 0 ? [fillDisk, fillDisk, fillDisk] : []),
    ])();
  }

  async #restart(nodes: readonly BrokerNode[]): Promise<void> {
    for (const node of nodes) node.crash();
    await this.#clients.sleep(2_000);
    await Promise.all(nodes.map((node) => this.#start(node)));
  }

  /** A failed read may end a start. */
  async #start(node: BrokerNode): Promise<void> {
    const { count } = node.readErrors;
    try {
      await node.start();
    } catch (error) {
      const isExcused = error instanceof Fault && error.code === "storage_failed";
      if (!isExcused || node.readErrors.count === count) throw error;
      await this.#restart([node]);
    }
  }

  /** Right behind the commit of some transaction's next step. */
  async #killAtRecord(node: BrokerNode): Promise<void> {
    const committed = Promise.withResolvers<void>();
    const stop = node.broker.topics.subscribe(transactionsTopic, committed.resolve);
    await Promise.race([committed.promise, this.#clients.sleep(3_000)]);
    stop();
    await this.#restart([node]);
  }

  async #moveLeaders({ broker }: BrokerNode): Promise<void> {
    for (const { place } of broker.cluster.replicas())
      if (place !== null)
        await broker.cluster.transferLeadership(place, this.#pick(this.#cluster.nodes).nodeId);
  }

  /** Coordinators' states are saved as they are, and what comes back begins from there. */
  async #cutLogs(node: BrokerNode): Promise<void> {
    for (const name of [offsetsTopic, transactionsTopic]) await node.cutLogs(name);
    await this.#restart([this.#pick(this.#cluster.nodes)]);
  }

  /** Each reader goes on to the end, and a new one at each node reads all. */
  async #readAll(): Promise<readonly string[]> {
    const shown: string[] = [];
    for (const partition of partitions) {
      const { nodes } = this.#cluster;
      const fresh = nodes.map((): Reader => ({
        partition,
        consistency: "leader",
        offset: 0,
        seen: [],
      }));
      const readers = [...fresh, ...this.#readers.filter((one) => one.partition === partition)];
      for (const [i, reader] of readers.entries()) {
        await this.#readToEnd(nodes[i % nodes.length], reader);
        if (reader.seen.join() !== fresh[0].seen.join())
          throw new Violation("one history", `two readers of partition ${partition} differ`);
      }
      shown.push(...fresh[0].seen);
    }
    return shown;
  }

  async #readToEnd({ broker }: BrokerNode, reader: Reader): Promise<void> {
    for (;;) {
      const before = reader.offset;
      const { highWatermark } = must(await this.#clients.readOn(broker, reader));
      if (reader.offset > before) continue;
      if (reader.offset === highWatermark) return;
      throw new Violation(
        "readers get on",
        `partition ${reader.partition} hangs at ${before} of ${highWatermark}`,
      );
    }
  }

  async #offsets(): Promise<ReadonlyMap<string, readonly number[]>> {
    const offsets = new Map<string, readonly number[]>();
    for (const { transactionalId } of producers) {
      const asked = groupsOf(transactionalId).map((id) => fetchOffset(this.#cluster.broker(1), id));
      const told = (await Promise.all(asked)).map((one) => must(one));
      if (told.some(({ isUnstable }) => isUnstable))
        throw new Violation("readers get on", `an offset of ${transactionalId} stays pending`);
      offsets.set(
        transactionalId,
        told.map(({ offset }) => Math.max(0, offset)),
      );
    }
    return offsets;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#cluster.world.below(items.length)];
  }
}

if (import.meta.main) {
  const [seeds = 100, first = 1] = process.argv.slice(2, 4).map(Number);
  const how = {
    ...(process.argv[4] === "second-voter" && { secondVoter: true }),
    readErrors: process.argv[4] === "read-errors",
  };
  let [attempts, committed] = [0, 0];
  for (let seed = first; seed < first + seeds; seed += 1) {
    const result = await simulateTransactions(seed, how);
    attempts += result.attempts;
    committed += result.committed;
  }
  console.log(`${seeds} seeds from ${first}: ${attempts} transactions, ${committed} committed`);
}
