// Finds a partition's objects again after an accepted loss (journal/salvage.ts). Freeing the disk deletes the entries that added them, so
// the lost file may have held the only state that named them.
//
//   bucket            | object | object | object | object |       the newest run without a gap
//   log that is left                       | ......... |          where it ends before them, it goes on behind them
//
// Promise: only reads the bucket, and no listing makes a later sweep delete an object; where anything speaks against the objects that
// the log does not name, none is taken; a deletion that the log still records holds.
// Left to others: what speaks against them (objects-in-doubt.ts), saving the state.

import { logStartOf } from "../consensus/payload.ts";
import { openFirst, partsOf, partsToStore } from "../consensus/state-parts.ts";
import { joinBytes } from "../bytes/join.ts";
import { entryKinds, type LogStart } from "../journal/journal.ts";
import { startsLater } from "../journal/replica-log.ts";
import type { LogRemains, StateCopy } from "../journal/salvage.ts";
import { decodeCommand } from "../partition/entry-meta.ts";
import { PartitionState } from "../partition/partition-state.ts";
import { ownBytesOf } from "../partition/record-machine.ts";
import { isLost, type TierObject } from "../partition/tier-manifest.ts";
import { portions } from "../portions.ts";
import { logIndex, offset, term } from "../quantities.ts";
import { Buckets, type ListedObject } from "../tier/buckets.ts";
import type { World } from "../world.ts";
import { doubtOf } from "./objects-in-doubt.ts";
import type { BrokerTier } from "./tiering.ts";

/** Indexes that are read at once. */
const readsAtOnce = 32;

export interface FoundManifest {
  /** The partition's state at its end. Null: nothing says that it was tiered. */
  readonly copy: StateCopy | null;
  /** Objects that the log did not name, and does now. */
  readonly taken: readonly TierObject[];
  /** Why none was taken. */
  readonly doubt: string | null;
  /** The oldest objects and placeholders of the manifest, as far as no bucket lists them. They stay in it: a listing may be wrong. */
  readonly missing: readonly TierObject[];
}

/** findManifest() in the buckets of that cluster. */
export function manifestFinder({ stores }: BrokerTier, world: World, clusterId: string) {
  const buckets = Buckets.unclaimed({ world, stores, clusterId: () => clusterId });
  return (log: LogRemains) => findManifest(log, buckets);
}

/** Rejects with tier_unavailable. Cost: a listing, the log, each index that the log does not name, and as doubtOf(). */
async function findManifest(log: LogRemains, buckets: Buckets): Promise<FoundManifest> {
  const listed = await buckets.list(log.logId);
  const known = replay(log);
  const { start, deletedEnd } = known;
  const all = known.state.manifest?.objects ?? [];
  const named = all.filter((one) => !isLost(one));
  const [names, there] = [named, listed].map((some) => new Set(some.map(({ name }) => name)));
  const unnamed = listed.filter(({ name }) => !names.has(name));
  unnamed.sort((a, b) => a.term - b.term || a.serial - b.serial);
  const found = await describe(log.logId, unnamed, buckets);
  // A named object that is gone may have moved to another bucket. Those that are there give way to none.
  const kept = named.filter(({ name }) => there.has(name));
  const [keptFirst, keptEnd] = [kept.at(0)?.firstOffset ?? Infinity, kept.at(-1)?.nextOffset ?? 0];
  const beside = found.filter((one) => one.nextOffset <= keptFirst || one.firstOffset >= keptEnd);
  const run = newestRun([...named, ...beside]).filter((one) => one.nextOffset > deletedEnd);
  const isNew = run.some(({ name }) => !names.has(name)) && run.at(-1)!.nextOffset >= start.offset;
  const firstOnDisk = Math.max(start.offset, deletedEnd);
  const doubt = isNew
    ? await doubtOf(run, { log, buckets, named, kept, found, firstOnDisk })
    : null;
  const objects = isNew && doubt === null ? run : all;
  const real = objects.filter((one) => !isLost(one));
  // What the bucket has at a placeholder's offsets may be a last copy: nobody is advised to delete it.
  const firstThere = objects.findIndex((one) =>
    isLost(one) ? found.some((other) => overlap(one, other)) : there.has(one.name),
  );
  const isTiered = known.state.manifest !== null || objects.length > 0;
  return {
    copy: isTiered ? copyWith(objects, { ...known, log, term: unnamed.at(-1)?.term ?? 0 }) : null,
    taken: real.filter(({ name }) => !names.has(name)),
    doubt,
    missing: firstThere < 0 ? objects : objects.slice(0, firstThere),
  };
}

