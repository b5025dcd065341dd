// Questions to sealed data, as the thread of a reader answers them.
//
//   (log, place)  ->  catalogue: run, file  ->  segment: blocks, checked  ->  pageOf(): entries, in the asking thread
//
// Promise: what should be there and is not, or is not what was written, is named as damage and never passed over; but
// only after a check of the catalogue, whose flipped bit looks the same. Left to others: blocks (stored-blocks.ts), whether the log has changed meanwhile (the journal).

import { Fault } from "../errors.ts";
import { isCleaned, takesOffsets, type LogEntry } from "./journal.ts";
import { entriesOf, isCleanedBlock, largeBlockBytes, nextOffsetOf, seedOf } from "./block.ts";
import type { Block } from "./block.ts";
import type { Catalogue, PlacedSpan } from "./catalogue.ts";
import { partSum, type BlockPlace, type SegmentFiles } from "./segment-file.ts";
import type { LogName, PartPlace, Place, SegmentDamage } from "./segments.ts";
import type { SegmentPage, SegmentRead, SizedRun, StatePart, Wanted } from "./segments.ts";
import { blocksOf, isDamage, type BlockOrDamage, type NamedRun } from "./stored-blocks.ts";
import { batchBytesAt, maxTimestampAt, nextOffsetAt } from "../records/batch-layout.ts";

/** Whole blocks: the first may begin before the wanted place, the last may pass the bounds. */
export interface BlockPage {
  readonly blocks: readonly Block[];
  /** What follows them and cannot be read. */
  readonly damage: SegmentDamage | null;
  /** Behind all that was looked at. */
  readonly nextIndex: number;
}

export class SegmentReading {
  readonly #files: SegmentFiles;
  readonly #catalogue: Catalogue;
  /** Places of damage for which the catalogue was checked: that takes too long for every read. */
  readonly #confirmed = new Set<string>();

  constructor(files: SegmentFiles, catalogue: Catalogue) {
    this.#files = files;
    this.#catalogue = catalogue;
  }

  /** Enough blocks for the read, at least one where there is one. */
  read(read: SegmentRead): BlockPage {
    const { from, endIndex, maxBytes, dataOnly } = read;
    const blocks: Block[] = [];
    let bytes = 0;
    let nextIndex = -1;
    for (const item of this.#blocks(read, from)) {
      if (isDamage(item)) return { blocks, damage: item, nextIndex: item.firstIndex };
      nextIndex = item.lastIndex + 1;
      if (!dataOnly || item.nextOffset > item.firstOffset) {
        blocks.push(item);
        bytes += item.batches.length;
      }
      // Behind a full block comes another: if that passed the bound, the next page would read it again.
      const nextBytes = item.batches.length >= largeBlockBytes ? item.batches.length : 1;
      if (nextIndex >= endIndex || (blocks.length > 0 && bytes + nextBytes > maxBytes)) break;
    }
    if (nextIndex >= 0) return { blocks, damage: null, nextIndex };
    const damage = this.#hole(read, from, endIndex - 1);
    return { blocks, damage, nextIndex: damage.firstIndex };
  }

  /** The files will be deleted. */
  forget(names: readonly string[]): void {
    this.#files.forget(names);
  }

  part({ log, logId }: LogName, { index, part }: PartPlace): StatePart | null {
    const seed = seedOf(logId);
    for (const { file, span } of this.#catalogue.stateFiles(log, index)) {
      const found = this.#files.open(file)?.part(span, index, part) ?? null;
      if (found === null) continue;
      if (partSum(seed, found) === found.sum) return { bytes: found.bytes, last: found.last };
      this.#confirm(`${log} state ${index}`);
      const detail = `Cannot read part ${part} of the state of ${logId} at entry ${index}: it fails its sum`;
      throw new Fault("storage_damaged", detail, { members: { file, log: logId, index } });
    }
    this.#confirm(`${log} state ${index}`);
    return null;
  }

