// The blocks of a run, read from its segment one after the other and checked.
//
//   id    17      18     19      20
//        |block|block|??????|block|      19 fails its sum. Its heads are whole: entries whose batches are not are named.
//                                        They are not: all from the end of 18 to the beginning of 20 is
//
// Promise: every block that comes has passed its sums and follows the one before; what does not is named as damage, and the
// reading goes on behind it. A look-up that the file's index misleads is made again without it. Left to others: which run, in which
// file (catalogue.ts).

import { Bug } from "../assert.ts";
import { maxTimestampAt, splitBatches } from "../records/batch-layout.ts";
import {
  blocksOfEntries,
  blockSum,
  entriesOf,
  hasWholeHeads,
  isCleanedBlock,
  blocksWithin,
  seedOf,
  witnessesEntry,
  witnessesHeads,
} from "./block.ts";
import type { Block, Run } from "./block.ts";
import type { PlacedSpan } from "./catalogue.ts";
import { batchFault } from "./frame.ts";
import type { LogEntry } from "./journal.ts";
import {
  Unreadable,
  type BlockPlace,
  type SegmentFiles,
  type SegmentReader,
  type StoredBlock,
} from "./segment-file.ts";
import { damagedEntry } from "./replica-log.ts";
import type { LogName, SegmentDamage } from "./segments.ts";

/** A run and the id of its log. */
export type NamedRun = PlacedSpan & LogName;

export type BlockOrDamage = Block | SegmentDamage;

export const isDamage = (item: BlockOrDamage): item is SegmentDamage => "detail" in item;

/** Blocks of the run from the place on, which lies in it; the first may begin before the place. Where a later job has taken
 *  over part of the span, nothing of that part comes. */
export function* blocksOf(
  files: SegmentFiles,
  run: NamedRun,
  place: BlockPlace,
): Generator<BlockOrDamage, void, undefined> {
  const { firstIndex, lastIndex } = run;
  const from = "index" in place ? { ...place, index: Math.max(place.index, firstIndex) } : place;
  for (const item of blocksOfSpan(files, run, from)) {
    if (item.firstIndex >= firstIndex && item.lastIndex <= lastIndex) yield item;
    else if (item.lastIndex < firstIndex || item.firstIndex > lastIndex) continue;
    else if (isDamage(item)) yield { ...item, ...overlap(item, run) };
    else yield* blocksWithin(item, run);
  }
}

const overlap = (damage: SegmentDamage, run: Run): Omit<Run, "maxTimestamp"> => ({
  firstIndex: Math.max(damage.firstIndex, run.firstIndex),
  lastIndex: Math.min(damage.lastIndex, run.lastIndex),
  firstOffset: Math.max(damage.firstOffset, run.firstOffset),
  nextOffset: Math.min(damage.nextOffset, run.nextOffset),
});

function* blocksOfSpan(
  files: SegmentFiles,
  run: NamedRun,
  place: BlockPlace,
): Generator<BlockOrDamage, void, undefined> {
  const reader = new RunReader(files, run);
  let before: Run | null = null;
  let found = reader.first(place);
  for (;;) {
    if ("problem" in found) {
      const next = before === null ? place : { index: before.lastIndex + 1 };
      before ??= reader.before(found.id, place);
      const behind = reader.behind(found.id, next);
      const damage = damageBetween(run, [before, behind], found.problem);
      // Nothing is missing where only a block's id has changed.
      if (behind === null || !endsBefore(damage, next)) yield damage;
      if (behind === null) return;
      found = behind;
    }
    if (found.whole) yield found;
    else for (const item of salvaged(run, found)) if (!endsBefore(item, place)) yield item;
    if (found.lastIndex >= run.lastIndex) return;
    before = found;
    found = reader.following(found);
  }
}

/** The entries of a block with whole heads whose batches have passed their own sums, and each that has not. */
function* salvaged(run: NamedRun, block: FoundBlock): Generator<BlockOrDamage, void, undefined> {
  const { log, logId, file } = run;
  const whole: LogEntry[] = [];
  for (const entry of entriesOf(block)) {
    const detail = entry.batch && salvageFault(entry.batch.bytes, entry, block);
    if (detail === null) {
      whole.push(entry);
      continue;
    }
    yield* blocksOfEntries(whole.splice(0));
    yield { log, logId, file, ...damagedEntry(entry, detail) };
  }
  yield* blocksOfEntries(whole);
}

