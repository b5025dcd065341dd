// Finds a partition's objects again after an accepted loss (journal/salvage.ts). Freeing the disk deletes the entries that added them, so
// the lost file may have held the only state that named them.
//
//   bucket            | object | object | object | object |       the newest run without a gap
//   log that is left                       | ......... |          where it ends before them, it goes on behind them
//
// Promise: only reads the bucket; no record on the disk gives way to another one of the same offset; a deletion that the log
// still records holds. Left to others: saving the state.

import { Buffer } from "node:buffer";
import { logStartOf } from "../consensus/payload.ts";
import { openFirst, partsOf, partsToStore } from "../consensus/state-parts.ts";
import { joinBytes } from "../bytes/join.ts";
import { entryKinds, type LogStart } from "../journal/journal.ts";
import { startsLater } from "../journal/replica-log.ts";
import type { LogRemains, StateCopy } from "../journal/salvage.ts";
import { decodeCommand } from "../partition/entry-meta.ts";
import { PartitionState } from "../partition/partition-state.ts";
import { ownBytesOf } from "../partition/record-machine.ts";
import type { TierObject } from "../partition/tier-manifest.ts";
import { logIndex, offset, term } from "../quantities.ts";
import { baseOffsetAt, eachBatch } from "../records/batch-layout.ts";
import { Buckets, type ListedObject } from "../tier/buckets.ts";
import { decodeIndex } from "../tier/object-format.ts";
import type { World } from "../world.ts";
import type { BrokerTier } from "./tiering.ts";

/** Indexes that are read at once. */
const readsAtOnce = 32;

/** findManifest() in the buckets of that cluster. */
export function manifestFinder({ stores }: BrokerTier, world: World, clusterId: string) {
  const buckets = Buckets.unclaimed({ world, stores, clusterId: () => clusterId });
  return (log: LogRemains) => findManifest(log, buckets);
}

/** The partition's state at its end, with all objects that belong to it. Null: the bucket adds nothing to what the log says; "foreign":
 *  it holds other records, from before the folder was put back to an older copy, or has lost some. Rejects with tier_unavailable.
 *  Cost: a listing; if it has objects, the log is read twice, and each index that the log does not name. */
async function findManifest(
  log: LogRemains,
  buckets: Buckets,
): Promise<StateCopy | "foreign" | null> {
  const listed = await buckets.list(log.logId);
  if (listed.length === 0) return null;
  const { state, start, deletedEnd } = replay(log);
  const named = state.manifest?.objects ?? [];
  const names = new Set(named.map(({ name }) => name));
  const unnamed = listed.filter(({ name }) => !names.has(name)).sort((a, b) => a.term - b.term);
  const found = await describe(log.logId, unnamed, buckets);
  // A named object that is gone may have moved to another bucket. Those that are there give way to none.
  const there = new Set(listed.map(({ name }) => name));
  const kept = named.filter(({ name }) => there.has(name));
  const [keptFirst, keptEnd] = [kept.at(0)?.firstOffset ?? Infinity, kept.at(-1)?.nextOffset ?? 0];
  const beside = found.filter((one) => one.nextOffset <= keptFirst || one.firstOffset >= keptEnd);
  const objects = newestRun([...named, ...beside]).filter((one) => one.nextOffset > deletedEnd);
  const end = objects.at(-1)?.nextOffset ?? 0;
  if (end < start.offset || objects.every(({ name }) => names.has(name))) return null;
  const { firstOffset } = objects[0];
  if (keptFirst < firstOffset) return "foreign";
  // A sweep takes the oldest first. So no deletion has made a gap behind an object, and the disk may have its last copy.
  const isBeforeGap = ({ nextOffset }: TierObject) =>
    nextOffset >= Math.max(start.offset, deletedEnd) && nextOffset < firstOffset;
  if (end > log.nextOffset && !log.wasFreed && found.some(isBeforeGap)) return "foreign";
  if (!(await holdsSameRecords(log, objects, buckets))) return "foreign";
  state.takeObjects(objects, Math.max(deletedEnd, firstOffset));
  const parts = (from: LogStart) => [...partsToStore(from, partsOf(state.snapshot()))];
  if (end <= log.nextOffset) return { index: log.lastIndex, start, parts: parts(start) };
  // A sweep leaves the objects of later terms alone.
  const prevTerm = term(Math.max(log.lastTerm, unnamed.at(-1)!.term));
  const behind = { index: logIndex(log.lastIndex + 2), prevTerm, offset: offset(end) };
  return { index: log.lastIndex + 1, start: behind, parts: parts(behind) };
}

