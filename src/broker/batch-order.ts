// Keeps a producer's batch from overtaking an earlier one that came through this node and never reached the leader's checks.
//
//   0-9 refused here (no such topic yet, not the leader yet) or lost on its way | 10-19 -> try again | 0-9 again -> appended
//
// Why: a leader takes any sequence of a producer that it does not know, and librdkafka takes the success of a batch for that of
// all before it. It reported records as delivered that were never stored. The Kafka door tells it of every batch, in order.
//
// Promise: while a batch is under way or may come again, no later one begins its producer's state, whatever other callers do.
// Behind one that will come again nobody hears "out of order". O(1) a batch.
// Left to others: what the leader itself refuses (partition/refused-batches.ts).

import { codes, type Code, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { precedes, sequenceAfter, type ProducerBatch } from "../partition/producers.ts";
import { behindEarlier, heldMs, inFlightMax } from "../partition/refused-batches.ts";
import { inspectBatch } from "../records/batch-layout.ts";
import type { World } from "../world.ts";
import type { PartitionAppend } from "./broker.ts";

/** Pairs of producer and partition; the oldest is forgotten first. */
export const unwrittenMax = 10_000;

/** A connection. */
interface Sender {
  /** One of its unwritten batches was forgotten, or is kept under another connection, so any batch of it may be behind one. */
  isInDoubt: boolean;
}

export interface BatchUnderWay {
  readonly key: string;
  readonly header: ProducerBatch;
  readonly sender: Sender;
  /** An earlier batch of its producer may still be written. */
  readonly followsAnother: boolean;
}

/** The unwritten batches of one producer and partition, by their base sequences. */
interface Unwritten {
  readonly epoch: number;
  sender: Sender;
  first: number;
  /** When `first` came or became the first, monotonic ms. */
  since: number;
  /** The one that came last ... */
  latest: number;
  /** ... and how many have come in rising order up to it. */
  inRow: number;
  /** The earliest that was refused and will come again; null: none. */
  refused: number | null;
}

export class BatchOrder {
  readonly #world: Pick<World, "monotonic">;
  readonly #unwritten = new Map<string, Unwritten>();
  readonly #senders = new WeakMap<object, Sender>();

  constructor(world: Pick<World, "monotonic">) {
    this.#world = world;
  }

  /** Call in the order of the connection. `topic`: a name or an id, as the client gave it. null: the batch has no sequence. */
  begin(
    connection: object,
    { topic, partition }: Pick<PartitionAppend, "topic" | "partition">,
    bytes: Uint8Array,
  ): BatchUnderWay | null {
    const header = inspectBatch(bytes);
    if (!header.ok || header.producerId < 0 || header.baseSequence < 0) return null;
    if (topic.length > limits.topicNameCharsMax) return null;
    let sender = this.#senders.get(connection);
    if (sender === undefined) this.#senders.set(connection, (sender = { isInDoubt: false }));
    const key = `${header.producerId} ${partition} ${topic}`;
    const batch = { key, header, sender, followsAnother: false };
    batch.followsAnother = this.#follows(batch) || (sender.isInDoubt && header.baseSequence > 0);
    return batch;
  }

  /** What the client is told of the batch; null: nothing, its connection must end, so that it sends all again in order.
   *  A batch that is never ended is waited for like one that was refused. */
  end<Written extends { readonly ok: true }>(
    batch: BatchUnderWay,
    outcome: Written | Refusal,
  ): Written | Refusal | null {
    if (outcome.ok) {
      this.#pass(batch);
      return outcome;
    }
    const { baseSequence } = batch.header;
    const unwritten = this.#of(batch) ?? this.#beginWith(batch);
    const isBehind = unwritten.refused !== null && precedes(unwritten.refused, baseSequence);
    // No earlier batch mends a reused sequence, and the next one would be taken while this one is retried.
    const isOutOfOrder =
      outcome.code === "out_of_order_sequence_number" && outcome.members?.["isReused"] !== true;
    const told = isBehind && isOutOfOrder ? behindEarlier : outcome;
    if (comesAgain(told)) {
      if (!isBehind) unwritten.refused = baseSequence;
    } else if (unwritten.first === baseSequence) this.#pass(batch);
    return batch.sender.isInDoubt && (isOutOfOrder || told.code === behindEarlier.code)
      ? null
      : told;
  }

  #follows(batch: BatchUnderWay): boolean {
    const unwritten = this.#of(batch);
    const { baseSequence } = batch.header;
    // Nothing tells which of the two the client has abandoned.
    if (unwritten !== undefined && unwritten.sender !== batch.sender)
      unwritten.sender.isInDoubt = true;
    if (unwritten !== undefined && precedes(unwritten.first, baseSequence)) {
      const isResent = !precedes(unwritten.latest, baseSequence);
      // Time alone proves nothing: the client may have sent this before it heard of the first, however long ago.
      const hasGoneOn = isResent || unwritten.inRow >= inFlightMax;
      if (!hasGoneOn || this.#world.monotonic() - unwritten.since < heldMs) {
        unwritten.sender = batch.sender;
        unwritten.latest = baseSequence;
        unwritten.inRow = isResent ? 1 : unwritten.inRow + 1;
        return true;
      }
    }
    this.#beginWith(batch);
    return false;
  }

  /** The batch is the first. One of an older epoch changes nothing. */
  #beginWith({ key, header, sender }: BatchUnderWay): Unwritten {
    const { producerEpoch: epoch, baseSequence: first } = header;
    const since = this.#world.monotonic();
    const unwritten = { epoch, sender, first, since, latest: first, inRow: 1, refused: null };
    if (epoch >= (this.#unwritten.get(key)?.epoch ?? epoch)) this.#unwritten.set(key, unwritten);
    if (this.#unwritten.size > unwrittenMax) {
      const [oldestKey, oldest] = this.#unwritten.entries().next().value!;
      oldest.sender.isInDoubt = true;
      this.#unwritten.delete(oldestKey);
    }
    return unwritten;
  }

  /** Neither the batch nor any before it is waited for any more. */
  #pass(batch: BatchUnderWay): void {
    const unwritten = this.#of(batch);
    const { baseSequence } = batch.header;
    if (unwritten === undefined || precedes(baseSequence, unwritten.first)) return;
    if (!precedes(baseSequence, unwritten.latest)) return void this.#unwritten.delete(batch.key);
    unwritten.first = sequenceAfter(batch.header);
    unwritten.since = this.#world.monotonic();
    unwritten.inRow = 1;
    if (!precedes(baseSequence, unwritten.refused ?? baseSequence)) unwritten.refused = null;
  }

  #of({ key, header }: BatchUnderWay): Unwritten | undefined {
    const unwritten = this.#unwritten.get(key);
    return unwritten?.epoch === header.producerEpoch ? unwritten : undefined;
  }
}

function comesAgain({ code }: Refusal): boolean {
  return codes[code].retryable || retriedByKafka.has(code);
}

/** Final for our own clients, but retriable in Kafka's table of errors. */
const retriedByKafka: ReadonlySet<Code> = new Set([
  "corrupt_message",
  "unknown_topic_or_partition",
  "unknown_topic_id",
  "storage_failed",
  "storage_damaged",
]);
