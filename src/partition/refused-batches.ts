// Batches of producers that were refused here and will come again: what those behind them hear meanwhile.
//
//   0-9 refused (overloaded) | 10-19 -> overloaded | 20-29 -> overloaded | 0-9 again -> appended | 10-19 -> appended
//
// Why: a producer has up to five batches under way. Without this the second would begin an unknown producer's state, and
// the first, which comes again, would be out of order for good; or the second would be out of order, at which librdkafka
// raises its epoch or gives up. Promise: a batch is held against those behind it until it or a newer epoch has come, for a
// minute at most (its producer may have given it up). Left to others: what is in order (producers.ts).

import { codes, refuse, type Refusal } from "../errors.ts";
import { RecencyMap } from "../recency-map.ts";
import { noRoomForProducer, ownProducers } from "./producer-room.ts";
import { precedes, type ProducerBatch } from "./producers.ts";

/** How long an earlier batch is waited for, ms. */
export const heldMs = 60_000;
/** As many batches as a client may have under way. */
export const inFlightMax = 5;
/** The longest ago are forgotten first. */
const producersMax = 10_000;

/** What a batch hears that would overtake an earlier one whose refusal is not known. */
export const behindEarlier = refuse(
  "overloaded",
  "Cannot append: an earlier batch of the producer is not written yet; send them again in order",
  { sideEffects: "none" },
);

type Sequenced = Pick<ProducerBatch, "producerId" | "producerEpoch" | "baseSequence">;

interface RefusedBatch {
  readonly epoch: number;
  readonly baseSequence: number;
  readonly refusal: Refusal;
  readonly until: number;
}

export class RefusedBatches {
  /** By producer id, the longest ago first; of one epoch each. */
  readonly #refused = new RecencyMap<number, readonly RefusedBatch[]>();

  /** A batch was refused at `now`, ms, perhaps for the sake of an earlier one, whose minute it shares: else a producer
   *  that never sends again would be refused for ever. Nothing is kept of one that nobody sends again. */
  refused(batch: Sequenced, refusal: Refusal, now: number): void {
    if (!codes[refusal.code].retryable || batch.baseSequence < 0 || this.#isOutdated(batch)) return;
    const { producerId, producerEpoch: epoch, baseSequence } = batch;
    const others = this.#of(batch).filter((one) => one.baseSequence !== baseSequence);
    const until = this.#earlier(batch, now)?.until ?? now + heldMs;
    const kept = [...others, { epoch, baseSequence, refusal, until }].slice(-inFlightMax);
    this.#refused.renew(producerId, kept);
    // Else those without room would take as much here. Kafka's clients are kept in order all the same (broker/batch-order.ts).
    const sizeMax = refusal === noRoomForProducer ? ownProducers : producersMax;
    if (this.#refused.size > sizeMax) this.#refused.keepNewest(this.#refused.size - 1);
  }

  /** A batch got in: it, and what should have come before it, is held against nobody any more. */
  appended(batch: Sequenced): void {
    if (this.#refused.get(batch.producerId) === undefined || this.#isOutdated(batch)) return;
    const kept = this.#of(batch).filter((one) => precedes(batch.baseSequence, one.baseSequence));
    if (kept.length === 0) this.#refused.delete(batch.producerId);
    else this.#refused.set(batch.producerId, kept);
  }

  /** What an earlier batch of the same epoch was refused with; null: none is waited for. */
  before(batch: Sequenced, now: number): Refusal | null {
    const earlier = this.#earlier(batch, now);
    return earlier === undefined ? null : { ...earlier.refusal, sideEffects: "none" };
  }

  #earlier(batch: Sequenced, now: number): RefusedBatch | undefined {
    return this.#of(batch).find(
      (one) => one.until > now && precedes(one.baseSequence, batch.baseSequence),
    );
  }

  /** The late end of a batch must not undo what is known of a newer epoch. */
  #isOutdated({ producerId, producerEpoch }: Sequenced): boolean {
    return producerEpoch < (this.#refused.get(producerId)?.[0].epoch ?? -1);
  }

  /** Of the batch's own epoch. */
  #of({ producerId, producerEpoch }: Sequenced): readonly RefusedBatch[] {
    const refused = this.#refused.get(producerId) ?? none;
    return refused[0]?.epoch === producerEpoch ? refused : none;
  }
}

const none: readonly RefusedBatch[] = [];
