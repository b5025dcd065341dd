// Which regions read so much of a partition that a replica there is cheaper than their reads (placement.readers=auto).
//
//   ten minutes in a row, each with more records read than written     the region gets a reader
//   a day in which it never read half of what was written              it loses it
//
// Promise: pure; time is counted in surveys, one a minute. Whoever begins to count gives each reader a whole day. Left to
// others: counting and asking (read-survey.ts), the readers themselves (placement.ts).

import { logIdOf, type LogPlace } from "./initial-members.ts";

const gainMinutes = 10;
const lossMinutes = 24 * 60;

/** What one node has served to one region since it was last asked. */
export interface RegionReads {
  readonly logId: string;
  readonly region: string;
  /** Offsets passed, by all its clients together. */
  readonly records: number;
  /** The high watermark at the last read. */
  readonly end: number;
}

interface Demand {
  readonly end: number;
  /** The last minute with a read, and the last in which it was half of what was written, or more. */
  readonly readAt: number;
  readonly usedAt: number;
  /** Minutes in a row, up to readAt, with more read than written. */
  readonly busyMinutes: number;
}

export class ReadDemand {
  #minute = 0;
  /** By log id and region; what was not read for a day is forgotten. */
  readonly #logs = new Map<string, Map<string, Demand>>();

  /** One minute of all nodes. */
  record(reads: readonly RegionReads[]): void {
    this.#minute += 1;
    for (const some of Map.groupBy(reads, ({ logId, region }) => `${logId} ${region}`).values()) {
      const [{ logId, region }] = some;
      const regions = this.#logs.get(logId) ?? new Map<string, Demand>();
      this.#logs.set(logId, regions.set(region, this.#next(regions.get(region), some)));
    }
    for (const [logId, regions] of this.#logs)
      if ([...regions.values()].every(({ readAt }) => this.#isLongAgo(readAt)))
        this.#logs.delete(logId);
  }

  /** The regions that shall have a replica, where `having` have a reader now. */
  regionsOf(place: LogPlace, having: readonly string[]): readonly string[] {
    const regions = this.#logs.size === 0 ? undefined : this.#logs.get(logIdOf(place));
    const kept = having.filter((region) => !this.#isLongAgo(regions?.get(region)?.usedAt ?? 0));
    const gained = [...(regions ?? [])]
      .filter(
        ([, { readAt, busyMinutes }]) => readAt === this.#minute && busyMinutes >= gainMinutes,
      )
      .map(([region]) => region);
    return [...kept, ...gained.filter((region) => !kept.includes(region))];
  }

  #next(before: Demand | undefined, reads: readonly RegionReads[]): Demand {
    const readAt = this.#minute;
    const end = Math.max(...reads.map((one) => one.end));
    if (before === undefined) return { end, readAt, usedAt: readAt, busyMinutes: 0 };
    const read = reads.reduce((sum, { records }) => sum + records, 0);
    const written = end - before.end;
    const streak = before.readAt === readAt - 1 ? before.busyMinutes : 0;
    const usedAt = read * 2 >= written ? readAt : before.usedAt;
    return { end, readAt, usedAt, busyMinutes: read > written ? streak + 1 : 0 };
  }

  #isLongAgo(minute: number): boolean {
    return this.#minute - minute >= lossMinutes;
  }
}
