// Applications and administrators, each act through any node that serves: writes with idempotency keys and their retries, reads
// in a session, first writes through all nodes at once; topics made, grown, moved, cut and deleted.

import type { LocalBroker } from "../../../src/broker/local-broker.ts";
import { logIdOf } from "../../../src/cluster/initial-members.ts";
import { codes, type Refusal } from "../../../src/errors.ts";
import type { ReadConsistency } from "../../../src/partition/append.ts";
import { baseOffsetAt, nextOffsetAt } from "../../../src/records/batch-layout.ts";
import { batchOf, valuesIn } from "../../broker/batches.ts";
import { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import type { Ledger, Place, Receipt } from "./ledger.ts";
import type { Site } from "./site.ts";

/** Stays as the cluster has placed it. */
export const unmovedTopic = "unmoved";
const topicsMax = 3;
const partitionsMax = 3;

export class Clients {
  /** Mean time between two acts, ms; null: they rest. */
  pauseMs: number | null = null;
  readonly #site: Site;
  readonly #ledger: Ledger;
  readonly #random: Stream;
  readonly #sent: { readonly place: Place; readonly value: string }[] = [];
  #names = 0;

  constructor(site: Site, ledger: Ledger) {
    this.#site = site;
    this.#ledger = ledger;
    this.#random = new Stream(site.seed, "clients");
    this.#tick();
  }

  async write(broker: LocalBroker, place: Place, retried?: string): Promise<Receipt | Refusal> {
    const value = retried ?? `v${this.#sent.length}`;
    if (retried === undefined) this.#sent.push({ place, value });
    const sentAt = this.#site.time.now;
    const [outcome] = await broker.records.produce({
      acks: "all",
      timeoutMs: 4_000,
      trusted: false,
      appends: [{ ...place, batch: batchOf(value) }],
      idempotency: { principal: "", key: value, bodyHash: new Uint8Array(16), partitionCount: 0 },
    });
    const told = outcome.ok ? outcome.baseOffset : outcome.code;
    this.#say(broker, `writes ${value} to ${place.topic}-${place.partition}: ${told}`);
    if (!outcome.ok) return outcome;
    const receipt = {
      ...place,
      value,
      offset: outcome.baseOffset,
      term: outcome.leaderEpoch,
      sentAt,
    };
    this.#ledger.receipts.push(receipt);
    return receipt;
  }

  /** Reads the partition at that node in the session of the receipt. Null: refused. */
  async readAfter(broker: LocalBroker, receipt: Receipt): Promise<Map<number, string> | null> {
    const { topic, partition, offset, value } = receipt;
    if (!placesAt(broker).some((one) => one.topic === topic && one.partition === partition))
      return null;
    const how = await broker.records.reach(topic, [{ partition, offset: offset + 1 }], "local");
    const records = typeof how === "object" ? null : await read(broker, receipt, how ?? "local");
    if (records === null || records.get(offset) === value || this.#ledger.isExcused(receipt))
      return records;
    if (records.has(offset) && this.#ledger.isReused(receipt)) return null;
    throw new Violation("read your writes", `node ${broker.status().nodeId} lacks ${value}`);
  }

  #tick(): void {
    const { time, brokers } = this.#site;
    time.after(this.#random.below(2 * (this.pauseMs ?? 100)), () => this.#tick());
    if (this.pauseMs === null || brokers.length === 0) return;
    this.#act(this.#random.pick(brokers)).catch((error: unknown) => this.#site.fail(error));
  }

  async #act(broker: LocalBroker): Promise<unknown> {
    const random = this.#random;
    const places = placesAt(broker);
    const hasRoom = this.#names - this.#ledger.deleted.size < topicsMax;
    if ((hasRoom || places.length === 0) && random.chance(0.2))
      return await (random.chance(0.5) ? this.#create(broker) : this.#writeFirst());
    if (places.length === 0) return null;
    const place = random.pick(places);
    const mayChange = place.topic !== unmovedTopic;
    if (mayChange && random.chance(0.15)) return await this.#move(broker, place);
    if (mayChange && random.chance(0.04)) return await this.#growOrDelete(broker, place);
    if (random.chance(0.15) && this.#sent.length > 0) {
      const earlier = random.pick(this.#sent.slice(-20));
      return await this.write(broker, earlier.place, earlier.value);
    }
    const receipt = await this.write(broker, place);
    const { brokers } = this.#site;
    if ("ok" in receipt || brokers.length === 0) return null;
    if (random.chance(0.04)) return await this.#cut(broker, receipt);
    return await this.readAfter(random.pick(brokers), receipt);
  }

  async #create(broker: LocalBroker): Promise<void> {
    const name = `t${(this.#names += 1)}`;
    const replicas = [this.#someNodes(broker)];
    this.#say(broker, `creates ${name} on ${replicas.join()}`);
    const through = async ({ topics }: LocalBroker): Promise<void> => {
      const made = await topics.create({ name, replicas });
      if (!("ok" in made) || made.code !== "topic_already_exists") return;
      if (topics.named(name) === null && !this.#ledger.deleted.has(name))
        throw new Violation("first writes", `${name} exists, and the node that says so lacks it`);
    };
    await Promise.all(this.#site.brokers.map(through));
  }

  async #writeFirst(): Promise<void> {
    const topic = `t${(this.#names += 1)}`;
    const through = async (broker: LocalBroker): Promise<void> => {
      const view = await broker.topics.forWrite(topic);
      if (!("ok" in view)) await this.write(broker, { topic, topicId: view.topicId, partition: 0 });
      else if (!codes[view.code].retryable && view.code !== "policy_violation")
        throw new Violation("first writes", `${view.code}: ${view.detail}`);
    };
    await Promise.all(this.#site.brokers.map(through));
  }

  /** Replicas that are made from now on begin with the leader's state. */
  async #cut(broker: LocalBroker, place: Place): Promise<void> {
    const { offset } = this.#ledger.receipts.find((one) => logIdOf(one) === logIdOf(place))!;
    this.#ledger.logStarts.set(logIdOf(place), offset + 1);
    this.#say(broker, `cuts ${place.topic}-${place.partition}`);
    await broker.records.deleteRecords(place.topic, place.partition, offset + 1);
  }

  async #move(broker: LocalBroker, place: Place): Promise<void> {
    const { topic, partition } = place;
    this.#ledger.sturdy.delete(logIdOf(place));
    const nodes = this.#someNodes(broker);
    this.#say(broker, `moves ${topic}-${partition} to ${nodes.join()}`);
    const move = (to: readonly number[] | null) =>
      broker.cluster.reassign([{ topic, partition, nodes: to }]);
    await move(nodes);
    if (!this.#random.chance(0.3)) return;
    await new Promise<void>((wake) => this.#site.time.after(this.#random.below(50), wake));
    this.#say(broker, `cancels the move of ${topic}-${partition}`);
    await move(null);
  }

  async #growOrDelete(broker: LocalBroker, { topic }: Place): Promise<void> {
    const { partitions } = broker.topics.named(topic)!;
    this.#say(broker, `${partitions < partitionsMax ? "grows" : "deletes"} ${topic}`);
    if (partitions < partitionsMax) await broker.topics.addPartitions(topic, partitions + 1);
    else {
      this.#ledger.deleted.add(topic);
      await broker.topics.delete(topic);
    }
  }

  #someNodes({ controller }: LocalBroker): number[] {
    return this.#random.some([...controller.state.nodes.keys()], this.#random.pick([1, 2, 3, 3]));
  }

  #say(broker: LocalBroker, what: string): void {
    this.#site.trace(`node ${broker.controller.replica.identity.nodeId} ${what}`);
  }
}

/** The partitions that the node knows. */
export function placesAt({ controller: { state } }: LocalBroker): readonly Place[] {
  return state.names.flatMap((topic) => {
    const { topicId, assignments } = state.topic(topic)!;
    return assignments.map((_, partition) => ({ topic, topicId, partition }));
  });
}

async function read(
  broker: LocalBroker,
  { topic, partition, offset: written }: Receipt,
  consistency: ReadConsistency,
) {
  const records = new Map<number, string>();
  // As the door does: behind reach() an empty replica may come to the node.
  const seen = new Map([[partition, written + 1]]);
  const bounds = { maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0, consistency, seen };
  for (let offset = 0; ;) {
    const positions = [{ topic, partition, offset, maxBytes: bounds.maxBytes }];
    const fetched = await broker.records.fetch({ positions, ...bounds });
    if ("ok" in fetched) return null;
    const [part] = fetched.partitions;
    for (const batch of part.ok ? part.batches : []) {
      for (const value of valuesIn(batch)) records.set(baseOffsetAt(batch, 0), value);
      offset = nextOffsetAt(batch, 0);
    }
    fetched.release();
    if (part.ok && (part.batches.length === 0 || offset >= part.highWatermark)) return records;
    if (part.ok) continue;
    const logStart = Number(part.members?.logStartOffset ?? 0);
    if (logStart <= offset) return null;
    offset = logStart;
  }
}
