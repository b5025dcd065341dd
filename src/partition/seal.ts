// Who may append to a partition whose topic moves between clusters (src/mirror): its clients, or a mirror.
//
//   (0, open) -> (0, sealed) -> (1, open) -> (1, sealed) -> ...        owner epochs; steps may be left out
//
// The topic's metadata says the same, but nodes hear of that at different times. The seal is an entry of the log, so it has an
// offset. Promise: it never goes back; a sealed log takes only copies of that epoch and the markers of what is open.

import { refuse, type Refusal } from "../errors.ts";

export interface Seal {
  readonly epoch: number;
  readonly sealed: boolean;
}

export interface SealedEnd {
  readonly ok: true;
  /** Of a sealed log its end, of an open one where it was opened. */
  readonly offset: number;
  /** No transaction is open and nothing is under way: only a copy can move the end of a sealed log. */
  readonly isFinal: boolean;
}

export const neverSealed: Seal = { epoch: 0, sealed: false };

export const rankOf = ({ epoch, sealed }: Seal): number => 2 * epoch + Number(sealed);

/** `copiedIn`: the epoch of a mirror's batch, undefined for a client's. null: it may be appended. */
export function refuseSealed(seal: Seal, copiedIn: number | undefined): Refusal | null {
  if (copiedIn === undefined) return seal.sealed ? ownedElsewhere : null;
  return seal.sealed && seal.epoch === copiedIn ? null : otherEpoch(seal, copiedIn);
}

export function otherEpoch({ epoch, sealed }: Seal, asked: number): Refusal {
  const detail = `Cannot act in owner epoch ${asked}: the partition is ${sealed ? "sealed" : "open"} in epoch ${epoch}`;
  return refuse("precondition_failed", detail);
}

const ownedElsewhere = refuse("topic_is_mirrored", "Cannot append: another cluster owns the topic");