  find(name: LogName, wanted: Wanted): Place | null {
    const { fromIndex: index } = wanted;
    if ("keptBytes" in wanted)
      return firstKept(this.#catalogue.checkedSpans(name.log, index), wanted);
    if ("youngerThan" in wanted) return this.#young(name, wanted);
    const { timestamp } = wanted;
    for (const item of this.#blocks(name, { index, timestamp })) {
      const found = firstSince(item, { index, timestamp });
      if (found !== null) return found.index < wanted.endIndex ? found : null;
    }
    return null;
  }

  spans(log: number): PlacedSpan[] {
    return this.#catalogue.spans(log, 0);
  }

  /** Retention deletes what this passes over, so it believes no index: only runs whose two copies agree, and blocks whose sums
   *  hold. Cost: the old blocks of the first young run are read (2 ms a MB), and 13 us for each run before it. */
  #young(name: LogName, wanted: Extract<Wanted, { youngerThan: number }>): Place | null {
    const { youngerThan, endIndex } = wanted;
    for (let [index, offset] = [wanted.fromIndex, 0]; index < endIndex;) {
      const run = this.#catalogue.checkedSpanAt(name.log, index);
      if (run === null || run.firstIndex > index || run.lastIndex < index)
        return { index: this.#hole(name, { index }, index).firstIndex, offset };
      if (run.maxTimestamp >= youngerThan)
        for (const item of this.#blocksOf({ ...run, logId: name.logId }, { index })) {
          const found = firstYoung(item, { index, timestamp: youngerThan });
          if (found !== null) return found;
        }
      [index, offset] = [run.lastIndex + 1, run.nextOffset];
    }
    return null;
  }

  /** Blocks of the log from the place on, run after run, and damage where one is missing. Ends with the sealed log. */
  *#blocks(name: LogName, from: BlockPlace): Generator<BlockOrDamage, void, undefined> {
    let place = from;
    for (let run = this.#runAt(name.log, from); run !== null; run = this.#runAt(name.log, place)) {
      this.#catalogue.checkSpan(run);
      if (isMissing(run, place)) {
        yield this.#hole(name, place, run.firstIndex - 1);
        place = { index: run.firstIndex };
      }
      yield* this.#blocksOf({ ...run, logId: name.logId }, place);
      // With its time, or a search would read all the rest of the log.
      place = { ...("timestamp" in from ? from : {}), index: run.lastIndex + 1 };
    }
  }

  *#blocksOf(run: NamedRun, place: BlockPlace): Generator<BlockOrDamage, void, undefined> {
    for (const item of blocksOf(this.#files, run, place)) {
      if (isDamage(item)) this.#confirm(`${run.log} entry ${item.firstIndex}`);
      yield item;
    }
  }

  /** Throws storage_failed if it is the catalogue that is damaged. */
  #confirm(place: string): void {
    if (!this.#confirmed.has(place)) this.#catalogue.check();
    this.#confirmed.add(place);
  }

  /** Sealed entries that no file has, from the place up to `lastIndex`. Throws storage_failed if none is missing: the
   *  catalogue has changed meanwhile, or its offsets are wrong. */
  #hole(name: LogName, place: BlockPlace, lastIndex: number): SegmentDamage {
    const before = this.#catalogue.spanBefore(name.log, lastIndex + 1);
    const first = "index" in place ? place.index : (before?.lastIndex ?? 0) + 1;
    const behind = this.#catalogue.spanAt(name.log, first);
    this.#confirm(`${name.log} between ${before?.lastIndex} and ${behind?.firstIndex}`);
    const hole = this.#catalogue.holes(name, first, lastIndex).at(0);
    if (hole !== undefined) return hole;
    const wanted = "index" in place ? `index ${place.index}` : `offset ${place.offset}`;
    const detail = `Cannot read ${name.logId}: the catalogue finds no segment for ${wanted}, though no entry is missing`;
    throw new Fault("storage_failed", detail, { members: { log: name.logId } });
  }

  #runAt(log: number, place: BlockPlace): PlacedSpan | null {
    if ("offset" in place) return this.#catalogue.spanWith(log, place.offset);
    return "timestamp" in place
      ? this.#catalogue.spanSince(log, place.index, place.timestamp)
      : this.#catalogue.spanAt(log, place.index);
  }
}

