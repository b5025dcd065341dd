// Transactional producers and committed readers on a simulated cluster.
//
// A producer commits, aborts, dies between any two requests, stands still beyond its timeout, goes on beside its successor,
// and has batches that arrive after their transaction. Promise: every request goes to any living node, until its answer is
// final. Left to others: what must hold (ledger.ts), faults (simulation.ts).

import type { Broker, FetchedPartition, ReadConsistency } from "../../../src/broker/broker.ts";
import { visibleBatches } from "../../../src/broker/visible-batches.ts";
import type { InTransaction } from "../../../src/broker/transactions.ts";
import { codes, refuse, type Code } from "../../../src/errors.ts";
import { inspectBatch, nextOffsetAt } from "../../../src/records/batch-layout.ts";
import { markerAt } from "../../../src/records/control-batch.ts";
import { valuesIn } from "../../broker/batches.ts";
import type { BrokerCluster } from "../../broker/broker-cluster.ts";
import { must } from "../../broker/harness.ts";
import { fetchOffset, topic, Writer, type Answer, type Call } from "../../transactions/writer.ts";
import { Violation } from "../cluster/violation.ts";
import type { Attempt, TransactionLedger } from "./ledger.ts";

export const partitions = [0, 1, 2];
export const timeoutMs = 4_000;
export const groupsOf = (transactionalId: string) => [
  `${transactionalId}-a`,
  `${transactionalId}-b`,
];

/** What ends an instance: mostly it was fenced, or timed out. */
const endings: ReadonlySet<Code> = new Set([
  "producer_fenced",
  "invalid_producer_epoch",
  "invalid_txn_state",
  // Of two requests at once the second came first.
  "out_of_order_sequence_number",
]);
const died = refuse("node_unreachable", "The node has died");

export interface Reader {
  readonly partition: number;
  readonly consistency: ReadConsistency;
  readonly seen: string[];
  offset: number;
}

export class Clients {
  /** All have died: nothing is asked any more. */
  isOver = false;
  /** storage_failed is then a reason to ask again. */
  areReadsFailing = false;
  readonly #cluster: BrokerCluster;
  readonly #ledger: TransactionLedger;
  readonly #fail: (error: unknown) => void;

  constructor(cluster: BrokerCluster, ledger: TransactionLedger, fail: (error: unknown) => void) {
    this.#cluster = cluster;
    this.#ledger = ledger;
    this.#fail = fail;
  }