/** `start`: the local one. `deletedEnd`: records before it are known to be deleted. */
function replay(log: LogRemains) {
  const state = new PartitionState();
  let start = log.logStart;
  let deletedEnd = 0;
  const advance = (to: LogStart): void => void (start = startsLater(to, start) ? to : start);
  if (log.state !== null) {
    const { logStart, rest } = openFirst(joinBytes(log.state()));
    state.restore(ownBytesOf(rest));
    advance(logStart);
  }
  for (const entry of log.entries()) {
    if (entry.index <= log.replayAfter) continue;
    state.apply(entry);
    if (entry.kind === entryKinds.logStart) advance(logStartOf(entry));
    const command = entry.kind === entryKinds.command ? decodeCommand(entry) : null;
    // A manifest that was opened behind the offset does not show it.
    if (command?.kind === "tier" && command.change.kind === "trim")
      deletedEnd = Math.max(deletedEnd, command.change.offset);
  }
  const { startOffset = 0, originOffset = 0 } = state.manifest ?? {};
  if (startOffset > originOffset) deletedEnd = Math.max(deletedEnd, startOffset);
  return { state, start, deletedEnd };
}

async function describe(logId: string, listed: readonly ListedObject[], buckets: Buckets) {
  const objects: TierObject[] = [];
  for (let at = 0; at < listed.length; at += readsAtOnce) {
    const some = listed.slice(at, at + readsAtOnce);
    objects.push(...(await Promise.all(some.map((one) => buckets.describe(logId, one)))));
  }
  return objects;
}

/** Those that lead up to the highest offset without a gap. Of two with the same end, the later in the list counts. */
function newestRun(objects: readonly TierObject[]): TierObject[] {
  const byEnd = new Map(objects.map((object) => [object.nextOffset, object]));
  const end = byEnd.keys().reduce((a, b) => Math.max(a, b), 0);
  const run: TierObject[] = [];
  for (let one = byEnd.get(end); one !== undefined; one = byEnd.get(one.firstOffset)) run.push(one);
  return run.toReversed();
}

/** By the last batch that both have: logs that have parted stay apart. */
async function holdsSameRecords(log: LogRemains, objects: readonly TierObject[], buckets: Buckets) {
  const end = objects.at(-1)!.nextOffset;
  let last: Buffer | null = null;
  for (const { kind, batch, baseOffset } of log.entries()) {
    if (baseOffset >= end) break;
    if (kind !== entryKinds.data || batch === null) continue;
    for (const one of eachBatch(batch.bytes))
      if (one.ok && one.baseOffset < end)
        last = Buffer.from(batch.bytes.subarray(one.at, one.at + one.totalBytes));
  }
  if (last === null) return true;
  const wanted = baseOffsetAt(last, 0);
  const object = objects.findLast(({ firstOffset }) => firstOffset <= wanted);
  // Retention leaves such a gap only behind records that had left the disk.
  if (object === undefined) return log.wasFreed;
  const blocks = decodeIndex(await buckets.index(log.logId, object));
  const block = blocks.find(({ nextOffset }) => nextOffset > wanted)!;
  return Buffer.from(await buckets.block(log.logId, object, block)).includes(last);
}
