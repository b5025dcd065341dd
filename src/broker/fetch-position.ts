// One partition of a fetch: where it stands, what was read of it, and what is known of its end.
//
// Promise: its bounds are no older than its batches. Left to others: the order of positions, and waiting (fetch.ts).

import { refuse, type Refusal } from "../errors.ts";
import { emptyBounds, readEnd, type Freshness, type PartitionBounds } from "../partition/append.ts";
import { isLoaded } from "../partition/committed-reader.ts";
import { outOfRange, type FetchedBatches } from "../partition/reader.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../records/batch-layout.ts";
import type { FetchedPartition, FetchPosition, FetchRequest } from "./broker.ts";
import { latest } from "./log-bounds.ts";
import type { PartitionLog, Read } from "./partition-log.ts";
import type { Regions } from "./regions/regions.ts";
import type { TopicTraffic } from "./topic-traffic.ts";
import type { Topic } from "./topics.ts";
import { deletedTopic, unknownPartition, unknownTopic } from "./unknown-names.ts";
import { emptied, visibleBatches } from "./visible-batches.ts";

/** What a read's budget is. `first`: all that the fetch has, and one whole batch comes even when it is larger. `rest`: all that the
 *  fetch has left. `share`: a part of that. */
type Budget = "first" | "rest" | "share";

export class Position {
  readonly log: PartitionLog | null;
  readonly compacted: boolean;
  refusal: Refusal | null = null;
  /** It was read once at least: an offset outside the log would have been refused. */
  asked = false;
  /** There is more to read, but no batch of it fits any more. */
  full = false;
  /** Of the batch for which its last read had no room; 0: there was none. */
  nextBytes = 0;
  /** Its last read has left some of what there was then. Unlike `behind`, no later write makes it true. */
  isCut = false;
  skipsOffline: boolean;
  /** The replica here, or this region's, is read while it reaches this offset; null: never, unless the request says so. */
  homeEndMin: number | null = null;
  /** The end that the reader has seen before; -1: none. */
  readonly seen: number;
  readonly #traffic: TopicTraffic | undefined;
  readonly #asked: FetchPosition;
  readonly #request: FetchRequest;
  #next: number;
  /** The latest that came with its reads and questions. What the log knows may go back: replicas leave, and empty ones come. */
  #told = emptyBounds;
  /** Bytes that it may still take. */
  room: number;
  #batches: Uint8Array[] = [];
  readonly #reads: FetchedBatches[] = [];

  constructor(topic: Topic | null, asked: FetchPosition, request: FetchRequest) {
    this.#traffic = topic?.traffic;
    this.#asked = asked;
    this.#request = request;
    this.#next = asked.offset;
    this.room = asked.maxBytes;
    this.skipsOffline = request.skipsOffline === true;
    this.seen = request.seen?.get(asked.partition) ?? -1;
    this.compacted = topic?.view.compacted === true;
    this.log = topic?.log(asked.partition) ?? null;
    if (topic === null)
      this.refusal = (asked.topicId === undefined ? unknownTopic : deletedTopic)(asked.topic);
    else if (this.log === null) this.refusal = unknownPartition(asked.topic, asked.partition);
  }

  /** Asked anew for each read: meanwhile an empty replica may have come here, or the neighbour may be another one. */
  get consistency(): FetchRequest["consistency"] {
    const { homeEndMin, log } = this;
    const { consistency, isolation } = this.#request;
    if (homeEndMin === null || !log!.has(homeEndMin)) return consistency;
    // A damaged replica may not follow, and a wait at its end would hear of nothing.
    const isStuck =
      log!.here?.replica.damaged === true && readEnd(log!.bounds("local"), isolation) <= this.#next;
    return isStuck ? consistency : "local";
  }