/** Null where the batches are whole and fit the head. Without a witness only their time tells them from another log's. */
function salvageFault(bytes: Uint8Array, head: LogEntry, block: FoundBlock): string | null {
  // -1: record batches, which have sums of their own.
  const fault = batchFault(bytes, { ...head, batchBytes: bytes.length, sum: -1 });
  if (fault !== null) return fault;
  if (block.witness !== null)
    return witnessesEntry(block.witness, block, head) ? null : "another batch lies in its place";
  if (head.maxTimestamp < 0) return null;
  const times = splitBatches(bytes).map((batch) => maxTimestampAt(batch, 0));
  // For a batch without a timestamp the head has the leader's clock.
  const fits = times.some((time) => time < 0 || time === head.maxTimestamp);
  return fits ? null : `its headers are not those of timestamp ${head.maxTimestamp}`;
}

const endsBefore = (item: BlockOrDamage, place: BlockPlace): boolean =>
  "offset" in place ? item.nextOffset <= place.offset : item.lastIndex < place.index;

/** The entries between two whole blocks, or up to the run's ends. */
function damageBetween(
  { log, logId, file, ...run }: NamedRun,
  [before, behind]: readonly [Run | null, Run | null],
  detail: string,
): SegmentDamage {
  const firstIndex = before === null ? run.firstIndex : before.lastIndex + 1;
  const lastIndex = behind === null ? run.lastIndex : behind.firstIndex - 1;
  const firstOffset = before?.nextOffset ?? run.firstOffset;
  const nextOffset = behind?.firstOffset ?? run.nextOffset;
  return { log, logId, file, firstIndex, lastIndex, firstOffset, nextOffset, detail };
}

/** Something else than the block that was wanted; `id` is where it should be, null when nothing tells. */
interface Problem {
  readonly id: number | null;
  readonly problem: string;
}

/** `whole`: its sum holds; else only that of its heads does, and its witness was read. */
type FoundBlock = StoredBlock & { readonly whole: boolean; readonly witness: Uint8Array | null };

/** SQL does not get past a damaged leaf, so as many ids are tried one by one: a leaf begins at most 8 long rows, with short ones between. */
const leafBlocks = 20;

class RunReader {
  readonly #files: SegmentFiles;
  readonly #run: NamedRun;
  readonly #seed: number;

  constructor(files: SegmentFiles, run: NamedRun) {
    this.#run = run;
    this.#seed = seedOf(run.logId);
    this.#files = files;
  }

