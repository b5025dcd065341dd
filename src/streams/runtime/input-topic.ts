// One input topic, read ahead of its task: a queue for each partition, and what is known of where each ends.
//
//   behind, or in doubt -> a read that answers at once      at the end -> a read that waits
//   a read fails        -> each of its partitions is asked alone until it answers, so that one dead leader holds up no other
//
// Promise: each committed record is queued once, in order, however answers overlap. A partition is read only while its queue
// is empty, which bounds the memory. Left to others: the order between partitions, and time (inputs.ts).

import {
  RivuletError,
  type Client,
  type Page,
  type ReadRecord,
} from "../../../edge/client/client.ts";
import { hasCode } from "../../jobs/client-errors.ts";
import type { InputRecord } from "../../dataflow/ports.ts";
import { Fault, messageOf } from "../../errors.ts";
import { PageSize } from "../../page-size.ts";
import { portions } from "../../portions.ts";
import { CursorWriter, positionsPerRequestMax } from "../../records/cursor.ts";
import { pause, type World } from "../../world.ts";
import { resetAdvice } from "./changelog-format.ts";
import { withDeadline } from "./waiting.ts";

export interface TimedRecord extends InputRecord {
  /** What it counts for in stream time, ms; -1: nothing. */
  time: number;
}

interface Start {
  readonly offset: number;
  readonly time: number;
  readonly readsAgain: boolean;
}

export class InputPartition {
  readonly topic: InputTopic;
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
  /** The highest time of a record that was taken, ms; -1: none was. */
  time: number;
  #queue: readonly TimedRecord[] = [];
  #taken = 0;

  constructor(topic: InputTopic, partition: number, at: Start) {
    this.topic = topic;
    this.partition = partition;
    this.readOffset = at.readsAgain ? -1 : at.offset;
    this.againEnd = at.readsAgain ? at.offset : -1;
    this.time = at.time;
  }

  get head(): TimedRecord | undefined {
    return this.#queue[this.#taken];
  }

  /** Of the first record that was not taken. */
  get position(): number {
    return this.head?.offset ?? this.readOffset;
  }

  /** `now`: monotonic ms. It was not read while it had a queue, so that time was no silence. */
  take(now: number): void {
    this.quietSince = Math.max(this.quietSince, now);
    this.time = Math.max(this.time, this.head!.time);
    this.#taken += 1;
    if (this.#taken === this.#queue.length) [this.#queue, this.#taken] = [[], 0];
  }

  append(records: readonly TimedRecord[]): void {
    this.#queue = [...this.#queue.slice(this.#taken), ...records];
    this.#taken = 0;
  }
}

/** How far a topic was dealt with; by partition. */
export interface TopicPosition {
  readonly topicId: string;
  /** -1: wherever the log starts. */
  readonly offsets: readonly number[];
  readonly times: readonly number[];
}

export interface Surroundings {
  readonly client: Client;
  readonly world: World;
  readonly signal: AbortSignal;
  /** Rises with each call. */
  tick(): number;
  /** Something has come, or is known now. */
  changed(): void;
  /** Reading cannot go on. */
  failed(error: unknown): void;
  readonly warn: (name: string, message: string | null) => void;
}

export interface TopicChoice {
  readonly name: string;
  /** Where it begins without a position. */
  readonly from: "earliest" | "latest";
  readonly position: TopicPosition | undefined;
  /** It begins at the log's start though it has a position. */
  readonly readsAgain: boolean;
  readonly isOwn: (partition: number) => boolean;
  /** Sees each page before it is queued, and may set the times of its records. */
  readonly prepare: (records: readonly TimedRecord[]) => Promise<void>;
}

const pageRecords = 10_000;
export const pageBytes = { min: 64 * 1024, max: 4 * 1024 * 1024 };
/** New partitions are noticed within so long. */
const waitMs = 20_000;
/** A partition that has not answered for so long beyond its wait is out of reach. Then the time doubles: its next record may
 *  be too large for the line. Thousands take longer from the disk, and asked alone they would overload the node. */
const patienceMs = { first: 5_000, perPartition: 5, max: 30_000 };
const againMs = 500;

export class InputTopic {
  readonly name: string;
  readonly partitions: InputPartition[] = [];
  readonly #choice: TopicChoice;
  readonly #around: Surroundings;
  readonly #size = new PageSize(pageBytes);
  #topicId: string | null = null;
  /** The others' too. */
  #partitionCount = 0;
  #describedAt = -Infinity;
  #isDescribing = false;
  #isReading = false;
  #waiting: { readonly on: ReadonlySet<InputPartition>; readonly end: AbortController } | null =
    null;

  constructor(choice: TopicChoice, around: Surroundings) {
    this.name = choice.name;
    this.#choice = choice;
    this.#around = around;
  }

