// One live feed serves all tails that ask for the same: it reads the end of the log once, and numbers the chunks of
// events that come of it; each subscriber takes them at its own pace.
//
//   commit -> wake -> (end of turn) read -> chunk 7, chunk 8, chunk 9 -> every subscriber that has room, in one loop
//                                              ^
//                       a slow subscriber: goes on here when it has room, or reads the log when 7 is kept no more
//
// Invariant: a subscriber behind chunk n was sent every record that it wants below that chunk's id, and none above. So
// whoever reads the log by itself may join wherever it meets the feed. Places move and chunks get their numbers without an await
// between. Left to others: what the log says (tail-reader.ts), the connection (tail-connection.ts).

import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refusalOf, type Refusal } from "../../src/errors.ts";
import { tailTimes } from "../contract/names.ts";
import type { Deadline } from "./deadlines.ts";
import { KeyWatch, type Sleeper } from "./key-watch.ts";
import { LagWatch } from "./lag-watch.ts";
import type { Services } from "./services.ts";
import { TailReader, type Events, type TailEnd, type TailSubject } from "./tail-reader.ts";

/** Who follows a feed. */
export interface Subscriber {
  readonly address: string;
  /** It wants what this node has, however old. */
  readonly isLocal: boolean;
  /** The feed has moved on. */
  flow(): void;
  finish(end: TailEnd): void;
}

export interface Chunk extends Events {
  readonly feed: LiveFeed;
  readonly number: number;
}

/** Feeds that read on at the end of a turn. Each filter has a feed: with 3,000 of them on a topic a write waited for seconds. */
const feedsPerTurn = 8;

/** Bytes that a feed sends in one go, to all subscribers together. Chunks of 64 KB for 3,000 held the thread for 700 ms. */
const sentBytesMax = 2 * 1_048_576;

/** Bytes of chunks kept for subscribers that are a little behind, of all feeds. */
const chunkBytesKept = 4 * 1_048_576;

/** With its objects: a comment has 13 bytes. */
const weightOf = ({ bytes, id }: Chunk): number => 256 + bytes.length + id.length;

const ofFeed = { kind: "feed" } as const;

/** The feeds of a door, by what they show. */
export class LiveFeeds {
  readonly #feeds = new Map<string, LiveFeed>();
  readonly #watches = new Map<string, KeyWatch>();
  readonly #lagWatches = new Map<string, LagWatch>();
  readonly #ends = new Set<() => void>();
  /** Oldest first. */
  readonly #chunks = new Set<Chunk>();
  #chunkBytes = 0;
  /** Feeds that were woken and have not begun. */
  #woken = 0;

