// Offsets: where a log begins and ends, which record is the first of a time, and moving the log start.
//
// Promise: one refusal a partition, none for another's sake; a look-up by time answers the exact record, the first in
// offset order whose timestamp is not below the one asked for. Left to others: finding it (the partition).

import { refuse, type Code, type Refusal } from "../errors.ts";
import type { World } from "../world.ts";
import type { Assignments } from "./assignments.ts";
import type {
  Found,
  OffsetsQuery,
  PartitionBounds,
  ReadConsistency,
  ReplicaAge,
  SeenOffsets,
  WantedOffset,
} from "./broker.ts";
import { readEnd, type Freshness, type PartitionBounds as LogBounds } from "../partition/append.ts";
import type { KnownProducer } from "../partition/producers.ts";
import { fullAmong, type FullNodesParts } from "./full-nodes.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import { lags } from "./regions/regions.ts";
import { verbs } from "./partition-verbs.ts";
import { unknownPartition, unknownTopic } from "./unknown-names.ts";
import type { Topic, Topics } from "./topics.ts";

/** By log id. */
type KnownBounds = ReadonlyMap<string, { readonly bounds: LogBounds }>;

const noBounds: KnownBounds = new Map();

/** How long a deletion of records is waited for, ms. */
const deleteMsMax = 10_000;
/** The end may have been found after the caller had left. */
const deleteAll = { ...verbs.deleteRecords, mayUndo: () => true };
const withoutMajority: ReadonlySet<Code> = new Set(["request_timed_out", "not_leader_or_follower"]);

export interface OffsetsParts extends FullNodesParts {
  readonly world: World;
  readonly topics: Topics;
  readonly logs: PartitionLogs;
  readonly assignments: Pick<Assignments, "of">;
}

export class Offsets {
  readonly #parts: OffsetsParts;

  constructor(parts: OffsetsParts) {
    this.#parts = parts;
  }

