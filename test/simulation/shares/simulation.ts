// A share group on whole brokers in virtual time, while leaders, coordinators and workers die.
//
//   bun test/simulation/shares/simulation.ts [SEEDS [FIRST]]
//
//   [ a producer, workers that ack, nack, reject, dawdle and vanish; faults ] -> [ workers that ack ] -> [ judged ]
//
// Promise: one seed, one course of events. Workers wait for an hour, so one that is not woken leaves the group behind. Left to
// others: what must hold (ledger.ts).

import { offsetsTopic, shareStateTopic } from "../../../src/broker/coordinators.ts";
import type { LeasedRecord, Settlement, ShareVerbs } from "../../../src/broker/shares.ts";
import { BrokerCluster, type BrokerNode } from "../../broker/broker-cluster.ts";
import { must } from "../../broker/harness.ts";
import {
  deadLetters,
  deadLetterTopic,
  groupId,
  loadShares,
  send,
  topic,
  usualLease,
} from "../../shares/queue.ts";
import { Violation } from "../cluster/violation.ts";
import { checkMovesEnded, perhapsMoveReplicas } from "../replica-moves.ts";
import { deliveryLimit, ShareLedger } from "./ledger.ts";

const partitions = [0, 1];
const workers = 5;
const faultsPerSeed = 7;
const leaseMs = 2_000;
/** After it, nothing that was begun during the faults is under way. */
const settleMs = 20_000;

/** Every fourth seed moves replicas. Throws with the seed in the message when something does not hold. */
export async function simulateShares(seed: number) {
  await loadShares();
  try {
    const cluster = await BrokerCluster.of([3, 3, 4, 1][seed % 4], { seed });
    return await cluster.until(new Simulation(cluster, seed).run(), 900_000);
  } catch (error) {
    throw new Error(`Seed ${seed}: ${String(error)}`, { cause: error });
  }
}

class Simulation {
  readonly #cluster: BrokerCluster;
  readonly #order: "none" | "key" | "partition";
  readonly #ledger = new ShareLedger();
  readonly #failure = Promise.withResolvers<never>();
  #phase: "faults" | "healed" | "calm" = "faults";

  constructor(cluster: BrokerCluster, seed: number) {
    this.#cluster = cluster;
    this.#order = (["none", "key", "none", "key", "partition"] as const)[seed % 5];
  }

