// The share partitions that this node leads, as other nodes and this one ask for them.
//
// Promise: one is opened at its first lease, once however many ask, and goes when nobody uses it; a node that waits for any
// number of them has one call under way here. Left to others: each of them (led-share.ts), the asker's side (waits.ts).

import { lengthOf } from "../../bytes/join.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { Semaphore } from "../../semaphore.ts";
import type { Place } from "../../shares/state-machine.ts";
import { cacheLimit, pause, type Timer } from "../../world.ts";
import type { PartitionLog } from "../partition-log.ts";
import { stopping } from "../shutdown.ts";
import { unknownLog } from "../unknown-names.ts";
import { notLed, openShare, tooLate, type LedParts, type LedShare } from "./led-share.ts";
import { askState } from "./saved-state.ts";
import {
  acquireMs,
  keyOf,
  patience,
  type Answer,
  type Question,
  type Taken,
} from "./share-calls.ts";

/** Open at one node, some kilobytes each at rest. While memory is short none is opened beyond a quarter of it. */
const sharesMax = 100_000;
/** So many records beyond their room take as much. A state of a few bytes may open with thousands. */
const recordsPerShare = 20;
/** What nobody has used for so long goes, ms. */
const idleMs = 300_000;
/** Pauses in comparing what is open with the saved states, ms: thousands of groups at rest must cost little. */
const compareMs = { round: 15_000, group: 100 };
/** Under way for one request. */
const openingsMax = 32;
/** It begins none after so long, ms: each round of them may wait out a coordinator that is away. */
const openingMsMax = 10_000;
/** For an answer's way to another node, ms. */
const wayMs = 2_000;
const warningsMax = 5;

interface Entry {
  readonly groupId: string;
  readonly opening: Promise<LedShare | Refusal>;
  share: LedShare | null;
}

/** What another node has yet to hear, and its call that waits for it. */
interface News {
  readonly keys: Set<string>;
  wake: (() => void) | null;
}

export class LedShares {
  readonly #parts: LedParts & { readonly nodeId: number };
  readonly #tellHere: (key: string) => void;
  readonly #process: string;
  readonly #entries = new Map<string, Entry>();
  readonly #news = new Map<number, News>();
  /** By share partition. */
  readonly #warnings = new Map<string, string>();
  readonly #closing = new AbortController();
  #sweep: Timer | null = null;
  #isComparing = false;

  constructor(parts: LedParts & { readonly nodeId: number }, tellHere: (key: string) => void) {
    this.#parts = parts;
    this.#tellHere = tellHere;
    this.#process = parts.world.randomBytes(8).toHex();
  }