  /** Resolves at the end of this turn for the first feeds, for others when it is their step. */
  async awake({ steps, world }: Services, address: string): Promise<void> {
    this.#woken += 1;
    if (this.#woken > feedsPerTurn) await steps.next(address, ofFeed);
    else await new Promise<void>((resolve) => world.defer(resolve));
    this.#woken -= 1;
  }

  /** The feed of a subject: a new one begins at the end of the log. */
  of(services: Services, subject: TailSubject): LiveFeed {
    const { topicId, as, decodeFor, isolation, partitions, filter } = subject;
    // Who shares decoded events must have the same rights on schemas.
    const host = services.security.mode === "off" ? "" : decodeFor?.host;
    const decode = decodeFor && JSON.stringify([decodeFor.principal, host, decodeFor.narrowed]);
    const form = typeof as === "string" ? as : JSON.stringify([as.form, as.fields.text]);
    const key = `${topicId} ${subject.isListed} ${form} ${decode} ${isolation} ${partitions?.join() ?? "all"} ${filter?.text ?? ""}`;
    const known = this.#feeds.get(key);
    if (known !== undefined) return known;
    const feed = new LiveFeed(services, subject, () => {
      this.#feeds.delete(key);
      // One chunk would keep all of it alive, with its filter and its caller.
      for (const chunk of feed.chunks.values()) this.#drop(chunk);
    });
    this.#feeds.set(key, feed);
    return feed;
  }

  /** The watch over the subject's partitions: a new one begins where the reader stands. */
  watchOf(services: Services, subject: TailSubject, { places }: TailReader): KeyWatch {
    const key = `${subject.topicId} ${subject.isolation} ${subject.partitions?.join() ?? "all"}`;
    const forget = (): void => void this.#watches.delete(key);
    if (!this.#watches.has(key))
      this.#watches.set(
        key,
        new KeyWatch(services, { subject: { ...subject, decodeFor: undefined }, places }, forget),
      );
    return this.#watches.get(key)!;
  }

  /** Calls wake whenever there may be more to read, or with why this node will not hear of it, until the answer is called. */
  subscribe(
    services: Services,
    subject: TailSubject,
    wake: (cutOff?: Refusal) => void,
  ): () => void {
    const unsubscribe = services.broker.topics.subscribe(subject.topic, wake);
    const key = partitionsKey(subject);
    const watch = this.#lagWatches.get(key) ?? new LagWatch(services, subject);
    this.#lagWatches.set(key, watch);
    watch.wakes.add(wake);
    return () => {
      unsubscribe();
      if (!watch.wakes.delete(wake) || watch.wakes.size > 0) return;
      watch.close();
      this.#lagWatches.delete(key);
    };
  }

  /** The replicas of this region lag, and their leaders answer. */
  prefersLeaders(subject: TailSubject): boolean {
    return this.#lagWatches.get(partitionsKey(subject))?.prefersLeaders === true;
  }

  /** A partition that comes back without new records wakes nobody. */
  wakeLater(subject: TailSubject, also?: () => void): void {
    this.#lagWatches.get(partitionsKey(subject))?.wakeLater(also);
  }

  keep(chunk: Chunk): void {
    // Its feed may have ended while it was sent.
    if (!chunk.feed.chunks.has(chunk.number)) return;
    this.#chunks.add(chunk);
    this.#chunkBytes += weightOf(chunk);
    if (this.#chunkBytes > chunkBytesKept) this.forget(chunkBytesKept);
  }

  /** Keeps no more than so many bytes. */
  forget(bytesKept: number): void {
    for (const oldest of this.#chunks) {
      if (this.#chunkBytes <= bytesKept) return;
      this.#drop(oldest);
    }
  }

  #drop(chunk: Chunk): void {
    if (this.#chunks.delete(chunk)) this.#chunkBytes -= weightOf(chunk);
    chunk.feed.chunks.delete(chunk.number);
  }

  /** `end` is called when the door closes, unless the answer was called before. */
  onClose(end: () => void): () => void {
    this.#ends.add(end);
    return () => void this.#ends.delete(end);
  }

  close(): void {
    for (const end of this.#ends) end();
  }
}

export class LiveFeed {
  readonly #services: Services;
  readonly #subject: TailSubject;
  readonly #subscribers = new Set<Subscriber>();
  readonly #stop: () => void;
  /** What is kept of them, by number. */
  readonly chunks = new Map<number, Chunk>();
  /** Number of the newest chunk. */
  newest = 0;
  /** null: no subscriber has reached the end of the log yet. */
  #reader: TailReader | null = null;
  /** Due when nothing was said for a while: a comment, or a checkpoint if records were passed over. */
  readonly #sign: Deadline;
  #hasPassed = false;
  /** Of all partitions, added up: what retention takes out of the log is not sent from here either. */
  #logStarts = Infinity;
  /** While a watch reads on for it (key-watch.ts): ends that. */
  #endSleep: (() => void) | null = null;
  /** Since it last let others have their turn. */
  #sentBytes = 0;
  #isWoken = false;
  #isRunning = false;
  #isOver = false;

  /** `forget`: called when its last subscriber has left. */
  constructor(services: Services, subject: TailSubject, forget: () => void) {
    this.#services = services;
    this.#subject = subject;
    const unsubscribe = services.feeds.subscribe(services, subject, (cutOff) => {
      if (cutOff === undefined) return this.#wake();
      for (const one of this.#subscribers) if (!one.isLocal) one.finish({ over: cutOff });
    });
    this.#stop = () => {
      unsubscribe();
      forget();
    };
    const dueAt = services.world.monotonic() + tailTimes.commentMs;
    this.#sign = { dueAt, expire: () => this.#giveSign(this.#reader!) };
  }

  /** Where the feed stands, from its subscribers' first sight of the end of the log on. */
  get reader(): TailReader | null {
    return this.#reader;
  }

  /** A subscriber's reader has found nothing more to read: the feed goes on with it. */
  begin(reader: TailReader): void {
    this.#reader = reader;
    this.#services.deadlines.add(this.#sign);
    // Something may have come since it looked.
    this.#wake();
  }

  add(subscriber: Subscriber): void {
    this.#subscribers.add(subscriber);
    this.#endSleep?.();
  }

  /** Idempotent. */
  remove(subscriber: Subscriber): void {
    this.#subscribers.delete(subscriber);
    if (this.#subscribers.size > 0 || this.#isOver) return;
    this.#isOver = true;
    this.#endSleep?.();
    this.#services.deadlines.remove(this.#sign);
    this.#stop();
  }

  #wake(): void {
    if (this.#isWoken || this.#isOver || this.#endSleep !== null) return;
    this.#isWoken = true;
    void this.#services.feeds.awake(this.#services, this.#address).then(() => this.#run());
  }

  /** Whose work it is: many may share it. */
  get #address(): string {
    for (const { address } of this.#subscribers) return address;
    return "";
  }

  readonly #nextStep = (): Promise<void> => this.#services.steps.next(this.#address, ofFeed);

  /** Takes what there is. One at a time. Never throws. */
  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#sentBytes = 0;
    try {
      while (this.#isWoken && !this.#isOver) {
        this.#isWoken = false;
        while (this.#reader !== null && (await this.#step(this.#reader))) continue;
        // Who reads the log by itself may have waited for it.
        this.#flow();
      }
    } catch (thrown) {
      this.#finish({ over: refusalOf(thrown) });
    }
    this.#isRunning = false;
  }

  /** false: there is nothing to do until the topic moves. */
  async #step(reader: TailReader): Promise<boolean> {
    if (this.#isOver || this.#endSleep !== null) return false;
    const ended = reader.widen();
    if (ended !== null) return this.#finish(ended);
    const moved = this.#moved(reader);
    const taken =
      moved.length === 0
        ? "nothing"
        : reader.take(await reader.look(moved, this.#address, ofFeed), null);
    // At once: on a busy topic the watch would be ahead again after an await.
    if (typeof taken === "string" && this.#sleep(reader)) {
      this.#hasPassed ||= taken === "passed";
      return false;
    }
    if (this.#isOver || taken === "nothing") return false;
    if (taken === "passed") {
      if (!this.#hasPassed) this.#awaitSign(tailTimes.checkpointMs);
      this.#hasPassed = true;
      await this.#nextStep();
      return !this.#isOver;
    }
    if ("over" in taken) return this.#finish(taken);
    this.#sentBytes += taken.bytes.length * this.#subscribers.size;
    if (this.#sentBytes <= sentBytesMax) this.#publish(taken);
    else await this.#publishInSteps(taken);
    // Few bytes of events may have been much work.
    if (typeof this.#subject.as !== "string") await this.#nextStep();
    return true;
  }

  /** Whether a watch reads on for it from here. */
  #sleep(reader: TailReader): boolean {
    const keys = this.#subject.filter?.keys;
    if (keys === undefined || this.#isOver) return false;
    const sleeper: Sleeper = {
      keys,
      wake: (places) => {
        this.#endSleep = null;
        if (reader.skipTo(places)) this.#hasPassed = true;
        this.#wake();
      },
    };
    const watch = this.#services.feeds.watchOf(this.#services, this.#subject, reader);
    if (watch.add(sleeper, reader.places)) this.#endSleep = () => watch.wake(sleeper);
    return this.#endSleep !== null;
  }

  /** Places at which the log has more than was read. */
  #moved(reader: TailReader): readonly number[] {
    const bounds = reader.bounds();
    const logStarts = bounds.reduce((sum, { logStartOffset }) => sum + logStartOffset, 0);
    if (logStarts > this.#logStarts) this.#services.feeds.forget(0);
    this.#logStarts = logStarts;
    return reader.unread(bounds);
  }

  #publish(events: Events): void {
    const chunk = this.#append(events);
    this.#flow();
    this.#services.feeds.keep(chunk);
  }

  /** Those whose turn has not come yet are a little behind, as slow ones are. */
  async #publishInSteps(events: Events): Promise<void> {
    const { steps, feeds } = this.#services;
    const chunk = this.#append(events);
    await steps.map(this.#nextStep, this.#subscribers, (subscriber) => subscriber.flow());
    feeds.keep(chunk);
    await this.#nextStep();
    this.#sentBytes = 0;
  }

  #append(events: Events): Chunk {
    const chunk = { ...events, feed: this, number: ++this.newest };
    this.#hasPassed = false;
    this.#awaitSign(tailTimes.commentMs);
    this.chunks.set(chunk.number, chunk);
    return chunk;
  }

  /** For a subscriber that is behind in an offline partition: a feed that sleeps passes no wake on. */
  flowLater(): void {
    this.#services.feeds.wakeLater(this.#subject, this.#flow);
  }

  readonly #flow = (): void => {
    for (const subscriber of this.#subscribers) subscriber.flow();
  };

  #awaitSign(ms: number): void {
    const { deadlines, world } = this.#services;
    this.#sign.dueAt = world.monotonic() + ms;
    deadlines.add(this.#sign);
  }

  #giveSign(reader: TailReader): void {
    this.#endSleep?.();
    if (this.#hasPassed) this.#publish(reader.checkpoint());
    else this.#publish({ bytes: stillHere, records: 0, id: reader.id });
  }

  #finish(end: TailEnd): false {
    for (const subscriber of this.#subscribers) subscriber.finish(end);
    return false;
  }
}

const partitionsKey = ({ topicId, partitions }: TailSubject): string =>
  `${topicId} ${partitions?.join() ?? "all"}`;

export const stillHere = encodeUtf8(": still here\n");
