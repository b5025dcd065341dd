// A partition's only voter loses entries (harms.ts) between writes, transactions, deletions, sealings and restarts. Then it moves.
//
// Promise: a seed always runs alike, and throws if a step is refused, a move does not end or a replica differs from oracle.ts.
// Left to others: compaction, tiers, faults during a move, the loss of a disk's very last write.

import { Random } from "../../../raft/random.ts";
import { transactionsTopic } from "../../../src/broker/coordinators.ts";
import { BrokerCluster, type BrokerNode } from "../../broker/broker-cluster.ts";
import { must } from "../../broker/harness.ts";
import { topic, Writer, type Call } from "../../transactions/writer.ts";
import { harms } from "./harms.ts";
import { Oracle, type Transaction } from "./oracle.ts";

const fileMsMax = 2_000;
const calm = ["write", "write", "send", "send", "send", "end", "end", "seal"] as const;
const rough = [
  ...calm,
  "harm",
  "harm",
  "harm",
  "harm",
  "read",
  "restart",
  "restart",
  "delete",
] as const;

type Trace = (line: string) => void;

export async function simulateSoleVoter(seed: number, onTrace?: Trace): Promise<void> {
  const cluster = await BrokerCluster.of(1, { seed });
  const call: Call = (ask) => cluster.until(ask(cluster.broker(1)));
  const writers = ["a", "b"].map(
    (transactionalId) => new Writer(call, { transactionalId, version: 2 }),
  );
  // One coordinator, which stays off the voter's disk. Fifty would take most of a seed's time.
  must(
    await cluster.until(
      cluster.node(1).broker.controller.submit({
        kind: "createTopic",
        name: transactionsTopic,
        topicId: "00000000-0000-4000-8000-000000000002",
        assignments: [[{ nodeId: 1, incarnation: 1 }]],
        configs: {},
        explicitFactor: true,
      }),
    ),
  );
  for (const writer of writers) must(await writer.init(900_000));
  Object.assign(cluster.journal, { cacheBytesMax: 0, fileMsMax });
  const voter = await cluster.join();
  for (const name of [topic, "beside"])
    must(
      await cluster.until(cluster.broker(1).topics.create({ name, replicas: [[voter.nodeId]] })),
    );
  await new Simulation({ cluster, voter, writers, random: new Random(seed), onTrace }).run();
}

interface Parts {
  readonly cluster: BrokerCluster;
  readonly voter: BrokerNode;
  readonly writers: readonly Writer[];
  readonly random: Random;
  readonly onTrace: Trace | undefined;
}

class Simulation {
  readonly #parts: Parts;
  readonly #oracle = new Oracle();
  readonly #open = new Map<Writer, Transaction>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async run(): Promise<void> {
    const { cluster, voter, random } = this.#parts;
    await this.write();
    for (const steps of [calm, rough])
      for (let left = steps.length + random.below(8); left > 0; left--) {
        const step = this.#pick(steps);
        await this[step]();
        this.#trace(step);
      }
    const nodes = this.#pick([[1], [1], [1], [1, voter.nodeId], [voter.nodeId, 1, 3]]);
    if (nodes.includes(3)) {
      await cluster.join();
      await cluster.eventually("its first heartbeat", () => cluster.node(1).host.reaches(3));
    }
    await this.#move(nodes);
    for (const writer of this.#open.keys()) await this.end(writer, cluster.node(1));
    await this.#check(nodes);
    if (nodes.includes(voter.nodeId)) return;
    await this.#move([voter.nodeId]);
    await this.#check([voter.nodeId]);
  }

  async write(): Promise<void> {
    const { cluster, random } = this.#parts;
    const values = Array.from(
      { length: 1 + random.below(3) },
      (_, i) => `v${this.#oracle.records.size + i}`,
    );
    await this.#done(cluster.append(1, topic, values));
    this.#note(values);
  }

