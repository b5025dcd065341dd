// Atomic commits on three whole brokers in virtual time, while nodes lose power at every moment of a commit.
//
//   bun test/atomic/crashes.ts [SEEDS]
//
// In each round three writers commit the round's number to three partitions and to their group's offset: one repeats with an
// idempotency key, one raises its fence and reads its position, one never repeats. One node dies, or all do, a little later
// each round. In the end the first two have every number once; the third has what it was told, everywhere or nowhere.

import { deepStrictEqual as equal } from "node:assert";
import type { AtomicCommit, Fence } from "../../src/broker/atomic/atomic.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { codes, refuse, type Refusal } from "../../src/errors.ts";
import { BrokerCluster, type BrokerNode } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { commitOf, fetchOffset, topic, type Answer } from "../transactions/writer.ts";

const partitions = [0, 1, 2];
const died = refuse("node_unreachable", "The node died", { sideEffects: "unknown" });

export function commitOfNumber(writer: string, n: number): AtomicCommit {
  const record = {
    topic,
    key: null,
    value: Buffer.from(`${writer} ${n}`),
    headers: [],
    timestamp: -1,
  };
  const records = partitions.map((partition) => ({ ...record, partition }));
  return { records, offsets: commitOf(writer, n), timeoutMs: 30_000 };
}

export const keyOf = (key: string) => ({ principal: "p", key, bodyHash: new Uint8Array(16) });

export async function clusterWithTopic(nodes: number, seed = 1): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(nodes, { seed });
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic, partitions: 3 })));
  return cluster;
}

class Writers {
  /** Which courses of events have happened. */
  readonly met = new Set<string>();
  /** What the writer that never repeats was told: whether it counts. */
  readonly told = new Map<number, boolean>();
  readonly #cluster: BrokerCluster;
  #fence: Fence | undefined;
  #preferred: BrokerNode | undefined;

  constructor(cluster: BrokerCluster) {
    this.#cluster = cluster;
  }

