// The atomic commit as the HTTP door and programs inside a node call it: records in many partitions, a group's offsets and
// conditions, all or nothing, in one call at any node. The caller has asked authorize().

import type { Idempotency, SeenOffset } from "../broker.ts";
import type { RequestOf } from "../groups.ts";
import type { TopicPartition } from "../transactions.ts";
import type { Refusal } from "../../errors.ts";
import type { NewRecord } from "../../records/batch-builder.ts";

/** Borrowed until the commit is answered. A timestamp of -1 becomes the node's clock. */
export interface AtomicRecord extends NewRecord {
  readonly topic: string;
  /** -1: the key decides; a topic's records without a key go to one partition. */
  readonly partition: number;
}

export interface Condition extends TopicPartition {
  /** The log end. Markers and aborted records count. */
  readonly expectedOffset: number;
}

export interface Fence {
  /** A transactional id. */
  readonly id: string;
  readonly epoch: number;
}

export type GroupOffsets = Omit<RequestOf<"commitOffsets">, "kind" | "transaction">;

export interface AtomicCommit {
  readonly records: readonly AtomicRecord[];
  readonly offsets?: GroupOffsets | undefined;
  /** At most one a partition. */
  readonly conditions?: readonly Condition[] | undefined;
  readonly fence?: Fence | undefined;
  /** Not together with a fence. */
  readonly idempotency?: Omit<Idempotency, "partitionCount" | "knownCount"> | undefined;
  /** No step is tried again after so long. */
  readonly timeoutMs: number;
}

export interface AtomicReceipt extends TopicPartition {
  readonly offset: number;
  readonly timestamp: number;
}

export interface Committed {
  readonly ok: true;
  /** In the order of the records. */
  readonly receipts: readonly AtomicReceipt[];
  /** By topic id, in the order of the records: how far a replica must be to show them; null: not known. */
  readonly seen: ReadonlyMap<string, readonly SeenOffset[] | null>;
  /** An earlier call with the idempotency key has committed it. */
  readonly duplicate: boolean;
  /** Until when the key is remembered for certain, ms since the epoch; null without one. */
  readonly idempotencyExpires: number | null;
}

export interface AtomicVerbs {
  /** Settles when every partition has its part; its topics must be there. Refuses expected_offset_mismatch,
   *  producer_fenced, idempotency_key_reused, and as appends and commits of offsets do. sideEffects "none": nothing of this
   *  call will ever count; "unknown": all of it may. Cost: four flushes in a row; one for a single batch without offsets,
   *  fence or key. */
  commit(request: AtomicCommit): Promise<Committed | Refusal>;
  /** Whether a commit with the key counts or still may; also true if its coordinator does not tell. */
  mayHaveCommitted(key: Pick<Idempotency, "principal" | "key">): Promise<boolean>;
  /** Gives the id a larger epoch than it ever had. By the answer every commit under an older one is complete, or never will
   *  be: raise the fence first, then read where to go on. */
  raiseFence(id: string, timeoutMs: number): Promise<({ readonly ok: true } & Fence) | Refusal>;
}
