// Aborted transactions of one partition, found by a batch's producer and offset.
//
//   offset     10      11      12        13      14
//              7: a    9: x    7: abort  7: b    7: commit        { producerId: 7, firstOffset: 10, markerOffset: 12 }
//
// Promise: complete for every batch from `completeFrom` on. Left to others: what lies before it (committed-reader.ts).

import { countWhile } from "../binary-search.ts";
import { int64At } from "../bytes/big-endian.ts";
import { refuse, type Refusal } from "../errors.ts";
import { baseOffsetAt, field } from "../records/batch-layout.ts";
import {
  isControlAt,
  isTransactionData,
  markerAt,
  type MarkerType,
} from "../records/control-batch.ts";
import { endedAtLoss, type EndedAtLoss, type SettledDoubt } from "../records/loss-batch.ts";

export interface AbortedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  readonly markerOffset: number;
}

export type AbortedAtLoss = AbortedTransaction & Pick<EndedAtLoss, "isInDoubt">;

/** A transaction ends without a marker where entries are lost, the last of them at `markerOffset`. Or such an abort, which was
 *  in doubt, is withdrawn or upheld. */
export interface OutcomeAtLoss extends AbortedAtLoss {
  readonly type: MarkerType | "withdrawn" | "upheld";
}

/** How transactions in doubt have ended. */
export interface Settlement {
  readonly type: MarkerType;
  readonly doubts: readonly AbortedTransaction[];
}

/** An administrator's word on the transaction in doubt to which the producer's record at that offset belongs. */
export interface Ruling {
  readonly type: MarkerType;
  readonly producerId: number;
  readonly offset: number;
}

/** Hears of those aborts, and of how each doubt ends. Each replay over the loss tells them again. */
export type OnAbortedAtLoss = (logId: string, outcome: OutcomeAtLoss) => void;

export class AbortedTransactions {
  readonly #all: AbortedTransaction[] = [];
  readonly #byProducer = new Map<number, AbortedTransaction[]>();
  #completeFrom: number;

  /** `known`: those of each producer in the order of the log. */
  constructor(known: Iterable<AbortedTransaction> = [], completeFrom = 0) {
    for (const aborted of known) this.add(aborted);
    this.#completeFrom = completeFrom;
  }

  /** In the order in which they were added. */
  get all(): readonly AbortedTransaction[] {
    return this.#all;
  }

  /** From this offset on none is missing: it lies behind the marker of the last one that was forgotten. */
  get completeFrom(): number {
    return this.#completeFrom;
  }

  add(aborted: AbortedTransaction): void {
    this.#all.push(aborted);
    const own = this.#byProducer.get(aborted.producerId);
    if (own === undefined) this.#byProducer.set(aborted.producerId, [aborted]);
    else own.push(aborted);
  }

  lastOf(producerId: number): AbortedTransaction | undefined {
    return this.#byProducer.get(producerId)?.at(-1);
  }

  /** Takes out the producer's that begins there, unless it is forgotten. */
  remove({ producerId, firstOffset }: AbortedTransaction): void {
    const own = this.#byProducer.get(producerId) ?? [];
    const at = own.findLastIndex((one) => one.firstOffset === firstOffset);
    if (at >= 0) this.#all.splice(this.#all.lastIndexOf(own.splice(at, 1)[0]), 1);
    if (own.length === 0) this.#byProducer.delete(producerId);
  }

  /** Forgets those whose marker lies before the offset. */
  forgetBefore(offset: number): void {
    while (this.#all.length > 0 && this.#all[0].markerOffset < offset) {
      const { producerId, markerOffset } = this.#all.shift()!;
      const own = this.#byProducer.get(producerId)!;
      own.shift();
      if (own.length === 0) this.#byProducer.delete(producerId);
      this.mayLackBefore(markerOffset + 1);
    }
  }

  /** Records before the offset may belong to one that is not here. */
  mayLackBefore(offset: number): void {
    this.#completeFrom = Math.max(this.#completeFrom, offset);
  }

  /** The one to which the batch's records belong; null: they were not aborted. Cost: a binary search. */
  of(batch: Uint8Array): AbortedTransaction | null {
    return isTransactionData(batch) ? this.#around(batch) : null;
  }

  #around(batch: Uint8Array): AbortedTransaction | null {
    const own = this.#byProducer.get(int64At(batch, field.producerId));
    if (own === undefined) return null;
    const offset = baseOffsetAt(batch, 0);
    const at = countWhile(own, ({ markerOffset }) => markerOffset < offset);
    return at < own.length && own[at].firstOffset <= offset ? own[at] : null;
  }

  /** Those that have records among the batches, or began before them and have their marker there: librdkafka before 1.7 takes
   *  one off the list for every abort marker. No other is listed: a client that is told of one drops all that its producer
   *  writes until it meets the marker, which compaction may have removed with the records. In the order of the batches, not
   *  of first offsets: kafkajs takes only one off the list for each record. */
  among(batches: readonly Uint8Array[]): readonly AbortedTransaction[] {
    const listed = batches.flatMap((batch) => {
      if (!isControlAt(batch, 0)) return this.of(batch) ?? [];
      const ended = this.#around(batch);
      const beganBefore = ended !== null && ended.firstOffset < baseOffsetAt(batches[0], 0);
      return beganBefore && markerAt(batch, 0).type === "abort" ? ended : [];
    });
    return [...new Set(listed)];
  }
}

/** What a committed reader of that partition hears at an offset of the transaction in doubt. */
export function refuseDoubt(
  {
    log,
    topic,
    partition,
  }: { readonly log: string; readonly topic: string; readonly partition: number },
  offset: number,
  doubt: AbortedTransaction,
): Refusal {
  const [{ producerId }, nextOffset] = [doubt, doubt.markerOffset + 1];
  // Not "commit|abort": pasted into a shell, that would commit.
  const detail =
    `Cannot tell whether offset ${offset} of ${topic}-${partition} is committed: the marker of producer ${producerId} may be among the records that are lost before offset ${nextOffset}. ` +
    `An administrator who knows the OUTCOME, commit or abort, settles it: rivulet cluster settle ${topic} ${partition} ${producerId} ${offset} OUTCOME`;
  return refuse("storage_damaged", detail, { members: { log, offset, nextOffset, producerId } });
}

/** Producer id, first offset and marker's offset of each. */
export function abortedColumns(all: readonly AbortedTransaction[]): number[] {
  return all.flatMap((one) => [one.producerId, one.firstOffset, one.markerOffset]);
}

/** Of abortedColumns(). */
export function abortedOf(numbers: ArrayLike<number>): AbortedTransaction[] {
  return Array.from({ length: numbers.length / 3 }, (_, n) => ({
    producerId: numbers[3 * n],
    firstOffset: numbers[3 * n + 1],
    markerOffset: numbers[3 * n + 2],
  }));
}

/** Takes out of `open`, first offsets by producer id, what the loss batch ends. Answers those that it aborts. */
export function endAtLoss(
  batch: Uint8Array,
  open: Map<number, number>,
  settledDoubts?: readonly SettledDoubt[],
): AbortedAtLoss[] {
  const markerOffset = baseOffsetAt(batch, 0);
  return endedAtLoss(batch, open, settledDoubts).flatMap(({ type, ...ended }) => {
    open.delete(ended.producerId);
    return type === "abort" ? { ...ended, markerOffset } : [];
  });
}