/** The run that was found begins behind the place. */
function isMissing(run: PlacedSpan, place: BlockPlace): boolean {
  if ("offset" in place) return run.firstOffset > place.offset;
  return !("timestamp" in place) && run.firstIndex > place.index;
}

/** The first run without which less than wanted would be left. */
function firstKept(
  runs: readonly SizedRun[],
  { keptBytes, fromIndex, endIndex }: Extract<Wanted, { keptBytes: number }>,
): Place | null {
  // A merge may have joined a run with entries that the caller has counted as rows.
  const found = runs.filter((run) => run.lastIndex < endIndex);
  let surplus = found.reduce((sum, run) => sum + run.bytes, -keptBytes);
  // Nothing goes then, not even a first run that is not among these.
  if (surplus < 0) return { index: fromIndex, offset: 0 };
  for (const run of found) {
    surplus -= run.bytes;
    if (surplus < 0) return { index: run.firstIndex, offset: run.firstOffset };
  }
  return null;
}

/** The first entry from the index on that has a record of this time or a later one. What cannot be read may have one. */
function firstSince(item: BlockOrDamage, from: { index: number; timestamp: number }): Place | null {
  if (isDamage(item)) return { index: item.firstIndex, offset: item.firstOffset };
  for (const entry of entriesOf(item))
    if (entry.index >= from.index && takesOffsets(entry) && entry.maxTimestamp >= from.timestamp)
      return { index: entry.index, offset: entry.baseOffset };
  return null;
}

/** Where retention by age stops in a block, which may hold records of many days: at the first young entry, or batch if it is cleaned. */
function firstYoung(item: BlockOrDamage, from: { index: number; timestamp: number }): Place | null {
  if (!isDamage(item) && item.maxTimestamp < from.timestamp) return null;
  if (isDamage(item) || !isCleanedBlock(item)) return firstSince(item, from);
  const { batches } = item;
  let offset = item.firstOffset;
  for (let at = 0; at < batches.length; at += batchBytesAt(batches, at)) {
    const newest = maxTimestampAt(batches, at);
    if (newest >= from.timestamp || newest < 0) break;
    offset = nextOffsetAt(batches, at);
  }
  return { index: item.firstIndex, offset };
}

/** Whether a cleaned entry still has a batch at or behind the place. */
function hasBatchFrom({ batch }: LogEntry, from: SegmentRead["from"]): boolean {
  if (batch === null || "index" in from) return batch !== null;
  for (let at = 0; at < batch.bytes.length; at += batchBytesAt(batch.bytes, at))
    if (nextOffsetAt(batch.bytes, at) > from.offset) return true;
  return false;
}

/** A page is of one version, though a pass may replace files while it is read: else it could have a record twice, or an aborted
 *  batch and no longer its marker. So it ends where cleaned entries begin, end or overlap. */
function continues(last: LogEntry | undefined, entry: LogEntry): boolean {
  if (last === undefined) return true;
  return isCleaned(last) === isCleaned(entry) && (entry.firstIndex ?? entry.index) > last.index;
}

/** The entries of the page that the read asked for; in the asking thread, whose memory they stay in. */
export function pageOf(read: SegmentRead, page: BlockPage): SegmentPage {
  const { from, endIndex, maxBytes, dataOnly } = read;
  const entries: LogEntry[] = [];
  let bytes = 0;
  let nextIndex = "index" in from ? from.index : 0;
  for (const block of page.blocks)
    for (const entry of entriesOf(block)) {
      if (entry.index < nextIndex) continue;
      const before = "offset" in from && nextOffsetOf(entry) <= from.offset;
      const hasData = isCleaned(entry) ? hasBatchFrom(entry, from) : takesOffsets(entry);
      const wanted = !before && (!dataOnly || hasData);
      if (wanted) bytes += entry.batch?.bytes.length ?? 0;
      const full = entries.length > 0 && bytes > maxBytes;
      const first = Math.max(nextIndex, entry.firstIndex ?? entry.index);
      if (full || first >= endIndex || !continues(entries.at(-1), entry))
        return { entries, nextIndex: first, damage: null };
      if (wanted) entries.push(entry);
      nextIndex = entry.index + 1;
    }
  return { entries, nextIndex: Math.max(nextIndex, page.nextIndex), damage: page.damage };
}