  /** A slow disk or a store that hangs must not use up the leases of other partitions, nor the asker's time: each lease that
   *  runs out counts as a delivery, and records would be given up that no worker has seen. */
  async acquire(
    from: number,
    question: Question<"acquire">,
    signal?: AbortSignal,
  ): Promise<Answer<"acquire">> {
    const { groupId, places, demand, waits } = question;
    const { world, nodeId } = this.#parts;
    const late = Promise.withResolvers<Refusal>();
    let isLate = false;
    const end = (): void => {
      isLate = true;
      late.resolve(tooLate);
    };
    const ofAsker = from === nodeId ? null : world.setTimer(acquireMs - wayMs, end);
    let ofLeases: Timer | null = null;
    // All before the first is leased from: an opening may wait for an election, and leases would run out meanwhile.
    const shares = await this.#openAll(groupId, places);
    const until = world.monotonic() + (demand.lineMs ?? Infinity);
    const asker = { waiter: waits ? from : null, isLate: () => isLate, until, signal };
    const outcomes: (Taken | Refusal)[] = [];
    let { maxRecords, maxBytes } = demand;
    for (const share of shares) {
      if (maxRecords <= 0 || maxBytes <= 0) break;
      if (maxRecords < demand.maxRecords)
        ofLeases ??= world.setTimer(demand.leaseMs * patience, end);
      const left = { ...demand, maxRecords, maxBytes };
      const taken = share.ok
        ? await Promise.race([share.acquire(left, asker), late.promise])
        : share;
      outcomes.push(taken);
      if (!taken.ok) continue;
      maxRecords -= countOf(taken);
      maxBytes -= lengthOf(taken.batches);
    }
    ofAsker?.cancel();
    ofLeases?.cancel();
    return { ok: true, outcomes, process: this.#process };
  }

  /** Nothing is opened for it: what is not open has leased nothing. */
  async acknowledge(question: Question<"acknowledge">): Promise<Answer<"acknowledge">> {
    const outcomes = question.partitions.map(async ({ acks, ...place }) => {
      const share = this.#entries.get(keyOf(question.groupId, place))?.share;
      if (share) return await share.acknowledge(acks, question);
      const log = await this.#led(place);
      return "ok" in log ? log : ({ ok: true, counted: acks.map(() => false) } as const);
    });
    return { ok: true, outcomes: await Promise.all(outcomes) };
  }

  async release({ groupId, places, holder }: Question<"release">): Promise<Answer<"release">> {
    const shares = places.flatMap((place) => this.#entries.get(keyOf(groupId, place))?.share ?? []);
    await Promise.all(shares.map((share) => share.releaseAll(holder)));
    return { ok: true };
  }

  async news(from: number, { waitMs }: Question<"news">): Promise<Answer<"news">> {
    const news = this.#newsFor(from);
    // A call that its asker has given up must not take what is meant for this one.
    news.wake?.();
    if (news.keys.size === 0) {
      const woken = Promise.withResolvers<void>();
      news.wake = woken.resolve;
      const timer = this.#parts.world.setTimer(waitMs, woken.resolve);
      await woken.promise;
      timer.cancel();
      if (news.wake !== woken.resolve) return { ok: true, keys: [], process: this.#process };
    }
    const keys = [...news.keys];
    news.keys.clear();
    news.wake = null;
    return { ok: true, keys, process: this.#process };
  }

  /** Why dead letters wait; some of the reasons, where there are many. */
  warnings(): readonly string[] {
    return [...new Set(this.#warnings.values().take(warningsMax))];
  }

  /** Without `places`: all of the group. */
  drop(groupId: string, places?: readonly Place[]): void {
    for (const key of places?.map((one) => keyOf(groupId, one)) ?? this.#entries.keys()) {
      const entry = this.#entries.get(key);
      if (entry?.groupId !== groupId) continue;
      this.#entries.delete(key);
      entry.share?.drop();
    }
  }

  close(): void {
    this.#closing.abort();
    this.#sweep?.cancel();
    for (const { share } of this.#entries.values()) share?.drop();
    this.#entries.clear();
    for (const { wake } of this.#news.values()) wake?.();
  }

  /** Each opening is a write: thirty groups that began 1,000 partitions at once held the node for seconds. */
  async #openAll(groupId: string, places: readonly Place[]): Promise<(LedShare | Refusal)[]> {
    const { world } = this.#parts;
    const openings = new Semaphore(openingsMax);
    const until = world.monotonic() + openingMsMax;
    const open = (place: Place): Promise<LedShare | Refusal> =>
      world.monotonic() < until ? this.#open(groupId, place) : Promise.resolve(tooLate);
    return await Promise.all(
      places.map(
        async (place) =>
          this.#entries.get(keyOf(groupId, place))?.share ??
          (await openings.run(() => open(place))),
      ),
    );
  }

  async #open(groupId: string, place: Place): Promise<LedShare | Refusal> {
    const key = keyOf(groupId, place);
    const log = this.#entries.has(key) ? null : await this.#led(place);
    const known = this.#entries.get(key);
    if (known !== undefined) return known.share ?? (await known.opening);
    if (log === null || "ok" in log) return log ?? notLed;
    const max = cacheLimit(this.#parts.world, sharesMax)();
    if (this.#entries.size + this.#parts.recordRoom.excess / recordsPerShare >= max)
      return refuse(
        "overloaded",
        `This node leads its ${max} partitions of share groups, or as much in records under way`,
      );
    const isOwn = (): boolean => this.#entries.get(key) === entry;
    const opening = openShare(this.#parts, {
      groupId,
      ...place,
      topic: this.#parts.topics.byId(place.topicId)?.name ?? "",
      log,
      tell: (nodeId) => this.#tell(nodeId, key),
      warn: (text) =>
        void (text === null ? this.#warnings.delete(key) : this.#warnings.set(key, text)),
      dropped: () => void (isOwn() && this.#entries.delete(key)),
    }).then((share) => {
      if (share.ok && isOwn()) entry.share = share;
      else if (share.ok) share.drop();
      else if (isOwn()) this.#entries.delete(key);
      return share;
    });
    const entry: Entry = { groupId, opening, share: null };
    this.#entries.set(key, entry);
    this.#sweepLater();
    if (!this.#isComparing) void this.#compareAll();
    return await opening;
  }

  /** The partition's log if this node leads it; else who does. */
  async #led({ topicId, partition }: Place): Promise<PartitionLog | Refusal> {
    const { topics, shutdown } = this.#parts;
    const log = topics.byId(topicId)?.log(partition) ?? null;
    if (log === null) return unknownLog(`${topicId}/${partition}`);
    const refusal = await log.admits("here");
    return shutdown.isOver ? stopping() : (refusal ?? log);
  }

  #tell(nodeId: number, key: string): void {
    if (nodeId === this.#parts.nodeId) return this.#tellHere(key);
    const news = this.#newsFor(nodeId);
    news.keys.add(key);
    news.wake?.();
  }

  #newsFor(nodeId: number): News {
    const news = this.#news.get(nodeId) ?? { keys: new Set(), wake: null };
    this.#news.set(nodeId, news);
    return news;
  }

  /** This node may have missed a reset, or the end of a coordinator's room. A write would tell, but who has nothing to lease writes nothing. */
  async #compareAll(): Promise<void> {
    const { world } = this.#parts;
    const { signal } = this.#closing;
    this.#isComparing = true;
    while (this.#entries.size > 0 && !signal.aborted) {
      await pause(world, compareMs.round, signal);
      for (const [groupId, own] of Map.groupBy(this.#entries, ([, entry]) => entry.groupId)) {
        if (signal.aborted) break;
        void this.#dropOutdated(groupId, own);
        await pause(world, compareMs.group, signal);
      }
    }
    this.#isComparing = false;
  }

  async #dropOutdated(groupId: string, entries: readonly [string, Entry][]): Promise<void> {
    // Before asking: one that opens meanwhile is newer than the answer.
    const open = entries.flatMap(([key, { share }]) => (share === null ? [] : { key, share }));
    const saved = await askState(this.#parts, { kind: "describe", groupId });
    if (!saved.ok) return;
    const eras = new Map(saved.partitions.map((one) => [keyOf(groupId, one), one.era]));
    for (const { key, share } of open)
      if (!eras.has(key) || (eras.get(key) ?? share.era) !== share.era) share.drop();
      else share.hear(saved);
  }

  #sweepLater(): void {
    this.#sweep ??= this.#parts.world.setTimer(idleMs, () => {
      this.#sweep = null;
      for (const { share } of this.#entries.values()) share?.sweep();
      if (this.#entries.size > 0) this.#sweepLater();
    });
  }
}

export const countOf = ({ acquired }: Taken): number =>
  acquired.reduce((sum, one) => sum + one.lastOffset - one.firstOffset + 1, 0);
