// Share groups (KIP-932) as the doors call them: records are leased one by one, by more workers than there are partitions.
//
//   available --lease--> acquired --ack--------------------------> acknowledged
//       ^                  |   \--reject, or delivered too often--> dead letter, then archived
//       \--nack, time up---/
//
// Promise: a record that a group has begun before is acknowledged, delivered again or given up, whichever node dies; only
// retention takes one away. Leases, delays and the order of keys lie in the memory of the partition's leader: with another
// leader every lease is over, and its record comes again at once. Left to others: authorize() (the doors), the rules
// (src/shares).

import type { Done, Refusal } from "../errors.ts";
import type { ShareConfigs } from "../groups/share/share-configs.ts";
import type { ReadRecord } from "../records/record-iterator.ts";
import type { LeaseOrder } from "../shares/acquisition.ts";
import type { Place, StartOffset } from "../shares/state-machine.ts";
import type { Where } from "./broker.ts";
import type { Acquired } from "./shares/acquiring.ts";
import type { PartitionAcks } from "./shares/share-calls.ts";

export { deadLetterConfig, makesCopies, startConfig } from "../groups/share/share-configs.ts";
export type { Acquired, LeaseOrder, PartitionAcks, Place, ShareConfigs };

/** Bounds of one request, inclusive; beyond them it is `invalid_request`. */
export const leaseLimits = {
  topicsMax: 100,
  recordsMax: 2_000,
  leaseMsMin: 100,
  leaseMsMax: 12 * 3_600_000,
  delayMsMax: 12 * 3_600_000,
  deliveryLimitMax: 1_000,
  settlementsMax: 10_000,
  /** What is longer of a reason is cut off, in characters. */
  reasonLengthMax: 1_000,
} as const;

/** What becomes of the records of one request, in place of the group's configs. */
export interface GivingUp {
  /** A record is given up when so many deliveries have failed; left out: `share.delivery.count.limit`. Infinity,
   *  for never, only in an `internal` request. */
  readonly deliveryLimit?: number | undefined;
  /** Where it goes then; left out: `errors.deadletterqueue.topic.name`, and without that it is dropped. The topic is made
   *  as for any write; while it cannot be written the record waits. The door has checked the right to write there. */
  readonly deadLetterTopic?: string | undefined;
}

export interface LeaseRequest extends GivingUp {
  /** Made when there is none. */
  readonly groupId: string;
  /** Names. */
  readonly topics: readonly string[];
  readonly maxRecords: number;
  /** Of the batches that are read; one record comes however large it is. */
  readonly maxBytes: number;
  /** How long to wait for a first record, ms, at most a day. A waiter has one timer and is woken by what it waits for. */
  readonly waitMs: number;
  /** Left out: `share.record.lock.duration.ms`. */
  readonly leaseMs?: number | undefined;
  /** "none" when left out. */
  readonly order?: LeaseOrder | undefined;
  /** Where the group begins in a partition that it has never read; left out: `share.auto.offset.reset`, whose default is "latest". */
  readonly from?: "earliest" | "latest" | "earliestUnlessSet" | undefined;
  /** The node itself waits, and bounds how often: it does not count among the long polls. */
  readonly internal?: true;
  /** Hears how each question for a partition has ended; null: well. A wait tells of no trouble, nor do the records of others. */
  readonly onAsked?: ((logId: string, trouble: Refusal | null) => void) | undefined;
  /** Ends the wait at once; what was leased meanwhile is handed back and counts as no delivery. */
  readonly signal?: AbortSignal | undefined;
}

/** Its bytes are the garbage collector's. */
export interface LeasedRecord extends ReadRecord {
  readonly topic: string;
  readonly partition: number;
  /** Names this delivery of this record to this group, and cannot be guessed; URL-safe, under 100 characters. */
  readonly lease: string;
  /** From 1. A delivery that a leader did not live to see the end of may go uncounted. */
  readonly deliveryCount: number;
}

export interface Leased {
  readonly ok: true;
  /** Those of one partition stand together, by offset. None: the wait is over. */
  readonly records: readonly LeasedRecord[];
  /** For how long they are leased, ms. */
  readonly leaseMs: number;
}

export type Settlement = { readonly lease: string } & (
  | { readonly type: "ack" }
  /** It comes again, after `delayMs` at the earliest; or is given up, if this was its last delivery. `reason`: for the
   *  headers of the dead letter. */
  | { readonly type: "nack"; readonly delayMs?: number; readonly reason?: string }
  /** It is given up now. */
  | { readonly type: "reject"; readonly reason?: string }
  /** It comes again at once, or when the lease would have ended, and this was no delivery. */
  | { readonly type: "return"; readonly waitsOutLease?: boolean }
  /** The lease ends `leaseMs` from now; left out: as long as it was given for. */
  | { readonly type: "extend"; readonly leaseMs?: number }
);

