// One input topic, read ahead of its task: a queue for each partition, and what is known of where each ends.
//
//   behind, or in doubt -> a read that answers at once      at the end -> a read that waits
//   a read fails        -> each of its partitions is asked alone until it answers, so that one dead leader holds up no other
//
// Promise: each committed record is queued once, in order, however answers overlap. A partition is read only while its queue
// is short, and in small pages once the queues are full, which bounds the memory.
// Left to others: the order between partitions, and time (inputs.ts).

import {
  RivuletError,
  type Client,
  type Page,
  type ReadRecord,
} from "../../../edge/client/client.ts";
import { hasCode } from "../../jobs/client-errors.ts";
import { Fault, messageOf } from "../../errors.ts";
import { PageSize } from "../../page-size.ts";
import { CursorWriter } from "../../records/cursor.ts";
import { Semaphore } from "../../semaphore.ts";
import { pause, within, type World } from "../../world.ts";
import { resetAdvice } from "./changelog-format.ts";
import {
  InputPartition,
  PartitionGroup,
  recordOverheadBytes,
  type TimedRecord,
} from "./input-partition.ts";
import { withDeadline } from "./waiting.ts";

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
  readonly isGlobal?: boolean;
  /** By partition: the offset behind an epoch that failed. */
  readonly suspectsEnds?: readonly number[] | undefined;
  /** It begins at the log's start though it has a position. */
  readonly readsAgain: boolean;
  /** Its reader stops at the first `endOffset` of each partition. */
  readonly needsFirstEnds?: boolean;
  readonly isOwn: (partition: number) => boolean;
  /** Sees each page before it is queued, and may set the times of its records. */
  readonly prepare: (records: readonly TimedRecord[]) => Promise<void>;
}

const pageRecords = 10_000;
export const pageBytes = { min: 64 * 1024, max: 4 * 1024 * 1024 };
/** Of a page, for each partition that it names: its bounds alone are a hundred. */
const partitionBytesMin = 512;
/** Of all queues. Beyond it a partition gets its share of that, and `pageMin` at least: each needs a record to compare with. */
const queuedBytes = { max: 64 * 1024 * 1024, pageMin: 16 * 1024 };
const behindPerPageMin = 16;
const restRecordsMax = 100;
/** A record costs its group's size, in the node and here; a group costs a request that waits. */
const groupPartitionsMax = 250;
/** Requests for partitions out of reach: thousands at once would overload the node that has just failed to answer one.
 *  One counts only for so long, else those of a dead node would hold up the others for minutes. */
const loneReads = { max: 64, countedMs: 1_000 };
/** New partitions are noticed within so long. */
const waitMs = 20_000;
/** And of a topic that has had records in that time: stream time goes on without the new ones, whose records it makes late. */
const busyLookMs = 1_000;
/** A partition that has not answered for so long beyond its wait is out of reach. Then the time doubles: its next record may
 *  be too large for the line. Thousands take longer from the disk. */
const patienceMs = { first: 5_000, perPartition: 5, max: 30_000 };
const againMs = 500;

export class InputTopic {
  readonly name: string;
  readonly partitions: InputPartition[] = [];
  readonly groups: PartitionGroup[] = [];
  readonly #loneReads = new Semaphore(loneReads.max);
  readonly #choice: TopicChoice;
  readonly #around: Surroundings;
  readonly #size = new PageSize(pageBytes);
  #topicId: string | null = null;
  /** The others' too. */
  #partitionCount = 0;
  #describedAt = -Infinity;
  #recordsCameAt = -Infinity;
  #isDescribing = false;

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
    const offsets = new Map(ends.partitions.map((end) => [end.partition, end.nextOffset]));
    for (const one of this.partitions) one.readOffset = offsets.get(one.partition) ?? -1;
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
  read(doubtTick = 0, groups: readonly PartitionGroup[] = this.groups): void {
    const { world, signal } = this.#around;
    if (signal.aborted) return;
    const now = world.monotonic();
    const lookMs = now - this.#recordsCameAt < waitMs ? busyLookMs : waitMs;
    const isDue = now - this.#describedAt > (this.#topicId === null ? againMs : lookMs);
    // Work that is done at once wakes the task, which would ask again and never let an answer in.
    if (isDue && !this.#isDescribing) this.#inBackground(this.#describe());
    for (const group of groups) {
      if (group.isReading || group.heads.endSeenTick === Infinity) continue;
      const wanted = wantedOf(group);
      if (group.heads.endSeenTick < doubtTick) this.#inBackground(this.#readNow(group, wanted));
      else if (wanted.some((one) => group.waiting?.on.has(one) !== true))
        this.#inBackground(this.#waitOn(group, wanted));
    }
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
    const { position, isGlobal = false, suspectsEnds, readsAgain, isOwn } = this.#choice;
    for (; this.#partitionCount < count; this.#partitionCount++) {
      const partition = this.#partitionCount;
      const at = {
        offset: position?.offsets[partition] ?? -1,
        time: position?.times[partition] ?? -1,
        isGlobal,
        suspectsEnd: suspectsEnds?.[partition] ?? -1,
        readsAgain,
      };
      if (!isOwn(partition)) continue;
      if (this.partitions.length % groupPartitionsMax === 0) this.groups.push(new PartitionGroup());
      this.partitions.push(new InputPartition(this.groups.at(-1)!, partition, at));
    }
  }

  async #readNow(group: PartitionGroup, wanted: readonly InputPartition[]): Promise<void> {
    group.isReading = true;
    await this.#readTogether(wanted, { waitMs: 0, signal: this.#around.signal });
    group.isReading = false;
    this.read(0, [group]);
  }