  async send(): Promise<void> {
    const [writer, value] = [this.#pick(this.#parts.writers), `v${this.#oracle.records.size}`];
    const sent = await writer.send(value);
    // A replay has missed its last batch.
    if (
      !sent.ok &&
      sent.code === "out_of_order_sequence_number" &&
      this.#oracle.hasLost(this.#open.get(writer))
    )
      return await this.end(writer);
    must(sent);
    if (!this.#open.has(writer)) this.#open.set(writer, {});
    this.#note([value], this.#open.get(writer));
    this.#parts.onTrace?.(`  producer ${writer.producer.producerId}`);
  }

  async end(writer = this.#pick(this.#parts.writers), node = this.#parts.voter): Promise<void> {
    const transaction = this.#open.get(writer);
    if (transaction === undefined) return;
    const { nextOffset } = this.#log(node);
    transaction.outcome = this.#pick(["commit", "abort"] as const);
    must(await writer.end(transaction.outcome));
    await this.#parts.cluster.eventually(
      "the marker",
      () => this.#log(node).nextOffset > nextOffset,
    );
    transaction.markerIndex = this.#log(node).lastIndex;
    this.#open.delete(writer);
    this.#parts.onTrace?.(`  producer ${writer.producer.producerId}: ${transaction.outcome}`);
  }

  async seal(): Promise<void> {
    await this.#parts.cluster.world.run(fileMsMax);
    await this.#writeBeside();
  }

  async harm(): Promise<void> {
    const { voter, random, onTrace } = this.#parts;
    const { destroyed } = this.#oracle;
    // The loss of a disk's last write looks like a crash before it.
    await this.#writeBeside();
    const { replica: log, logStart, lastIndex } = this.#log();
    const anywhere = logStart.index + random.below(Math.max(1, lastIndex - logStart.index));
    const first = this.#pick([logStart.index, anywhere, anywhere, lastIndex]);
    for (let index = first, end = first + 1 + random.below(3); index < end; index++) {
      const name = this.#pick(["batch", "batch", "flush", "flush", "block", "file"]);
      const indexes = destroyed.has(index) ? [] : harms[name](voter.store, { log, index });
      for (const one of indexes) destroyed.add(one);
      if (indexes.length > 0) onTrace?.(`  ${name}: ${indexes.join()}`);
    }
  }

  async read(): Promise<void> {
    await this.#parts.cluster.until(this.#oracle.check(this.#parts.voter, "uncommitted"));
  }

  async restart(): Promise<void> {
    const { cluster, voter } = this.#parts;
    voter.crash();
    await cluster.until(voter.start());
    await cluster.world.run(1_000);
  }

  async delete(): Promise<void> {
    const { records, destroyed, startOffset } = this.#oracle;
    const offset = Math.max(startOffset, this.#pick([...records.keys()]));
    const { cluster } = this.#parts;
    const answer = await cluster.until(cluster.broker(1).records.deleteRecords(topic, 0, offset));
    // A log can be made to start behind damage, not in it.
    if (!answer.ok && destroyed.has(records.get(offset)!.index)) return;
    must(answer);
    this.#oracle.startOffset = offset;
  }

  async #move(nodes: number[]): Promise<void> {
    const { cluster, onTrace } = this.#parts;
    const { broker } = cluster.node(1);
    onTrace?.(`move to ${nodes.join()}`);
    must((await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes }])))[0]);
    const incarnations = new Set<number | undefined>();
    const hasEnded = () => {
      incarnations.add(this.#log(cluster.node(Math.min(...nodes)))?.incarnation);
      if (incarnations.size > 6) throw new Error("The new replica is replaced again and again");
      return broker.controller.state.unsettled === 0;
    };
    await cluster.eventually("the move", hasEnded, 40_000);
  }

  async #check(nodes: readonly number[]): Promise<void> {
    const { cluster } = this.#parts;
    await cluster.world.run(1_000);
    for (const nodeId of nodes)
      for (const isolation of ["uncommitted", "committed"] as const)
        await cluster.until(this.#oracle.check(cluster.node(nodeId), isolation));
  }

  async #writeBeside(): Promise<void> {
    const { cluster } = this.#parts;
    await this.#done(cluster.append(1, "beside", ["x"]));
    await cluster.world.run(200);
  }

  /** They are the log's last entry. */
  #note(values: readonly string[], transaction?: Transaction): void {
    const { lastIndex: index, nextOffset } = this.#log();
    for (const [i, value] of values.entries())
      this.#oracle.records.set(nextOffset - values.length + i, { value, index, transaction });
  }

  #trace(step: string): void {
    const { logStart, lastIndex, nextOffset, damage } = this.#log();
    const lost = damage.map((one) => `${one.index}-${one.lastIndex}@${one.baseOffset}`).join(" ");
    this.#parts.onTrace?.(
      `${step}: entries ${logStart.index}-${lastIndex}, offsets ${logStart.offset}-${nextOffset} ${lost}`,
    );
  }

  #log({ journal } = this.#parts.voter) {
    const { topicId } = this.#parts.cluster.broker(1).topics.named(topic)!;
    return [...journal.replicas()].findLast(({ logId }) => logId === `${topicId}/0`)!;
  }

  async #done(step: Promise<unknown>): Promise<void> {
    must(await this.#parts.cluster.until(step, 60_000));
  }

  #pick<T>(among: readonly T[]): T {
    return among[this.#parts.random.below(among.length)];
  }
}
