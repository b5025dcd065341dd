// Which batches and markers of transactions a partition takes (KIP-98, KIP-664, KIP-890).
//
//   producer 7   | batch, serial 12 | batch | batch | marker, serial 12 | batch, serial 12: refused | marker, serial 12: ignored
//
// The coordinator gives each transaction of a producer a larger serial number than the one before. A batch opens a
// transaction only with that number, which proves that the coordinator will send a marker here, and only while that marker has
// not come. So a delayed batch cannot open a transaction that nobody ends, and a delayed marker cannot end the next one.
// Epochs cannot tell: in version 1 of the protocol all transactions of a producer have the same.
//
// Where entries are lost, any of them may have been a marker. What is open there is in doubt, neither shown nor passed over
// (committed-reader.ts), until its own marker shows that it had not ended, or an administrator settles it:
//
//   | batch, serial 12 | lost | commit, serial 12 |                        committed
//   | batch, serial 12 | lost | batch, serial 13 | commit, serial 13 |     12 stays in doubt: nothing here tells how it ended
//
// Promise: pure. Left to others: sequences (producers.ts), asking the coordinator (broker).

import { refuse, type Refusal } from "../errors.ts";
import type { NewMarker } from "../records/control-batch.ts";
import { hasOpen, type ProducerBatch, type ProducerState, type WrittenBatch } from "./producers.ts";

/** The coordinator's confirmation that a partition belongs to a producer's transaction. */
export interface Verification {
  readonly serial: number;
  /** Of the protocol; in 2 every transaction has its own epoch, so its sequences begin at 0. */
  readonly version: number;
}

/** Who writes in a transaction that the coordinator has confirmed. */
export interface VerifiedProducer extends Verification {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface TransactionMarker extends Omit<NewMarker, "timestamp"> {
  /** Of the transaction that it ends; noSerial: an administrator's, for whatever is open. */
  readonly serial: number;
}

export const noSerial = -1;

/** The coordinator could not be asked. Every partition takes this serial for ended, so it refuses the batch. */
export const unconfirmed: Verification = { serial: noSerial - 1, version: 1 };

/** Whether the producer has a transaction open in that epoch: its further batches need no verification. */
export function isOpenIn(state: ProducerState | undefined, producerEpoch: number): boolean {
  return state?.epoch === producerEpoch && hasOpen(state);
}

/** Why a batch whose epoch and sequence are in order may not be appended; null: it may. */
export function refuseBatch(
  state: ProducerState | undefined,
  { producerId, producerEpoch, baseSequence, transactional }: ProducerBatch,
  verification: Verification | undefined,
): Refusal | null {
  if (transactional !== true) {
    // Also between two transactions: a plain batch needs no right to the transactional id, and could raise its epoch.
    if (state?.transaction === undefined) return null;
    const detail = `Cannot append batch of producer ${producerId} outside of a transaction`;
    return refuse("invalid_txn_state", detail);
  }
  const isVerified =
    verification === undefined
      ? isOpenIn(state, producerEpoch)
      : !hasEnded(state, verification.serial);
  if (!isVerified) {
    // Retryable: the next try asks the coordinator again, which knows whether the transaction is over.
    const detail = `Cannot append batch of producer ${producerId}: its coordinator has not confirmed an open transaction`;
    return refuse("coordinator_not_available", detail);
  }
  if (state !== undefined || verification?.version !== 2 || baseSequence <= 0) return null;
  const detail = `Cannot append batch of producer ${producerId}: base sequence must be 0, got ${baseSequence}`;
  return refuse("out_of_order_sequence_number", detail);
}

/** Why a batch with the sequences of `written` is not its duplicate; null: it is. If one from before the open
 *  transaction counted, that transaction would commit without these records. */
export function refuseDuplicate(
  state: ProducerState | undefined,
  { producerId, baseSequence, transactional }: ProducerBatch,
  written: WrittenBatch,
): Refusal | null {
  if (transactional !== true) return null;
  if (hasOpen(state) && written.baseOffset >= state!.transaction!.firstOffset) return null;
  const detail = `Cannot append batch of producer ${producerId}: sequence ${baseSequence} was used before this transaction`;
  return refuse("out_of_order_sequence_number", detail, { members: { isReused: true } });
}

/** The marker of that transaction has come, or a later one. */
export function hasEnded(state: ProducerState | undefined, serial: number): boolean {
  return serial !== noSerial && serial <= (state?.transaction?.endedSerial ?? noSerial);
}

/** Whether the marker is that of the transaction of the producer's last batch, also if entries were lost since. */
export function isOwnMarker(
  state: ProducerState | undefined,
  { type, producerEpoch, serial }: Pick<TransactionMarker, "type" | "producerEpoch" | "serial">,
): boolean {
  const named = state?.transaction?.serial;
  if (named !== undefined) return serial === named;
  // Batches from before level 4 name none. Only in version 2 of the protocol has a coordinator's commit the epoch behind that of its
  // records, and there an epoch has one transaction. Without records behind the loss, this may be the commit of a new
  // producer of version 1 that wrote only what is lost.
  return type === "commit" && serial !== noSerial && isOpenIn(state, producerEpoch - 1);
}

/** Why a marker may not be appended; null: it may. A coordinator's is never refused for its epochs: the outcome is
 *  committed, and readers wait for it. An administrator's follows Kafka's rules. */
export function refuseMarker(
  state: ProducerState | undefined,
  { producerId, producerEpoch, coordinatorEpoch, serial }: TransactionMarker,
): Refusal | null {
  const action = `Cannot end the transaction of producer ${producerId}`;
  if (hasEnded(state, serial))
    return refuse("concurrent_transactions", `${action}: its marker is being written`);
  if (serial !== noSerial || state === undefined) return null;
  if (producerEpoch < state.epoch) {
    const detail = `${action}: epoch must be at least ${state.epoch}, got ${producerEpoch}`;
    return refuse("invalid_producer_epoch", detail);
  }
  const newest = state.transaction?.coordinatorEpoch ?? -1;
  if (coordinatorEpoch >= newest) return null;
  const detail = `${action}: coordinator epoch must be at least ${newest}, got ${coordinatorEpoch}`;
  return refuse("transaction_coordinator_fenced", detail);
}
