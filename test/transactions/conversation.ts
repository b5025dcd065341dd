// Requests about transactions, right and wrong, in both versions of the protocol; and what a server answers, as lines.
//
//   bun test/transactions/conversation.ts          starts Kafka from its jars, and writes down its answers anew
//
// Promise: ids and times are left out, and errors that mean "ask again" are asked again, so two servers that behave alike
// give the same lines.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kafkaClasses, startKafka } from "../clients/apache-kafka.ts";
import { WireClient } from "../kafka/wire-client.ts";
import { transactionalBatch } from "./writer.ts";

export const kafkaAnswers = join(import.meta.dir, "kafka-answers.txt");

const shown =
  /^(errorCode|partitionErrorCode|producerEpoch|baseOffset|highWatermark|lastStableOffset|firstOffset|offset|committedOffset|transactionState|currentTxnStartOffset|lastSequence|unknownStateFilters)$/;
const askAgain = /rrorCode=(6|14|15|16|19|51)\b|=Prepare/;

export async function converse(address: string): Promise<string> {
  await using client = await WireClient.connect(address);
  const lines: string[] = [];
  for (const version of [1, 2] as const) {
    const one = new Conversation(client, version, lines);
    await one.prepare();
    for (const part of [beforeAny, abortAndCommit, fencing, administration]) await part(one);
  }
  return `${lines.join("\n")}\n`;
}

async function beforeAny(one: Conversation): Promise<void> {
  await one.end("commit of an unknown id", { committed: true });
  await one.init("no timeout", { transactionTimeoutMs: 0 });
  await one.init("too long a timeout", { transactionTimeoutMs: 900_001 });
  await one.init("an empty id", { transactionalId: "" });
  await one.init("an id without an epoch", { producerId: 5 });
  await one.init("a first instance");
  await one.end("commit of nothing", { committed: true });
  await one.end("abort of nothing", { committed: false });
  await one.add("an unknown partition", [9, 0]);
  await one.end("commit of another producer", { committed: true, producerId: 123_456 });
}

async function abortAndCommit(one: Conversation): Promise<void> {
  await one.write("a write that nobody announced");
  await one.commitOffset("an offset that nobody announced");
  for (const committed of [false, true]) {
    await one.begin();
    await one.commitOffset("an offset");
    await one.commitOffset("an offset of an unknown member", {
      memberId: "m",
      generationIdOrMemberEpoch: 4,
    });
    await one.look();
    const before = one.producer;
    await one.end(committed ? "commit" : "abort", { committed });
    await one.end("the same again", { committed, ...before });
    await one.end("the opposite", { committed: !committed, ...before });
    await one.write("a late write", before);
    await one.look();
  }
}

async function fencing(one: Conversation): Promise<void> {
  const first = one.producer;
  await one.init("a recovery", first);
  await one.init("the same again", first);
  await one.begin();
  const zombie = one.producer;
  await one.init("a second instance");
  await one.write("a zombie's write", zombie);
  await one.commitOffset("a zombie's offset", zombie);
  await one.end("a zombie's commit", { committed: true, ...zombie });
  await one.end("a zombie's abort", { committed: false, ...zombie });
  await one.init("a zombie's recovery", zombie);
  await one.look();
}

async function administration(one: Conversation): Promise<void> {
  await one.begin();
  const all = { stateFilters: [], producerIdFilters: [one.producer.producerId] };
  for (const filter of [
    { stateFilters: ["Ongoing", "Odd"] },
    { stateFilters: ["Empty"] },
    { durationFilter: 600_000 },
    { transactionalIdPattern: "vers.*" },
    { transactionalIdPattern: "vers" },
    { transactionalIdPattern: "(" },
  ])
    await one.ask(JSON.stringify(filter), ["ListTransactions", 2], { ...all, ...filter });
  const topics = [{ name: one.name, partitionIndexes: [0] }];
  const marker = { ...one.producer, transactionResult: false, topics, coordinatorEpoch: 100 };
  for (const change of [{ producerEpoch: 0 }, { coordinatorEpoch: -1 }, {}])
    await one.ask(JSON.stringify(change), ["WriteTxnMarkers", 1], {
      markers: [{ ...marker, ...change }],
    });
  await one.look();
}

class Conversation {
  /** Of its topic, group and transactional id. */
  readonly name: string;
  producer = { producerId: 1, producerEpoch: 0 };
  readonly #client: WireClient;
  readonly #isNew: boolean;
  readonly #lines: string[];
  /** By epoch. */
  readonly #sequences: number[] = [];

  constructor(client: WireClient, version: 1 | 2, lines: string[]) {
    this.name = `version-${version}`;
    this.#client = client;
    this.#isNew = version === 2;
    this.#lines = lines;
  }

