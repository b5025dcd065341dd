// Fetch: whole batches from several positions, of one topic or of many, at once or after a wait for enough of them.
//
//   read every position in order --enough, or a refusal--> answer
//        ^                          \--not enough--> wait --wake--> read on from where each position stands
//        \____________________________________________/   \--time up, caller gone, node stops--> answer
//
// Among regions all leaders are asked at once where their logs end, and the bytes come from the replicas of this region.
//
// Promise: positions are filled in the order asked for; the first non-empty one returns at least one whole batch,
// however large, later batches only while they fit and there is time; nothing polls; a wait holds no descriptor, no open read
// and few batches; the bounds of an answer are no older than its batches. Left to others: finding batches (the partition),
// records inside them (the doors).

import { Durations } from "../durations.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { emptyBounds, readEnd, type Freshness, type PartitionBounds } from "../partition/append.ts";
import { isPlain, type LargeBatches } from "../partition/large-batches.ts";
import { outOfRange, type FetchedBatches } from "../partition/reader.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../records/batch-layout.ts";
import type { ReadSurvey } from "../cluster/read-survey.ts";
import { TurnBudget } from "../turn-budget.ts";
import { nextTurn, type World } from "../world.ts";
import type { FetchedPartition, FetchPosition, FetchRequest, FetchResponse } from "./broker.ts";
import { stopping, type Shutdown } from "./shutdown.ts";
import { latest } from "./log-bounds.ts";
import type { PartitionLog, Read } from "./partition-log.ts";
import { ReadLimit } from "./read-limit.ts";
import { lags, type Regions } from "./regions/regions.ts";
import { deletedTopic, unknownPartition, unknownTopic } from "./unknown-names.ts";
import type { TopicTraffic } from "./topic-traffic.ts";
import type { Topic, Topics } from "./topics.ts";
import { emptied, visibleBatches } from "./visible-batches.ts";
import type { WaitRoom } from "./wait-room.ts";

const largeReadBytes = 256 * 1024;
/** A wait that has more only counts their bytes, and reads them again in the end: a small batch is several times its size as objects. */
export const waitingBatchesMax = 64;
/** Positions and batches that all wide fetches together read before other clients are served: one write to every partition wakes
 *  all of them. */
const stepsPerTurn = 1_024;
/** Logs that one fetch opens: a thousand held the thread for 200 ms. */
const openedPerTurn = 64;
/** Those that have found too little look again by the clock, so many steps in this time: they are woken by every write. */
const lookAgainMs = 10;

export interface FetchingParts {
  readonly world: World;
  readonly topics: Topics;
  readonly room: WaitRoom;
  readonly reads: ReadSurvey;
  readonly regions: Regions;
  readonly shutdown: Shutdown;
  readonly large: LargeBatches;
}

type OwnParts = FetchingParts & { readonly steps: TurnBudget };

export class Fetching {
  readonly #parts: OwnParts;
  readonly #looks: TurnBudget;
  /** `waits`: requests that had to wait. */
  readonly counters = { requests: 0, bytes: 0, waits: 0 };
  /** Of reading what is there; a wait for more is left out. */
  readonly durations = new Durations();

  constructor(parts: FetchingParts) {
    const steps = new TurnBudget((work) => parts.world.defer(work), stepsPerTurn);
    this.#parts = { ...parts, steps };
    this.#looks = new TurnBudget((work) => parts.world.setTimer(lookAgainMs, work), stepsPerTurn);
  }

