// The queue of one input partition, and the groups in which partitions are read and compared.
//
// Promise: a group answers from its last look at its partitions until one of them changes. So the choice of a record costs a
// look at one group, and a step for each of the others. Left to others: filling the queues (input-topic.ts).

import type { Page } from "../../../edge/client/client.ts";
import type { InputRecord } from "../../dataflow/ports.ts";

/** A partition that has been at its end for so long delays stream time by no more than that. */
export const idleMs = 1_000;
/** What a queued record takes in memory beside its key, value and headers. */
export const recordOverheadBytes = 200;

export interface TimedRecord extends InputRecord {
  /** What it counts for in stream time, ms; -1: nothing. */
  time: number;
  /** The time by which it is ordered among other partitions' records: `time`, but see rankTombstones(). */
  rank: number;
}

/** Of a topic whose times lie in the values; also a value that is read as null. It alone has a rank and no time. */
const isUntimedTombstone = ({ rank, time }: TimedRecord): boolean => time < 0 && rank >= 0;

interface Start {
  readonly offset: number;
  readonly time: number;
  readonly isGlobal: boolean;
  readonly suspectsEnd: number;
  readonly readsAgain: boolean;
}

type Bounds = Page["partitions"][number];
/** `now`: monotonic ms. */
type Arrival = Readonly<Record<"askedTick" | "tick" | "now", number>>;

export class InputPartition {
  readonly group: PartitionGroup;
  readonly partition: number;
  /** Behind the queue. -1: wherever the log starts. */
  readOffset: number;
  /** An earlier run had got so far; -1: it goes on where that one was. */
  readonly againEnd: number;
  /** When the last answer was asked for, if it reached the log's end; in the order of `Surroundings.tick`. -1: it did not. */
  endSeenTick = -1;
  /** When the queue came. */
  arrivedTick = 0;
  /** Since when nothing has come though the end was reached; monotonic ms. */
  quietSince = Infinity;
  isOutOfReach = false;
  /** Since when records of other topics wait for it to come into reach; monotonic ms. */
  awaitedSince: number | null = null;
  /** Where committed records ended at the last answer; -1: none has come. */
  endOffset = -1;
  /** As that, with what an open transaction holds up. */
  #highWatermark = -1;
  /** The highest time of a record that was taken, ms; -1: none was. */
  time: number;
  /** About what the queue takes in memory. */
  queuedBytes = 0;
  /** The first record that was not taken. */
  head: TimedRecord | undefined;
  readonly #isGlobal: boolean;
  readonly #suspectsEnd: number;
  #queue: readonly TimedRecord[] = [];
  #taken = 0;

  constructor(group: PartitionGroup, partition: number, at: Start) {
    this.group = group;
    this.partition = partition;
    this.readOffset = at.readsAgain ? -1 : at.offset;
    this.againEnd = at.readsAgain ? at.offset : -1;
    this.time = at.time;
    this.#isGlobal = at.isGlobal;
    this.#suspectsEnd = at.suspectsEnd;
    group.partitions.push(this);
    group.changed();
  }

  /** Of the head, or of what is read next. */
  get position(): number {
    return this.head?.offset ?? this.readOffset;
  }

  /** Offsets that are known to follow the queue. */
  get unread(): number {
    return Math.max(0, this.endOffset - Math.max(0, this.readOffset));
  }

