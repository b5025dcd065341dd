// The one job that makes segments, whatever their entries come from: flat files (flat-source.ts) or other segments
// (merge-source.ts).
//
//   log 3, 41 MB   ->  0000000123-1.db        8 MB or more: a file of its own
//   log 5, 12 KB   \
//   log 9, 2 MB    ->  0000000123-0.db        the others share one
//
// Promise: the files are durable and whole when the job returns them, and none is left when it throws. Left to others:
// checking what comes in (the sources), entering what was written (segment-keeper.ts), when to go on (its caller, a step at a time).

import { blockSum, entriesOf, seedOf, type Block } from "./block.ts";
import { partSum, type Part, type SegmentFiles, type SegmentHead } from "./segment-file.ts";
import type { SegmentWriter, Span, StoredState } from "./segment-file.ts";
import type { LogName } from "./segments.ts";

/** What a job takes of one log. Blocks and parts are borrowed until the next one. */
export interface LogSource extends LogName {
  /** Batch bytes, about. */
  readonly bytes: number;
  /** In order and checked. One that does not follow the one before begins a new span. */
  blocks(): Iterable<Block>;
  parts(): Iterable<Omit<Part, "span">>;
}

export interface SegmentJob {
  /** Higher than that of any job before. */
  readonly number: number;
  readonly merges: number;
  readonly logs: readonly LogSource[];
}

/** A file costs 3 to 4 ms of CPU and 75 KB: 64 files of 1 MB took three times the CPU of one. */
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
    throw error;
  }
  return written;
}

const ownFile = ({ bytes }: LogSource): boolean => bytes >= ownFileBytes;

/** Names order files by their job. */
export const segmentName = (job: number, file: number): string =>
  `${String(job).padStart(10, "0")}-${file}`;
export const jobOf = (name: string): number => Number.parseInt(name, 10);
/** Of many logs; those with a file of their own are not merged. */
export const isShared = (name: string): boolean => name.endsWith("-0");

function* writeFile(
  files: SegmentFiles,
  { name, merges, logs }: { name: string; merges: number; logs: readonly LogSource[] },
): Generator<void, SegmentHead, undefined> {
  const out = new SpanWriter(files.create(name));
  try {
    let next = stepBytes;
    for (const log of logs) {
      out.begin(log);
      for (const block of log.blocks()) {
        out.block(block);
        if (out.bytes < next) continue;
        next = out.bytes + stepBytes;
        yield;
      }
      for (const part of log.parts()) out.part(part);
      out.end();
    }
    return { name, merges, ...out.finish(merges) };
  } catch (error) {
    out.abandon();
    throw error;
  }
}

/** Writes log after log into one file and keeps its spans. */
class SpanWriter {
  readonly #writer: SegmentWriter;
  readonly #spans: Span[] = [];
  readonly #states = new Map<string, StoredState>();
  #log: LogName = { log: 0, logId: "" };
  #seed = 0;
  #open: Span | null = null;
  /** The last block's heads, which tell the span's last term. */
  #last: Block | null = null;
  bytes = 0;

  constructor(writer: SegmentWriter) {
    this.#writer = writer;
  }

  begin(log: LogName): void {
    this.#log = { log: log.log, logId: log.logId };
    this.#seed = seedOf(log.logId);
  }

  block(block: Block): void {
    if (this.#open !== null && this.#open.lastIndex + 1 !== block.firstIndex) this.end();
    const before = this.#open ?? this.#emptySpan(block);
    this.#open = {
      ...before,
      lastIndex: block.lastIndex,
      nextOffset: block.nextOffset,
      maxTimestamp: Math.max(before.maxTimestamp, block.maxTimestamp),
      bytes: before.bytes + block.batches.length,
    };
    this.#writer.block(block, { span: before.id, sum: blockSum(this.#seed, block) });
    this.#last = { ...block, entries: block.entries.slice(), batches: new Uint8Array(0) };
    this.bytes += block.batches.length;
  }

  part(part: Omit<Part, "span">): void {
    this.#open ??= this.#emptySpan({ firstIndex: 1, firstOffset: 0 });
    const { id: span } = this.#open;
    this.#writer.part({ ...part, span }, partSum(this.#seed, part));
    const { index } = part;
    const bytes = (this.#states.get(`${span}/${index}`)?.bytes ?? 0) + part.bytes.length;
    this.#states.set(`${span}/${index}`, { span, index, bytes });
    this.bytes += part.bytes.length;
  }

  /** The span is complete. */
  end(): void {
    if (this.#open === null) return;
    let { lastTerm } = this.#open;
    if (this.#last !== null) for (const entry of entriesOf(this.#last)) lastTerm = entry.term;
    this.#spans.push({ ...this.#open, lastTerm });
    this.#open = null;
    this.#last = null;
  }

  finish(merges: number): Pick<SegmentHead, "spans" | "states"> {
    this.#writer.finish({ merges, spans: this.#spans });
    return { spans: this.#spans, states: [...this.#states.values()] };
  }

  abandon(): void {
    this.#writer.abandon();
  }

  #emptySpan({ firstIndex, firstOffset }: Pick<Block, "firstIndex" | "firstOffset">): Span {
    return {
      id: this.#spans.length + 1,
      ...this.#log,
      firstIndex,
      lastIndex: firstIndex - 1,
      firstOffset,
      nextOffset: firstOffset,
      maxTimestamp: -1,
      lastTerm: 0,
      bytes: 0,
    };
  }
}
