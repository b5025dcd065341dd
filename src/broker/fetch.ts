// Fetch: whole batches from several positions, of one topic or of many, at once or after a wait for enough of them.
//
//   read every position in order --enough, or a refusal--> answer
//        ^                          \--not enough--> wait --wake--> read on from where each position stands
//        \____________________________________________/   \--time up, caller gone, node stops--> answer
//
// Among regions all leaders are asked at once where their logs end, and the bytes come from the replicas of this region.
//
// Promise: positions are filled in the order asked for; the first one to get records returns at least one whole batch,
// however large, later batches only while they fit and there is time; nothing polls; a wait holds no descriptor, no open read
// and few batches; the bounds of an answer are no older than its batches. But behind the first non-empty position, those without a
// replica here share the room that is left, tripsAtOnce at a time. Left to others: finding batches (the partition), records inside
// them (the doors).

import { Durations } from "../durations.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { isPlain, type LargeBatches } from "../partition/large-batches.ts";
import { portions } from "../portions.ts";
import type { ReadSurvey } from "../cluster/read-survey.ts";
import { TurnBudget } from "../turn-budget.ts";
import { nextTurn, type World } from "../world.ts";
import type { FetchRequest, FetchResponse } from "./broker.ts";
import { Position } from "./fetch-position.ts";
import { stopping, type Shutdown } from "./shutdown.ts";
import { ReadLimit } from "./read-limit.ts";
import { lags, type Regions } from "./regions/regions.ts";
import type { Topics } from "./topics.ts";
import type { WaitRoom } from "./wait-room.ts";

const largeReadBytes = 256 * 1024;
/** A wait that has more only counts their bytes, and reads them again in the end: a small batch is several times its size as objects. */
export const waitingBatchesMax = 64;
/** Positions and batches that all wide fetches together read before other clients are served: one write to every partition wakes
 *  all of them. */
