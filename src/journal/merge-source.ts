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
import type { Catalogue, FileContents, PlacedSpan } from "./catalogue.ts";
import { partSum, type Part, type SegmentFiles } from "./segment-file.ts";
import type { LogSource } from "./segment-job.ts";
import { blocksOf, isDamage } from "./stored-blocks.ts";

/** The logs that live in these files, each with all that does. */
export function mergeSources(
  files: SegmentFiles,
  catalogue: Catalogue,
  names: readonly string[],
): LogSource[] {
  const logs = new Map<number, MergeSource>();
  const source = (log: number): MergeSource => {
    const known = logs.get(log) ?? new MergeSource(files, log, catalogue.logId(log));
    logs.set(log, known);
    return known;
  };
  for (const { spans, states } of names.map((name) => catalogue.contents(name))) {
    for (const span of spans) source(span.log).runs.push(span);
    for (const state of states) source(state.log).states.push(state);
  }
  return [...logs.values()];
}

class MergeSource implements LogSource {
  readonly log: number;
  readonly logId: string;
  readonly runs: PlacedSpan[] = [];
  readonly states: FileContents["states"][number][] = [];
  readonly #files: SegmentFiles;

  constructor(files: SegmentFiles, log: number, logId: string) {
    this.#files = files;
    this.log = log;
    this.logId = logId;
  }

  get bytes(): number {
    return [...this.runs, ...this.states].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  *blocks(): Generator<Block, void, undefined> {
    const builder = new BlockBuilder();
    for (const run of this.runs.toSorted((a, b) => a.firstIndex - b.firstIndex))
      for (const block of this.#living(run)) {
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

  *parts(): Generator<Omit<Part, "span">, void, undefined> {
    const seed = seedOf(this.logId);
    for (const { file, span, index } of this.states)
      for (const part of this.#files.open(file)?.parts(span, index) ?? []) {
        if (partSum(seed, part) !== part.sum) throw damaged(file, `part ${part.part} of a state`);
        yield part;
      }
  }

  *#living(run: PlacedSpan): Generator<Block, void, undefined> {
    const place = { index: run.firstIndex };
    for (const item of blocksOf(this.#files, { ...run, logId: this.logId }, place)) {
      if (isDamage(item)) throw damaged(run.file, item.detail);
      yield item;
    }
  }
}

function damaged(file: string, what: string): Fault {
  const detail = `Cannot merge segment ${file}: ${what}`;
  return new Fault("storage_damaged", detail, { members: { file } });
}
