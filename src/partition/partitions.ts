// The partitions of a node by log id: opened on first use, looked at without opening, ended.
//
// Promise: what peek() tells of a partition that nobody opened is what opening it would show, from the journal's state
// alone (but offsets may jump behind lost writes). Left to others: which partitions there should be (broker).

import { controllerLogId } from "../consensus/identity.ts";
import type { InitialMembers, ReplicaHost } from "../consensus/replica.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { AppendQuota } from "../consensus/append-quota.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";
import type { OnAbortedAtLoss } from "./aborted-transactions.ts";
import type { PartitionBounds } from "./append.ts";
import type { LargeBatches } from "./large-batches.ts";
import {
  createPartition,
  openPartition,
  type Keep,
  type Partition,
  type PartitionOptions,
} from "./partition.ts";
import { ProducerRoom } from "./producer-room.ts";
import type { TierAccess } from "./reader.ts";

export interface PartitionsOptions {
  readonly host: ReplicaHost;
  readonly journal: Journal;
  readonly slabs: SlabPool;
  /** replica.lag.time.max.ms. */
  readonly lagMsMax: number;
  /** producer.ids.max; left out: no bound. */
  readonly producerIdsMax?: number;
  readonly large?: LargeBatches;
  readonly onAbortedAtLoss?: OnAbortedAtLoss;
}

export interface OpenOptions extends Pick<
  PartitionOptions,
  "records" | "provenance" | "place" | "isCompacted"
> {
  readonly initialMembers: InitialMembers;
}

export class Partitions {
  readonly tier: TierAccess = { read: null };
  readonly #options: PartitionsOptions & Pick<PartitionOptions, "room" | "unready">;
  readonly #open = new Map<string, Partition>();

  constructor(options: PartitionsOptions) {
    const counts = () => this.#open.values().map((one) => one.producerCount);
    const room = new ProducerRoom(options.producerIdsMax ?? Infinity, counts);
    this.#options = { ...options, room, unready: new AppendQuota(options.journal) };
  }

  /** The partition; an empty one is created when the journal has none.
   *  Called once until remove(). Rejects with storage_damaged when acknowledged entries are gone. */
  async open(logId: string, wanted: OpenOptions): Promise<Partition> {
    const { initialMembers, ...own } = wanted;
    const options = { ...this.#options, ...own, logId, tier: this.tier };
    const known = options.host.stored(logId) !== null;
    const partition = known
      ? await openPartition(options)
      : createPartition(options, initialMembers);
    this.#open.set(logId, partition);
    return partition;
  }

  /** The partition if it is open. */
  opened(logId: string): Partition | null {
    return this.#open.get(logId) ?? null;
  }

  /** Those that are open. */
  all(): Iterable<Partition> {
    return this.#open.values();
  }

  /** Null when the journal holds no such partition. Cost: a few map look-ups. */
  peek(logId: string): { readonly bounds: PartitionBounds; readonly bytes: number } | null {
    const { host, journal } = this.#options;
    const state = host.stored(logId);
    if (state === null) return null;
    const bounds = this.#open.get(logId)?.bounds() ?? boundsOf(state);
    return { bounds, bytes: journal.liveBytes(state.replica) };
  }

  /** Whether retention would drop anything. */
  async retentionDue(logId: string, keep: Keep): Promise<boolean> {
    const { host, journal } = this.#options;
    const state = host.stored(logId);
    if (state === null) return false;
    const endIndex = logIndex(state.lastIndex + 1);
    return (await journal.retentionPoint(state.replica, keep, endIndex)) !== null;
  }

  /** Of the partitions that the journal holds. */
  logIds(): Iterable<string> {
    return this.#options.host.logIds().filter((logId) => logId !== controllerLogId);
  }

  /** Which incarnation the journal holds; null for none. */
  incarnationOf(logId: string): number | null {
    return this.#options.host.incarnationOf(logId);
  }

  /** The replica has left its log, but the one that took its place is lost. See ReplicaHost. */
  setAside(logId: string): Promise<void> {
    const why =
      "is from before its partition was moved, and the only later one is not on this disk, as after a restore from an older copy";
    return this.#options.host.setAside(logId, { index: 0, why });
  }

  /** See ReplicaHost.unkept(). */
  isUnkept(logId: string): boolean {
    return this.#options.host.unkept().some((one) => one.logId === logId);
  }

  /** Ends the partition, open or not: its bytes are dead once this settles. */
  async remove(logId: string): Promise<void> {
    this.#open.delete(logId);
    await this.#options.host.remove(logId);
  }
}

/** A sole voter commits all that its log holds as soon as it leads, so the log's end is where a reader will get. */
function boundsOf(state: ReplicaState): PartitionBounds {
  const { logStart, nextOffset, lastTerm } = state;
  return {
    logStartOffset: logStart.offset,
    highWatermark: nextOffset,
    // Only its state knows which transactions are open.
    lastStableOffset: logStart.offset,
    logEndOffset: nextOffset,
    leaderEpoch: lastTerm,
  };
}
