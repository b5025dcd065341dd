// Following a topic live: an async iterator over its records, however many partitions it has.
//
//   one tail (tail-follower.ts) -> more partitions than a tail follows -> one tail for each `width` of them
//
// Promise: each record from the start on is handed out once by this consumer, in order within its partition. `cursor` is
// behind the last record that was handed out, whatever has come ahead of it. Partitions that are made later join.

import type { Topic } from "./admin.ts";
import { pause } from "./environment.ts";
import { RivuletError } from "./errors.ts";
import { refuseUnknown } from "./options.ts";
import type { ReadRecord } from "./read-record.ts";
import { readerOptions } from "./reading.ts";
import { TailFollower, type ConsumeOptions } from "./tail-follower.ts";
import { get, topicPath, type Transport } from "./transport.ts";

type Result = IteratorResult<ReadRecord, undefined>;
const over: Result = { done: true, value: undefined };

/** How often a topic of several tails is asked whether it has grown, ms. */
const growthMs = 10_000;

/** Stands in a cursor for the count of named partitions, so that whoever goes on there adds no others. */
const neverOutgrown = 1e6;

interface Tail {
  readonly follower: TailFollower;
  /** Behind its last record that was handed out. */
  cursor: string | null;
  /** Its next record, asked for and not yet handed out. */
  next: Promise<ReadRecord | null> | null;
}

export class Consumer implements AsyncIterableIterator<ReadRecord, undefined> {
  readonly #transport: Transport;
  readonly #topic: string;
  readonly #options: ConsumeOptions;
  /** In order of their partitions. */
  #tails: Tail[];
  /** Partitions that the tails follow together; null while one follows all. */
  #followed: number | null = null;
  /** The cursor from before tails were added, which holds until they all know theirs. */
  #before: string | null = null;
  /** Partitions that one tail can follow, as the node said. */
  #width = 200;
  /** Partitions that the topic had when it was last asked. */
  #partitions = 0;
  /** Tails whose next record has come, in that order. Not Promise.race(): a silent tail would keep every record of the others. */
  readonly #arrived: Tail[] = [];
  readonly #leaving = new AbortController();
  #wake: () => void = () => undefined;
  #topicDeleted = false;
  /** Calls run one after the other. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(transport: Transport, topic: string, options: ConsumeOptions) {
    refuseUnknown(options, [...readerOptions, "partitions", "where", "onGap"]);
    this.#transport = transport;
    this.#topic = topic;
    this.#options = options;
    const from = options.from as { readonly cursor?: string | number } | undefined;
    const whole = from?.cursor?.toString();
    const [followed, ...cursors] = whole?.split("~") ?? [];
    // Only the node can tell which part has a named partition.
    if (cursors.length === 0 || options.partitions) {
      this.#tails = [this.#follow(options, whole)];
      return;
    }
    this.#tails = cursors.map((cursor) => this.#follow(options, cursor));
    this.#follows(Number(followed));
  }

  /** Behind the last record that was handed out: `from: {cursor}` goes on there. null until the position is known. */
  get cursor(): string | null {
    const cursors = this.#tails.map(({ cursor }) => cursor);
    if (cursors.includes(null)) return this.#before;
    return this.#followed === null ? cursors[0] : [this.#followed, ...cursors].join("~");
  }

  /** The iteration ended because the topic was deleted. */
  get topicDeleted(): boolean {
    return this.#topicDeleted;
  }

  /** Connects. Resolves when the position is known: what is written from then on will come. Rejects as next() does. */
  open(): Promise<void> {
    return this.#inTurn(() => this.#open().catch((thrown: unknown) => this.#split(thrown)));
  }