  /** Not kept: while a merge pauses, other files are opened, which may close this one. */
  get #file(): SegmentReader | null {
    return this.#files.open(this.#run.file);
  }

  /** The block that holds the place. */
  first(place: BlockPlace): FoundBlock | Problem {
    const indexed = this.#find(place, "indexed");
    if (!("problem" in indexed) && this.#holds(indexed, place)) return indexed;
    // It need be no damage: the run's records of that time may all lie before the place.
    if ("timestamp" in place) return this.first({ index: place.index });
    let found = this.#find(place, "scanned");
    // At a damaged leaf a scan gives no id, or a wrong one: all of the run would count as damaged.
    if ("problem" in found && "problem" in indexed && indexed.id !== null) return indexed;
    // A scan passes over a row whose numbers are damaged.
    while (!("problem" in found) && !this.#holds(found, place)) {
      const { id, firstIndex } = found;
      const misplaced = { id, problem: `block ${id} begins with entry ${firstIndex}` };
      if (endsBefore(found, place)) return misplaced;
      if (firstIndex <= this.#run.firstIndex) break;
      const before = this.#block(id - 1);
      if (!("problem" in before) && endsBefore(before, place))
        return before.lastIndex + 1 === firstIndex ? found : misplaced;
      found = before;
    }
    return found;
  }

  #holds(block: StoredBlock, place: BlockPlace): boolean {
    if ("offset" in place)
      return block.firstOffset <= place.offset && place.offset < block.nextOffset;
    if (block.firstIndex <= place.index) return place.index <= block.lastIndex;
    // By its id alone it may be a later block.
    return (
      "timestamp" in place &&
      this.before(block.id, { index: block.firstIndex })?.lastIndex === block.firstIndex - 1
    );
  }

  following({ id, lastIndex }: StoredBlock): FoundBlock | Problem {
    const found = this.#block(id + 1);
    if ("problem" in found || found.firstIndex === lastIndex + 1) return found;
    return { id: id + 1, problem: `block ${id + 1} begins with entry ${found.firstIndex}` };
  }

  /** No sum covers an id, so a block is no neighbour by that alone: it must lie on its side of the place. */
  before(id: number | null, place: BlockPlace): FoundBlock | null {
    if (id === null) return null;
    const backMax = Math.max(leafBlocks, this.#blocksUpTo(this.#run.firstIndex, id));
    // Counted apart: a damaged id may be so large that id - 1 equals it.
    for (let back = 1; back < id && back <= backMax; back++) {
      const found = this.#block(id - back, back);
      if (!("problem" in found) && endsBefore(found, place)) return found;
    }
    return null;
  }

  /** The next block of the run that can be read. */
  behind(id: number | null, place: BlockPlace): FoundBlock | null {
    if (id === null) return null;
    const idMax = id + Math.max(leafBlocks, this.#blocksUpTo(this.#run.lastIndex, id));
    for (let at: number | null = id + 1; at !== null;) {
      const from: number = at;
      const found = this.#block(from, from <= idMax ? from - id : 0);
      if (!("problem" in found) && !endsBefore(found, place)) return found;
      at = from < idMax ? from + 1 : attempt(() => this.#file?.next(from));
      // A damaged page may lead back.
      if (at !== null && at <= from) break;
    }
    return null;
  }

  /** From that id to the entry's block, for a hole may have many leaves. 0: the file's index tells nothing that can be. */
  #blocksUpTo(index: number, id: number): number {
    const run = this.#run;
    const count = Math.abs(
      (attempt(() => this.#file?.find(run.id, { index }, "indexed")) ?? id) - id,
    );
    return count <= run.lastIndex - run.firstIndex ? count : 0;
  }

  #find(place: BlockPlace, way: "indexed" | "scanned"): FoundBlock | Problem {
    const id = attempt(() => this.#file?.find(this.#run.id, place, way));
    return id === null ? { id, problem: "no block holds it" } : this.#block(id);
  }

  /** `steps`: into a hole. The queries that failed at its first blocks have had the whole file probed for EIO. */
  #block(id: number, steps = 0): FoundBlock | Problem {
    const found = attempt(() => this.#file?.block(id, steps > leafBlocks ? "glance" : undefined));
    if (found === null) return { id, problem: `block ${id} cannot be read` };
    const whole = found.sum === blockSum(this.#seed, found);
    // The block's sum does not tell where the heads end and the batches begin: only theirs does.
    const hasOwnHeads = found.span === this.#run.id && hasWholeHeads(found);
    if (hasOwnHeads && whole) return { ...found, whole, witness: null };
    const salvageable = hasOwnHeads ? attempt(() => this.#salvageable(found)) : null;
    return salvageable ?? { id, problem: `block ${id} fails its sum` };
  }

  /** Null where what is whole in the block may be another log's. */
  #salvageable(block: StoredBlock): FoundBlock | null {
    if (isCleanedBlock(block) || this.#file?.hasOwnPages?.(block.id) === false) return null;
    const witness = this.#file?.witness(block.id) ?? null;
    const isOwn = witness === null || witnessesHeads(witness, this.#seed, block);
    return isOwn ? { ...block, whole: false, witness } : null;
  }
}

/** Null where the file is damaged: these entries are not there. Throws Unreadable. */
function attempt<T>(read: () => T | undefined): T | null {
  try {
    return read() ?? null;
  } catch (error) {
    if (error instanceof Bug || error instanceof Unreadable) throw error;
    return null;
  }
}