  /** One instance after the other; some begin while the one before is at work. */
  async produce(transaction: InTransaction): Promise<void> {
    while (!this.isOver) {
      const life = this.#live(transaction).catch(this.#fail);
      await (this.#chance(0.3) ? this.sleep(1_000) : life);
      await this.sleep(this.#chance(0.1) ? 2 * timeoutMs : 50);
    }
  }

  async follow(reader: Reader): Promise<void> {
    while (!this.isOver) {
      await this.#call((broker) => this.readOn(broker, reader));
      await this.sleep(60);
    }
  }

  /** One committed read. */
  async readOn({ records }: Broker, reader: Reader) {
    const { partition, offset, consistency } = reader;
    const maxBytes = 1 + this.#cluster.world.below(4_000);
    const positions = [{ topic, partition, offset, maxBytes }];
    const fetched = await records.fetch({
      positions,
      maxBytes,
      minBytes: 1,
      maxWaitMs: 300,
      consistency,
    });
    if ("ok" in fetched) return fetched;
    const [part] = fetched.partitions;
    // A read of a node that has died may end after the next one.
    if (part.ok && part.batches.length > 0 && reader.offset === offset) {
      const batches = this.#chance(0.5) ? visibleBatches(part) : keptByKafkaClient(part);
      const names = batches.flatMap((batch) => valuesIn(batch));
      for (const name of names) this.#ledger.shown(name);
      reader.seen.push(...names);
      reader.offset = nextOffsetAt(part.batches.at(-1)!, 0);
    }
    fetched.release();
    return part;
  }

  /** Up to so long. */
  sleep(msMax: number): Promise<void> {
    const { world } = this.#cluster;
    return new Promise((resolve) => void world.setTimer(world.random() * msMax, resolve));
  }

  async #live(transaction: InTransaction): Promise<void> {
    const { transactionalId } = transaction;
    const writer = new Writer(this.#call, transaction);
    if (!this.#goesOn(await writer.init(timeoutMs))) return;
    for (;;) {
      const at = await this.#call(async (broker) => {
        const told = await fetchOffset(broker, groupsOf(transactionalId)[0]);
        return told.ok && told.isUnstable ? refuse("unstable_offset_commit", "") : told;
      });
      if (!at.ok) return;
      const attempt = this.#ledger.begin(transactionalId, Math.max(0, at.offset));
      if (this.#chance(0.05)) return await this.#overtake(writer, attempt);
      for (const step of this.#stepsOf(writer, attempt)) {
        await this.sleep(this.#chance(0.004) ? 2 * timeoutMs : 20);
        if (this.#chance(0.02) || !this.#goesOn(await step())) return;
      }
    }
  }

  *#stepsOf(writer: Writer, attempt: Attempt): Generator<() => Promise<Answer>, void, undefined> {
    do {
      const first = this.#cluster.world.below(partitions.length);
      const chosen = partitions.filter((one) => one === first || this.#chance(0.5));
      const requests = this.#chance(0.1) ? 2 : 1;
      yield () => writer.send(attempt.name, chosen, requests);
      attempt.records += requests * chosen.length;
    } while (this.#chance(0.5));
    for (const groupId of groupsOf(attempt.transactionalId))
      yield () => writer.commitOffset(groupId, attempt.step + 1);
    if (this.#chance(0.25)) {
      yield () => writer.end("abort");
      return;
    }
    yield () => {
      attempt.commit = "asked";
      return writer.end("commit");
    };
    attempt.commit = "acknowledged";
  }

  /** It aborts while its batches are on their way, and dies. */
  async #overtake(writer: Writer, { name }: Attempt): Promise<void> {
    await writer.add({ partitions: partitions.map((partition) => ({ topic, partition })) });
    const late = this.sleep(10).then(writer.prepare(name, partitions));
    await this.sleep(10);
    await Promise.all([writer.end("abort"), late]);
  }

  #goesOn(answer: Answer): boolean {
    if (answer.ok || answer === died || endings.has(answer.code)) return answer.ok;
    throw new Violation("refusals", `${answer.code}: ${answer.detail}`);
  }

  readonly #call: Call = async (ask) => {
    while (!this.isOver) {
      const { living, world } = this.#cluster;
      const node = living.at(world.below(Math.max(1, living.length)));
      const wasFailing = this.areReadsFailing;
      const answer = (await node?.whileAlive(ask(node.broker))) ?? died;
      if (answer.ok) return answer;
      const isExcused = answer.code === "storage_failed" && (wasFailing || this.areReadsFailing);
      if (!isExcused && !codes[answer.code].retryable) return answer;
      await this.sleep(60);
    }
    return died;
  };

  #chance(share: number): boolean {
    return this.#cluster.world.random() < share;
  }
}

/** It knows only where an aborted transaction begins, and drops its producer's batches until it meets the marker. */
function keptByKafkaClient({ batches, aborted = [] }: FetchedPartition): readonly Uint8Array[] {
  const [ahead, dropped] = [[...aborted], new Set<number>()];
  return batches.filter((batch) => {
    while (ahead.length > 0 && ahead[0].firstOffset < nextOffsetAt(batch, 0))
      dropped.add(ahead.shift()!.producerId);
    const { control, transactional, producerId } = must(inspectBatch(batch));
    if (control && markerAt(batch, 0).type === "abort") dropped.delete(producerId);
    return !control && !(transactional && dropped.has(producerId));
  });
}
