// The bounds of one log as several replicas told them at several times, and what lies outside them.

import { refuse, type Refusal } from "../errors.ts";
import type { PartitionBounds } from "../partition/append.ts";

/** Each bound only moves on, so of two tellings the larger number is the later one. No allocation when `one` has them all. */
export function latest(one: PartitionBounds, other: PartitionBounds): PartitionBounds {
  const isLatest =
    one.logStartOffset >= other.logStartOffset &&
    one.highWatermark >= other.highWatermark &&
    one.lastStableOffset >= other.lastStableOffset &&
    (one.markersEnd ?? 0) >= (other.markersEnd ?? 0);
  if (isLatest) return one;
  return {
    ...(one.highWatermark >= other.highWatermark ? one : other),
    logStartOffset: Math.max(one.logStartOffset, other.logStartOffset),
    lastStableOffset: Math.max(one.lastStableOffset, other.lastStableOffset),
    markersEnd: Math.max(one.markersEnd ?? 0, other.markersEnd ?? 0) || undefined,
  };
}

/** A long answer may arrive after a short one that the same leader gave later. */
export function isOlder(one: PartitionBounds, other: PartitionBounds): boolean {
  return one.leaderEpoch === other.leaderEpoch && one.highWatermark < other.highWatermark;
}

export function outOfRange(offset: number, bounds: PartitionBounds): Refusal {
  const { logStartOffset, highWatermark } = bounds;
  const detail = `Cannot read offset ${offset}: the log holds ${logStartOffset} to ${highWatermark}`;
  return refuse("offset_out_of_range", detail, { members: { logStartOffset, highWatermark } });
}