  async fetch(request: FetchRequest): Promise<FetchResponse | Refusal> {
    if (this.#parts.shutdown.isOver) return stopping();
    this.counters.requests += 1;
    let pending = new PendingFetch(this.#parts, request);
    const { regions, world, steps } = this.#parts;
    const began = world.monotonic();
    await pending.begin(regions);
    this.durations.add(world.monotonic() - began);
    if (!pending.enough && request.maxWaitMs > 0 && request.signal?.aborted !== true) {
      const refusal = await this.#wait(pending, request);
      if (refusal !== null) return refusal;
      // The waits of a crowd end together.
      if (pending.isWide && !pending.enough) await steps.take("", request.positions.length);
      if (pending.isOnlyCounting) {
        pending.release();
        if (request.mayOnlyCount === true) return { ...pending.response(), isOnlyCounted: true };
        pending = new PendingFetch(this.#parts, request);
        await pending.begin(regions);
      }
    }
    this.counters.bytes += pending.bytes;
    pending.countTraffic();
    if (this.#parts.reads.isCounting) pending.countIn(this.#parts.reads);
    const response = pending.response();
    return request.plain === true && hasPacked(response)
      ? await this.#plain(response, request)
      : response;
  }

  async #plain(response: FetchResponse, { positions }: FetchRequest): Promise<FetchResponse> {
    const { partitions } = response;
    try {
      const unpacked = await this.#parts.large.plainEach(
        partitions.map((one, at) => ({
          batches: one.ok ? one.batches : [],
          fromOffset: positions[at].offset,
        })),
      );
      const plain = partitions.map((one, at) => {
        const batches = unpacked[at];
        if (!one.ok) return one;
        return "ok" in batches ? { ...batches, partition: one.partition } : { ...one, batches };
      });
      return { ...response, partitions: plain };
    } catch (thrown) {
      response.release();
      throw thrown;
    }
  }

  async #wait(pending: PendingFetch, request: FetchRequest): Promise<Refusal | null> {
    const wait = { ms: request.maxWaitMs, signal: request.signal };
    const { room, world } = this.#parts;
    const waiter = room.enter(world, wait);
    if (waiter === null) {
      pending.release();
      return tooManyWaiters(room.count);
    }
    this.counters.waits += 1;
    try {
      waiter.onLeave(pending.onWake(waiter.wake));
      // A commit may have come between the last read and the subscription: look before each pause. What is believed to
      // be there and is not brought by a read (a leader elsewhere has just changed) waits for the next wake.
      for (let isStuck = false; !waiter.over && !pending.enough;) {
        pending.limitHeld();
        if (isStuck || !pending.behind) await waiter.pause();
        if (pending.isWide && pending.bytes > 0)
          await this.#looks.take("", request.positions.length, waiter.signal);
        if (waiter.over || !pending.behind) continue;
        const before = pending.bytes;
        await pending.fill();
        isStuck = pending.bytes === before;
      }
      return null;
    } finally {
      waiter.leave();
    }
  }
}

/** What one request has read so far. */
class PendingFetch {
  readonly #positions: readonly Position[];
  readonly #request: FetchRequest;
  readonly #world: World;
  readonly #steps: TurnBudget;
  readonly #limit: ReadLimit;
  bytes = 0;
  /** It has let go of batches that `bytes` counts. */
  isOnlyCounting = false;
  #historyAgeMs: number | undefined;

  constructor({ topics, world, steps }: OwnParts, request: FetchRequest) {
    this.#steps = steps;
    this.#limit = request.limit ?? new ReadLimit(world, request.signal);
    this.#world = world;
    this.#request = request;
    this.#positions = request.positions.map(
      (asked) => new Position(topics.meant(asked), asked, request),
    );
  }

  get isWide(): boolean {
    return this.#positions.length > limits.shortElementsMax;
  }