  list(wanted: readonly WantedOffset[], options: OffsetsQuery = {}): Promise<readonly Found[]> {
    return Promise.all(wanted.map((one) => find(this.#parts.topics, one, options)));
  }

  bounds(name: string, partitions: readonly number[] = []): readonly PartitionBounds[] | Refusal {
    const topic = this.#parts.topics.byName(name);
    if (topic === null) return unknownTopic(name);
    return wantedOf(topic, partitions).map((one) => boundsOf(one, topic.bounds(one)));
  }

  /** As the leaders tell them; the value itself when all of them are open and led here. */
  currentBounds(
    name: string,
    partitions: readonly number[] = [],
    consistency?: ReadConsistency,
    seen?: SeenOffsets,
  ): readonly PartitionBounds[] | Refusal | Promise<readonly PartitionBounds[] | Refusal> {
    const topic = this.#parts.topics.byName(name);
    if (topic === null) return unknownTopic(name);
    const wanted = wantedOf(topic, partitions);
    const here = consistency === "linearizable" ? null : boundsLedHere(topic, wanted, seen);
    if (here !== null) return here;
    // Reports save calls where there are many partitions; one partition's readers share their calls.
    if ((consistency ?? "leader") !== "leader" || wanted.length === 1)
      return askLeaders(topic, wanted, noBounds, { consistency, seen });
    const told = this.#parts.logs.reports(wanted.map((one) => topic.logId(one)));
    if (
      told instanceof Promise ||
      wanted.some((one) => !willDo(told.get(topic.logId(one))?.bounds, seen?.get(one)))
    )
      return askLeaders(topic, wanted, told, { seen });
    return wanted.map((one) => boundsOf(one, told.get(topic.logId(one))!.bounds));
  }

  isOffline(name: string, partition: number): boolean {
    return Boolean(this.#parts.topics.byName(name)?.log(partition)?.finder.offline());
  }

  async age(name: string, partitions: readonly number[]): Promise<ReplicaAge> {
    const topic = this.#parts.topics.byName(name);
    const logs = topic ? wantedOf(topic, partitions).flatMap((one) => topic.log(one) ?? []) : [];
    const ms = await this.#parts.logs.regions.ageMs(logs);
    return { ms, lags: lags(logs, ms) };
  }

  async producers(
    name: string,
    partition: number,
  ): Promise<{ readonly ok: true; readonly producers: readonly KnownProducer[] } | Refusal> {
    const log = this.#parts.topics.logOf(name, partition);
    if ("ok" in log) return log;
    return await log.atLeader(verbs.producers, {});
  }

  async deleteRecords(
    name: string,
    partition: number,
    before: number,
  ): Promise<{ readonly ok: true; readonly logStartOffset: number } | Refusal> {
    const topic = this.#parts.topics.byName(name);
    if (topic === null) return unknownTopic(name);
    if (!Number.isSafeInteger(before) || before < -1)
      return refuse(
        "offset_out_of_range",
        `Cannot delete records: the position must be an offset or -1, got ${before}`,
      );
    const log = topic.log(partition);
    if (log === null) return unknownPartition(name, partition);
    if (topic.settings.compaction !== null && !topic.settings.deletes) {
      const detail = `Cannot delete records of ${name}: its cleanup.policy is compact. Write a tombstone, or set compact,delete (with retention.ms=-1, or old keys expire too)`;
      return refuse("policy_violation", detail);
    }
    const outcome = await this.#delete(log, before);
    if (outcome.ok || !withoutMajority.has(outcome.code)) return outcome;
    // A full replica that has missed records cannot store the deletion, which stands behind them in the log.
    const full = fullAmong(this.#parts, this.#parts.assignments.of(log.logId)).join(", ");
    if (full === "") return outcome;
    const detail =
      `Cannot delete records of ${name}-${partition} yet: that needs a majority of its replicas, and the disk is full on node ${full}. ` +
      "Start the nodes that are down, make room on the full disk, or delete a whole topic";
    return refuse("storage_full", detail, { sideEffects: outcome.sideEffects });
  }

  /** "All" becomes an offset before it is passed on: it may arrive behind its repeat, and behind what was written since. */
  async #delete(log: PartitionLog, before: number) {
    if (before >= 0) return await log.atLeader(verbs.deleteRecords, { before });
    const { world } = this.#parts;
    const until = world.monotonic() + deleteMsMax;
    const end = await log.atLeader(verbs.bounds, { consistency: "linearizable" });
    if (!end.ok) return end;
    const timeoutMs = Math.max(0, until - world.monotonic());
    return await log.atLeader(deleteAll, { before: end.bounds.highWatermark }, { timeoutMs });
  }
}

/** In order of partition, each once; none named: all. */
function wantedOf(topic: Topic, partitions: readonly number[]): readonly number[] {
  const count = topic.partitions;
  if (partitions.length === 0) return [...topic.state.assignments.keys()];
  return [...new Set(partitions)].filter((one) => one < count).sort((a, b) => a - b);
}

/** null: one of them is not led here, or its bounds will not do. */
function boundsLedHere(
  topic: Topic,
  wanted: readonly number[],
  seen?: SeenOffsets,
): readonly PartitionBounds[] | null {
  const all: PartitionBounds[] = [];
  for (const partition of wanted) {
    const bounds = topic.ledLog(partition)?.bounds();
    if (!willDo(bounds, seen?.get(partition))) return null;
    all.push(boundsOf(partition, bounds));
  }
  return all;
}

function boundsOf(partition: number, bounds: LogBounds): PartitionBounds {
  const { logStartOffset, highWatermark, logEndOffset, lastStableOffset } = bounds;
  return { partition, logStartOffset, highWatermark, logEndOffset, lastStableOffset };
}

/** A last stable offset below the high watermark may be that of a state which is not loaded, and a leader that tells less
 *  than was seen may be deposed. */
function willDo(bounds: LogBounds | undefined, endMin = 0): bounds is LogBounds {
  if (bounds === undefined || bounds.highWatermark < endMin) return false;
  return bounds.lastStableOffset === bounds.highWatermark;
}

/** All bounds, or the first refusal. A leader that could not be asked in passing is looked for by the partition's log.
 *  */
async function askLeaders(
  topic: Topic,
  wanted: readonly number[],
  telling: KnownBounds | Promise<KnownBounds>,
  { consistency, seen }: OffsetsQuery,
): Promise<readonly PartitionBounds[] | Refusal> {
  const told = await telling;
  const found = await Promise.all(
    wanted.map(async (one) => {
      const endMin = seen?.get(one);
      const bounds = told.get(topic.logId(one))?.bounds;
      return willDo(bounds, endMin) ? bounds : await askLog(topic, one, { consistency, endMin });
    }),
  );
  const bounds: PartitionBounds[] = [];
  for (const [i, one] of found.entries()) {
    if ("ok" in one) return one;
    bounds.push(boundsOf(wanted[i], one));
  }
  return bounds;
}

async function askLog(
  topic: Topic,
  partition: number,
  freshness: Freshness,
): Promise<LogBounds | Refusal> {
  const log = topic.log(partition);
  return log === null
    ? unknownPartition(topic.name, partition)
    : await log.currentBounds(freshness);
}

async function find(
  topics: Topics,
  { topic, partition, at }: WantedOffset,
  { consistency, seen, where, isolation, skipsOffline }: OffsetsQuery,
): Promise<Found> {
  const log = topics.logOf(topic, partition);
  if ("ok" in log) return { ...log, partition };
  const refusal =
    (skipsOffline === true ? log.finder.offline() : null) ?? (await log.admits(where));
  if (refusal !== null) return { ...refusal, partition };
  const freshness = { consistency, skipsOffline, endMin: seen?.get(partition) };
  if (typeof at === "object") {
    const found = await log.findRecord(at, freshness);
    if (!found.ok) return { ...found, partition };
    const known = log.bounds(consistency);
    const isShown = isolation === "uncommitted" || found.offset < known.lastStableOffset;
    const bounds = isShown ? known : await log.currentBounds(freshness);
    if ("ok" in bounds) return { ...bounds, partition };
    const { offset, timestamp } =
      isShown || found.offset < bounds.lastStableOffset ? found : { offset: -1, timestamp: -1 };
    return { ok: true, partition, offset, timestamp, leaderEpoch: -1 };
  }
  // Only the state knows what lies in the tier, and it is not loaded for who asks "uncommitted".
  const needed = at === "earliest" ? "uncommitted" : at === "latest" ? isolation : "committed";
  const bounds = await log.currentBounds(freshness, needed);
  if ("ok" in bounds) return { ...bounds, partition };
  const { logStartOffset, tier } = bounds;
  const offset = {
    earliest: logStartOffset,
    latest: readEnd(bounds, isolation),
    earliestLocal: tier?.localStartOffset ?? logStartOffset,
    latestTiered: (tier?.endOffset ?? 0) - 1,
    earliestUntiered: tier?.endOffset ?? -1,
  }[at];
  const leaderEpoch = offset === bounds.highWatermark ? bounds.leaderEpoch : -1;
  return { ok: true, partition, offset, timestamp: -1, leaderEpoch };
}