/** `start`: the local one. `deletedEnd`: records before it are known to be deleted. */
function replay(log: LogRemains) {
  const state = new PartitionState();
  /** As the log records it up to here. The files that are left may begin later. */
  let start: LogStart | null = null;
  let deletedEnd = 0;
  if (log.state !== null) {
    const { logStart, rest } = openFirst(joinBytes(log.state()));
    state.restore(ownBytesOf(rest));
    start = logStart;
    if (state.manifest?.objects.length === 0) deletedEnd = start.offset;
  }
  let lastIndex = log.replayAfter;
  for (const entry of log.entries()) {
    if (entry.index <= log.replayAfter) continue;
    if (entry.index > lastIndex + 1 && entry.baseOffset > state.appliedEnd)
      state.passOver(entry.baseOffset);
    lastIndex = entry.index;
    state.apply(entry);
    if (entry.kind === entryKinds.logStart) start = laterOf(start, logStartOf(entry));
    const command = entry.kind === entryKinds.command ? decodeCommand(entry) : null;
    if (command?.kind !== "tier") continue;
    // A manifest that was opened behind the offset does not show it.
    if (command.change.kind === "trim") deletedEnd = Math.max(deletedEnd, command.change.offset);
    if (command.change.kind === "clear") deletedEnd = Math.max(deletedEnd, start?.offset ?? 0);
  }
  const { startOffset = 0, originOffset = 0 } = state.manifest ?? {};
  if (startOffset > originOffset) deletedEnd = Math.max(deletedEnd, startOffset);
  return { state, start: laterOf(start, log.logStart), deletedEnd };
}

const overlap = (a: TierObject, b: TierObject): boolean =>
  a.firstOffset < b.nextOffset && b.firstOffset < a.nextOffset;

const laterOf = (a: LogStart | null, b: LogStart): LogStart =>
  a !== null && startsLater(a, b) ? a : b;

/** `term`: the highest of an object that the log does not name. */
function copyWith(
  objects: readonly TierObject[],
  known: ReturnType<typeof replay> & { readonly log: LogRemains; readonly term: number },
): StateCopy {
  const { state, start, deletedEnd, log } = known;
  const first = objects.at(0)?.firstOffset ?? start.offset;
  // A sweep deletes unnamed objects from the origin to the start, and those whose upload it knows. They may now be a last copy.
  const origin =
    first > deletedEnd ? first : Math.min(first, state.manifest?.originOffset ?? first);
  const startOffset = Math.max(deletedEnd, first);
  state.takeManifest({ originOffset: origin, startOffset, objects, uploads: [] });
  const parts = (from: LogStart) => [...partsToStore(from, partsOf(state.snapshot()))];
  const end = objects.at(-1)?.nextOffset ?? 0;
  if (end <= log.nextOffset) return { index: log.lastIndex, start, parts: parts(start) };
  // A sweep leaves the objects of later terms alone.
  const prevTerm = term(Math.max(log.lastTerm, known.term));
  const behind = { index: logIndex(log.lastIndex + 2), prevTerm, offset: offset(end) };
  return { index: log.lastIndex + 1, start: behind, parts: parts(behind) };
}

async function describe(logId: string, listed: readonly ListedObject[], buckets: Buckets) {
  const objects: TierObject[] = [];
  for (const some of portions(listed, readsAtOnce))
    objects.push(...(await Promise.all(some.map((one) => buckets.describe(logId, one)))));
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
