// What a fetch asks of the broker, and what it gets. Left to others: how it is read (fetch.ts).

import type { Refusal } from "../errors.ts";
import type { AbortedTransaction } from "../partition/aborted-transactions.ts";
import type { Isolation, ReadConsistency, Where } from "../partition/append.ts";
import type { ReadLimit } from "./read-limit.ts";

export interface FetchPosition {
  readonly topic: string;
  /** If given, a topic of that name with another id counts as unknown. */
  readonly topicId?: string | undefined;
  readonly partition: number;
  /** Next offset wanted. */
  readonly offset: number;
  readonly maxBytes: number;
  /** The epoch that the caller believes in, else fenced_leader_epoch or, at a follower, unknown_leader_epoch; below 0 or
   *  left out: any. */
  readonly leaderEpoch?: number;
}

/** How far somebody has seen a partition, or written to it. */
export interface SeenOffset {
  readonly partition: number;
  /** Next offset. */
  readonly offset: number;
}

/** The same, by partition of one topic. A read that brings it is answered by nobody who has less. */
export type SeenOffsets = ReadonlyMap<number, number>;

export interface FetchRequest {
  /** Kafka's client.rack; left out: the client stands beside this node. */
  readonly rack?: string;
  /** "committed" when left out. */
  readonly isolation?: Isolation;
  /** "leader" when left out. */
  readonly consistency?: ReadConsistency;
  /** Only in a request of one topic, and after reach(). */
  readonly seen?: SeenOffsets;
  /** "anywhere" when left out. */
  readonly where?: Where;
  /** A partition that is known to be offline is refused at once. Else only after one has waited for a leader in vain. */
  readonly skipsOffline?: boolean;
  /** Of one topic or of many, in the order in which they are filled; the first non-empty one returns a whole batch at least.
   *  Later ones without a replica here share the room. */
  readonly positions: readonly FetchPosition[];
  readonly maxBytes: number;
  readonly minBytes: number;
  readonly maxWaitMs: number;
  /** Ends the wait at once and frees it, and reading from the disk as soon as that has brought something, or after a second. */
  readonly signal?: AbortSignal;
  /** For the portions of one fetch, which do not wait: they share it. */
  readonly limit?: ReadLimit;
  /** What a long wait has let go is not read again: the answer has no batches then, and says `isOnlyCounted`. */
  readonly mayOnlyCount?: boolean;
  /** For who looks into them: batches come without compression, of those that unpack to much a part, and aborted ones
   *  without their records. */
  readonly plain?: boolean;
  /** Among regions, no leader is asked when this region has more than fits, or more than these many records. `endsApart`: the
   *  reader ends each partition by itself, so the leaders are asked about those that are read to their replicas' ends. */
  readonly history?: { readonly records: number; readonly endsApart?: boolean } | undefined;
}

export interface FetchedPartition {
  readonly ok: true;
  readonly partition: number;
  /** Whole RecordBatch v2s, each a view; the first may begin before the wanted offset. Valid until release(). */
  readonly batches: readonly Uint8Array[];
  /** Of a committed read: the aborted transactions with records among them, in their order; left out: none. */
  readonly aborted?: readonly AbortedTransaction[];
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  readonly leaderEpoch: number;
  /** Every transaction that has ended has its marker before this offset; left out: none is known. */
  readonly markersEnd?: number | undefined;
}

export interface FetchResponse {
  /** In the order asked for. */
  readonly partitions: readonly (FetchedPartition | (Refusal & { readonly partition: number }))[];
  /** There may be more that fits: see read-limit.ts. */
  readonly isCutShort?: boolean;
  /** See `mayOnlyCount`. */
  readonly isOnlyCounted?: boolean;
  /** It is history: the bounds are those of replicas of this age, ms, and the logs may go on beyond them. */
  readonly historyAgeMs?: number | undefined;
  /** The caller is done with every batch's bytes. Called exactly once. */
  release(): void;
}

/** Of their batches. */
export function storedBytes(partitions: FetchResponse["partitions"]): number {
  let bytes = 0;
  for (const one of partitions) if (one.ok) for (const { length } of one.batches) bytes += length;
  return bytes;
}
