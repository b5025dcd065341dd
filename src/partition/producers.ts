// Producers of one partition: who wrote which sequences last, so that a retried batch is told from a new one (KIP-98).
//
// Promise: check() and next() are pure, and the table is a state of the log: it knows no clock but the time of entries.
// The last five batches of a producer are remembered, as Kafka does, for a client keeps at most five in flight.
// Left to others: reading headers (records), proposals in flight (pending-state.ts).
//
//   state   epoch 3   | seq 10-14 at 100 | 15-15 at 105 | 16-20 at 106 |      next sequence 21
//   batch   epoch 3     16-20  -> duplicate, answers offset 106
//                       21-..  -> append
//                       anything else -> out_of_order_sequence_number
//
// What looks older than the five is out of order too, never "written already" (Kafka's error 46): after a first batch
// that was refused or lost, the second one begins an unknown producer's state, and the first comes again. It was never
// written, and at 46 Java's client and librdkafka tell the application that it was.

import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { RecencyMap } from "../recency-map.ts";
import type { EndedAtLoss } from "../records/loss-batch.ts";

/** Sequences are int32 and wrap from 2^31 - 1 to 0. */
const sequenceCount = 2 ** 31;
/** Kafka's ProducerStateEntry keeps as many batches as a client may have in flight. */
const batchesKept = 5;
/** Kafka's producer.id.expiration.ms, counted in entry time. */
export const producerAgeMsMax = 24 * 3_600_000;
/** A producer in doubt is kept so much longer, from the entry that finds it expired: that may be the first after a long
 *  downtime, during which its transaction has committed. */
const graceMs = 3_600_000;

/** What a batch's header says of its producer. producerId -1: none. baseSequence -1: the epoch alone counts. */
export interface ProducerBatch {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
  readonly transactional?: boolean;
}

/** One remembered batch. `pending` is the proposal that has not committed yet; the state never sets it. */
export interface WrittenBatch<T = unknown> {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly baseOffset: number;
  /** Largest record timestamp, ms. */
  readonly maxTimestamp: number;
  readonly pending: T | null;
}

export interface ProducerState<T = unknown> {
  readonly epoch: number;
  /** Time of the producer's last entry. */
  readonly time: number;
  /** Oldest first, at most five; none: only batches without a sequence came in this epoch. */
  readonly batches: readonly WrittenBatch<T>[];
  /** undefined: it never wrote in one. */
  readonly transaction?: ProducerTransaction;
  /** Entry time at which it is forgotten though it is in doubt; undefined: it has not expired yet. */
  readonly graceEnd?: number | undefined;
}

interface ProducerTransaction {
  /** Of the one that is open; -1: none is. */
  readonly firstOffset: number;
  /** Both of its last marker; -1: none has come. */
  readonly endedSerial: number;
  readonly coordinatorEpoch: number;
  /** Of the transaction that its last batch names; undefined: it names none, or a marker has come since. */
  readonly serial?: number | undefined;
  /** From this offset on, the transaction of its last batch was taken for aborted where entries are lost; undefined: it was
   *  not, or a marker has come since. */
  readonly doubtedOffset?: number | undefined;
}

/** Where and when a batch was written. */
interface Written {
  readonly baseOffset: number;
  readonly maxTimestamp: number;
  readonly time: number;
  /** Of the transaction that its records belong to, where the log names it. */
  readonly serial?: number | undefined;
  /** What the batch says, if it is a marker. */
  readonly marker?: { readonly serial: number; readonly coordinatorEpoch: number };
}

/** A producer as others are told of it. */
export interface KnownProducer {
  readonly producerId: number;
  readonly epoch: number;
  /** -1: none is known. */
  readonly lastSequence: number;
  /** Of its last entry, ms. */
  readonly time: number;
  /** First offset of its open transaction; -1: it has none. */
  readonly transactionOffset: number;
  /** Of its last marker; -1: none has come. */
  readonly coordinatorEpoch: number;
}

export type SequenceVerdict<T> =
  | { readonly kind: "append" }
  | { readonly kind: "duplicate"; readonly batch: WrittenBatch<T> }
  | { readonly kind: "refused"; readonly refusal: Refusal };