  /** The next record. Rejects with RivuletError, or with the reason of an abort; the iteration is over then. */
  next(): Promise<Result> {
    return this.#inTurn(async () => {
      while (!this.#leaving.signal.aborted) {
        const record = await this.#take().catch((thrown: unknown) => this.#split(thrown));
        if (record) return { done: false, value: record };
      }
      return over;
    });
  }

  /** Ends the iteration and its connections. */
  return(): Promise<Result> {
    this.#end();
    return Promise.resolve(over);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => this.#end());
    return done;
  }

  #end(): void {
    this.#leaving.abort();
    for (const { follower } of this.#tails) follower.close();
  }

  /** `cursor`: one of just this tail's partitions. */
  #follow(options: ConsumeOptions, cursor: string | null = null): Tail {
    const follower = new TailFollower(this.#transport, this.#topic, options);
    follower.cursor = cursor;
    return { follower, cursor, next: null };
  }

  async #open(): Promise<void> {
    await Promise.all(this.#tails.map(({ follower }) => follower.open()));
    for (const tail of this.#tails) tail.cursor ??= tail.follower.cursor;
  }

  /** The first record that comes on any of the tails; null: the topic may have grown, or it is over. */
  async #take(): Promise<ReadRecord | null> {
    if (this.#followed !== null && this.#followed < this.#partitions) {
      const added = upTo(this.#partitions).slice(this.#followed);
      this.#before = this.cursor;
      this.#followed = this.#partitions;
      await this.#add(added, "earliest");
    }
    for (const tail of this.#tails) {
      if (tail.next !== null) continue;
      const arrive = (): void => {
        this.#arrived.push(tail);
        this.#wake();
      };
      tail.next = tail.follower.next();
      tail.next.then(arrive, arrive);
    }
    if (this.#arrived.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    const tail = this.#arrived.shift();
    if (tail === undefined) return null;
    // Also of one that has failed: what it passed over is behind the cursor.
    tail.cursor = tail.follower.cursor;
    const record = await tail.next;
    tail.next = null;
    if (record !== null) return record;
    this.#topicDeleted = tail.follower.topicDeleted;
    this.#end();
    return null;
  }

  /** The topic has more partitions than a tail follows: there are several from now on. Throws what says something else. */
  async #split(thrown: unknown): Promise<void> {
    if (!(thrown instanceof RivuletError)) throw thrown;
    // The names and the cursor together are too long for one URL, or for a whole head.
    const width = [414, 431].includes(thrown.status) ? this.#width : thrown.problem?.partitionsMax;
    if (width === undefined || this.#followed !== null) throw thrown;
    const [{ follower }] = this.#tails;
    const start = follower.cursor === null ? follower.from : { cursor: follower.cursor };
    follower.close();
    const named = this.#options.partitions ?? upTo(await this.#askPartitions());
    this.#width = width;
    this.#before = this.cursor;
    this.#tails = [];
    this.#follows(this.#options.partitions ? neverOutgrown : named.length);
    await this.#add(named, start);
  }

  #follows(partitions: number): void {
    this.#followed = partitions;
    // Who named them wants no others.
    if (this.#options.partitions === undefined) this.#watchGrowth().catch(() => undefined);
  }

  /** Resolves when the new tails know their positions, so that every record has a cursor behind it. */
  #add(partitions: readonly number[], from: ConsumeOptions["from"]): Promise<void> {
    for (let at = 0; at < partitions.length; at += this.#width) {
      const own = partitions.slice(at, at + this.#width);
      this.#tails.push(this.#follow({ ...this.#options, from, partitions: own }));
    }
    return this.#open();
  }

  /** Partitions that were made since are read from their first record. Ends with the consumer, by a rejection. */
  async #watchGrowth(): Promise<never> {
    for (;;) {
      await pause(this.#transport.environment, growthMs, this.#leaving.signal);
      this.#partitions = await this.#askPartitions().catch(() => 0);
      this.#wake();
    }
  }

  async #askPartitions(): Promise<number> {
    const ask = get(topicPath(this.#topic), this.#leaving.signal);
    return (await this.#transport.json<Topic>(ask)).partitions;
  }
}

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);