  run() {
    return Promise.race([this.#run(), this.#failure.promise]);
  }

  async #run() {
    const { topics } = this.#cluster.broker(1);
    must(await topics.create({ name: topic, partitions: partitions.length }));
    must(await topics.create({ name: deadLetterTopic, partitions: 1 }));
    this.#produce().catch(this.#failure.reject);
    for (let n = 0; n < workers; n += 1) this.#work().catch(this.#failure.reject);
    for (let n = 0; n < faultsPerSeed; n += 1) {
      await this.#sleep(2_500);
      await perhapsMoveReplicas(this.#cluster);
      await this.#fault();
    }
    this.#phase = "healed";
    await this.#sleep(settleMs, settleMs);
    await this.#untilDone();
    // Whatever only a leader's memory knew shows now.
    this.#phase = "calm";
    await this.#restart(this.#cluster.nodes);
    for (const partition of partitions) await send(this.#cluster.broker(1), ["last:0"], partition);
    await this.#untilDone();
    const logs = await Promise.all(
      partitions.map((partition) => this.#cluster.read(1, topic, { partition })),
    );
    const letters = await deadLetters(this.#cluster.broker(1));
    const judged = this.#ledger.judge(logs as (readonly string[])[], letters, this.#order);
    await checkMovesEnded(this.#cluster);
    return { ...judged, deliveries: this.#ledger.deliveries };
  }

  async #untilDone(): Promise<void> {
    for (let tries = 0; ; tries += 1) {
      const progress = await (await this.#cluster.broker(1).shares()).progress(groupId);
      const lags = progress.ok ? progress.partitions.map(({ lag }) => lag) : [];
      if (lags.length > 0 && lags.every((lag) => lag === 0)) return;
      if (tries === 60) throw new Violation("workers get on", JSON.stringify(progress));
      await this.#sleep(1_000, 1_000);
    }
  }

  async #produce(): Promise<void> {
    for (let n = 0; this.#phase === "faults"; n += 1) {
      const values = Array.from(
        { length: 1 + this.#below(6) },
        (_, i) => `${this.#below(9)}:${n}.${i}`,
      );
      const node = this.#pick(this.#cluster.nodes);
      if (node.alive) void send(node.broker, values, this.#pick(partitions));
      await this.#sleep(500);
    }
  }

  async #work(): Promise<never> {
    for (;;) {
      const how = { order: this.#order, leaseMs, deliveryLimit, deadLetterTopic };
      const asked = { ...usualLease, ...how, maxRecords: 1 + this.#below(5), waitMs: 3_600_000 };
      const leased = await this.#ask((shares) => shares.lease(asked));
      const records = leased?.ok === true ? leased.records : [];
      for (const one of records) this.#ledger.delivered(one, { isCalm: this.#phase === "calm" });
      const isSlow = this.#phase === "faults" && this.#below(8) === 0;
      await this.#sleep(isSlow ? 2 * leaseMs : 100);
      await this.#settle(records);
    }
  }

  async #settle(records: readonly LeasedRecord[]): Promise<void> {
    const said = records.flatMap((record) => {
      const settlement = this.#opinionOf(record);
      return settlement ? { settlement, hear: this.#ledger.settling(record, settlement) } : [];
    });
    const settlements = said.map(({ settlement }) => settlement);
    const settled = await this.#ask((shares) => shares.settle({ groupId, settlements }));
    if (settled === null) return;
    for (const [at, { hear }] of said.entries()) hear(settled.ok ? settled.outcomes[at] : settled);
  }

  /** null: it says nothing. */
  #opinionOf({ lease }: LeasedRecord): Settlement | null {
    if (this.#phase !== "faults" || this.#below(2) === 0) return { lease, type: "ack" };
    return this.#pick<Settlement | null>([
      null,
      { lease, type: "nack" },
      { lease, type: "nack" },
      { lease, type: "nack", delayMs: 1_500 },
      { lease, type: "reject" },
      { lease, type: "extend" },
      { lease, type: "return" },
    ]);
  }

  /** At any node that runs. null: it died meanwhile. */
  async #ask<T>(ask: (shares: ShareVerbs) => Promise<T>): Promise<T | null> {
    for (;;) {
      const node = this.#pick(this.#cluster.nodes);
      if (node.alive) return await node.whileAlive(node.broker.shares().then(ask));
      await this.#sleep(200);
    }
  }

  /** One fault and its end. */
  async #fault(): Promise<void> {
    const { network, nodes } = this.#cluster;
    const victim = this.#cluster.leaderOf(topic, this.#below(4)) ?? this.#pick(nodes);
    const link = [victim.nodeId, this.#pick(nodes).nodeId] as const;
    const during = async (begin: () => void, end = (): void => network.heal()): Promise<void> => {
      begin();
      await this.#sleep(8_000);
      end();
    };
    await this.#pick([
      () => this.#killAt(shareStateTopic, victim),
      () => this.#killAt(deadLetterTopic, victim),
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
    ])();
  }

  async #restart(nodes: readonly BrokerNode[]): Promise<void> {
    for (const node of nodes) node.crash();
    await this.#sleep(2_000);
    await Promise.all(nodes.map((node) => node.start()));
  }

  /** Right behind the next commit there. */
  async #killAt(name: string, node: BrokerNode): Promise<void> {
    const committed = Promise.withResolvers<void>();
    const stop = node.broker.topics.subscribe(name, committed.resolve);
    await Promise.race([committed.promise, this.#sleep(3_000, 3_000)]);
    stop();
    await this.#restart([node]);
  }

  async #moveLeaders({ broker }: BrokerNode): Promise<void> {
    for (const { place } of broker.cluster.replicas())
      if (place !== null)
        await broker.cluster.transferLeadership(place, this.#pick(this.#cluster.nodes).nodeId);
  }

  /** Coordinators' states are saved as they are, and what comes back begins from there. */
  async #cutLogs(victim: BrokerNode): Promise<void> {
    for (const node of this.#cluster.nodes)
      for (const name of [offsetsTopic, shareStateTopic]) await node.cutLogs(name);
    await this.#restart([victim]);
  }

  #sleep(msMax: number, msMin = 1): Promise<void> {
    const ms = msMin + this.#below(msMax - msMin + 1);
    return new Promise((resolve) => void this.#cluster.world.setTimer(ms, resolve));
  }

  #below(end: number): number {
    return this.#cluster.world.below(end);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)];
  }
}

if (import.meta.main) {
  const [seeds = 100, first = 1] = process.argv.slice(2, 4).map(Number);
  let [acknowledged, letters, deliveries] = [0, 0, 0];
  for (let seed = first; seed < first + seeds; seed += 1) {
    const result = await simulateShares(seed);
    acknowledged += result.acknowledged;
    letters += result.deadLetters;
    deliveries += result.deliveries;
  }
  const told = `${deliveries} deliveries, ${acknowledged} acknowledged, ${letters} dead letters`;
  console.log(`${seeds} seeds from ${first}: ${told}`);
}