/** The producer has a transaction open. */
export function hasOpen(state: ProducerState | undefined): boolean {
  return state?.transaction !== undefined && state.transaction.firstOffset >= 0;
}

function isInDoubt(state: ProducerState): boolean {
  return state.transaction?.doubtedOffset !== undefined;
}

/** The state that counts for the batch. What plain batches left under the id of a transactional producer was not written by it,
 *  and must not fence it. */
export function stateFor<T>(
  state: ProducerState<T> | undefined,
  batch: ProducerBatch,
): ProducerState<T> | undefined {
  return batch.transactional === true && state?.transaction === undefined ? undefined : state;
}

/** Last sequence of a batch; wraps like Kafka's DefaultRecordBatch.incrementSequence. */
function lastSequenceOf(batch: ProducerBatch): number {
  return (batch.baseSequence + batch.recordCount - 1) % sequenceCount;
}

/** Base sequence of the batch that follows it. */
export function sequenceAfter(batch: ProducerBatch): number {
  return (batch.baseSequence + batch.recordCount) % sequenceCount;
}

/** Whether a batch of an idempotent producer may follow `state` (undefined: nothing is known of the producer, then any
 *  sequence begins, because retention or expiry may have removed what came before; KIP-360). `refusedBefore` is what an
 *  earlier batch of the producer was refused with, while that one has not come again (refused-batches.ts): whoever would
 *  be out of order for its sake alone hears the same. */
export function checkSequence<T>(
  state: ProducerState<T> | undefined,
  batch: ProducerBatch,
  refusedBefore: Refusal | null = null,
): SequenceVerdict<T> {
  if (state !== undefined && batch.producerEpoch < state.epoch) return staleEpoch(state, batch);
  if (batch.baseSequence < 0) return append;
  const known = state?.epoch === batch.producerEpoch ? state.batches : [];
  const last = lastSequenceOf(batch);
  const written = known.find(
    (b) => b.firstSequence === batch.baseSequence && b.lastSequence === last,
  );
  if (written !== undefined) return { kind: "duplicate", batch: written };
  const newest = known.at(-1);
  const expected = newest === undefined ? 0 : (newest.lastSequence + 1) % sequenceCount;
  if (state !== undefined && batch.baseSequence === expected) return append;
  if (refusedBefore !== null) return { kind: "refused", refusal: refusedBefore };
  return state === undefined ? append : outOfOrder(batch, expected);
}

/** The producer's state after the batch, which check() allowed. */
export function nextProducerState<T>(
  before: ProducerState<T> | undefined,
  batch: ProducerBatch,
  written: Written & { readonly pending: T | null },
): ProducerState<T> {
  const state = stateFor(before, batch);
  // A coordinator's marker is taken also with an older epoch.
  const epoch = Math.max(batch.producerEpoch, state?.epoch ?? -1);
  const known = state?.epoch === epoch ? state.batches : [];
  const { time } = written;
  const transaction =
    batch.transactional === true ? nextTransaction(state, batch, written) : state?.transaction;
  if (batch.baseSequence < 0) return { epoch, time, batches: known, transaction };
  const entry: WrittenBatch<T> = {
    firstSequence: batch.baseSequence,
    lastSequence: lastSequenceOf(batch),
    baseOffset: written.baseOffset,
    maxTimestamp: written.maxTimestamp,
    pending: written.pending,
  };
  return { epoch, time, batches: [...known.slice(1 - batchesKept), entry], transaction };
}

function nextTransaction(
  state: ProducerState | undefined,
  { producerEpoch }: ProducerBatch,
  { marker, serial, baseOffset }: Written,
): ProducerTransaction {
  const before = state?.transaction ?? { firstOffset: -1, endedSerial: -1, coordinatorEpoch: -1 };
  if (marker !== undefined) {
    const endedSerial = Math.max(before.endedSerial, marker.serial);
    return { firstOffset: -1, endedSerial, coordinatorEpoch: marker.coordinatorEpoch };
  }
  const firstOffset = before.firstOffset >= 0 ? before.firstOffset : baseOffset;
  if (serial !== before.serial || producerEpoch !== state?.epoch)
    return { ...before, firstOffset, serial, doubtedOffset: undefined };
  return before.firstOffset >= 0 ? before : { ...before, firstOffset };
}