const stepsPerTurn = 1_024;
/** Logs that one fetch opens: a thousand held the thread for 200 ms. */
const openedPerTurn = 64;
/** Of one fetch: all calls between two nodes share a bound. */
const tripsAtOnce = 16;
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
  /** Those of them that other nodes have sent. */
  #farBytes = 0;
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
    const asksOthers = consistency !== "local" && where !== "here";
    const read = (): Promise<void> => {
      if (asksOthers && regions.map.areSeveral) return this.#fillAtHome(regions);
      // For two, asking first would save no trip.
      if (where === "here" || this.#positions.length < 3) return this.fill();
      const unsure = this.#positions.filter(
        (one) => one.needsTrip && (one.log!.isAtHome ? asksOthers : !one.hasMore),
      );
      return this.fill(portions(unsure, tripsAtOnce));
    };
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
   *  the cache ends): each position goes on until one brings nothing. What the cache has is read without an await.
   *  `unsure`: those whose end may be all that must be asked; a portion asks side by side when its first one's turn comes. */
  async fill(unsure: readonly (readonly Position[])[] = []): Promise<void> {
    const { minBytes, maxBytes } = this.#request;
    const steps = this.isWide ? this.#steps : null;
    // One in line takes the whole turn and gives the rest back, so that the next is woken when its batches are counted.
    const turn = steps?.isSpent === true ? steps.take("", stepsPerTurn) : null;
    if (turn !== null) await turn;
    steps?.spend(this.#positions.length);
    if (turn !== null) steps?.refund(stepsPerTurn);
    const limit = this.#limit;
    if (this.#request.limit === undefined) limit.restart();
    let [begun, portion] = [0, 0];
    let shared: readonly Position[] = [];
    for (let at = 0; at < this.#positions.length; at += 1) {
      const position = this.#positions[at];
      if (this.bytes >= maxBytes || limit.isReached) return await this.#learnUnreadBounds();
      if (!position.asked && ++begun % stepsPerTurn === 0) await nextTurn(this.#world);
      if (position === unsure[portion]?.[0]) await this.#askEnds(unsure[portion++]);
      if (shared.includes(position)) continue;
      if (this.bytes > 0 && position.isFar && position.isUnread) {
        shared = this.#farFrom(at);
        await this.#readInShares(shared);
        continue;
      }
      for (let more = position.isUnread; more;) {
        const { held } = position;
        const reading = position.read(maxBytes - this.bytes, this.bytes === 0 ? "first" : "rest");
        const isSlow = reading instanceof Promise;
        if (isSlow) limit.beginSlowRead();
        const read = isSlow ? await reading : reading;
        this.#count(position, read, position.held - held);
        if (isSlow) limit.endSlowRead();
        if (isSlow && position.nextBytes > maxBytes - this.bytes) limit.countMiss();
        if (read === 0 || limit.isReached) break;
        // The little that still fits behind a large read would cost another trip to the disk, for a whole entry.
        const left = Math.min(maxBytes - this.bytes, position.room);
        const isNearlyFull = read >= Math.max(largeReadBytes, left) && this.bytes >= minBytes;
        more = this.bytes < maxBytes && !isNearlyFull && position.behind;
      }
      this.#noteOffline(position);
    }
  }

  /** The next to be read in shares. */
  #farFrom(first: number): readonly Position[] {
    const far: Position[] = [];
    for (let at = first; at < this.#positions.length && far.length < tripsAtOnce; at += 1) {
      const position = this.#positions[at];
      if (position.isFar && position.isUnread) far.push(position);
    }
    return far;
  }

  /** In rounds of one trip, until each is at its end or full. No more is under way than the fetch has room for. */
  async #readInShares(some: readonly Position[]): Promise<void> {
    for (let rest = some; rest.length > 0;) {
      const left = this.#request.maxBytes - this.bytes;
      // A slow line is not asked for sixteen pages at once, but for twice what it has carried within this fetch's second.
      const carried = rest.length === 1 ? left : Math.max(largeReadBytes, 2 * this.#farBytes);
      const round = Math.min(left, carried);
      const share = Math.max(Math.floor(round / rest.length), rest[0].nextBytes, 1);
      const now = rest.slice(0, Math.max(1, Math.floor(round / share)));
      this.#limit.beginSlowRead();
      await Promise.all(now.map((position) => this.#readShare(position, share)));
      this.#limit.endSlowRead();
      const room = this.#request.maxBytes - this.bytes;
      if (room <= 0 || this.#limit.isReached) return;
      rest = [...now.filter(({ isCut }) => isCut), ...rest.slice(now.length)];
      for (const one of rest) {
        one.full ||= one.nextBytes > Math.min(room, one.room);
        if (one.nextBytes > room) this.#limit.countMiss();
      }
      rest = rest.filter(({ isUnread }) => isUnread);
    }
  }

  async #readShare(position: Position, share: number): Promise<void> {
    const { held } = position;
    const read = await position.read(share, "share");
    this.#count(position, read, position.held - held);
    this.#noteOffline(position);
  }

  /** `batches` is negative where a refusal has let go of some. */
  #count({ isFar }: Position, bytes: number, batches: number): void {
    this.bytes += bytes;
    if (isFar) this.#farBytes += bytes;
    if (batches <= 0) return;
    if (this.isWide) this.#steps.spend(batches);
    this.#limit.count(batches);
  }

  async #askEnds(some: readonly Position[]): Promise<void> {
    this.#limit.beginSlowRead();
    await Promise.all(some.filter(({ asked }) => !asked).map((one) => one.askEnd()));
    this.#limit.endSlowRead();
    for (const position of some) this.#noteOffline(position);
  }

  /** A fetch waits in vain for a leader once. */
  #noteOffline({ refusal, skipsOffline }: Position): void {
    if (refusal?.code === "not_leader_or_follower" && !skipsOffline)
      for (const other of this.#positions) other.skipsOffline = true;
  }

  /** The answer names every position's end, and readers stop there: also that of one for whose records there was no room. */
  async #learnUnreadBounds(): Promise<void> {
    const unknown = this.#positions.filter(({ lacksEnd }) => lacksEnd);
    await Promise.all(unknown.map((position) => position.learnBounds()));
  }

  /** As fill(), in one trip however many positions there are, and history in none. */
  async #fillAtHome(regions: Regions): Promise<void> {
    await this.#positions[0]?.log?.open();
    const home = this.#positions.filter(({ log }) => log?.isAtHome === true);
    const away = this.#positions.filter(({ log }) => log?.isAtHome === false);
    if (away.length > 1) await Promise.all(away.map((position) => position.askEnd()));
    for (const position of home) position.homeEndMin = position.seen;
    this.#historyAgeMs = await this.#fillWithHistory(home, regions);
    const isHistory = this.#historyAgeMs !== undefined;
    const endsApart = this.#request.history?.endsApart === true;
    const unsure = home.filter((position) => !isHistory || (endsApart && !position.hasMore));
    if (isHistory && unsure.length === 0) return;
    // Read on, they might get to their replicas' ends, of which no leader was asked.
    for (const position of home) position.full ||= isHistory && position.hasMore;
    await Promise.all(unsure.map((position) => position.confirm(regions)));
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

/** Some batch must be unpacked or cut before its records are walked. */
function hasPacked({ partitions }: FetchResponse): boolean {
  for (const one of partitions) if (one.ok && !one.batches.every(isPlain)) return true;
  return false;
}

export function tooManyWaiters(count: number): Refusal {
  const detail = `Cannot wait for records: ${count} requests wait already`;
  return refuse("overloaded", detail, { retryAfterMs: 1_000 });
}
