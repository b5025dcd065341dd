// What goes into a partition's append and what comes out, and the check that decides between them.
//
// Promise: decide() is synchronous and has no effect; an earlier answer (key or sequence) comes before any condition,
// for a retry must hear what became of its first try even if the log has moved since. Left to others: doing it
// (appender.ts), whether the batch is one that a client may send (records).

import type { Slice } from "../bytes/slab.ts";
import type { LeaderAck } from "../consensus/acknowledgements.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { PartitionState } from "./partition-state.ts";
import { sameHash, type RememberedKey } from "./idempotency.ts";
import { checkSequence, stateFor, type ProducerBatch, type WrittenBatch } from "./producers.ts";
import type { PendingState, PendingAppend, PendingKey } from "./pending-state.ts";
import {
  refuseBatch,
  refuseDuplicate,
  type TransactionMarker,
  type Verification,
} from "./transaction-rules.ts";
import { behindEarlier } from "./refused-batches.ts";
import { refuseSealed } from "./seal.ts";

/** all: at commit; leader: when durable at the leader; none: at once; all-regions: as all, and the broker then waits for a
 *  replica in each region (broker/all-regions.ts). */
export type Acks = "all" | "all-regions" | "leader" | "none";

/** All that are given must hold. */
export interface Conditions {
  /** Log end offset, in-flight appends included. */
  readonly expectedOffset?: number;
  /** Fence token that must be the one set; undefined asks nothing. */
  readonly fence?: string;
  /** A mirror's batch: the log must be sealed in this owner epoch (seal.ts). */
  readonly copiedIn?: number;
  /** The batch must not be the first that is known of its producer (broker/batch-order.ts). */
  readonly followsAnother?: boolean;
}

export interface Idempotency {
  readonly principal: string;
  readonly key: string;
  /** 16 bytes. */
  readonly bodyHash: Uint8Array;
  /** Partition count by which keyless records were placed; 0 when each named its partition. */
  readonly partitionCount: number;
  /** The topic's newest count that was known when the records were placed (broker/idempotent-placement.ts). Left out:
   *  their place does not depend on it. */
  readonly knownCount?: number;
}

/** Asks a partition for the first try of a key. */
export type KeyQuestion = Required<Pick<Idempotency, "principal" | "key" | "knownCount">>;

export interface AppendRequest {
  /** One validated RecordBatch v2, borrowed until the promise settles; stamped in place. */
  readonly batch: Slice;
  readonly acks: Acks;
  readonly conditions?: Conditions;
  readonly idempotency?: Idempotency;
  /** message.timestamp.type is LogAppendTime: the leader stamps its time into the batch. */
  readonly stampTime?: boolean;
  /** The node's own records: they are not refused where others have to wait for room. Coordinators bound theirs by time. */
  readonly isOwn?: boolean;
  /** acks=all is refused with not_enough_replicas while fewer voters are in sync. */
  readonly minInsyncReplicas?: number;
  /** What the first batch of a transaction needs. */
  readonly verification?: Verification;
  /** The batch is this marker, which Partition.endTransaction() has checked. */
  readonly marker?: TransactionMarker;
  /** The address whose share a new producer takes (producer-room.ts); left out: that of all without one. */
  readonly caller?: string | undefined;
  /** The node that forwarded it; left out: this one took it in. */
  readonly origin?: number;
  /** With acks=all: that node takes a `leaderAck` in place of the commit. */
  readonly asVoter?: boolean;
}

export interface AppendedBatch {
  readonly ok: true;
  readonly baseOffset: number;
  readonly recordCount: number;
  /** Where the topic is LogAppendTime; else -1, and the records' own timestamps stand. */
  readonly logAppendTime: number;
  /** Largest record timestamp of the batch as stored, ms: with `duplicate`, of the first try. */
  readonly maxTimestamp: number;
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  /** Answered from memory of an earlier append (idempotency key or producer sequence). */
  readonly duplicate: boolean;
  /** When the key is forgotten at the latest, ms since the epoch; null without a key. */
  readonly idempotencyExpires: number | null;
  /** With acks=all-regions: the regions that have it, in order of name. */
  readonly reached?: readonly string[];
  /** It is NOT committed yet: the node that asked `asVoter` has to count this (broker/second-voter.ts). */
  readonly leaderAck?: LeaderAck;
}

