// What speaks against objects being of a log's own history. A folder that was put back to an older copy gives out offsets and terms
// a second time, and the bucket keeps what was tiered before.
//
// Promise: only reads. Finding nothing is no proof: the new history may have left no trace. Records' timestamps are their producers',
// and count for nothing here. Left to others: which objects are asked about (manifest-after-loss.ts).

import { Buffer } from "node:buffer";
import { entryKinds } from "../journal/journal.ts";
import type { LogRemains } from "../journal/salvage.ts";
import type { TierObject } from "../partition/tier-manifest.ts";
import { baseOffsetAt, eachBatch } from "../records/batch-layout.ts";
import type { Buckets } from "../tier/buckets.ts";
import { decodeIndex, parseKey } from "../tier/object-format.ts";

type Objects = readonly TierObject[];

export interface Evidence {
  readonly log: LogRemains;
  readonly buckets: Buckets;
  /** The log's manifest. */
  readonly named: Objects;
  /** Those of it that are listed. */
  readonly kept: Objects;
  /** All others that are listed. */
  readonly found: Objects;
  /** The first offset on the disk that is not known to be deleted. */
  readonly firstOnDisk: number;
}

const doubts = [
  ["two leaders have uploaded in one term", hasTwoWriters],
  ["an object was uploaded before the one that it follows", isOutOfOrder],
  ["an object is of an earlier term than the log that it continues", isOlderThanLog],
  ["the bucket lacks an object between others", followsGap],
  ["the disk has other records", differsFromDisk],
  ["two objects have different records at one offset", differsFromOthers],
] as const;

/** The first thing that speaks against the run, which is not empty and has no gap; null: nothing does. Rejects with tier_unavailable.
 *  Cost: the log, a block, and two blocks for each object that overlaps the run. */
export async function doubtOf(run: Objects, evidence: Evidence): Promise<string | null> {
  for (const [doubt, applies] of doubts) if (await applies(run, evidence)) return doubt;
  return null;
}

function hasTwoWriters(_: Objects, { named, found }: Evidence): boolean {
  const origins = [...named, ...found].map(originOf);
  const writers = new Map(origins.map(({ term, writer }) => [term, writer]));
  return origins.some(({ term, writer }) => writers.get(term) !== writer);
}

function isOutOfOrder(run: Objects, { buckets, named }: Evidence): boolean {
  // A move to another bucket uploads an old object again.
  if (buckets.regions.length > 1) return false;
  const names = new Set(named.map(({ name }) => name));
  return run.slice(1).some((object, i) => {
    const [before, after] = [originOf(run[i]), originOf(object)];
    if (names.has(before.name) && names.has(after.name)) return false;
    return (after.term - before.term || after.serial - before.serial) < 0;
  });
}

function isOlderThanLog(run: Objects, { log }: Evidence): boolean {
  return run.some((one) => one.nextOffset > log.nextOffset && originOf(one).term < log.lastTerm);
}

/** A sweep takes the oldest first, so no deletion has made a gap behind an object. */
function followsGap(run: Objects, { log, kept, found, firstOnDisk }: Evidence): boolean {
  const { firstOffset } = run[0];
  if (kept.some((one) => one.firstOffset < firstOffset)) return true;
  const isBeforeGap = (one: TierObject) =>
    one.nextOffset >= firstOnDisk && one.nextOffset < firstOffset;
  return run.at(-1)!.nextOffset > log.nextOffset && found.some(isBeforeGap);
}

/** By the last batch that both have: logs that have parted stay apart. */
async function differsFromDisk(run: Objects, evidence: Evidence): Promise<boolean> {
  const { log, named } = evidence;
  const end = run.at(-1)!.nextOffset;
  let last: Buffer | null = null;
  for (const { kind, batch, baseOffset } of log.entries()) {
    if (baseOffset >= end) break;
    if (kind === entryKinds.data && batch !== null) last = lastBatchIn(batch.bytes, end) ?? last;
  }
  if (last === null) return false;
  const object = objectAt(run, baseOffsetAt(last, 0));
  // Retention leaves such a gap only behind records that had left the disk.
  if (object === undefined) return !log.wasFreed;
  return !named.includes(object) && !(await holds(object, last, evidence));
}

/** One history has objects that overlap too: an upload that was tried again, a move. */
async function differsFromOthers(run: Objects, evidence: Evidence): Promise<boolean> {
  const { log, buckets, named, kept, found } = evidence;
  const [inRun, listed] = [new Set(run), new Set([...kept, ...found])];
  for (const other of [...named, ...found].filter((one) => !inRun.has(one))) {
    const own = objectAt(run, other.nextOffset - 1);
    if (own === undefined || own.indexSum === other.indexSum) continue;
    if (!listed.has(own) || !listed.has(other)) return true;
    const [short, long] = own.nextOffset < other.nextOffset ? [own, other] : [other, own];
    const last = lastBatchIn(await buckets.lastBlock(log.logId, short), Infinity)!;
    if (!(await holds(long, last, evidence))) return true;
  }
  return false;
}

/** The object ends behind the batch's first offset. */
async function holds(object: TierObject, batch: Buffer, { log, buckets }: Evidence) {
  const blocks = decodeIndex(await buckets.index(log.logId, object));
  const block = blocks.find(({ nextOffset }) => nextOffset > baseOffsetAt(batch, 0))!;
  return Buffer.from(await buckets.block(log.logId, object, block)).includes(batch);
}

/** A copy of the last one that begins before `end`. */
function lastBatchIn(bytes: Uint8Array, end: number): Buffer | null {
  let last: Uint8Array | null = null;
  for (const one of eachBatch(bytes))
    if (one.ok && one.baseOffset < end) last = bytes.subarray(one.at, one.at + one.totalBytes);
  return last && Buffer.from(last);
}

const objectAt = (run: Objects, offset: number): TierObject | undefined =>
  run.findLast(({ firstOffset }) => firstOffset <= offset);

const originOf = ({ name }: TierObject) => parseKey(`/${name}.index`)!;
