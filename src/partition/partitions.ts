// The partitions of a node by log id: opened on first use, looked at without opening, ended.
//
// Promise: what peek() tells of a partition that nobody opened is what opening it would show, from the journal's state
// alone (but offsets may jump behind lost writes). Left to others: which partitions there should be (broker).

import type { InitialMembers, ReplicaHost } from "../consensus/replica.ts";
import type { SlabPool } from "../bytes/slab.ts";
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
import type { RecordMachine } from "./record-machine.ts";
import type { TierAccess } from "./reader.ts";

/** The controller's log is a replica, but no partition. */
const controllerLogId = "controller";

export interface PartitionsOptions {
  readonly host: ReplicaHost;
  readonly journal: Journal;
  readonly slabs: SlabPool;
  /** replica.lag.time.max.ms. */
  readonly lagMsMax: number;
  readonly large?: LargeBatches;
  readonly onAbortedAtLoss?: OnAbortedAtLoss;
}

export interface OpenOptions {
  readonly initialMembers?: InitialMembers;
  /** What its records mean on this node. */
  readonly records?: RecordMachine;
  /** See StateMachine. */
  readonly isCopy?: boolean;
  /** See PartitionOptions. */
  readonly place?: PartitionOptions["place"];
}

export class Partitions {
  readonly tier: TierAccess = { read: null };
  readonly #options: PartitionsOptions;
  /** States of the partitions that the journal holds; the journal keeps each current. */
  readonly #numbers = new Map<string, ReplicaState["replica"]>();
  readonly #open = new Map<string, Partition>();

  constructor(options: PartitionsOptions) {
    this.#options = options;
    for (const { logId, replica } of options.journal.replicas()) {
      if (logId !== controllerLogId) this.#numbers.set(logId, replica);
    }
  }

  /** The partition; an empty one is created when the journal has none (without `initialMembers`, this node is its only
   *  voter).
   *  Called once until remove(). Rejects with storage_damaged when acknowledged entries are gone. */
  async open(logId: string, wanted: OpenOptions = {}): Promise<Partition> {
    const { initialMembers, records, isCopy = false, place } = wanted;
    const options = { ...this.#options, logId, records, isCopy, place, tier: this.tier };
    const known = this.#numbers.has(logId);
    const partition = known
      ? await openPartition(options)
      : createPartition(options, initialMembers);
    this.#numbers.set(logId, partition.number);
    this.#open.set(logId, partition);
    return partition;
  }

  /** See ReplicaHost. Before any is opened; nothing happens where the journal holds the partition. */
  async createLost(logId: string, incarnation: number): Promise<void> {
    if (this.#numbers.has(logId)) return;
    this.#numbers.set(logId, await this.#options.host.createLost(logId, incarnation));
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
    const number = this.#numbers.get(logId);
    if (number === undefined) return null;
    const { journal } = this.#options;
    const bounds = this.#open.get(logId)?.bounds() ?? boundsOf(journal.state(number));
    return { bounds, bytes: journal.liveBytes(number) };
  }

  /** Whether retention would drop anything. */
  async retentionDue(logId: string, keep: Keep): Promise<boolean> {
    const number = this.#numbers.get(logId);
    if (number === undefined) return false;
    const { journal } = this.#options;
    const endIndex = logIndex(journal.state(number).lastIndex + 1);
    return (await journal.retentionPoint(number, keep, endIndex)) !== null;
  }

  /** Of the partitions that the journal holds. */
  logIds(): Iterable<string> {
    return this.#numbers.keys();
  }

  /** Which incarnation the journal holds; null for none. */
  incarnationOf(logId: string): number | null {
    const number = this.#numbers.get(logId);
    return number === undefined ? null : this.#options.journal.state(number).incarnation;
  }

  /** Ends the partition, open or not: its bytes are dead once this settles. */
  async remove(logId: string): Promise<void> {
    this.#open.delete(logId);
    if (!this.#numbers.delete(logId)) return;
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
