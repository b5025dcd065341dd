// What a node has counted, as it tells it (GET /v1/stats).

import type { CallOptions } from "./admin.ts";

/** One number a step, oldest first. */
export interface Written {
  readonly records: readonly number[];
  readonly bytes: readonly number[];
}

export interface TopicStats {
  readonly topic: string;
  /** Ever written. */
  readonly records: number;
  /** Of those, the offsets from the log starts on. */
  readonly kept: number;
  /** Stored now. */
  readonly bytes: number;
  /** Left out if none: so many could not be counted, and the numbers may be too low. */
  readonly offlinePartitions?: number;
  readonly written: Written;
  /** In order; left out where there are more than 1,000. `written`: where one topic was asked for. */
  readonly partitions?: readonly {
    readonly highWatermark: number;
    readonly bytes: number;
    readonly offline?: boolean;
    readonly written?: Written;
  }[];
}

export interface Stats {
  /** When the last step ended, ms since the epoch. */
  readonly at: number;
  readonly stepMs: number;
  readonly items: readonly TopicStats[];
  /** For `after`; null: these were the last. */
  readonly next: string | null;
}

export interface StatsOptions extends CallOptions {
  /** At most 100. */
  readonly topics?: readonly string[];
  /** "second" (default): the last ten minutes. "minute": the last day. */
  readonly step?: "second" | "minute";
  readonly after?: string;
}

/** One second of the live stream. */
export interface LiveStats {
  readonly at: number;
  /** true: these are all topics. false: those that have changed. */
  readonly all: boolean;
  readonly items: readonly Omit<TopicStats, "written">[];
}

export interface HistogramOptions extends CallOptions {
  /** 1 to 1,000; default 120. A topic of many partitions gets fewer. */
  readonly buckets?: number;
  /** ms since the epoch, a Date, or RFC 3339. Default: the first record. */
  readonly from?: number | Date | string;
  /** Exclusive. Default: now. */
  readonly to?: number | Date | string;
  /** Default: all. */
  readonly partition?: number;
}

export interface Histogram {
  /** ms since the epoch. */
  readonly from: number;
  readonly to: number;
  /** Offsets written in buckets of equal length, oldest first. */
  readonly counts: readonly number[];
}
