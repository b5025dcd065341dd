// What a job takes out of other segments: what lives in them, log by log, small blocks joined.
//
//   0000000003-0   log 5: 1..40    log 9: 1..7
//   0000000004-0   log 5: 41..90                  ->  log 5: 1..90, log 9: 1..7
//
// Promise: every sum is compared on the way. Where one fails, the job ends with Fault storage_damaged that names the file: it
// stays as it is, with all that can still be read of it. Left to others: which files (segment-keeper.ts).

import { Fault } from "../errors.ts";
import {
  batchOf,
  BlockBuilder,
  largeBlockBytes,
  entriesOf,
  isCleanedBlock,
  seedOf,
  type Block,
} from "./block.ts";
import type { Catalogue, PlacedState } from "./catalogue.ts";
import { damagedSegment, partSum, type Part, type SegmentFiles } from "./segment-file.ts";
import type { StoredPart } from "./segment-file.ts";
import type { LogSource } from "./segment-job.ts";
import { blocksOf, isDamage, type NamedRun } from "./stored-blocks.ts";

/** The logs that live in these files, each with all that does. */
export function mergeSources(
  files: SegmentFiles,
  catalogue: Catalogue,
  names: readonly string[],
): LogSource[] {
  const contents = names.map((name) => catalogue.contents(name));
  const all = contents.flatMap(({ spans, states }) => [...spans, ...states]);
  return [...Map.groupBy(all, ({ log }) => log)].map(([log, living]) => {
    const logId = catalogue.logId(log);
    const runs = living.filter((one) => "firstIndex" in one).map((run) => ({ ...run, logId }));
    const states = living.filter((one) => "index" in one);
    return {
      log,
      logId,
      bytes: living.reduce((sum, { bytes }) => sum + bytes, 0),
      blocks: () => joinedBlocks(files, runs),
      parts: () => wholeParts({ files, catalogue }, logId, states),
    };
  });
}

function* joinedBlocks(files: SegmentFiles, runs: readonly NamedRun[]): Iterable<Block> {
  const builder = new BlockBuilder();
  for (const run of runs.toSorted((a, b) => a.firstIndex - b.firstIndex))
    for (const block of blocksOf(files, run, { index: run.firstIndex })) {
      if (isDamage(block)) throw damagedSegment(run.file, block.detail);
      if (isCleanedBlock(block) || block.batches.length >= largeBlockBytes) {
        if (!builder.empty) yield builder.finish();
        yield block;
        continue;
      }
      for (const entry of entriesOf(block)) {
        if (!builder.takes(entry, batchOf(entry).length)) yield builder.finish();
        builder.push(entry);
      }
    }
  if (!builder.empty) yield builder.finish();
}

/** Each part once, and as readers take it. A seal or a merge that was cut off and done again leaves it twice, and a state that
 *  was begun anew at its index leaves other bytes, which must not get ahead of their successor with the merge's new name. */
function* wholeParts(
  { files, catalogue }: { readonly files: SegmentFiles; readonly catalogue: Catalogue },
  logId: string,
  states: readonly PlacedState[],
): Iterable<Part> {
  const taken = new Set<string>();
  for (const state of states.toSorted((a, b) => (a.file < b.file ? 1 : -1))) {
    const { file, log, span, index } = state;
    const newer = catalogue.stateFiles(log, index).filter((other) => other.file > file);
    // All first: to open other files may close this one.
    const sizes = new Map<number, number>();
    for (const { part, bytes } of files.open(file)?.parts(span, index) ?? [])
      sizes.set(part, bytes.length);
    if (sizes.values().reduce((sum, bytes) => sum + bytes, 0) < state.bytes)
      throw damagedSegment(file, "a part of a state is missing");
    for (const number of sizes.keys()) {
      const key = `${index}/${number}`;
      if (taken.has(key)) continue;
      taken.add(key);
      const part = firstPart(files, [...newer, state], number);
      if (part === null) continue;
      if (partSum(seedOf(logId), part) !== part.sum)
        throw damagedSegment(file, `part ${number} of a state fails its sum`);
      yield part;
    }
  }
}

/** From the first of the places that has it. A fault names the last one: that is being merged, and would be due again. */
function firstPart(
  files: SegmentFiles,
  places: readonly PlacedState[],
  number: number,
): StoredPart | null {
  try {
    for (const { file, span, index } of places) {
      const part = files.open(file)?.part(span, index, number) ?? null;
      if (part !== null) return part;
    }
    return null;
  } catch (error) {
    if (!(error instanceof Fault) || !("file" in error.members)) throw error;
    throw damagedSegment(places.at(-1)!.file, error.message);
  }
}