  async #waitOn(group: PartitionGroup, on: readonly InputPartition[]): Promise<void> {
    group.waiting?.end.abort();
    const waiting = { on: new Set(on), end: new AbortController() };
    group.waiting = waiting;
    const signal = AbortSignal.any([waiting.end.signal, this.#around.signal]);
    await this.#readTogether(on, { waitMs, signal });
    if (group.waiting === waiting) group.waiting = null;
    this.read(0, [group]);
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
    one.leaveReach();
    for (let ms = patienceMs.first; !signal.aborted; ms = Math.min(2 * ms, patienceMs.max)) {
      try {
        await this.#loneReads.runUntil(
          () => this.#page([one], { waitMs: 0, signal }, ms),
          (page) => within(world, loneReads.countedMs, page),
        );
        break;
      } catch (error) {
        this.#throwIfLasting(error);
        if (hasCode(error, "unknown_topic_or_partition")) await this.#describe();
        if (!signal.aborted)
          this.#around.warn(name, `Cannot read ${name}: ${troubleOf(this.name, one, error)}`);
        await pause(world, againMs, signal);
      }
    }
    one.enterReach();
    this.#around.warn(name, null);
    this.read(0, [one.group]);
  }

  #throwIfLasting(error: unknown): void {
    if (hasCode(error, "topic_recreated")) throw this.#gone();
    if (error instanceof Fault) throw error;
    if (error instanceof RivuletError && [401, 403].includes(error.status)) throw error;
  }

  async #page(wanted: readonly InputPartition[], how: How, ms: number): Promise<void> {
    const { client, world } = this.#around;
    const askedTick = this.#around.tick();
    const askedAt = world.monotonic();
    const { bytes } = this.#size;
    const size = this.#sizeFor(wanted.length);
    const positions = wanted.map(({ partition, readOffset }) => ({
      partition,
      offset: Math.max(0, readOffset),
    }));
    try {
      const deadline = { ms: how.waitMs + ms, signal: how.signal };
      const page = await withDeadline(world, deadline, async (signal) => {
        const from = { cursor: new CursorWriter(this.#topicId!, "some").write(positions) };
        const read = await client.read(this.name, { from, ...size, waitMs: how.waitMs, signal });
        // Such a token is told no partition's bounds.
        if (read.partitions.length === 0) {
          const detail = `A token for some keys of ${this.name} may not be used for a query or an app`;
          throw new Fault("topic_authorization_failed", detail);
        }
        return read.ageMs === undefined ? read : await this.#withLeadersEnds(read, wanted, signal);
      });
      if (how.waitMs === 0 && !page.partitions.every(isAtEnd))
        this.#size.fit({ bytes, ms: world.monotonic() - askedAt });
      const records = page.records.map((record) => timedOf(this.name, record));
      if (records.length > 0) await this.#choice.prepare(records);
      const own = Map.groupBy(records, ({ partition }) => partition);
      const bounds = new Map(page.partitions.map((one) => [one.partition, one]));
      const at = { askedTick, tick: this.#around.tick(), now: world.monotonic() };
      if (records.length > 0) this.#recordsCameAt = at.now;
      for (const one of wanted)
        one.receive(own.get(one.partition) ?? [], bounds.get(one.partition)!, at);
    } catch (error) {
      if (hasCode(error, "attempt_timed_out")) this.#size.fit({ bytes: 0, ms });
      if (!hasCode(error, "offset_out_of_range")) throw error;
      this.#goOnAtStart(error as RivuletError);
    }
  }

  /** Among regions a page of history tells the ends of replicas, which may lag or be new. So it lowers no end, and the leaders are
   *  asked where one seems to be reached. A backlog is read without them, as in a cut, unless its first end is needed. */
  async #withLeadersEnds(page: Page, wanted: readonly InputPartition[], signal: AbortSignal) {
    const known = new Map(wanted.map(({ partition, endOffset }) => [partition, endOffset]));
    const doubted = page.partitions.flatMap((one) => {
      const end = known.get(one.partition)!;
      const isNeeded = end < 0 && this.#choice.needsFirstEnds;
      return isNeeded || (isAtEnd(one) && one.nextOffset >= end) ? one.partition : [];
    });
    const how = { from: "latest", partitions: doubted, maxRecords: 1, signal } as const;
    const latest = doubted.length === 0 ? null : await this.#around.client.read(this.name, how);
    const ends = new Map(latest?.partitions.map((one) => [one.partition, one]));
    const partitions = page.partitions.map((one) => {
      const told = ends.get(one.partition);
      const own = one.lastStableOffset ?? one.highWatermark;
      const end = told?.nextOffset ?? Math.max(own, known.get(one.partition)!);
      const highWatermark = Math.max(end, (told ?? one).highWatermark);
      return { ...one, highWatermark, lastStableOffset: end };
    });
    return { ...page, partitions };
  }

  /** Of a page for so many partitions. One of them may get all of it. */
  #sizeFor(count: number): { maxRecords: number; maxBytes: number } {
    const { partitions } = this;
    const free = partitions.reduce((left, one) => left - one.queuedBytes, queuedBytes.max);
    const room = Math.max(free, queuedBytes.max / partitions.length, queuedBytes.pageMin);
    const share = count / partitions.length;
    const records = Math.max(1_000, pageRecords * share);
    const bytes = Math.max(this.#size.bytes * Math.max(1 / 16, share), count * partitionBytesMin);
    return {
      maxRecords: Math.floor(Math.min(records, room / recordOverheadBytes)),
      maxBytes: Math.floor(Math.min(bytes, room)),
    };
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

/**
 * Those with an empty queue, but of those that are behind no more than a page can serve: to name one costs the node as much as
 * several records. A short rest goes along, else each of thousands would take a trip of its own when its queue runs out.
 */
function wantedOf({ partitions }: PartitionGroup): InputPartition[] {
  let room = pageRecords;
  const fits = ({ unread }: InputPartition): boolean =>
    unread === 0 || (room -= Math.min(unread, pageRecords / behindPerPageMin)) >= 0;
  const inReach = partitions.filter((one) => !one.isOutOfReach);
  return [
    ...inReach.filter((one) => one.head === undefined && fits(one)),
    ...inReach.filter((one) => one.head !== undefined && isShortRest(one) && fits(one)),
  ].sort((a, b) => a.partition - b.partition);
}

const isShortRest = (one: InputPartition): boolean =>
  one.unread > 0 && one.unread <= restRecordsMax && one.queuedBytes < queuedBytes.pageMin;

/** Nobody can move a task's position, so the log's advice to go on behind damage needs a way. */
function troubleOf(
  topic: string,
  { partition, readOffset }: InputPartition,
  error: unknown,
): string {
  const next = Number((error as RivuletError).problem?.["nextOffset"]);
  if (!(hasCode(error, "storage_damaged") && next > readOffset)) return messageOf(error);
  return `${messageOf(error)}. An app or a query does so once all records before that are deleted, for every reader: DELETE /v1/topics/${topic}/partitions/${partition}/records?before=${next}`;
}

function timedOf(topic: string, record: ReadRecord): TimedRecord {
  const { partition, offset, timestamp, key, headers } = record;
  const value = record.toJSON().value ?? record.value;
  return {
    topic,
    partition,
    offset,
    timestamp,
    key,
    value,
    headers,
    time: timestamp,
    rank: timestamp,
  };
}

interface How {
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

export const isAtEnd = (one: Page["partitions"][number]): boolean =>
  one.nextOffset >= (one.lastStableOffset ?? one.highWatermark);
