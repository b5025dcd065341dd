// Keeps a producer's batch from overtaking an earlier one that came through this node and never reached the leader's checks.
//
//   0-9 refused here (no such topic yet, not the leader yet) or lost on its way | 10-19 -> try again | 0-9 again -> appended
//
// Why: a leader takes any sequence of a producer that it does not know, and librdkafka takes the success of a batch for that of
// all before it. It reported records as delivered that were never stored. The Kafka door tells it of every batch, in order.
//
// Promise: while a batch is under way or will come again, no later one begins its producer's state. Behind one that will come
// again nobody hears "out of order". Left to others: for how long, and what the leader refuses (partition/refused-batches.ts).

import { codes, refuse, type Code, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { behindEarlier, RefusedBatches, type Sequenced } from "../partition/refused-batches.ts";
import { inspectBatch } from "../records/batch-layout.ts";
import type { World } from "../world.ts";
import type { PartitionAppend } from "./broker.ts";

type Place = Pick<PartitionAppend, "topic" | "partition">;

export interface BatchUnderWay extends Sequenced {
  /** An earlier batch of its producer may still be written. */
  readonly followsAnother: boolean;
}

/** A batch counts as refused with this until its outcome is known. */
const underWay = refuse("overloaded", "The batch is under way");

export class BatchOrder {
  readonly #world: World;
  readonly #unwritten = new RefusedBatches();

  constructor(world: World) {
    this.#world = world;
  }

  /** Call in the order of the connection. `topic`: a name or an id, as the client gave it. null: the batch has no sequence. */
  begin({ topic, partition }: Place, bytes: Uint8Array): BatchUnderWay | null {
    const header = inspectBatch(bytes);
    if (!header.ok || header.producerId < 0 || header.baseSequence < 0) return null;
    if (topic.length > limits.topicNameCharsMax) return null;
    const { producerEpoch, baseSequence } = header;
    const producerId = `${header.producerId} ${partition} ${topic}`;
    const batch = { producerId, producerEpoch, baseSequence, followsAnother: false };
    const now = this.#world.monotonic();
    batch.followsAnother = this.#unwritten.earlier(batch, now).length > 0;
    this.#unwritten.refused(batch, underWay, now);
    return batch;
  }

  /** What the client is told of the batch. One that never ends stays under way for a minute. */
  end<Written extends { readonly ok: true }>(
    batch: BatchUnderWay,
    outcome: Written | Refusal,
  ): Written | Refusal {
    if (outcome.ok) {
      this.#unwritten.appended(batch);
      return outcome;
    }
    const now = this.#world.monotonic();
    const isEarly =
      outcome.code === "out_of_order_sequence_number" &&
      this.#unwritten.earlier(batch, now).some(({ refusal }) => refusal !== underWay);
    if (isEarly || comesAgain(outcome)) this.#unwritten.refused(batch, behindEarlier, now);
    else this.#unwritten.givenUp(batch);
    return isEarly ? behindEarlier : outcome;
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