  async ask(what: string, [name, version]: readonly [string, number], body: object) {
    for (;;) {
      const answer = await this.#client.ask({ name, version, body: { ...body } });
      const told = summary(answer).join(" ");
      if (!askAgain.test(told)) {
        this.#lines.push(`${name} ${version}, ${what}: ${told}`);
        return answer;
      }
      await Bun.sleep(20);
    }
  }

  async prepare(): Promise<void> {
    const { name } = this;
    // Kafka would begin a new segment behind records with old timestamps, and a fetch reads one.
    const configs = [{ name: "message.timestamp.type", value: "LogAppendTime" }];
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
    await this.ask(name, ["CreateTopics", 4], { topics, timeoutMs: 30_000 });
    for (const keyType of [0, 1])
      await this.ask(`type ${keyType}`, ["FindCoordinator", 3], { key: name, keyType });
  }

  async init(what: string, more = {}): Promise<void> {
    const body = { transactionalId: this.name, transactionTimeoutMs: 600_000, ...more };
    this.#become(await this.ask(what, ["InitProducerId", this.#isNew ? 5 : 3], body));
  }

  /** With one record. */
  async begin(): Promise<void> {
    if (!this.#isNew) {
      await this.add("a partition", [0]);
      await this.ask("a group", ["AddOffsetsToTxn", 0], this.#who);
    }
    await this.write("a write");
  }

  async add(what: string, partitions: readonly number[]): Promise<void> {
    await this.ask(what, ["AddPartitionsToTxn", 0], {
      v3AndBelowTransactionalId: this.name,
      v3AndBelowProducerId: this.producer.producerId,
      v3AndBelowProducerEpoch: this.producer.producerEpoch,
      v3AndBelowTopics: [{ name: this.name, partitions }],
    });
  }

  async write(what: string, producer = this.producer): Promise<void> {
    const sequence = this.#sequences[producer.producerEpoch] ?? 0;
    const partitionData = [{ index: 0, records: [transactionalBatch(what, producer, sequence)] }];
    const body = {
      ...this.#who,
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: this.name, partitionData }],
    };
    const answer = await this.ask(what, ["Produce", this.#isNew ? 12 : 9], body);
    if (summary(answer).includes("errorCode=0"))
      this.#sequences[producer.producerEpoch] = sequence + 1;
  }

  async commitOffset(what: string, more = {}): Promise<void> {
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }];
    const body = { ...this.#who, topics: [{ name: this.name, partitions }], ...more };
    await this.ask(what, ["TxnOffsetCommit", this.#isNew ? 5 : 3], body);
  }

  async end(what: string, more: object): Promise<void> {
    this.#become(await this.ask(what, ["EndTxn", this.#isNew ? 5 : 1], { ...this.#who, ...more }));
  }

  /** What readers and tools see. */
  async look(): Promise<void> {
    const { name } = this;
    await this.ask("it and none", ["DescribeTransactions", 0], {
      transactionalIds: [name, "none"],
    });
    const topics = [{ name, partitionIndexes: [0] }];
    await this.ask("all", ["DescribeProducers", 0], { topics });
    const partitions = [
      { partition: 0, partitionIndex: 0, fetchOffset: 0, partitionMaxBytes: 1e6, timestamp: -1 },
    ];
    const read = {
      replicaId: -1,
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ name, topic: name, partitions }],
    };
    for (const [isolationLevel, what] of ["uncommitted", "committed"].entries()) {
      await this.ask(what, ["Fetch", 6], { ...read, isolationLevel });
      await this.ask(what, ["ListOffsets", 7], { ...read, isolationLevel });
      await this.ask(what, ["OffsetFetch", 7], {
        groupId: name,
        topics,
        requireStable: isolationLevel === 1,
      });
    }
  }

  get #who() {
    return { transactionalId: this.name, groupId: this.name, ...this.producer };
  }

  #become({ errorCode, producerId, producerEpoch }: Record<string, unknown>): void {
    if (errorCode === 0 && producerId !== -1)
      this.producer = { producerId: Number(producerId), producerEpoch: Number(producerEpoch) };
  }
}

function summary(value: unknown, name = ""): readonly string[] {
  if (value instanceof Uint8Array) return [`bytes=${value.length}`];
  if (Array.isArray(value)) return value.flatMap((one) => summary(one, name));
  if (typeof value === "object" && value !== null)
    return Object.entries(value).flatMap(([key, one]) => summary(one, key));
  return shown.test(name) ? [`${name}=${String(value)}`] : [];
}

if (import.meta.main) {
  const classes = kafkaClasses();
  if (typeof classes !== "string") throw new Error(`Kafka cannot be started: ${classes.why}`);
  const folder = mkdtempSync(join(tmpdir(), "kafka-answers-"));
  const kafka = await startKafka(classes, folder);
  try {
    await Bun.write(kafkaAnswers, await converse(kafka.address));
  } finally {
    await kafka.stop();
    rmSync(folder, { recursive: true });
  }
}
