// The one job that makes segments, whatever their entries come from: flat files (flat-source.ts) or other segments
// (merge-source.ts).
//
//   log 3, 41 MB   ->  0000000123-1.db        8 MB or more: a file of its own
//   log 5, 12 KB   \
//   log 9, 2 MB    ->  0000000123-0.db        the others share one
//
// Promise: the files are durable and whole when the job returns them, and none is left when it throws. Left to others:
// checking what comes in (the sources), entering what was written (segment-keeper.ts), when to go on (its caller, a step at a time).

import { isJump } from "../quantities.ts";
import { blockSum, entriesOf, isCleanedBlock, seedOf, witnessOf, type Block } from "./block.ts";
import { faultOfNewFile, partSum, type Part, type SegmentFiles } from "./segment-file.ts";
import type { SegmentHead, SegmentWriter, Span, StoredState } from "./segment-file.ts";
import type { LogName } from "./segments.ts";

/** What a job takes of one log. Blocks and parts are borrowed until the next one. */
export interface LogSource extends LogName {
  /** Batch bytes, about. */
  readonly bytes: number;
  /** In order and checked. One that does not follow the one before, or holds a jump, begins a new span. */
  blocks(): Iterable<Block>;
  parts(): Iterable<Omit<Part, "span">>;
}

export interface SegmentJob {
  /** Higher than that of any job before. */
  readonly number: number;
  readonly merges: number;
  readonly logs: readonly LogSource[];
}

/** A file costs 3 to 4 ms of CPU and 90 KB: 64 files of 1 MB took three times the CPU of one. */
const ownFileBytes = 8 * 1024 * 1024;
/** Batch bytes between two pauses. */
export const stepBytes = 4 * 1024 * 1024;

/** Writes the job's segments; stops after every few MB. Throws storage_full or storage_failed. */
export function* writeSegments(
  files: SegmentFiles,
  job: SegmentJob,
): Generator<void, SegmentHead[], undefined> {
  const written: SegmentHead[] = [];
  const groups = [
    job.logs.filter((log) => !ownFile(log)),
    ...job.logs.filter(ownFile).map((log) => [log]),
  ];
  try {
    for (const [i, logs] of groups.entries()) {
      if (logs.length === 0) continue;
      const name = segmentName(job.number, i);
      written.push(yield* writeFile(files, { name, merges: job.merges, logs }));
    }
    files.sync();
  } catch (error) {
    files.remove(written.map(({ name }) => name));
    throw faultOfNewFile(error);
  }
  return written;
}

const ownFile = ({ bytes }: LogSource): boolean => bytes >= ownFileBytes;

/** Names order files by their job. */
export const segmentName = (job: number, file: number): string =>
  `${String(job).padStart(10, "0")}-${file}`;
export const isSegmentName = (name: string): boolean => /^\d{10}-\d+$/.test(name);
/** 0 for another name. A catalogue may know any: earlier versions entered every `.db` file. */
export const jobOf = (name: string): number => (isSegmentName(name) ? parseInt(name, 10) : 0);
/** Of many logs; those with a file of their own are not merged. */
export const isShared = (name: string): boolean => name.endsWith("-0");

function* writeFile(
  files: SegmentFiles,
  { name, merges, logs }: { name: string; merges: number; logs: readonly LogSource[] },
): Generator<void, SegmentHead, undefined> {
  const writer = files.create(name);
  const head = { name, merges, spans: [], states: [] };
  try {
    let sincePause = 0;
    for (const log of logs)
      for (const bytes of writeLog(writer, log, head)) {
        sincePause += bytes;
        if (sincePause < stepBytes) continue;
        sincePause = 0;
        yield;
      }
    writer.finish({ merges, spans: head.spans });
    return head;
  } catch (error) {
    writer.abandon();
    throw error;
  }
}

/** Adds the log's spans and states to those of the file. Yields the batch bytes of each block. */
function* writeLog(
  writer: SegmentWriter,
  source: LogSource,
  { spans, states }: { readonly spans: Span[]; readonly states: StoredState[] },
): Iterable<number> {
  const seed = seedOf(source.logId);
  const begin = (firstIndex: number, firstOffset: number) => {
    const run = { firstIndex, lastIndex: firstIndex - 1, firstOffset, nextOffset: firstOffset };
    const name = { id: spans.length + 1, log: source.log, logId: source.logId };
    const empty = { ...name, ...run, maxTimestamp: -1, lastTerm: 0, bytes: 0 };
    spans.push(empty);
    return empty;
  };
  let span: ReturnType<typeof begin> | undefined;
  /** The heads of each span's last block, which tell its last term. */
  const lastBlocks = new Map<{ lastTerm: number }, Block>();
  for (const block of source.blocks()) {
    if (span?.lastIndex !== block.firstIndex - 1 || holdsJump(block))
      span = begin(block.firstIndex, block.firstOffset);
    span.lastIndex = block.lastIndex;
    span.nextOffset = block.nextOffset;
    span.maxTimestamp = Math.max(span.maxTimestamp, block.maxTimestamp);
    span.bytes += block.batches.length;
    writer.block(block, { span: span.id, sum: blockSum(seed, block) }, witnessOf(seed, block));
    lastBlocks.set(span, { ...block, entries: block.entries.slice(), batches: new Uint8Array(0) });
    yield block.batches.length;
  }
  for (const [ended, block] of lastBlocks) ended.lastTerm = [...entriesOf(block)].at(-1)!.term;
  const stateBytes = new Map<number, number>();
  for (const part of source.parts()) {
    span ??= begin(1, 0);
    writer.part({ ...part, span: span.id }, partSum(seed, part));
    stateBytes.set(part.index, (stateBytes.get(part.index) ?? 0) + part.bytes.length);
  }
  for (const [index, bytes] of stateBytes) states.push({ span: span!.id, index, bytes });
}

/** Retention may keep a jump of offsets for ever, and a span goes only as a whole. Compaction leaves such gaps everywhere. */
const holdsJump = (block: Block): boolean =>
  isJump(block.nextOffset - block.firstOffset) && !isCleanedBlock(block);