/** The state: producers in order of their last write, so that the oldest falls out first. Never one with an open
 *  transaction: the last stable offset would pass records that may still be aborted. */
export class ProducerTable {
  readonly #states = new RecencyMap<number, ProducerState<never>>();
  readonly #open = new Map<number, number>();

  /** Where the oldest open transaction begins; undefined: none is open. */
  get firstOpenOffset(): number | undefined {
    return this.#open.size === 0 ? undefined : this.#open.values().next().value;
  }

  /** First offsets of open transactions by producer id, the oldest first. */
  get open(): ReadonlyMap<number, number> {
    return this.#open;
  }

  get size(): number {
    return this.#states.size;
  }

  get(producerId: number): ProducerState<never> | undefined {
    return this.#states.get(producerId);
  }

  /** The one that wrote last stands last. */
  list(): readonly KnownProducer[] {
    return [...this.#states].map(([producerId, { epoch, time, batches, transaction }]) => ({
      producerId,
      epoch,
      lastSequence: batches.at(-1)?.lastSequence ?? -1,
      time,
      transactionOffset: transaction?.firstOffset ?? -1,
      coordinatorEpoch: transaction?.coordinatorEpoch ?? -1,
    }));
  }

  /** A committed batch with a producer id. Cost: O(1). */
  apply(batch: ProducerBatch, at: Written): void {
    const { producerId } = batch;
    const state = nextProducerState<never>(this.#states.get(producerId), batch, {
      ...at,
      pending: null,
    });
    this.#states.renew(producerId, state);
    if (at.marker !== undefined) this.#open.delete(producerId);
    else if (hasOpen(state)) this.#open.set(producerId, state.transaction!.firstOffset);
    if (this.#states.size > limits.producersPerPartitionMax) this.#dropOldest();
  }

  /** Ends the producer's open transaction without a marker. */
  end(ended: EndedAtLoss): void {
    const { producerId, firstOffset } = ended;
    this.#open.delete(producerId);
    const state = this.#states.get(producerId)!;
    const doubtedOffset =
      state.transaction!.doubtedOffset ?? (ended.isInDoubt ? firstOffset : undefined);
    const transaction = { ...state.transaction!, firstOffset: -1, doubtedOffset };
    this.#states.set(producerId, { ...state, transaction });
  }

  /** Forgets producers that wrote nothing for 24 h of entry time. Cost: O(forgotten). */
  expire(time: number): void {
    for (const [producerId, state] of this.#states) {
      if (state.time + producerAgeMsMax > time) return;
      if (hasOpen(state)) continue;
      const graceEnd = state.graceEnd ?? (isInDoubt(state) ? time + graceMs : time);
      if (graceEnd <= time) this.#states.delete(producerId);
      else this.#states.set(producerId, { ...state, graceEnd });
    }
  }

  /** Forgets the batches from this offset on, and a producer of which nothing else is known. Cost: O(producers). */
  forgetFrom(offset: number): void {
    for (const [producerId, state] of this.#states) {
      const batches = state.batches.filter(({ baseOffset }) => baseOffset < offset);
      if (batches.length === state.batches.length) continue;
      if (batches.length === 0 && state.transaction === undefined) this.#states.delete(producerId);
      else this.#states.set(producerId, { ...state, batches });
    }
  }

  /** Columns, for a snapshot: four numbers a producer, four a batch. */
  columns(): { readonly producers: Float64Array; readonly batches: Float64Array } {
    const producers = new Float64Array(4 * this.size);
    const batches = new Float64Array(4 * batchesKept * this.size);
    let [p, b] = [0, 0];
    for (const [producerId, state] of this.#states) {
      producers[p++] = producerId;
      producers[p++] = state.epoch;
      producers[p++] = state.time;
      producers[p++] = state.batches.length;
      for (const batch of state.batches) {
        batches[b++] = batch.firstSequence;
        batches[b++] = batch.lastSequence;
        batches[b++] = batch.baseOffset;
        batches[b++] = batch.maxTimestamp;
      }
    }
    return { producers, batches: batches.subarray(0, b) };
  }

  /** Rebuilds an empty table from columns(). */
  restore(columns: { readonly producers: Float64Array; readonly batches: Float64Array }): void {
    const { producers, batches } = columns;
    this.#open.clear();
    this.#states.clear();
    let at = 0;
    for (let i = 0; i < producers.length; i += 4) {
      const kept: WrittenBatch<never>[] = [];
      for (let n = producers[i + 3]; n > 0; n -= 1, at += 4) kept.push(writtenAt(batches, at));
      this.#states.set(producers[i], {
        epoch: producers[i + 1],
        time: producers[i + 2],
        batches: kept,
      });
    }
  }

  /** For a snapshot: four numbers for each producer that wrote in a transaction. */
  transactionColumns(): Float64Array {
    const numbers: number[] = [];
    for (const [producerId, { transaction: own }] of this.#states)
      if (own !== undefined)
        numbers.push(producerId, own.firstOffset, own.endedSerial, own.coordinatorEpoch);
    return Float64Array.from(numbers);
  }

  /** Takes transactionColumns(), behind restore(). */
  restoreTransactions(numbers: Float64Array): void {
    const open: [producerId: number, firstOffset: number][] = [];
    for (let at = 0; at < numbers.length; at += 4) {
      const [producerId, firstOffset, endedSerial, coordinatorEpoch] = numbers.subarray(at, at + 4);
      const transaction = { firstOffset, endedSerial, coordinatorEpoch };
      this.#states.set(producerId, { ...this.#states.get(producerId)!, transaction });
      if (firstOffset >= 0) open.push([producerId, firstOffset]);
    }
    for (const one of open.sort(([, a], [, b]) => a - b)) this.#open.set(...one);
  }

  /** For a snapshot: id, serial, doubted offset and end of grace, or -1, of each producer whose last batch names its transaction
   *  or is in doubt. */
  serialColumns(): Float64Array {
    const numbers: number[] = [];
    for (const [producerId, { transaction: own, graceEnd = -1 }] of this.#states)
      if (own !== undefined && (own.serial ?? own.doubtedOffset) !== undefined)
        numbers.push(producerId, own.serial ?? -1, own.doubtedOffset ?? -1, graceEnd);
    return Float64Array.from(numbers);
  }

  /** Takes serialColumns(), behind restoreTransactions(). */
  restoreSerials(numbers: Float64Array): void {
    for (let at = 0; at < numbers.length; at += 4) {
      const producerId = numbers[at];
      const [serial, doubtedOffset, graceEnd] = Array.from(
        numbers.subarray(at + 1, at + 4),
        (one) => (one < 0 ? undefined : one),
      );
      const state = this.#states.get(producerId)!;
      const transaction = { ...state.transaction!, serial, doubtedOffset };
      this.#states.set(producerId, { ...state, transaction, graceEnd });
    }
  }

  #dropOldest(): void {
    for (const [producerId, state] of this.#states) {
      if (hasOpen(state) || isInDoubt(state)) continue;
      this.#states.delete(producerId);
      return;
    }
  }
}

