// How much was written lately, by second and by minute, as this node has seen it.
//
//   once a second:  where the open partitions end  ->  what came since the second before  ->  rings of typed arrays
//
// Promise: memory is bounded: 16 KB a series, seriesMax of them. Only what is written to has one; one that was idle for a day
// makes room. Left to others: whose counts are asked for (stats.ts).

import type { Partition } from "../partition/partition.ts";
import type { Timer, World } from "../world.ts";

/** Steps of both lengths, and how many of each are kept. */
export const steps = {
  second: { ms: 1_000, kept: 600 },
  minute: { ms: 60_000, kept: 1_440 },
} as const;
export type Step = keyof typeof steps;

/** Partitions, or topics, that have a history at most. */
export const seriesMax = 1_000;

/** How long a replica that comes back gets what it has missed, as a rule. */
const catchUpSeconds = 2;

/** Of the last whole steps, oldest first. */
export interface Written {
  readonly records: Uint32Array;
  /** By how much the stored batches grew. */
  readonly bytes: Float32Array;
}

export interface HistoryParts {
  readonly world: World;
  /** Those that are open. */
  readonly partitions: () => Iterable<Partition>;
  /** The series in which a partition counts; null: this node does not count it. */
  readonly seriesOf: (partition: Partition) => string | null;
}

/** Where a partition stood a second ago. */
interface Seen {
  end: number;
  bytes: number;
  /** It did not vote yet: a small replica is copied and promoted between two looks. */
  wasLearner: boolean;
  readonly since: number;
}

export class WrittenHistory {
  readonly #parts: HistoryParts;
  readonly #series = new Map<string, Series>();
  readonly #seen = new WeakMap<Partition, Seen>();
  #startedAt: number;
  /** Whole seconds since the start that were looked at. */
  #seconds = 0;
  #timer: Timer | null = null;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
    this.#startedAt = parts.world.monotonic();
    this.#wait();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Begins anew: from now on partitions count in other series. */
  clear(): void {
    this.#series.clear();
  }

