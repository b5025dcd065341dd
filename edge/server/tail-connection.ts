// One connection of a tail: a subscriber of its live feed, or, while it is behind, a reader of the log by itself.
//
//   checkpoint -> reads the log -> stands where the feed does: takes its chunks
//                        ^                              |
//                        +-- a chunk is kept no more <--+
//
// Promise: it is written to only when all that was written before has gone out, so that at most one chunk, or one record,
// waits for it. Left to others: what there is to send (tail-reader.ts, live-feed.ts), the socket (../http).

import { refusalOf } from "../../src/errors.ts";
import { waitOutDebt } from "../../src/security/debt.ts";
import type { Member } from "../../src/sockets/crowd.ts";
import { headerNames, tailTimes } from "../contract/names.ts";
import { readCursor, type Position } from "../../src/records/cursor.ts";
import { stillHere, type LiveFeed, type Subscriber } from "./live-feed.ts";
import type { RequestContext } from "./request-context.ts";
import type { Services } from "./services.ts";
import { TailReader, type Events, type TailEnd, type TailSubject } from "./tail-reader.ts";
import type { Caller } from "../../src/authorize.ts";

/** Where a tail's events go; other tails may share it. */
export interface TailLine {
  /** All that was sent has gone out; else flow() or resume() follows. */
  hasRoom(): boolean;
  /** The first are a checkpoint, which is sent with or without room. */
  send(events: Events): void;
  /** Once. null: there are too many tails. */
  end(why: TailEnd | null): void;
}

export interface TailStart {
  readonly subject: TailSubject;
  readonly positions: readonly Position[];
}

export class TailConnection implements Subscriber, Member {
  readonly address: string;
  readonly isLocal: boolean;
  readonly #caller: Caller;
  readonly #services: Services;
  readonly #subject: TailSubject;
  readonly #line: TailLine;
  readonly #feed: LiveFeed;
  /** null: it takes the feed's chunks. */
  #reader: TailReader | null;
  /** The chunk that it was sent last, and the cursor behind it. */
  #number = 0;
  #id = "";
  /** It waits for its caller's quota. */
  #isThrottled = false;
  #hasBegun = false;
  /** It has read to the end of all partitions but the offline ones. */
  #hasCaughtUp = false;
  #isReading = false;
  #stepping: Promise<void> | null = null;
  /** There may be more to read than there was. */
  #isWoken = false;
  /** While it reads by itself: monotonic ms at which it was told its position last. */
  #toldAt: number;
  readonly #leaving = new AbortController();

  constructor(
    services: Services,
    { request, caller, headers }: RequestContext,
    { subject, positions, line }: TailStart & { readonly line: TailLine },
  ) {
    this.address = request.address;
    this.isLocal = headers[headerNames.consistency] === "local";
    this.#caller = caller;
    this.#services = services;
    this.#subject = subject;
    this.#line = line;
    this.#toldAt = services.world.monotonic();
    this.#feed = services.feeds.of(services, subject);
    this.#feed.add(this);
    services.waiters.take(this);
    this.#reader = new TailReader(services, subject, positions);
    // The position at once, so that a reader who leaves before the first record can come back.
    line.send(this.#reader.checkpoint());
    this.flow();
  }

  get #isOver(): boolean {
    return this.#leaving.signal.aborted;
  }

