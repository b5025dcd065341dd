// The batch that a sole voter sends or writes in place of entries that it has lost. Markers may have been among them, so it says how the
// transactions end that are open there. It is a control batch without a producer, at the last lost offset: clients skip it.
//
//   key     | version i16 = 0 | type i16 = 1000, which Kafka does not use |
//   value   | producer id i64 | aborted up to offset i64 | ...
//
// Promise: whoever follows a log's markers and asks endedAtLoss() at such a batch ends transactions as its writer's state does.
// Left to others: what is known of them, and which doubts have been settled since, which only a state
// can tell (partition-state.ts); when it is made (journal/lost-entries.ts, consensus/lost-tail.ts).

import { int64At, putInt16, putInt64 } from "../bytes/big-endian.ts";
import { Fault } from "../errors.ts";
import { batchBytes, buildBatch } from "./batch-builder.ts";
import { field, recordCountAt } from "./batch-layout.ts";
import { isControlAt, type MarkerType } from "./control-batch.ts";
import { openRecords } from "./record-iterator.ts";

/** By producer id: its open transaction is aborted if it began at or before this offset, else committed, as it is without
 *  a row. */
export type Outcomes = ReadonlyMap<number, number>;

/** In place of a producer id: the row for all that have none. */
export const otherProducers = -1;
/** In place of an offset: the transaction has not ended yet. */
export const staysOpen = -1;
/** In place of an offset: nobody knows, unless its own marker comes. */
export const inDoubt = -2;

export interface EndedAtLoss {
  readonly producerId: number;
  readonly firstOffset: number;
  readonly type: MarkerType;
  /** Nobody knows whether the abort is true: its records may be neither shown, nor passed over, nor removed. */
  readonly isInDoubt?: boolean;
}

/** A transaction that was in doubt at the loss that ends at `markerOffset`, and how it has ended. */
export interface SettledDoubt {
  readonly producerId: number;
  /** 0 where its beginning is deleted, and no state told it. */
  readonly firstOffset: number;
  readonly markerOffset: number;
  readonly type: MarkerType;
}

const lossType = 1_000;
const rowBytes = 16;

/** Owned by the caller. Its offset is not stamped yet. */
export function lossBatch(outcomes: Outcomes): Uint8Array {
  const [key, value] = [new Uint8Array(4), new Uint8Array(outcomes.size * rowBytes)];
  putInt16(key, 2, lossType);
  for (const [n, [producerId, abortedUpTo]] of [...outcomes].entries()) {
    putInt64(value, n * rowBytes, producerId);
    putInt64(value, n * rowBytes + 8, abortedUpTo);
  }
  const records = [{ key, value, headers: [], timestamp: -1 }];
  const batch = new Uint8Array(batchBytes(records));
  buildBatch(batch, records, { control: true });
  return batch;
}

export function isLossAt(bytes: Uint8Array, at: number): boolean {
  return isControlAt(bytes, at) && int64At(bytes, at + field.producerId) < 0;
}

/** The batch only takes offsets: it is empty, or a loss batch, whose record no reader sees. */
export const isHole = (batch: Uint8Array): boolean =>
  recordCountAt(batch, 0) === 0 || isLossAt(batch, 0);

/** Those of the open transactions that the loss batch ends. `open`: first offsets by producer id; any offset of the
 *  transaction before the batch will do. Throws storage_damaged. */
export function endedAtLoss(
  batch: Uint8Array,
  open: Iterable<readonly [producerId: number, firstOffset: number]>,
  settledDoubts: readonly SettledDoubt[] = [],
): EndedAtLoss[] {
  const outcomes = outcomesIn(batch);
  return [...open].flatMap(([producerId, firstOffset]): EndedAtLoss | [] => {
    const abortedUpTo = outcomes.get(producerId) ?? outcomes.get(otherProducers) ?? -Infinity;
    if (abortedUpTo === staysOpen) return [];
    if (abortedUpTo !== inDoubt)
      return { producerId, firstOffset, type: firstOffset <= abortedUpTo ? "abort" : "commit" };
    const type = settledDoubts.find((one) => holds(one, producerId, firstOffset))?.type;
    if (type !== undefined) return { producerId, firstOffset, type };
    return { producerId, firstOffset, type: "abort", isInDoubt: true };
  });
}

/** The producer's record at that offset belongs to the transaction. */
export function holds(
  transaction: Omit<SettledDoubt, "type">,
  producerId: number,
  offset: number,
): boolean {
  const { firstOffset, markerOffset } = transaction;
  return transaction.producerId === producerId && firstOffset <= offset && offset <= markerOffset;
}

function outcomesIn(batch: Uint8Array): Outcomes {
  const cursor = openRecords(batch, 0, { decodedBytesMax: batch.length });
  const value = cursor.ok && cursor.next() ? cursor.value : null;
  if (value === null) throw new Fault("storage_damaged", "Cannot read a loss batch's outcomes");
  const outcomes = new Map<number, number>();
  for (let at = 0; at < value.length; at += rowBytes)
    outcomes.set(int64At(value, at), int64At(value, at + 8));
  return outcomes;
}