export interface PartitionBounds {
  readonly logStartOffset: number;
  readonly highWatermark: number;
  /** Committed reads end before it. A lower bound while the partition's state is not loaded. */
  readonly lastStableOffset: number;
  /** In-flight appends included. */
  readonly logEndOffset: number;
  readonly leaderEpoch: number;
  /** Every transaction that has ended has its marker before this offset. Left out: none has, or an older node tells. */
  readonly markersEnd?: number | undefined;
  /** Left out: no record lies in a bucket. `endOffset` is behind the last that does. */
  readonly tier?: { readonly localStartOffset: number; readonly endOffset: number } | undefined;
}

/** Of a log that nothing was ever written to. */
export const emptyBounds: PartitionBounds = {
  logStartOffset: 0,
  highWatermark: 0,
  lastStableOffset: 0,
  logEndOffset: 0,
  leaderEpoch: 0,
};

/** Whose answer a read takes. `leader`: the leader's, up to its high watermark; a leader that was deposed and does not
 *  know it yet may answer for up to an election timeout. `local`: this node's replica, up to its own high watermark, which
 *  may lag behind (the leader's, where this node has no replica). `linearizable`: the leader's, after a majority has
 *  confirmed it. */
export type ReadConsistency = "leader" | "local" | "linearizable";

/** What one reader asks of whoever answers it. */
export interface Freshness {
  /** "leader" when left out. */
  readonly consistency?: ReadConsistency;
  /** The high watermark that this reader has seen. A replica that has less (a move has just made it, or it has crashed and
   *  forgotten its last commit) is passed over for the leader, and such a leader for a majority's word. */
  readonly endMin?: number;
  /** No leader is waited for once the partition turns out to be offline. */
  readonly skipsOffline?: boolean;
}

/** Who may answer what a partition's leader decides. `here`: this node, if it leads; else not_leader_or_follower, whose
 *  members {leader, leaderEpoch} say who does (0: unknown), and nothing was tried. Where nobody leads yet, the request
 *  causes the election and waits for it, a second at most. `anywhere`: this node asks the leader, wherever it is. */
export type Where = "here" | "anywhere";

/** `committed`: up to the last stable offset, and aborted transactions are told. `uncommitted`: up to the high
 *  watermark. */
export type Isolation = "committed" | "uncommitted";

/** The offset before which such a read ends. */
export function readEnd(
  bounds: Pick<PartitionBounds, "highWatermark" | "lastStableOffset">,
  isolation: Isolation | undefined,
): number {
  return isolation === "uncommitted" ? bounds.highWatermark : bounds.lastStableOffset;
}

/** After a follower's refusal. One whose disk fails is neither compacted nor replaced, however long that lasts: see `compacted`. */
export const goesOnAtLeader = ({ code }: Refusal, { compacted }: LogFetch): boolean =>
  code === "storage_damaged" || (code === "storage_failed" && compacted !== true);

export interface LogFetch extends Freshness {
  /** The records of a replica that lags must not be continued at the leader, whose tombstones for them may be gone. */
  readonly compacted?: boolean;
  /** "committed" when left out. */
  readonly isolation?: Isolation;
  readonly offset: number;
  readonly maxBytes: number;
  /** Another node sends no first batch that is larger, and tells its size instead. One of an older version sends it. */
  readonly batchBytesMax?: number | undefined;
}

export type AppendOutcome = AppendedBatch | Refusal;

/** What the check looks at. */
export interface Candidate {
  readonly producer: ProducerBatch | null;
  /** What an earlier batch of the producer was refused with (refused-batches.ts), or null. */
  readonly refusedBefore: Refusal | null;
  readonly key: PendingKey | null;
  readonly conditions: Conditions | undefined;
  readonly verification?: Verification;
  /** Offset that the batch would get. */
  readonly logEnd: number;
}