  /** Offsets that are known and not taken, also those that cannot be read yet. */
  get lag(): number {
    return Math.max(0, this.#highWatermark - Math.max(0, this.position));
  }

  /** Records of an epoch that failed are yet to be taken. */
  get hasSuspects(): boolean {
    return this.position < this.#suspectsEnd;
  }

  /** Its head comes before the other's: it is a suspect, of a global table, read again, or has the lower time. Both have one. */
  precedes(other: InputPartition): boolean {
    if (this.hasSuspects !== other.hasSuspects) return this.hasSuspects;
    if (this.#isGlobal !== other.#isGlobal) return this.#isGlobal;
    if (other.head!.offset < other.againEnd) return false;
    return this.head!.offset < this.againEnd || this.head!.rank < other.head!.rank;
  }

  /** `now`: monotonic ms. It was not read while it had a queue, so that time was no silence. */
  take(now: number): void {
    this.quietSince = Math.max(this.quietSince, now);
    this.time = Math.max(this.time, this.head!.time);
    this.head = this.#queue[++this.#taken];
    if (this.head === undefined) [this.#queue, this.#taken, this.queuedBytes] = [[], 0, 0];
    this.group.changed();
  }

  /** Answers may overlap, and overtake each other. */
  receive(records: readonly TimedRecord[], bounds: Bounds, at: Arrival): void {
    const { highWatermark, lastStableOffset = highWatermark } = bounds;
    let { nextOffset } = bounds;
    if (nextOffset < this.readOffset) return;
    const fresh = records.filter(({ offset }) => offset >= this.readOffset);
    // Tombstones at the end of a page are read again, with the record that ranks them.
    const kept = fresh.findLastIndex((record) => !isUntimedTombstone(record)) + 1;
    if (nextOffset < lastStableOffset && kept > 0 && kept < fresh.length)
      nextOffset = fresh.splice(kept)[0].offset;
    if (fresh.length > 0) {
      rankTombstones(fresh);
      this.#queue = [...this.#queue.slice(this.#taken), ...fresh];
      [this.head, this.#taken] = [this.#queue[0], 0];
      this.queuedBytes = this.#queue.reduce((sum, record) => sum + bytesOf(record), 0);
      [this.arrivedTick, this.quietSince] = [at.tick, Infinity];
    }
    [this.readOffset, this.endOffset] = [nextOffset, lastStableOffset];
    this.#highWatermark = highWatermark;
    this.endSeenTick =
      nextOffset < lastStableOffset ? -1 : Math.max(at.askedTick, this.endSeenTick);
    // A transaction that is open here may show in other partitions already, and would make its own records late.
    this.quietSince = nextOffset < highWatermark ? Infinity : Math.min(this.quietSince, at.now);
    this.group.changed();
  }

  leaveReach(): void {
    [this.isOutOfReach, this.quietSince] = [true, Infinity];
    this.group.changed();
  }

  enterReach(): void {
    [this.isOutOfReach, this.awaitedSince] = [false, null];
    this.group.changed();
  }
}

/** What a group has to say about the next record. */
interface Heads {
  /** By precedes(); null: all queues are empty. */
  readonly first: InputPartition | null;
  /** The lowest among the empty queues in reach. */
  readonly endSeenTick: number;
  readonly isAnyOutOfReach: boolean;
}

/** Times of records, ms; a queue's head counts as dealt with. */
interface Times {
  /** When the partitions were found idle or not; monotonic ms. */
  readonly now: number;
  /** Of those that are not idle. */
  readonly lowest: number;
  readonly highest: number;
  readonly isAnyIdle: boolean;
}

/** Partitions of one topic that one request reads. */
export class PartitionGroup {
  readonly partitions: InputPartition[] = [];
  /** By a request that does not wait. */
  isReading = false;
  waiting: { readonly on: ReadonlySet<InputPartition>; readonly end: AbortController } | null =
    null;
  #heads: Heads | null = null;
  #times: Times | null = null;

  /** For its partitions alone. */
  changed(): void {
    this.#heads = this.#times = null;
  }

  get heads(): Heads {
    if (this.#heads !== null) return this.#heads;
    let first: InputPartition | null = null;
    let endSeenTick = Infinity;
    let isAnyOutOfReach = false;
    for (const one of this.partitions)
      if (one.head !== undefined) first = first === null || one.precedes(first) ? one : first;
      else if (one.isOutOfReach) isAnyOutOfReach = true;
      else endSeenTick = Math.min(endSeenTick, one.endSeenTick);
    return (this.#heads = { first, endSeenTick, isAnyOutOfReach });
  }

  timesAt(now: number): Times {
    if (this.#times?.now === now) return this.#times;
    let lowest = Infinity;
    let highest = -1;
    let isAnyIdle = false;
    for (const one of this.partitions) {
      const { head } = one;
      const time = Math.max(one.time, head?.time ?? -1);
      highest = Math.max(highest, time);
      if (head === undefined && now - one.quietSince >= idleMs) isAnyIdle = true;
      else lowest = Math.min(lowest, time);
    }
    return (this.#times = { now, lowest, highest, isAnyIdle });
  }
}

/** One happened by its timestamp, and before the record behind it: in a backfill its timestamp alone would hold all of those back. */
function rankTombstones(records: readonly TimedRecord[]): void {
  for (let at = records.length - 1, next = Infinity; at >= 0; at--) {
    const record = records[at];
    if (isUntimedTombstone(record)) record.rank = Math.min(record.rank, next);
    else if (record.time >= 0) next = record.time;
  }
}

function bytesOf({ key, value, headers }: InputRecord): number {
  let bytes = recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0);
  for (const [name, text] of headers) bytes += name.length + (text?.length ?? 0);
  return bytes;
}