  /** Nothing more is to be waited for. */
  get enough(): boolean {
    if (this.bytes >= Math.min(this.#request.minBytes, this.#request.maxBytes)) return true;
    if (this.#limit.isReached || this.#positions.length === 0) return true;
    return this.#positions.some((position) => position.refusal !== null || position.full);
  }

  /** Some position has moved beyond what was read of it. */
  get behind(): boolean {
    return this.#positions.some((position) => position.behind);
  }

  /** Reads what is there. */
  begin(regions: Regions): Promise<void> {
    const { consistency, where } = this.#request;
    const isFar = regions.map.areSeveral && consistency !== "local" && where !== "here";
    const read = (): Promise<void> => (isFar ? this.#fillAtHome(regions) : this.fill());
    return this.#open()?.then(read) ?? read();
  }

  /** Before it waits. */
  limitHeld(): void {
    if (this.#limit.batches <= waitingBatchesMax) return;
    this.#limit.batches = 0;
    this.isOnlyCounting = true;
    this.release();
  }

  /** Opens what is closed, and waits for none before the last is begun: after a crash each log commits its tail, and together
   *  they share a flush. */
  #open(from = 0): Promise<unknown> | null {
    if (this.#positions.length < 2) return null;
    const opening: Promise<unknown>[] = [];
    for (let at = from; at < this.#positions.length; at += 1) {
      if (opening.length === openedPerTurn)
        return Promise.all([...opening, nextTurn(this.#world).then(() => this.#open(at))]);
      const opened = this.#positions[at].log?.open();
      if (opened) opening.push(opened);
    }
    return opening.length < 2 ? null : Promise.all(opening);
  }

  /** Reads on from each position in order until there is enough or nothing more. A read may end early (a file ends,
   *  the cache ends): each position goes on until one brings nothing. What the cache has is read without an await. */
  async fill(): Promise<void> {
    const { minBytes, maxBytes } = this.#request;
    const steps = this.isWide ? this.#steps : null;
    // One in line takes the whole turn and gives the rest back, so that the next is woken when its batches are counted.
    const turn = steps?.isSpent === true ? steps.take("", stepsPerTurn) : null;
    if (turn !== null) await turn;
    steps?.spend(this.#positions.length);
    if (turn !== null) steps?.refund(stepsPerTurn);
    const limit = this.#limit;
    if (this.#request.limit === undefined) limit.restart();
    let begun = 0;
    for (const position of this.#positions) {
      if (this.bytes >= maxBytes || limit.isReached) return await this.#learnUnreadBounds();
      if (!position.asked && ++begun % stepsPerTurn === 0) await nextTurn(this.#world);
      let more = !position.asked || position.behind;
      for (let first = this.bytes === 0; more; first = false) {
        const { held } = position;
        const reading = position.read(maxBytes - this.bytes, first);
        const isSlow = reading instanceof Promise;
        if (isSlow) limit.beginSlowRead();
        const read = isSlow ? await reading : reading;
        const batches = Math.max(0, position.held - held);
        this.bytes += read;
        steps?.spend(batches);
        limit.count(batches);
        if (isSlow) limit.endSlowRead();
        if (read === 0 || limit.isReached) break;
        // The little that still fits behind a large read would cost another trip to the disk, for a whole entry.
        const left = Math.min(maxBytes - this.bytes, position.room);
        const isNearlyFull = read >= Math.max(largeReadBytes, left) && this.bytes >= minBytes;
        more = this.bytes < maxBytes && !isNearlyFull && position.behind;
      }
      if (position.refusal?.code === "not_leader_or_follower" && !position.skipsOffline)
        for (const other of this.#positions) other.skipsOffline = true;
    }
  }

  /** The answer names every position's end, and readers stop there: also that of one for whose records there was no room. */
  async #learnUnreadBounds(): Promise<void> {
    const needsMajority = this.#request.consistency === "linearizable";
    const unknown = this.#positions.filter(
      ({ asked, log }) => !asked && log !== null && (needsMajority || !log.isLedHere),
    );
    await Promise.all(unknown.map((position) => position.learnBounds()));
  }

  /** As fill(), in one trip however many positions there are, and history in none. */
  async #fillAtHome(regions: Regions): Promise<void> {
    await this.#positions[0]?.log?.open();
    const home = this.#positions.filter(({ log }) => log?.isAtHome === true);
    const away = this.#positions.filter(({ log }) => log?.isAtHome === false);
    if (away.length > 1) await Promise.all(away.map((position) => position.skipIfAtEnd()));
    for (const position of home) position.homeEndMin = position.seen;
    this.#historyAgeMs = await this.#fillWithHistory(home, regions);
    if (this.#historyAgeMs !== undefined) return;
    await Promise.all(home.map((position) => position.confirm(regions)));
    await this.fill();
  }

  /** The replicas' age, ms, if they alone can answer; undefined: the leaders must be asked. */
  async #fillWithHistory(home: readonly Position[], regions: Regions): Promise<number | undefined> {
    const { history, consistency } = this.#request;
    if (history === undefined) return undefined;
    const compacted = home.flatMap((one) => (one.compacted ? [one.log!] : []));
    if (compacted.length > 0 && (await regions.ageMs(compacted)) > limits.followerAgeMsMax)
      return undefined;
    await this.fill();
    if (this.bytes === 0 || !this.enough) return undefined;
    const isHistory =
      home.some(({ hasMore }) => hasMore) ||
      home.reduce((sum, position) => sum + position.recordsMin, 0) > history.records;
    if (!isHistory) return undefined;
    const logs = home.map(({ log }) => log!);
    const ageMs = await regions.ageMs(logs);
    // A replica that is stuck would show deleted records for ever.
    return consistency === "linearizable" && lags(logs, ageMs) ? undefined : ageMs;
  }

  /** Returns what ends the subscription. */
  onWake(wake: () => void): () => void {
    for (const { log } of this.#positions) log?.addWaiter(wake);
    return () => {
      for (const { log } of this.#positions) log?.removeWaiter(wake);
    };
  }

  release(): void {
    for (const position of this.#positions) position.release();
  }

  countTraffic(): void {
    for (const position of this.#positions) position.countTraffic();
  }

  countIn(reads: ReadSurvey): void {
    for (const { log, passed: records } of this.#positions)
      if (log !== null && records > 0)
        reads.count(
          { logId: log.logId, records, end: log.bounds().highWatermark },
          this.#request.rack,
        );
  }

  response(): FetchResponse {
    return {
      partitions: this.#positions.map((position) => position.result()),
      historyAgeMs: this.#historyAgeMs,
      ...(this.#limit.isReached && { isCutShort: true }),
      release: () => this.release(),
    };
  }
}

/** One partition of the request. */
class Position {
  readonly log: PartitionLog | null;
  readonly compacted: boolean;
  refusal: Refusal | null = null;
  /** It was read once at least: an offset outside the log would have been refused. */
  asked = false;
  /** There is more to read, but no batch of it fits any more. */
  full = false;
  skipsOffline: boolean;
  /** The replica of this region is read while it reaches this offset; null: never, unless the request says so. */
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
    return homeEndMin !== null && log!.has(homeEndMin) ? "local" : this.#request.consistency;
  }

  get #freshness(): Freshness {
    return { consistency: this.consistency, endMin: this.homeEndMin ?? this.seen };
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

  get hasMore(): boolean {
    return readEnd(this.#bounds, this.#request.isolation) > this.#next;
  }

  /** Asks the leader where the log ends. If the replica of this region does not get there in time, reads go to the leader. */
  async confirm(regions: Regions): Promise<void> {
    const log = this.log!;
    const { consistency } = this.#request;
    const { offset } = this.#asked;
    const bounds =
      this.#offline("leader") ?? (await log.currentBounds({ consistency, endMin: this.seen }));
    if ("ok" in bounds) this.refusal ??= bounds;
    else if (offset < bounds.logStartOffset) this.refusal = outOfRange(offset, bounds);
    else {
      this.#told = latest(bounds, this.#told);
      const isReached = await log.reaches(bounds.highWatermark, regions.commitWaitMs(log));
      this.homeEndMin = isReached ? bounds.highWatermark : null;
    }
  }

  /** Instead of a read. */
  async learnBounds(): Promise<void> {
    const log = this.log!;
    const bounds =
      this.refusal ??
      this.#offline() ??
      (await log.admits(this.#request.where)) ??
      (await log.currentBounds(this.#freshness, this.#request.isolation));
    if ("ok" in bounds) this.refusal = bounds;
    else this.#told = latest(bounds, this.#told);
  }

  /** Positions are read one after another, and each read in another region is a trip. */
  async skipIfAtEnd(): Promise<void> {
    const bounds = this.#offline() ?? (await this.log!.currentBounds(this.#freshness));
    if ("ok" in bounds) this.refusal = bounds;
    else this.asked = readEnd(bounds, this.#request.isolation) === this.#next;
  }

  /** Reads on; the bytes that were added, at once when the log is open and its cache has them. `first`: one whole
   *  batch comes even when it is larger than `budget`. */
  read(budget: number, first: boolean): number | Promise<number> {
    const { log } = this;
    if (log === null || this.refusal !== null || this.full) return 0;
    this.asked = true;
    const room = Math.min(budget, this.room);
    // #read() refuses one that is offline, without a wait for its leader.
    const admitted = this.#offline() === null ? log.admits(this.#request.where) : null;
    const read =
      admitted === null
        ? this.#read(log, room)
        : admitted.then((refusal) => refusal ?? this.#read(log, room));
    return read instanceof Promise
      ? read.then((late) => this.#take(late, { room, first }))
      : this.#take(read, { room, first });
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

  #read(log: PartitionLog, room: number): Read | Promise<Read> {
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
      consistency,
      endMin: this.homeEndMin ?? this.seen,
      isolation,
    });
  }

  #take(read: Read, { room, first }: { room: number; first: boolean }): number {
    if (!read.ok) return this.#refused(read);
    this.#told = latest(read.bounds ?? this.log!.bounds(this.consistency), this.#told);
    let taken = 0;
    for (const batch of read.batches) {
      const forced = first && taken === 0;
      if (!forced && taken + batch.length > room) {
        this.full = true;
        break;
      }
      this.#batches.push(batch);
      this.#next = nextOffsetAt(batch, 0);
      taken += batch.length;
    }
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

/** Some batch must be unpacked or cut before its records are walked. */
function hasPacked({ partitions }: FetchResponse): boolean {
  for (const one of partitions) if (one.ok && !one.batches.every(isPlain)) return true;
  return false;
}

function refuseEpoch(wanted: number, found: number): Refusal | null {
  if (wanted === found) return null;
  const code = wanted < found ? "fenced_leader_epoch" : "unknown_leader_epoch";
  return refuse(code, `Cannot read in leader epoch ${wanted}: it is ${found} here`);
}

export function tooManyWaiters(count: number): Refusal {
  const detail = `Cannot wait for records: ${count} requests wait already`;
  return refuse("overloaded", detail, { retryAfterMs: 1_000 });
}