  /** `preferred` is asked while it lives; else any node. */
  round(n: number, preferred?: BrokerNode): Promise<unknown> {
    this.#preferred = preferred;
    return Promise.all([this.#withKey(n), this.#withFence(n), this.#once(n)]);
  }

  async #withKey(n: number): Promise<void> {
    const request = { ...commitOfNumber("key", n), idempotency: keyOf(`${n}`) };
    const first = await this.#ask(({ atomic }) => atomic.commit(request));
    const repeat = await this.#insist(({ atomic }) => atomic.commit(request));
    if (first.ok) equal([repeat.duplicate, repeat.receipts], [true, first.receipts]);
    else if (first.sideEffects === "none") equal(repeat.duplicate, false);
    else this.met.add(`key: ${repeat.duplicate ? "had counted" : "begun anew"}`);
  }

  async #withFence(n: number): Promise<void> {
    const raise = () => this.#insist(({ atomic }) => atomic.raiseFence("job", 30_000));
    for (this.#fence ??= await raise(); ; this.met.add("fence: begun anew")) {
      const request = { ...commitOfNumber("fence", n), fence: this.#fence };
      if ((await this.#ask(({ atomic }) => atomic.commit(request))).ok) return;
      this.#fence = await raise();
      const { offset } = await this.#insist((broker) => fetchOffset(broker, "fence"));
      if (offset === n) return void this.met.add("fence: had counted");
    }
  }

  async #once(n: number): Promise<void> {
    const answer = await this.#ask(({ atomic }) => atomic.commit(commitOfNumber("once", n)));
    if (answer.ok || answer.sideEffects === "none") this.told.set(n, answer.ok);
  }

  async #ask<A extends Answer>(ask: (broker: Broker) => Promise<A>): Promise<A | Refusal> {
    const { living, world } = this.#cluster;
    const node = this.#preferred?.alive
      ? this.#preferred
      : living.at(Math.floor(world.random() * living.length));
    return (await node?.whileAlive(ask(node.broker))) ?? died;
  }

  async #insist<A extends { readonly ok: true }>(
    ask: (broker: Broker) => Promise<A | Refusal>,
  ): Promise<A> {
    for (;;) {
      const answer = await this.#ask(ask);
      if (answer.ok) return answer;
      if (!codes[answer.code].retryable) throw new Error(`${answer.code}: ${answer.detail}`);
      await new Promise<void>((resolve) => void this.#cluster.world.setTimer(100, resolve));
    }
  }
}

/** Throws unless the sums are exact; returns the courses of events that it met. A commit takes some 40 ms. */
export async function crashDuringCommits(seed: number, rounds: number): Promise<readonly string[]> {
  const cluster = await clusterWithTopic(3, seed);
  const writers = new Writers(cluster);
  await cluster.until(writers.round(0));
  for (let n = 1; n <= rounds; n++) {
    const victims = (n + seed) % 4 === 0 ? cluster.nodes : [cluster.node((n + seed) % 4)];
    const round = writers.round(n, n % 3 === 0 ? undefined : victims[0]);
    await cluster.world.run((n * 70) / rounds);
    for (const node of victims) node.crash();
    await cluster.world.run(cluster.world.random() * 1_000);
    await cluster.until(Promise.all([round, ...victims.map((node) => node.start())]), 120_000);
    await cluster.world.run(500);
  }
  // What nobody repeats must end by its timeout.
  await cluster.world.run(12_000);
  const all = Array.from({ length: rounds + 1 }, (_, n) => n);
  equal(await committedBy(cluster, "key"), all);
  equal(await committedBy(cluster, "fence"), all);
  const once = await committedBy(cluster, "once");
  equal(
    once,
    all.filter((n) => writers.told.get(n) ?? once.includes(n)),
  );
  return [...writers.met].sort();
}

/** The writer's numbers, on which all partitions and its group's offset must agree. */
export async function committedBy(cluster: BrokerCluster, writer: string): Promise<number[]> {
  const numbers: number[][] = [];
  for (const partition of partitions) {
    const values = await cluster.until(cluster.read(1, topic, { partition, plain: true }));
    if (typeof values === "string") throw new Error(values);
    const own = values.filter((value) => value.startsWith(writer));
    numbers.push(own.map((value) => Number(value.slice(writer.length))));
    equal(numbers[partition], numbers[0]);
  }
  const { offset } = must(await cluster.until(fetchOffset(cluster.broker(1), writer)));
  equal(offset, numbers[0].at(-1) ?? -1);
  return numbers[0];
}

/** By the clock: each write to a disk takes 100 ms, and all else next to nothing. */
export async function flushesInRow(nodes: number): Promise<Readonly<Record<string, number>>> {
  const cluster = await clusterWithTopic(nodes);
  const { atomic } = cluster.broker(1);
  const many = commitOfNumber("w", 1);
  const fence = must(await cluster.until(atomic.raiseFence("job", 30_000)));
  const one = { records: many.records.slice(0, 1), timeoutMs: 30_000 };
  const keyed = { ...many, idempotency: keyOf("k") };
  // Refused, but the key's coordinator is elected.
  await cluster.until(
    atomic.commit({ ...keyed, conditions: [{ topic, partition: 0, expectedOffset: 9 }] }),
  );
  must(await cluster.until(atomic.commit(many)));
  for (const node of cluster.nodes) node.diskMs.append = 100;
  const requests = {
    "one partition": one,
    "three partitions and offsets": many,
    "with a key": keyed,
    "with a fence": { ...many, fence },
    "one partition with a fence": { ...one, fence },
  };
  const counts: Record<string, number> = {};
  for (const [name, request] of Object.entries(requests)) {
    await cluster.world.run(3_000);
    const start = cluster.world.monotonic();
    const end = atomic
      .commit(request)
      .then(must)
      .then(() => cluster.world.monotonic());
    counts[name] = Math.floor(((await cluster.until(end)) - start) / 100);
  }
  return counts;
}

if (import.meta.main)
  for (let seed = 1; seed <= Number(process.argv[2] ?? 10); seed++)
    console.log(`seed ${seed}: exact; ${(await crashDuringCommits(seed, 40)).join(", ")}`);
