// A transactional producer on the broker's verbs, in either version of the protocol.
//
// Promise: it asks what a Kafka client would ask, and keeps epoch and sequences as one does. Left to others: which node is
// asked, and whether a refusal is tried again (`Call`).

import type { Broker } from "../../src/broker/broker.ts";
import type { InTransaction, Producer } from "../../src/broker/transactions.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import type { Refusal } from "../../src/errors.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { noUuid } from "../../src/schema/field.ts";
// Loaded now: the broker loads them at their first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import "../../src/transactions/machine.ts";

export type Answer = { readonly ok: true } | Refusal;
export type Call = <A extends Answer>(ask: (broker: Broker) => Promise<A>) => Promise<A | Refusal>;

export const topic = "t";

/** Of one record with a key of its own, which compaction keeps. */
export function transactionalBatch(value: string, of: Producer, baseSequence: number): Uint8Array {
  const records = [
    {
      key: Buffer.from(`${value}/${baseSequence}`),
      value: Buffer.from(value),
      headers: [],
      timestamp: 1_700_000_000_000,
    },
  ];
  const bytes = new Uint8Array(batchBytes(records));
  const producer = { id: of.producerId, epoch: of.producerEpoch, baseSequence };
  buildBatch(bytes, records, { producer, transactional: true });
  return bytes;
}

export class Writer {
  producer: Producer = { producerId: -1, producerEpoch: -1 };
  readonly #call: Call;
  readonly #transaction: InTransaction;
  #sequences: number[] = [];

  constructor(call: Call, transaction: InTransaction) {
    this.#call = call;
    this.#transaction = transaction;
  }

  async init(timeoutMs = 60_000): Promise<Answer> {
    const request = { ...this.#transaction, timeoutMs, current: null };
    return this.#become(await this.#call(({ transactions }) => transactions.init(request)));
  }

  /** One record to each of the partitions, in each of so many requests at once. */
  async send(value: string, partitions: readonly number[] = [0], requests = 1): Promise<Answer> {
    const added = await this.add({
      partitions: partitions.map((partition) => ({ topic, partition })),
    });
    if (!added.ok) return added;
    const answers = await Promise.all(
      Array.from({ length: requests }, () => this.prepare(value, partitions)()),
    );
    return answers.find(({ ok }) => !ok) ?? answers[0];
  }

  /** The request of send(), to be sent whenever and however often. */
  prepare(value: string, partitions: readonly number[] = [0]): () => Promise<Answer> {
    const batches = partitions.map((partition) => {
      this.#sequences[partition] ??= 0;
      return transactionalBatch(value, this.producer, this.#sequences[partition]++);
    });
    const how = {
      acks: "all",
      timeoutMs: 3_000,
      trusted: false,
      transaction: this.#transaction,
    } as const;
    return () =>
      this.#call(async ({ records }) => {
        const appends = partitions.map((partition, i) => ({
          topic,
          partition,
          batch: privateSlice(batches[i].slice()),
        }));
        const outcomes = await records.produce({ ...how, appends });
        return outcomes.find(({ ok }) => !ok) ?? outcomes[0];
      });
  }

  /** Of partition 0. */
  async commitOffset(groupId: string, offset: number): Promise<Answer> {
    const added = await this.add({ groupId });
    if (!added.ok) return added;
    return await this.#call(({ transactions }) =>
      transactions.commitOffsets(this.#who, commitOf(groupId, offset)),
    );
  }

  /** In version 1 at the coordinator itself, as over a connection to it: no copy is left on its way. */
  async end(outcome: "commit" | "abort"): Promise<Answer> {
    const request = { ...this.#who, outcome };
    const where = request.version === 1 ? "here" : "anywhere";
    return this.#become(await this.#call(({ transactions }) => transactions.end(request, where)));
  }

  /** What a client of version 1 says before it writes. */
  async add(
    what: Pick<Parameters<Broker["transactions"]["addPartitions"]>[0], "partitions" | "groupId">,
  ): Promise<Answer> {
    if (this.#transaction.version === 2) return { ok: true };
    return await this.#call(({ transactions }) =>
      transactions.addPartitions({ ...this.#who, ...what }),
    );
  }

  get #who() {
    return { ...this.#transaction, ...this.producer };
  }

  #become(answer: (Producer & { readonly ok: true }) | Refusal): Answer {
    if (!answer.ok) return answer;
    const { producerId, producerEpoch } = answer;
    if (producerEpoch !== this.producer.producerEpoch) this.#sequences = [];
    this.producer = { producerId, producerEpoch };
    return answer;
  }
}

export function commitOf(groupId: string, offset: number) {
  const partitions = [{ partition: 0, offset, leaderEpoch: -1, metadata: "" }];
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  return { groupId, ...nobody, topics: [{ topic, topicId: noUuid, partitions }] };
}

/** The group's offset of partition 0. */
export async function fetchOffset({ groups }: Broker, groupId: string) {
  const topics = [{ topic, topicId: noUuid, partitions: [0] }];
  const request = {
    kind: "fetchOffsets",
    groupId,
    memberId: null,
    memberEpoch: -1,
    topics,
  } as const;
  const told = await groups.ask(request, { where: "anywhere" });
  return told.ok ? { ok: true as const, ...told.topics[0].partitions[0] } : told;
}