function writtenAt(batches: Float64Array, at: number): WrittenBatch<never> {
  return {
    firstSequence: batches[at],
    lastSequence: batches[at + 1],
    baseOffset: batches[at + 2],
    maxTimestamp: batches[at + 3],
    pending: null,
  };
}

const append = { kind: "append" } as const;

/** Serial-number comparison: a lies before b, at less than half of the sequence space. */
export function precedes(a: number, b: number): boolean {
  const distance = (b - a + sequenceCount) % sequenceCount;
  return distance > 0 && distance < sequenceCount / 2;
}

function staleEpoch<T>(state: ProducerState<T>, batch: ProducerBatch): SequenceVerdict<T> {
  const { producerId, producerEpoch } = batch;
  const detail = `Cannot append batch of producer ${producerId}: epoch must be at least ${state.epoch}, got ${producerEpoch}`;
  const members = { expectedEpoch: state.epoch, currentEpoch: producerEpoch };
  return { kind: "refused", refusal: refuse("invalid_producer_epoch", detail, { members }) };
}

function outOfOrder<T>(batch: ProducerBatch, expected: number): SequenceVerdict<T> {
  const { producerId, baseSequence } = batch;
  const detail = `Cannot append batch of producer ${producerId}: base sequence must be ${expected}, got ${baseSequence}`;
  const members = { expectedSequence: expected, sequence: baseSequence };
  return { kind: "refused", refusal: refuse("out_of_order_sequence_number", detail, { members }) };
}
