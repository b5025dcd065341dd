// An episode in which idempotent producers keep up to five batches under way at the Kafka doors, while their topic is made, its
// leader changes and nodes fail. A stranger writes under ids that it has guessed.
//
//   bun test/simulation/controller-run.ts --episodes pipeline
//
// Promise: every producer comes to its end, and the log has its records once and in order. Nothing is excused.

import { sequenced } from "../../broker/batches.ts";
import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { heal, type Scene } from "./operator.ts";
import type { Site } from "./site.ts";
import { demand, disturb } from "./upkeep.ts";

const inFlightMax = 5;
const timeoutMs = 2_000;
const [none, timedOut, outOfOrder, duplicate] = [0, 7, 45, 46];

interface Produced {
  readonly responses: { readonly partitionResponses: { readonly errorCode: number }[] }[];
}

export function pipeline(scene: Scene, random: Stream): void {
  const { site, clients, ledger } = scene;
  // The clients would cut the topic, or delete it.
  clients.pauseMs = null;
  const topic = `piped-${Math.floor(site.time.now)}`;
  const anyBroker = () => random.pick(site.brokers);
  const producers = Array.from({ length: 20 }, () => new Producer(site, random, topic));
  for (const producer of producers) producer.run().catch((error: unknown) => site.fail(error));
  site.run(random.below(300));
  site.await(anyBroker().topics.create({ name: topic, partitions: 1 }));
  if (random.chance(0.5)) guess(site, random, topic);
  for (let turns = random.below(4); turns > 0; turns -= 1) {
    site.run(random.below(300));
    const { nodeId } = random.pick(site.machines);
    site.await(anyBroker().cluster.transferLeadership({ topic, partition: 0 }, nodeId));
  }
  disturb(site, random);
  demand(site, "all batches are delivered", () => producers.every(({ isDone }) => isDone));
  heal(scene, { mayRecover: false });

  const last = ledger.receipts.findLast((receipt) => receipt.topic === topic)!;
  demand(site, `${topic} is read`, () => {
    const records = site.await(clients.readAfter(anyBroker(), last));
    if (records !== null) for (const producer of producers) producer.check([...records.values()]);
    return records !== null;
  });
  ledger.deleted.add(topic);
  site.await(anyBroker().topics.delete(topic));
}

/** As librdkafka: it takes a batch's success for that of all before it, and after an error waits for what is under way. */
class Producer {
  readonly #site: Site;
  readonly #random: Stream;
  readonly #topic: string;
  readonly #id: number;
  /** One a batch, by sequence. */
  readonly #values: readonly string[];
  #delivered = 0;

  constructor(site: Site, random: Stream, topic: string) {
    this.#site = site;
    this.#random = random;
    this.#topic = topic;
    this.#id = newId(site, random);
    this.#values = Array.from({ length: random.between(2, 12) }, (_, at) => `${this.#id}#${at}`);
  }

  get isDone(): boolean {
    return this.#delivered === this.#values.length;
  }

  async run(): Promise<void> {
    while (!this.isDone) {
      await this.#site.time.sleep(this.#random.below(this.#random.pick([300, 2_000])));
      const codes = await this.#sendSome();
      this.#site.trace(`${this.#values[this.#delivered]} and on hear ${codes.join()}`);
      if (codes[0] === outOfOrder)
        throw new Violation("producer order", `${this.#values[this.#delivered]} is out of order`);
      this.#delivered += 1 + codes.findLastIndex((code) => code === none || code === duplicate);
    }
  }

  check(log: readonly string[]): void {
    const own = log.filter((value) => this.#values.includes(value)).join();
    if (own !== this.#values.join())
      throw new Violation("acknowledged records", `${this.#delivered} delivered, stored: ${own}`);
  }

  /** Over one connection, mostly to whom some node takes for the leader. The error codes, in order. */
  async #sendSome(): Promise<readonly number[]> {
    const [{ time, machines }, random] = [this.#site, this.#random];
    const leader = random.pick(machines).broker?.cluster.leaderOf(this.#topic, 0)?.nodeId;
    const told = machines.find(({ nodeId }) => nodeId === leader && random.chance(0.7));
    const machine = told ?? random.pick(machines);
    const { kafka } = machine;
    if (kafka === null) return [];
    const ask = kafka.connect();
    const gapMsMax = random.pick([1, 20, 200]);
    const answers: Promise<number>[] = [];
    for (const value of this.#values.slice(this.#delivered).slice(0, inFlightMax)) {
      if (machine.kafka !== kafka) break;
      const records = [sequenced(value, this.#delivered + answers.length, this.#id).bytes];
      const topicData = [{ name: this.#topic, partitionData: [{ index: 0, records }] }];
      const answer = ask({ name: "Produce", version: 9, body: { acks: -1, timeoutMs, topicData } });
      answers.push(Promise.race([answer.then(codeOf), time.sleep(timeoutMs).then(() => timedOut)]));
      await time.sleep(random.below(gapMsMax));
    }
    return await Promise.all(answers);
  }
}

/** The stranger counts from nought, or tries the neighbours of the id that it was given. */
function guess(site: Site, random: Stream, topic: string): void {
  const length = random.between(2, 400);
  const first = Math.max(0, random.pick([0, newId(site, random) - (length >> 1)]));
  const appends = Array.from({ length }, (_, at) => {
    return { topic, partition: 0, batch: sequenced(`guess ${at}`, 0, first + at) };
  });
  const { records } = random.pick(site.brokers);
  site.await(records.produce({ acks: "all", timeoutMs, trusted: false, appends }));
}

function newId(site: Site, random: Stream): number {
  const given = site.await(random.pick(site.brokers).records.initProducerId());
  if (given === null || !("producerId" in given)) throw new Violation("liveness", "no producer id");
  return given.producerId;
}

const codeOf = (answer: unknown): number =>
  (answer as Produced).responses[0].partitionResponses[0].errorCode;
