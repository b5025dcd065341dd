// A fetch brings whole batches, which may be far more than was asked for: `where` over them is done ahead, in steps.
//
// Promise: the thread is held for one term over one record, or for scanBytes, at a time. The filter that comes back
// gives the same answers as the one that was given.

import { storedBytes, type FetchResponse } from "../../src/broker/broker.ts";
import type { RecordFilter } from "./record-filter.ts";
import { RecordReader } from "./record-reader.ts";
import type { Services } from "./services.ts";
import type { StepOptions } from "./steps.ts";

/** Stored bytes, times the filter's passes, that are looked through in one go: 15 ms where all are short headers. */
export const scanBytes = 262_144;
const stepMs = 2;
/** A record's text has at least its frame, and of its value as much as a preview shows. */
const [frameBytes, shownBytesMin] = [48, 131_072];

interface Scan {
  readonly filter: RecordFilter | null;
  /** Whose steps they are. */
  readonly address: string;
  readonly stepOptions?: StepOptions | undefined;
  /** Where reading begins in each fetched partition, and before which offset it ends. */
  readonly ranges: readonly { readonly offset: number; readonly end?: number }[];
  /** Of record texts that the caller takes: what lies behind them is not looked at. */
  readonly maxBytes: number;
  /** Likewise, unless they were decoded: that work is done, and to be paid for. */
  readonly maxRecords?: number;
}

/** The filter, with its answers for these records known. The caller holds the bytes meanwhile. */
export async function filterAhead(
  { steps, world }: Services,
  partitions: FetchResponse["partitions"],
  { filter, address, ranges, maxBytes, maxRecords = Infinity, stepOptions }: Scan,
): Promise<(RecordFilter & { readonly passedBytes?: number }) | null> {
  if (filter === null) return null;
  const isDecoded = partitions.some((part) => "decoded" in part);
  if (!isDecoded && storedBytes(partitions) * filter.passes <= scanBytes) return filter;
  const known = new Map<number, { readonly end: number; readonly wanted: Set<number> }>();
  let [began, passedBytes] = [world.monotonic(), 0];
  for (const [i, part] of partitions.entries()) {
    if (!part.ok) continue;
    const { offset, end = Infinity } = ranges[i];
    const [log, wanted] = [new RecordReader(part, offset), new Set<number>()];
    let [bytes, isFull] = [0, false];
    for (let one = log.peek(); one && one.offset < end && !isFull; log.take(), one = log.peek()) {
      let holds = true;
      for (const check of filter.checks(one, part.partition)) {
        holds &&= check();
        if (world.monotonic() - began < stepMs) continue;
        await steps.next(address, stepOptions);
        began = world.monotonic();
      }
      if (!holds) continue;
      wanted.add(one.offset);
      // The caller also looks at the first for which it has no room.
      isFull = bytes > maxBytes || (!isDecoded && wanted.size > maxRecords);
      bytes += frameBytes + Math.min(one.valueLength, shownBytesMin);
    }
    known.set(part.partition, { end: log.next, wanted });
    passedBytes += log.passedBytes;
  }
  const matches: RecordFilter["matches"] = (one, partition) => {
    const { end, wanted } = known.get(partition)!;
    return one.offset < end ? wanted.has(one.offset) : filter.matches(one, partition);
  };
  return { ...filter, matches, passedBytes };
}