  /** flow() of one that has its turn on a line. Settles when it has read once, if it reads by itself; never rejects. */
  async resume(): Promise<void> {
    this.flow();
    if (this.#isReading) await this.#stepping?.catch(() => undefined);
  }

  flow(): void {
    if (this.#isOver) return;
    if (this.#reader !== null) {
      this.#isWoken = true;
      if (!this.#isReading) void this.#readOn();
      return;
    }
    while (this.#line.hasRoom() && !this.#isThrottled && this.#number < this.#feed.newest) {
      const chunk = this.#feed.chunks.get(this.#number + 1);
      if (chunk === undefined) return this.#fallBehind();
      this.#number = chunk.number;
      this.#id = chunk.id;
      this.#send(chunk);
      this.#charge(chunk.bytes.length);
    }
  }

  /** Idempotent. */
  finish(why: TailEnd | null): void {
    if (this.#isOver) return;
    this.left();
    this.#line.end(why);
  }

  /** There are too many tails. */
  drop(): void {
    this.finish(null);
  }

  /** Idempotent. */
  left(): void {
    this.#leaving.abort();
    this.#feed.remove(this);
    this.#services.waiters.leave(this);
  }

  #send(events: Events): void {
    this.#services.metrics.recordsTailed += events.records;
    this.#line.send(events);
  }

  #charge(bytes: number): void {
    this.#isThrottled = this.#debtMs(bytes) > 0;
    if (this.#isThrottled) void this.#flowAfterDebt();
  }

  #debtMs(bytes = 0): number {
    return this.#services.security.quotas.charge(this.#caller, "consumer_byte_rate", bytes);
  }

  async #flowAfterDebt(): Promise<void> {
    const waits = waitOutDebt(this.#services.world, () => this.#debtMs(), this.#leaving.signal);
    for await (const waitedMs of waits)
      if (waitedMs % tailTimes.commentMs === 0 && this.#line.hasRoom())
        this.#send({ bytes: stillHere, records: 0, id: this.#reader?.id ?? this.#id });
    this.#isThrottled = false;
    this.flow();
  }

  #fallBehind(): void {
    const positions = readCursor(this.#id)?.positions ?? [];
    this.#reader = new TailReader(this.#services, this.#subject, positions);
    this.flow();
  }

  /** Reads the log as fast as the caller takes it. Never throws. */
  async #readOn(): Promise<void> {
    this.#isReading = true;
    try {
      while (
        this.#reader !== null &&
        this.#isWoken &&
        this.#line.hasRoom() &&
        !this.#isThrottled &&
        !this.#isOver
      ) {
        this.#isWoken = false;
        this.#stepping = this.#step(this.#reader);
        await this.#stepping;
      }
    } catch (thrown) {
      this.finish({ over: refusalOf(thrown) });
    }
    this.#isReading = false;
  }

  async #step(reader: TailReader): Promise<void> {
    const ended = reader.widen();
    // Not from the constructor: a tail of many topics would tell it with a cursor that lacks those still to be followed.
    if (ended !== null && this.#hasBegun) return this.finish(ended);
    const apart = reader.apartFrom(this.#feed.reader);
    if (apart.length === 0) return this.#join(reader);
    if (!this.#hasBegun) {
      // The first read is a step too: hundreds of tails may begin at large records in one turn.
      this.#hasBegun = this.#isWoken = true;
      return await this.#nextStep();
    }
    // A step only begins the read: 3,000 tails that had fallen behind had 3 GB waiting at the disk, also after they had left.
    const read = { address: this.address, source: this.#subject.topicId };
    const found = await this.#services.largeReads.few(read, async () =>
      this.#isOver ? null : await reader.look(this.#worthReading(reader, apart), this.address),
    );
    if (found === null) return;
    if (!this.#line.hasRoom()) {
      // Another tail of the line came first.
      if (!("ok" in found.fetched)) found.fetched.release();
      return;
    }
    const taken = reader.take(found, this.#feed.reader);
    this.#charge(reader.passedBytes);
    if (this.#isOver) return;
    const isByKey = this.#subject.filter?.keys !== undefined;
    if (isByKey && reader.hasUnasked) this.#feed.flowLater();
    // Of a thousand tails by key on a busy topic none would ever find nothing: each waits too long for its next step.
    const isAtEnd =
      taken === "nothing" || (isByKey && taken === "passed" && reader.unread().length === 0);
    this.#hasCaughtUp ||= isAtEnd;
    if (isAtEnd && this.#feed.reader === null && !reader.hasUnasked) {
      this.#feed.begin(reader);
      return this.#join(reader);
    }
    if (typeof taken !== "string" && "over" in taken) return this.finish(taken);
    this.#tell(reader, taken);
    if (taken === "nothing") return;
    this.#isWoken = true;
    await this.#nextStep();
  }

  /** While an offline partition keeps the feed from beginning, each tail would ask every leader at every wake. */
  #worthReading(reader: TailReader, apart: readonly number[]): readonly number[] {
    const awaitsOffline = this.#hasCaughtUp && this.#feed.reader === null && reader.hasUnasked;
    return awaitsOffline ? reader.unread() : apart;
  }

  #nextStep(): Promise<void> {
    return this.#services.steps.next(this.address, { signal: this.#leaving.signal });
  }

  /** What follows for the feed follows for this one. */
  #join({ id }: TailReader): void {
    this.#reader = null;
    this.#number = this.#feed.newest;
    this.#id = id;
  }

  /** Events, or now and then where it is. */
  #tell(reader: TailReader, taken: Events | "passed" | "nothing"): void {
    const now = this.#services.world.monotonic();
    if (typeof taken === "string" && now - this.#toldAt < tailTimes.checkpointMs) return;
    this.#toldAt = now;
    this.#send(typeof taken === "string" ? reader.checkpoint() : taken);
  }
}