  /** Finds its partitions. One that is not there yet is waited for in the background, and read from its start. */
  async open(): Promise<void> {
    const { client, signal } = this.#around;
    const { from, position } = this.#choice;
    await this.#describe();
    if (from === "earliest" || position !== undefined || this.#topicId === null) return;
    const ends = await client.read(this.name, { from: "latest", signal });
    for (const one of this.partitions)
      one.readOffset =
        ends.partitions.find((end) => end.partition === one.partition)?.nextOffset ?? -1;
  }

  get position(): TopicPosition | undefined {
    if (this.#topicId === null) return undefined;
    const offsets = Array.from({ length: this.#partitionCount }, () => -1);
    const times = [...offsets];
    for (const { partition, position, againEnd, time } of this.partitions)
      [offsets[partition], times[partition]] = [Math.max(position, againEnd), time];
    return { topicId: this.#topicId, offsets, times };
  }

  /** Asks for what is missing. `doubtTick`: an end that was seen before it is looked at again. */
  read(doubtTick = 0): void {
    const { world, signal } = this.#around;
    if (signal.aborted) return;
    const isDue =
      world.monotonic() - this.#describedAt > (this.#topicId === null ? againMs : waitMs);
    // Work that is done at once wakes the task, which would ask again and never let an answer in.
    if (isDue && !this.#isDescribing) this.#inBackground(this.#describe());
    if (this.#isReading) return;
    const empty = this.partitions.filter((one) => one.head === undefined && !one.isOutOfReach);
    if (empty.some((one) => one.endSeenTick < doubtTick)) this.#inBackground(this.#readNow(empty));
    else if (empty.some((one) => this.#waiting?.on.has(one) !== true))
      this.#inBackground(this.#waitOn(empty));
  }

  #inBackground(work: Promise<void>): void {
    work.then(
      () => this.#around.changed(),
      (error: unknown) => this.#around.failed(error),
    );
  }

  async #describe(): Promise<void> {
    if (this.#isDescribing) return;
    const { client, signal, world } = this.#around;
    [this.#isDescribing, this.#describedAt] = [true, world.monotonic()];
    try {
      const { topicId, partitions } = await client.admin.describeTopic(this.name, { signal });
      if (topicId !== (this.#topicId ?? this.#choice.position?.topicId ?? topicId))
        throw this.#gone();
      this.#topicId = topicId;
      this.#grow(partitions);
      this.#around.warn(`topic ${this.name}`, null);
    } catch (error) {
      if (!hasCode(error, "unknown_topic_or_partition")) throw error;
      if (this.#topicId !== null || this.#choice.position !== undefined) throw this.#gone();
      this.#around.warn(`topic ${this.name}`, `Waiting for the topic ${this.name} to be made`);
    } finally {
      this.#isDescribing = false;
    }
  }

  #grow(count: number): void {
    const { position, readsAgain, isOwn } = this.#choice;
    for (; this.#partitionCount < count; this.#partitionCount++) {
      const partition = this.#partitionCount;
      const at = {
        offset: position?.offsets[partition] ?? -1,
        time: position?.times[partition] ?? -1,
        readsAgain,
      };
      if (isOwn(partition)) this.partitions.push(new InputPartition(this, partition, at));
    }
  }

  async #readNow(wanted: readonly InputPartition[]): Promise<void> {
    this.#isReading = true;
    await Promise.all(this.#readAll(wanted, { waitMs: 0, signal: this.#around.signal }));
    this.#isReading = false;
    this.read();
  }

  async #waitOn(on: readonly InputPartition[]): Promise<void> {
    this.#waiting?.end.abort();
    const waiting = { on: new Set(on), end: new AbortController() };
    this.#waiting = waiting;
    const signal = AbortSignal.any([waiting.end.signal, this.#around.signal]);
    await Promise.race(this.#readAll(on, { waitMs, signal }));
    waiting.end.abort();
    if (this.#waiting === waiting) this.#waiting = null;
    this.read();
  }

  #readAll(wanted: readonly InputPartition[], how: How): Promise<void>[] {
    return portions(wanted, positionsPerRequestMax).map((some) => this.#readTogether(some, how));
  }

  async #readTogether(wanted: readonly InputPartition[], how: How): Promise<void> {
    try {
      const ms = Math.max(patienceMs.first, this.partitions.length * patienceMs.perPartition);
      await this.#page(wanted, how, ms);
    } catch (error) {
      if (how.signal.aborted) return;
      this.#throwIfLasting(error);
      for (const one of wanted) if (!one.isOutOfReach) this.#inBackground(this.#reach(one));
    }
  }

  async #reach(one: InputPartition): Promise<void> {
    const { signal, world } = this.#around;
    const name = `partition ${this.name}-${one.partition}`;
    [one.isOutOfReach, one.quietSince] = [true, Infinity];
    for (let ms = patienceMs.first; !signal.aborted; ms = Math.min(2 * ms, patienceMs.max)) {
      try {
        await this.#page([one], { waitMs: 0, signal }, ms);
        break;
      } catch (error) {
        this.#throwIfLasting(error);
        if (hasCode(error, "unknown_topic_or_partition")) await this.#describe();
        if (!signal.aborted)
          this.#around.warn(name, `Cannot read ${name}: ${troubleOf(one, error)}`);
        await pause(world, againMs, signal);
      }
    }
    [one.isOutOfReach, one.awaitedSince] = [false, null];
    this.#around.warn(name, null);
    this.read();
  }

  #throwIfLasting(error: unknown): void {
    if (hasCode(error, "topic_recreated")) throw this.#gone();
    if (error instanceof Fault) throw error;
    if (error instanceof RivuletError && [401, 403].includes(error.status)) throw error;
  }

  async #page(wanted: readonly InputPartition[], how: How, ms: number): Promise<void> {
    const { client, world } = this.#around;
    const share = wanted.length / this.partitions.length;
    const askedTick = this.#around.tick();
    const askedAt = world.monotonic();
    const { bytes } = this.#size;
    const positions = wanted.map(({ partition, readOffset }) => ({
      partition,
      offset: Math.max(0, readOffset),
    }));
    try {
      const page = await withDeadline(
        world,
        { ms: how.waitMs + ms, signal: how.signal },
        (signal) =>
          client.read(this.name, {
            from: { cursor: new CursorWriter(this.#topicId!, "some").write(positions) },
            maxRecords: Math.max(1_000, Math.floor(pageRecords * share)),
            maxBytes: Math.floor(bytes * Math.max(1 / 16, share)),
            waitMs: how.waitMs,
            signal,
          }),
      );
      if (how.waitMs === 0 && !page.partitions.every(isAtEnd))
        this.#size.fit({ bytes, ms: world.monotonic() - askedAt });
      const records = page.records.map((record) => timedOf(this.name, record));
      if (records.length > 0) await this.#choice.prepare(records);
      this.#take({ records, partitions: page.partitions }, { wanted, askedTick });
    } catch (error) {
      if (hasCode(error, "attempt_timed_out")) this.#size.fit({ bytes: 0, ms });
      if (!hasCode(error, "offset_out_of_range")) throw error;
      this.#goOnAtStart(error as RivuletError);
    }
  }

  #take(
    page: Pick<Page, "partitions"> & { records: readonly TimedRecord[] },
    { wanted, askedTick }: { wanted: readonly InputPartition[]; askedTick: number },
  ): void {
    const records = Map.groupBy(page.records, ({ partition }) => partition);
    const bounds = new Map(page.partitions.map((one) => [one.partition, one]));
    for (const one of wanted) {
      const {
        nextOffset,
        highWatermark,
        lastStableOffset = highWatermark,
      } = bounds.get(one.partition)!;
      if (nextOffset < one.readOffset) continue;
      const fresh =
        records.get(one.partition)?.filter(({ offset }) => offset >= one.readOffset) ?? [];
      if (fresh.length > 0) {
        one.append(fresh);
        [one.arrivedTick, one.quietSince] = [this.#around.tick(), Infinity];
      }
      [one.readOffset, one.endOffset] = [nextOffset, lastStableOffset];
      one.endSeenTick = nextOffset < lastStableOffset ? -1 : Math.max(askedTick, one.endSeenTick);
      // A transaction that is open here may show in other partitions already, and would make its own records late.
      if (nextOffset < highWatermark) one.quietSince = Infinity;
      else one.quietSince = Math.min(one.quietSince, this.#around.world.monotonic());
    }
  }

  /** What retention took cannot be had; a log that is shorter than it was is not the one that the state was made of. */
  #goOnAtStart({ problem }: RivuletError): void {
    const one = this.partitions.find(({ partition }) => partition === problem?.["partition"])!;
    const [start, end] = [Number(problem?.["logStartOffset"]), Number(problem?.["logEndOffset"])];
    const name = `${this.name}-${one.partition}`;
    if (one.readOffset > end) {
      const detail = `Cannot read ${name} at offset ${one.readOffset}: it ends at ${end}, so records were lost. ${resetAdvice}`;
      throw new Fault("input_changed", detail);
    }
    if (one.readOffset >= 0 && one.readOffset < start)
      this.#around.warn(
        `gap ${name}`,
        `Offsets ${one.readOffset} to ${start - 1} of ${name} were deleted before they were read`,
      );
    one.readOffset = Math.max(one.readOffset, start);
  }

  #gone(): Fault {
    const detail = `Cannot go on in ${this.name}: the topic that was read so far has been deleted. ${resetAdvice}`;
    return new Fault("input_changed", detail);
  }
}

/** Nobody can move a task's position, so the log's advice to go on behind damage needs a way. */
function troubleOf({ topic, partition, readOffset }: InputPartition, error: unknown): string {
  const next = Number((error as RivuletError).problem?.["nextOffset"]);
  if (!(hasCode(error, "storage_damaged") && next > readOffset)) return messageOf(error);
  return `${messageOf(error)}. An app or a query does so once all records before that are deleted, for every reader: DELETE /v1/topics/${topic.name}/partitions/${partition}/records?before=${next}`;
}

function timedOf(topic: string, record: ReadRecord): TimedRecord {
  const { partition, offset, timestamp, key, headers } = record;
  const value = record.toJSON().value ?? record.value;
  return { topic, partition, offset, timestamp, key, value, headers, time: timestamp };
}

interface How {
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

export const isAtEnd = (one: Page["partitions"][number]): boolean =>
  one.nextOffset >= (one.lastStableOffset ?? one.highWatermark);
