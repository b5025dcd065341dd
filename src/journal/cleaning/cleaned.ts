// How far one replica's log is compacted. It is a row of the journal, and part of every checkpoint.
//
//   log start ..... dirtyOffset ..... index, offset | ................ last index
//   one record a key |  may still hold older ones   | as it was appended
//   Raft sends a copy of all this, never entries    |
//
// Promise: pure; unpacking what was packed gives it back. Left to others: when it changes (log-cleaner.ts).

export interface Cleaned {
  /** Entries up to here, which end before `offset`, may be cleaned. Durable before a pass writes anything. */
  readonly index: number;
  readonly offset: number;
  /** The first offset whose key no finished pass has looked at. */
  readonly dirtyOffset: number;
  readonly rewritten: Rewritten;
  /** When the remaining tombstones were first cleaned over, by ascending offset. */
  readonly tombstones: readonly TombstoneDate[];
}

/** Without the dates of tombstones, which are costly to send to a Worker. */
export type CleanedPart = Pick<Cleaned, "index" | "offset" | "rewritten">;

/** A pass, finished or not, wrote everything up to `index` anew, in jobs from this number on. */
interface Rewritten {
  readonly index: number;
  readonly job: number;
}

/** Tombstones below `offset` have been the only records of their keys since `time`, ms. */
export interface TombstoneDate {
  readonly offset: number;
  readonly time: number;
}

export const neverCleaned: Cleaned = {
  index: 0,
  offset: 0,
  dirtyOffset: 0,
  rewritten: { index: 0, job: 0 },
  tombstones: [],
};

/** Dates that a log keeps: a tombstone stays at most about an eighth longer than delete.retention.ms for it. */
const datesMax = 16;

/** With one more date. Beyond the bound the one between the closest neighbours goes: its tombstones count as younger. */
export function withDate(dates: readonly TombstoneDate[], date: TombstoneDate): TombstoneDate[] {
  const all = [...dates, date];
  if (all.length <= datesMax) return all;
  const gaps = all.slice(2).map(({ time }, i) => time - all[i].time);
  return all.toSpliced(1 + gaps.indexOf(Math.min(...gaps)), 1);
}

export function cleanedNumbers(cleaned: Cleaned): number[] {
  const { index, offset, dirtyOffset, rewritten, tombstones } = cleaned;
  const dates = tombstones.flatMap((date) => [date.offset, date.time]);
  return [index, offset, dirtyOffset, rewritten.index, rewritten.job, ...dates];
}

export function cleanedOf(numbers: readonly number[]): Cleaned {
  const [index, offset, dirtyOffset, rewrittenIndex, job, ...dates] = numbers;
  const tombstones = Array.from({ length: dates.length / 2 }, (_, i) => ({
    offset: dates[2 * i],
    time: dates[2 * i + 1],
  }));
  return { index, offset, dirtyOffset, rewritten: { index: rewrittenIndex, job }, tombstones };
}