  get #freshness(): Freshness {
    const { consistency, skipsOffline } = this;
    return { consistency, skipsOffline, endMin: this.homeEndMin ?? this.seen };
  }

  #offline(consistency = this.consistency): Refusal | null {
    const log = this.log!;
    if (!this.skipsOffline || log.isLedHere) return null;
    return consistency === "local" && log.isAtHome ? null : log.finder.offline();
  }

  get #bounds(): PartitionBounds {
    return latest(this.log!.bounds(this.consistency), this.#told);
  }

  /** Batches. */
  get held(): number {
    return this.#batches.length;
  }

  /** Offsets read so far. */
  get passed(): number {
    return this.#next - this.#asked.offset;
  }

  get behind(): boolean {
    const { log } = this;
    if (log === null || this.refusal !== null || this.full) return false;
    const { where, isolation } = this.#request;
    if (log.isOver || (where === "here" && !log.isLedHere)) return true;
    const bounds = this.#bounds;
    return readEnd(bounds, isolation) > this.#next || bounds.logStartOffset > this.#next;
  }

  /** A reader finds at least so many in what was read. Markers, aborted records and holes have offsets too. */
  get recordsMin(): number {
    const read = { batches: this.#batches, aborted: this.#reads.at(-1)?.aborted };
    return visibleBatches(read).reduce((sum, batch) => {
      const skipped = Math.max(0, this.#asked.offset - baseOffsetAt(batch, 0));
      return sum + Math.max(0, recordCountAt(batch, 0) - skipped);
    }, 0);
  }

  /** It was not asked yet, and this node alone cannot say where it ends. */
  get needsTrip(): boolean {
    if (this.asked || this.log === null) return false;
    return this.#request.consistency === "linearizable" || !this.log.isLedHere;
  }

  /** It was not asked yet, and what this node knows may lie before its end. So does the last stable offset of an only replica that
   *  has not loaded its state since the start. */
  get lacksEnd(): boolean {
    if (this.needsTrip) return true;
    const here = this.asked ? null : (this.log?.here ?? null);
    return here !== null && this.#request.isolation !== "uncommitted" && !isLoaded(here.replica);
  }

  /** Each of its reads is a trip. */
  get isFar(): boolean {
    return this.log?.here === null && this.#request.where !== "here";
  }

  /** A read may bring something. */
  get isUnread(): boolean {
    return this.refusal === null && (!this.asked || this.behind);
  }

  get hasMore(): boolean {
    return readEnd(this.#bounds, this.#request.isolation) > this.#next;
  }

  /** Asks the leader where the log ends. If the replica of this region does not get there in time, reads go to the leader. */
  async confirm(regions: Regions): Promise<void> {
    const log = this.log!;
    const { consistency } = this.#request;
    const { offset } = this.#asked;
    const wanted = { consistency, skipsOffline: this.skipsOffline, endMin: this.seen };
    const bounds = this.#note(this.#offline("leader") ?? (await log.currentBounds(wanted)));
    if (bounds === null) return;
    if (offset < bounds.logStartOffset) this.refusal = outOfRange(offset, bounds);
    else {
      const isReached = await log.reaches(bounds.highWatermark, regions.commitWaitMs(log));
      this.homeEndMin = isReached ? bounds.highWatermark : null;
    }
  }

  /** Instead of a read. */
  async learnBounds(): Promise<void> {
    const log = this.log!;
    const refusal = this.refusal ?? this.#offline() ?? (await log.admits(this.#request.where));
    this.#note(refusal ?? (await log.currentBounds(this.#freshness, this.#request.isolation)));
  }

  /** Positions are read one after another, and each read that asks another node is a trip. After this, one that is at its end is
   *  not read, and one whose replica here has all of the log is read without a trip. */
  async askEnd(): Promise<void> {
    const log = this.log!;
    const bounds = this.#note(this.#offline() ?? (await log.currentBounds(this.#freshness)));
    if (bounds === null) return;
    this.asked = readEnd(bounds, this.#request.isolation) === this.#next;
    const { logStartOffset, highWatermark } = bounds;
    const isWithin = this.#next >= logStartOffset && this.#next <= highWatermark;
    // A local read would wait for the replica's state, which a bad disk may never give.
    if (isWithin && log.here !== null && isLoaded(log.here.replica) && log.has(highWatermark))
      this.homeEndMin = highWatermark;
  }

  /** Reads on; the bytes that were added, at once when the log is open and its cache has them. */
  read(bytesMax: number, budget: Budget): number | Promise<number> {
    const { log } = this;
    this.isCut = false;
    if (log === null || this.refusal !== null || this.full) return 0;
    this.asked = true;
    const room = Math.min(bytesMax, this.room);
    // #read() refuses one that is offline, without a wait for its leader.
    const admitted = this.#offline() === null ? log.admits(this.#request.where) : null;
    const read =
      admitted === null
        ? this.#read(log, room, budget)
        : admitted.then((refusal) => refusal ?? this.#read(log, room, budget));
    return read instanceof Promise
      ? read.then((late) => this.#take(late, room, budget))
      : this.#take(read, room, budget);
  }

  countTraffic(): void {
    const traffic = this.#traffic;
    if (traffic === undefined) return;
    traffic.reads += 1;
    if (this.refusal !== null) traffic.readsRefused += 1;
    traffic.recordsOut += this.passed;
    for (const batch of this.#batches) traffic.bytesOut += batch.length;
  }

  result(): FetchedPartition | (Refusal & { readonly partition: number }) {
    const { topic, partition } = this.#asked;
    const { log } = this;
    if (this.refusal !== null) return { ...this.refusal, partition };
    if (log === null || log.isOver) return { ...unknownPartition(topic, partition), partition };
    const { highWatermark, lastStableOffset, logStartOffset, leaderEpoch, markersEnd } =
      this.#bounds;
    const aborted = this.#reads.at(-1)?.aborted;
    const isHiding = aborted !== undefined && this.#request.plain === true;
    const batches = isHiding ? emptied({ batches: this.#batches, aborted }) : this.#batches;
    return {
      ok: true,
      partition,
      batches,
      aborted,
      highWatermark,
      lastStableOffset,
      logStartOffset,
      leaderEpoch,
      markersEnd,
    };
  }

  release(): void {
    while (this.#reads.length > 0) this.#reads.pop()!.release();
    if (this.#batches.length > 0) this.#batches = [];
  }

  /** Keeps the answer to a question for the bounds; null: it is a refusal. */
  #note(told: PartitionBounds | Refusal): PartitionBounds | null {
    if ("ok" in told) this.refusal ??= told;
    else this.#told = latest(told, this.#told);
    return "ok" in told ? null : told;
  }

  #read(log: PartitionLog, room: number, budget: Budget): Read | Promise<Read> {
    const offline = this.#offline();
    if (offline !== null) return offline;
    const { leaderEpoch = -1 } = this.#asked;
    const refusal = leaderEpoch < 0 ? null : refuseEpoch(leaderEpoch, log.bounds().leaderEpoch);
    // A later epoch means that this leader is out of date, or that the topic was made anew: librdkafka keeps the former
    // one's epoch for ever. A majority tells which.
    const isInDoubt = refusal?.code === "unknown_leader_epoch" && log.isLedHere;
    if (refusal !== null && !isInDoubt) return refusal;
    const { isolation } = this.#request;
    const consistency = isInDoubt ? "linearizable" : this.consistency;
    return log.fetch({
      offset: this.#next,
      compacted: this.compacted,
      skipsOffline: this.skipsOffline,
      maxBytes: Math.max(room, 1),
      batchBytesMax: budget === "first" ? undefined : Math.max(room, 0),
      consistency,
      endMin: this.homeEndMin ?? this.seen,
      isolation,
    });
  }

  #take(read: Read, room: number, budget: Budget): number {
    if (!read.ok) return this.#refused(read);
    this.#told = latest(read.bounds ?? this.log!.bounds(this.consistency), this.#told);
    this.nextBytes = read.withheldBytes ?? 0;
    let taken = 0;
    for (const batch of read.batches) {
      const forced = budget === "first" && taken === 0;
      if (!forced && taken + batch.length > room) {
        this.nextBytes = batch.length;
        break;
      }
      this.#batches.push(batch);
      this.#next = nextOffsetAt(batch, 0);
      taken += batch.length;
    }
    if (this.nextBytes > 0 && budget !== "share") this.full = true;
    const end =
      read.bounds === undefined ? Infinity : readEnd(read.bounds, this.#request.isolation);
    this.isCut = this.nextBytes > 0 || (taken > 0 && this.#next < end);
    // No read follows: compaction might have removed from it the marker up to which a client drops what is aborted.
    if (read.aborted !== undefined && read.aborted.length > 0) this.full = true;
    this.room -= taken;
    if (taken > 0) this.#reads.push(read);
    else read.release();
    return taken;
  }

  /** What was read before the refusal is served first: the next request meets the refusal itself. */
  #refused(refusal: Refusal): number {
    if (this.#batches.length > 0 && this.log?.isOver === false) this.full = true;
    else {
      this.refusal = refusal;
      this.release();
    }
    return 0;
  }
}

function refuseEpoch(wanted: number, found: number): Refusal | null {
  if (wanted === found) return null;
  const code = wanted < found ? "fenced_leader_epoch" : "unknown_leader_epoch";
  return refuse(code, `Cannot read in leader epoch ${wanted}: it is ${found} here`);
}
