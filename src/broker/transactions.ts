// Transactions as the doors call them: any node takes any request and finds who coordinates the transactional id.
//
//   init ------> records.produce({ transaction }) ... commitOffsets ... ------> end --> the next transaction
//   producer     in version 2 both add their partitions by themselves          answers with its producer

import type { Done, Refusal } from "../errors.ts";
import type { Ruling } from "../partition/aborted-transactions.ts";
import type { TransactionMarker } from "../partition/transaction-rules.ts";
import type {
  AnswerOf,
  ListedTransaction,
  Producer,
  RequestOf,
  TransactionVersion,
} from "../transactions/requests.ts";
import type { Where } from "./broker.ts";
import type { AnswerOf as GroupAnswer, RequestOf as GroupRequest } from "./groups.ts";

export type { ListedTransaction, Producer, TransactionVersion };

/** In whose transaction something is written. */
export interface InTransaction {
  readonly transactionalId: string;
  readonly version: TransactionVersion;
  /** From `begin`, which has added the partitions: the coordinator is not asked again. */
  readonly serial?: number;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface AddedPartitions extends InTransaction, Producer {
  readonly partitions?: readonly TopicPartition[];
  /** Adds the partition that holds this group's offsets. */
  readonly groupId?: string | undefined;
  /** Adds nothing: transaction_abortable unless all of them belong to the open transaction. */
  readonly verifyOnly?: boolean;
}

/** "promptly": anywhere, on behalf of a client that retries by itself. A long search would keep it at a node that is cut off. */
export type Route = Where | "promptly";

/** `where` is about the coordinator that decides, "anywhere" when left out. Requests, answers and their refusals are
 *  described in transactions/requests.ts. Nothing rejects. */
export interface TransactionVerbs {
  init(request: Omit<RequestOf<"init">, "kind">, where?: Where): Promise<AnswerOf<"init">>;
  /** Both for atomic commits (src/broker/atomic). */
  raiseFence(transactionalId: string): Promise<AnswerOf<"raiseFence">>;
  begin(
    request: Omit<RequestOf<"begin">, "kind" | "topics"> &
      Pick<AddedPartitions, "partitions" | "groupId">,
  ): Promise<AnswerOf<"begin">>;
  /** All of them or none, in one record. Refuses also unknown_topic_or_partition. */
  addPartitions(request: AddedPartitions, route?: Route): Promise<AnswerOf<"addPartitions">>;
  /** addPartitions at this node has lately shown that the producer id belongs to the transactional id. */
  isKnownOwner(transactionalId: string, producerId: number): boolean;
  /** A group's offsets, which count when the transaction commits; `where` is about the group's coordinator. */
  commitOffsets(
    transaction: InTransaction & Producer,
    commit: Omit<GroupRequest<"commitOffsets">, "kind" | "transaction">,
    where?: Where,
  ): Promise<GroupAnswer<"commitOffsets">>;
  /** In version 2 it may be asked again whatever came of it. */
  end(request: Omit<RequestOf<"end">, "kind">, where?: Where): Promise<AnswerOf<"end">>;

  describe(transactionalId: string, where?: Where): Promise<AnswerOf<"describe">>;
  /** "here": those that this node coordinates. */
  list(where?: Where): Promise<readonly ListedTransaction[] | Refusal>;
  /** The node that coordinates the id; its partition's leader is elected when there is none. A node that is cut off guesses. */
  coordinatorOf(
    transactionalId: string,
  ): Promise<{ readonly ok: true; readonly nodeId: number } | Refusal>;
  /** An administrator ends what a producer has open in one partition, whatever its coordinator knows (KIP-664). Refuses
   *  invalid_producer_epoch, transaction_coordinator_fenced, and as appends do. Of the internal topics only that of offsets has transactions. */
  writeMarker(
    place: TopicPartition,
    marker: Omit<TransactionMarker, "serial">,
    where?: Where,
  ): Promise<Done>;
  /** An administrator says how one transaction in doubt has ended; what is open stays so. Refuses as list() and
   *  Partition.settleDoubt() do. */
  settleDoubt(place: TopicPartition, ruling: Ruling): Promise<Done>;
}