export type Decision =
  | { readonly kind: "append" }
  /** The same append is on its way: its outcome is this one's. */
  | { readonly kind: "follow"; readonly original: PendingAppend }
  | { readonly kind: "repeatKey"; readonly remembered: RememberedKey }
  | { readonly kind: "repeatSequence"; readonly written: WrittenBatch }
  | { readonly kind: "refused"; readonly refusal: Refusal };

const append = { kind: "append" } as const;

export function decide(
  state: PartitionState,
  pending: PendingState,
  candidate: Candidate,
): Decision {
  return (
    decideByKey(state, pending, candidate.key) ??
    decideBySequence(pending, candidate) ??
    refuseConditions(pending, candidate) ??
    append
  );
}

function decideByKey(
  state: PartitionState,
  pending: PendingState,
  key: PendingKey | null,
): Decision | null {
  if (key === null) return null;
  const original = pending.key(key.keyHash);
  if (original !== undefined) {
    const same = sameHash(original.key!.bodyHash, key.bodyHash);
    return same ? { kind: "follow", original } : reused();
  }
  const remembered = state.keys.get(key.keyHash, key.askedAt);
  if (remembered === null) return refuseCount(pending.knownCount, key.knownCount);
  return sameHash(remembered.bodyHash, key.bodyHash) ? { kind: "repeatKey", remembered } : reused();
}

function decideBySequence(
  pending: PendingState,
  { producer, refusedBefore, verification, conditions }: Candidate,
): Decision | null {
  if (producer === null) return null;
  const state = stateFor(pending.producer(producer.producerId), producer);
  const overtakes = state === undefined && conditions?.followsAnother === true;
  const verdict = checkSequence(
    state,
    producer,
    refusedBefore ?? (overtakes ? behindEarlier : null),
  );
  if (verdict.kind === "refused") return verdict;
  if (verdict.kind === "append") {
    const refusal = refuseBatch(state, producer, verification);
    return refusal === null ? null : { kind: "refused", refusal };
  }
  const { batch } = verdict;
  const refusal = refuseDuplicate(state, producer, batch);
  if (refusal !== null) return { kind: "refused", refusal };
  return batch.pending === null
    ? { kind: "repeatSequence", written: batch }
    : { kind: "follow", original: batch.pending };
}

function refuseCount(current: number, known: number | undefined): Decision | null {
  if (known === undefined || known >= current) return null;
  const detail = `Cannot append: the topic has grown from ${known} to ${current} partitions; send the request again with the same Idempotency-Key`;
  return { kind: "refused", refusal: refuse("stale_partition_count", detail) };
}

function refuseConditions(
  pending: PendingState,
  { conditions, logEnd }: Candidate,
): Decision | null {
  const refusal = refuseSealed(pending.seal, conditions?.copiedIn);
  if (refusal !== null) return { kind: "refused", refusal };
  if (conditions === undefined) return null;
  return (
    refuseFence(pending.fence, conditions.fence) ?? refuseOffset(logEnd, conditions.expectedOffset)
  );
}

function refuseFence(current: string | null, wanted: string | undefined): Decision | null {
  if (wanted === undefined || wanted === current) return null;
  const found = current === null ? "none is set" : JSON.stringify(current);
  const detail = `Cannot append: fence must be ${JSON.stringify(wanted)}, found ${found}`;
  const members = { expectedFence: wanted, currentFence: current };
  return { kind: "refused", refusal: refuse("fence_mismatch", detail, { members }) };
}

function refuseOffset(logEnd: number, expected: number | undefined): Decision | null {
  if (expected === undefined || expected === logEnd) return null;
  const detail = `Cannot append: log end must be ${expected}, found ${logEnd}`;
  const members = { expectedOffset: expected, currentOffset: logEnd };
  return { kind: "refused", refusal: refuse("expected_offset_mismatch", detail, { members }) };
}

function reused(): Decision {
  const detail = "Cannot append: the Idempotency-Key was used with another request body";
  return { kind: "refused", refusal: refuse("idempotency_key_reused", detail) };
}

/** When a key whose entry has this time is forgotten. */
export function keyExpiry(entryTime: number): number {
  return entryTime + limits.idempotencyKeyAgeMsMax;
}