  /** Begins anew, as if it had seen these records come and no others. */
  backfill(
    records: readonly {
      readonly name: string;
      readonly timestamp: number;
      readonly bytes: number;
    }[],
  ): void {
    const { world } = this.#parts;
    const now = world.now();
    const ageOf = (timestamp: number): number => Math.max(1, Math.ceil((now - timestamp) / 1_000));
    for (const partition of this.#parts.partitions()) this.#count(partition, this.#seconds);
    this.clear();
    this.#seconds = records.reduce((most, { timestamp }) => Math.max(most, ageOf(timestamp)), 0);
    this.#startedAt = world.monotonic() - this.#seconds * 1_000;
    for (const { name, timestamp, bytes } of records) {
      const age = ageOf(timestamp);
      const second = this.#seconds - age;
      const series = this.#seriesAt(name);
      if (age <= steps.second.kept) series?.add(second, 1, bytes);
      else series?.minute.add(Math.floor(second / 60), 1, bytes);
    }
  }

  /** How many whole steps back it reaches. */
  reach(step: Step): number {
    return Math.min(steps[step].kept, this.#whole(step));
  }

  /** When the last whole step ended, ms since the epoch. */
  endOf(step: Step): number {
    const { world } = this.#parts;
    const age = world.monotonic() - this.#startedAt - this.#whole(step) * steps[step].ms;
    return Math.round(world.now() - age);
  }

  /** The last reach() steps, copied; null: nothing was written in any. */
  written(name: string, step: Step): Written | null {
    return this.#series.get(name)?.[step].last(this.#whole(step), this.reach(step)) ?? null;
  }

  #whole(step: Step): number {
    return Math.floor((this.#seconds * 1_000) / steps[step].ms);
  }

  #wait(): void {
    const { world } = this.#parts;
    const next = this.#startedAt + (this.#seconds + 1) * 1_000;
    this.#timer = world.setTimer(Math.max(1, next - world.monotonic()), () => {
      const seconds = Math.floor((world.monotonic() - this.#startedAt) / 1_000);
      if (seconds > this.#seconds) this.#look(seconds);
      this.#wait();
    });
  }

  /** What came while the process was held up counts for the second in which it goes on. */
  #look(seconds: number): void {
    const now = seconds - 1;
    for (const [name, series] of this.#series) {
      if (now - series.writtenAt > 86_400) this.#series.delete(name);
      else series.move(this.#seconds, seconds);
    }
    for (const partition of this.#parts.partitions()) this.#count(partition, now);
    this.#seconds = seconds;
  }

  #count(partition: Partition, second: number): void {
    const { endWhenOpened, bytes, replica } = partition;
    const end = replica.highWatermark;
    const seen = this.#seen.get(partition) ?? {
      end: endWhenOpened,
      bytes: endWhenOpened === 0 ? 0 : bytes,
      wasLearner: endWhenOpened === 0 && replica.identity.incarnation > 1,
      since: second,
    };
    const records = end - seen.end;
    if (records > 0 && !seen.wasLearner && !isCatchingUp(partition, second - seen.since)) {
      const name = this.#parts.seriesOf(partition);
      // Retention may have cut more than came.
      if (name !== null)
        this.#seriesAt(name)?.add(second, records, Math.max(0, bytes - seen.bytes));
    }
    if (!this.#seen.has(partition)) this.#seen.set(partition, seen);
    seen.end = Math.max(seen.end, end);
    seen.bytes = bytes;
    seen.wasLearner &&= !votes(partition);
  }

  #seriesAt(name: string): Series | null {
    const known = this.#series.get(name);
    if (known !== undefined || this.#series.size >= seriesMax) return known ?? null;
    const series = new Series();
    this.#series.set(name, series);
    return series;
  }
}

/** What it gets now was written before: to a replica that was moved here, or that comes back. */
function isCatchingUp(partition: Partition, seconds: number): boolean {
  if (partition.isConfirmedLeader) return false;
  return !votes(partition) || (partition.endWhenOpened > 0 && seconds < catchUpSeconds);
}

function votes({ replica: { members, identity } }: Partition): boolean {
  return members.voters.some(({ nodeId }) => nodeId === identity.nodeId);
}

class Series {
  readonly second = new Ring(steps.second.kept);
  /** One more: the minute that is not over. */
  readonly minute = new Ring(steps.minute.kept + 1);
  writtenAt = 0;

  add(second: number, records: number, bytes: number): void {
    this.second.add(second, records, bytes);
    this.minute.add(Math.floor(second / 60), records, bytes);
    this.writtenAt = second;
  }

  /** Steps that begin between two numbers of whole seconds are empty. */
  move(before: number, now: number): void {
    this.second.clear(before, now);
    this.minute.clear(Math.ceil(before / 60), Math.ceil(now / 60));
  }
}

class Ring {
  readonly #records: Uint32Array;
  readonly #bytes: Float32Array;

  constructor(size: number) {
    this.#records = new Uint32Array(size);
    this.#bytes = new Float32Array(size);
  }

  add(at: number, records: number, bytes: number): void {
    this.#records[at % this.#records.length] += records;
    this.#bytes[at % this.#bytes.length] += bytes;
  }

  clear(from: number, end: number): void {
    const { length } = this.#records;
    for (let at = Math.max(from, end - length); at < end; at += 1)
      this.#records[at % length] = this.#bytes[at % length] = 0;
  }

  last(end: number, count: number): Written | null {
    const { length } = this.#records;
    const records = new Uint32Array(count);
    const bytes = new Float32Array(count);
    for (let i = 0; i < count; i += 1) {
      const at = (end - count + i) % length;
      records[i] = this.#records[at];
      bytes[i] = this.#bytes[at];
    }
    return records.some((one) => one > 0) ? { records, bytes } : null;
  }
}