export interface SettleRequest {
  readonly groupId: string;
  /** Of any topics and partitions. */
  readonly settlements: readonly Settlement[];
  /** Leases of other topics are refused with `topic_authorization_failed`; left out: every topic. */
  readonly allows?: ((topic: string) => boolean) | undefined;
}

export interface Settled {
  readonly ok: true;
  /** In the order asked for. null: done, and committed where it must outlive a leader. `invalid_record_state`: that lease
   *  is over (time was up, it was settled before, another node leads). `invalid_request`: it is no lease. */
  readonly outcomes: readonly (Refusal | null)[];
}

/** How far a group is in one partition. */
export interface ShareProgress {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** All before it is done. */
  readonly startOffset: number;
  /** The partition was offline when the group began: until its first lease the start offset moves with the log's end. */
  readonly followsEnd: boolean;
  readonly logStartOffset: number;
  readonly highWatermark: number;
  readonly leaderEpoch: number;
  /** Offsets from there to the high watermark that are not done; -1: the partition's leader did not tell. */
  readonly lag: number;
}

/** For who keeps a session: he holds all that he leases under one name. */
interface OfHolder {
  readonly groupId: string;
  readonly where: Where;
  /** Nobody else can guess it. */
  readonly holder: string;
  readonly places: readonly Place[];
}

export interface ShareFetch
  extends OfHolder, Pick<LeaseRequest, "maxRecords" | "maxBytes" | "waitMs" | "signal"> {
  /** No more than `maxRecords` are leased; else the last batch is, to its end. */
  readonly isRecordLimit: boolean;
}

export interface ShareVerbs {
  /** Leases what is available, of partitions in turn; on any node. Partitions without a leader are passed over, and waited
   *  for; where none has one, that is the refusal. The first request for a topic begins all of its partitions.
   *  Refuses: inconsistent_group_protocol (a group of another kind), invalid_group_id, invalid_request,
   *  unknown_topic_or_partition, overloaded (too many wait), unsupported_version (the cluster's level), and as
   *  coordinators do. */
  lease(request: LeaseRequest): Promise<Leased | Refusal>;
  /** Makes the group and fixes where it begins the topics, as a first lease does, and touches no record. Refuses as lease(). */
  begin(request: Pick<LeaseRequest, "groupId" | "topics" | "from">): Promise<Done>;
  /** Each by itself; on any node. Cost: one write for each partition, shared with whoever settles meanwhile. */
  settle(request: SettleRequest): Promise<Settled | Refusal>;
  /** Of the partitions that the group has begun, by topic and partition. Refuses group_id_not_found. */
  progress(
    groupId: string,
  ): Promise<{ readonly ok: true; readonly partitions: readonly ShareProgress[] } | Refusal>;
  /** From there on everything is delivered, with new counts; beyond the log's end means at it. The group is made when there is
   *  none. Refuses non_empty_group, unknown_topic_or_partition, invalid_request, and as lease() does. */
  setOffsets(groupId: string, offsets: readonly StartOffset[]): Promise<Done>;
  /** The group begins the topics anew at its next lease. Refuses non_empty_group, group_id_not_found. */
  deleteOffsets(groupId: string, topicIds: readonly string[]): Promise<Done>;

  /** lease() in Kafka's form: batches as they lie in the log, and which of their offsets are leased. */
  fetch(request: ShareFetch): Promise<Acquired | Refusal>;
  /** For each partition all or none; null: all are committed. Refuses as settle() does. */
  acknowledge(
    request: Pick<OfHolder, "groupId" | "where"> & {
      readonly partitions: readonly PartitionAcks[];
    },
  ): Promise<readonly (Refusal | null)[]>;
  /** Whatever the holder has comes again. */
  release(request: OfHolder): Promise<void>;
  /** At most seconds old. The group is made when there is none. */
  configs(groupId: string): Promise<ShareConfigs | Refusal>;
}

/** Of their keys, values and headers. */
export function bytesOfLeased(records: readonly LeasedRecord[]): number {
  let bytes = 0;
  for (const { key, value, headers } of records) {
    bytes += (key?.length ?? 0) + (value?.length ?? 0);
    for (const [name, text] of headers) bytes += 2 + name.length + (text?.length ?? 0);
  }
  return bytes;
}

/** Whether each topic that the group has begun passes: dead letters are copies of their records. */
export async function readsOnly(
  shares: ShareVerbs,
  groupId: string,
  passes: (topic: string) => boolean,
): Promise<boolean | Refusal> {
  const progress = await shares.progress(groupId);
  if (progress.ok) return progress.partitions.every(({ topic }) => passes(topic));
  return progress.code === "group_id_not_found" || progress;
}
