// What the coordinator of transactional ids is asked, and what it answers: plain data, for any node passes it on.
//
// An answer is what stands here, or a Refusal. While the markers of a transaction are written, its producer's next requests
// wait, a second at most, and then hear concurrent_transactions.

import type { AnswerIn, RequestIn } from "../coordinator/machine.ts";
import type { Status, TopicPartitions } from "./transaction-record.ts";

export interface Producer {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** Of the protocol. In 1 a producer adds partitions before it writes and keeps its epoch; in 2 a write adds its
 *  partition, and every transaction has a new epoch (KIP-890). */
export type TransactionVersion = 1 | 2;

export interface ListedTransaction {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly status: Status;
  /** Of its last transaction, ms since the epoch; -1: it had none. */
  readonly startTime: number;
}

/** No transaction is open, and the last one has all its markers. */
export const isAtRest = ({ status }: { readonly status: Status }): boolean =>
  status !== "Ongoing" && !status.startsWith("Prepare");

interface Exchanges {
  /** Aborts what is open and raises the epoch, which fences whoever had the id. Refuses invalid_transaction_timeout,
   *  producer_fenced. */
  init: {
    request: {
      readonly timeoutMs: number;
      /** Who recovers from an error names itself, and is refused if another has come since; null: a new instance. */
      readonly current: Producer | null;
      /** Fences also a producer whose epoch is ahead of the coordinator's, as after a loss. */
      readonly renewsProducerId?: boolean;
    };
    answer: Producer;
  };
  /** As `init`, for atomic commits: they must show the answer from now on. Any `init` shuts them out. */
  raiseFence: { request: object; answer: { readonly fenceEpoch: number } };
  /** Begins an atomic commit with one record. One that is open gets a second to end, and is then aborted. Refuses
   *  producer_fenced, idempotency_key_reused, too_many_idempotency_keys. */
  begin: {
    request: {
      readonly topics: readonly TopicPartitions[];
      readonly timeoutMs: number;
      /** null: the id is an internal one. */
      readonly fenceEpoch: number | null;
      /** "": there is no idempotency key. */
      readonly bodyHash: string;
    };
    /** Unless `receipts` is empty it was committed before, and nothing has begun. */
    answer: Producer & { readonly serial: number; readonly receipts: string };
  };
  /** Begins a transaction if none is open. Refuses producer_fenced, invalid_producer_id_mapping. */
  addPartitions: {
    request: Producer & {
      readonly topics: readonly TopicPartitions[];
      readonly version: TransactionVersion;
      /** Adds nothing: transaction_abortable unless all of them belong to the open transaction. */
      readonly verifyOnly: boolean;
    };
    /** `serial`: with which partitions take the transaction's first batches. `time`: the coordinator's; older nodes tell none. */
    answer: { readonly serial: number; readonly time?: number };
  };
  /** The outcome is final when it is answered. Refuses as addPartitions does, and invalid_txn_state. */
  end: {
    request: Producer & {
      readonly outcome: "commit" | "abort";
      readonly version: TransactionVersion;
      /** Of the transaction that is meant, -1: none was open. While another is open it is refused with concurrent_transactions. */
      readonly serial?: number;
      /** The answer waits until every partition has its marker, a second at most. */
      readonly awaitMarkers?: boolean;
      /** Of atomic commits alone: what a later `begin` is told in place of beginning; "": nothing. */
      readonly receipts?: string;
    };
    /** Who writes the next transaction; `isComplete`: every partition has its marker. */
    answer: Producer & { readonly isComplete: boolean };
  };
  /** Refuses transactional_id_not_found. */
  describe: {
    request: object;
    answer: ListedTransaction &
      Producer & { readonly timeoutMs: number; readonly topics: readonly TopicPartitions[] };
  };
  /** Of one partition of the log: a page of its ids behind the one that is named; `next` null: the last. */
  list: {
    /** `confirms`: a deposed leader, who lacks the newest commits, does not answer. */
    request: { readonly confirms?: boolean };
    answer: { readonly transactions: readonly ListedTransaction[]; readonly next: string | null };
  };
  /** Of one partition of the log, since level 3: no commit is decided until the release, or for holdMsMax; so a backup finds
   *  every transaction wholly before or wholly behind the ends that it notes. May be repeated. Refuses concurrent_transactions
   *  during the hold of another token, and for as long again after it. */
  holdCommits: {
    request: { readonly token: string; readonly releases: boolean };
    /** `since`: the same as long as the hold has had no break; null: there is none. `committing`: decided before it, and
     *  without all their markers. */
    answer: { readonly since: number | null; readonly committing: number };
  };
  /** The coordinator's own node has tried to write the markers; `left`: where it could not. */
  markersWritten: {
    request: { readonly serial: number; readonly left: readonly TopicPartitions[] };
    answer: object;
  };
}

export type RequestKind = keyof Exchanges;

export type RequestOf<K extends RequestKind> = RequestIn<Exchanges[K], K, "transactionalId">;
export type AnswerOf<K extends RequestKind> = AnswerIn<Exchanges[K]>;

export type TransactionRequest = { readonly [K in RequestKind]: RequestOf<K> }[RequestKind];
export type TransactionAnswer = AnswerOf<RequestKind>;
