// Sealed data of a node that keeps nothing: blocks in arrays, log by log.
//
// Promise: what segments.ts says, as far as memory can break it. Left to others: what can go wrong on a disk; the tests'
// simulated segments run the real code over files that are lost, torn and flipped.

import { batchBytesOf, blocksWithin, entriesOf, type Block } from "./block.ts";
import { flatSources, type FlatFile } from "./flat-source.ts";
import type { LogSource } from "./segment-job.ts";
import { takesOffsets } from "./journal.ts";
import { firstKept, firstYoung, pageOf } from "./segment-reading.ts";
import type {
  CleanResult,
  Dead,
  LivingLog,
  LogBytes,
  LogName,
  PartPlace,
  Place,
  SealJob,
  Sealed,
  SegmentPage,
  SegmentRead,
  Segments,
  SegmentsFound,
  SizedRun,
  StatePart,
  Wanted,
} from "./segments.ts";
import {
  cleanPass,
  type CleanEnd,
  type CleanJob,
  type SealedLog as Cleanable,
} from "./cleaning/clean-pass.ts";
import { noEntry } from "./replica-log.ts";

interface SealedLog {
  blocks: Block[];
  /** Of states that are not dead, by index and number. */
  parts: (PartPlace & StatePart)[];
}

export class MemorySegments implements Segments {
  readonly dead = false;
  readonly #openFlat: (name: string) => FlatFile;
  readonly #logs = new Map<number, SealedLog>();

  constructor(openFlat: (name: string) => FlatFile) {
    this.#openFlat = openFlat;
  }

  async open(logs: readonly LivingLog[]): Promise<SegmentsFound> {
    const living = new Set(logs.map(({ log }) => log));
    for (const log of this.#logs.keys()) if (!living.has(log)) this.#logs.delete(log);
    for (const { log, stateIndex } of logs) {
      const known = this.#logs.get(log);
      // Whoever wrote a newer state is gone, and another may begin at the same index.
      if (known !== undefined) known.parts = known.parts.filter(({ index }) => index <= stateIndex);
    }
    return { bytes: await this.drop(logs), damage: [] };
  }

  async write(job: SealJob, turn: () => Promise<void>): Promise<Sealed> {
    const sources = flatSources(job, this.#openFlat);
    const { logs, damage } = sources;
    for (const [i, source] of logs.entries()) {
      await turn();
      this.#take(source, job.logs[i].firstIndex);
    }
    sources.close();
    return { logs: logs.map(({ log }) => this.#bytes(log)), damage };
  }

  /** What a former life had sealed behind the first index, and not written down as sealed, comes again. */
  #take(source: LogSource, firstIndex: number): void {
    const known = this.#logs.get(source.log);
    const blocks = known?.blocks.filter(({ lastIndex }) => lastIndex < firstIndex) ?? [];
    for (const { ...block } of source.blocks())
      blocks.push({ ...block, entries: block.entries.slice(), batches: block.batches.slice() });
    const parts = [...source.parts()];
    const others = known?.parts.filter((old) => !parts.some((part) => isSame(old, part))) ?? [];
    this.#logs.set(source.log, { blocks, parts: [...others, ...parts] });
  }

  merge(): Promise<boolean> {
    return Promise.resolve(false);
  }

  async clean(job: CleanJob, turn: (end?: CleanEnd) => Promise<void>): Promise<CleanResult | null> {
    const log: Cleanable = {
      read: (read) => this.#read(read),
      replace: (blocks) => [this.#replace(job.log, blocks)],
      spans: () => [],
      keep: () => false,
    };
    for (const steps = cleanPass(log, job); ;) {
      const { done, value } = steps.next();
      if (done === true) return value && { ...value, firstJob: 0 };
      await turn(value ?? undefined);
    }
  }

  async adopt({ log }: LogName, blocks: readonly Block[]): Promise<void> {
    this.#replace(log, blocks);
  }

  #replace(log: number, blocks: readonly Block[]): void {
    const known = this.#logs.get(log) ?? { blocks: [], parts: [] };
    const [before, behind] = [
      { firstIndex: 0, lastIndex: blocks[0].firstIndex - 1 },
      { firstIndex: blocks.at(-1)!.lastIndex + 1, lastIndex: Infinity },
    ].map((range) => known.blocks.flatMap((block) => blocksWithin(block, range)));
    this.#logs.set(log, { ...known, blocks: [...before, ...blocks, ...behind] });
  }

  async spans(log: number): Promise<readonly SizedRun[]> {
    return this.#logs.get(log)?.blocks.map(sized) ?? [];
  }

  async read(read: SegmentRead): Promise<SegmentPage> {
    return this.#read(read);
  }

  #read(read: SegmentRead): SegmentPage {
    const { log, logId, from } = read;
    const blocks = this.#logs.get(log)?.blocks ?? [];
    const first = blocks.findIndex((block) =>
      "index" in from ? block.lastIndex >= from.index : block.nextOffset > from.offset,
    );
    if (first < 0 || ("index" in from && blocks[first].firstIndex > from.index)) {
      const damage = { log, logId, file: "", ...noEntry, detail: "they were deleted meanwhile" };
      return { entries: [], nextIndex: 0, damage };
    }
    const nextIndex = blocks.at(-1)!.lastIndex + 1;
    return pageOf(read, { blocks: blocks.slice(first), damage: null, nextIndex });
  }

  async readPart({ log }: LogName, place: PartPlace): Promise<StatePart | null> {
    return this.#logs.get(log)?.parts.find((part) => isSame(part, place)) ?? null;
  }

  async find({ log }: LogName, wanted: Wanted): Promise<Place | null> {
    const known = this.#logs.get(log)?.blocks ?? [];
    const blocks = known.filter(({ lastIndex }) => lastIndex >= wanted.fromIndex);
    if ("keptBytes" in wanted) return firstKept(blocks.map(sized), wanted);
    const since = "timestamp" in wanted ? wanted.timestamp : wanted.youngerThan;
    for (const block of blocks) {
      if (block.maxTimestamp < since) continue;
      if (!("timestamp" in wanted)) return firstYoung(block, since);
      for (const entry of entriesOf(block)) {
        const { index, baseOffset, maxTimestamp } = entry;
        if (index < wanted.fromIndex || !takesOffsets(entry) || maxTimestamp < since) continue;
        return index < wanted.endIndex ? { index, offset: baseOffset } : null;
      }
    }
    return null;
  }

  async drop(dead: readonly Dead[]): Promise<readonly LogBytes[]> {
    for (const { log, firstIndex, stateIndex } of dead) {
      const known = this.#logs.get(log);
      if (known === undefined) continue;
      known.blocks = known.blocks.filter(({ lastIndex }) => lastIndex >= firstIndex);
      known.parts = known.parts.filter(({ index }) => index >= stateIndex);
      if (firstIndex === Infinity) this.#logs.delete(log);
    }
    return dead.map(({ log }) => this.#bytes(log));
  }

  #bytes(log: number): LogBytes {
    return { log, bytes: batchBytesOf(this.#logs.get(log)?.blocks ?? []) };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

const sized = (block: Block): SizedRun => ({ ...block, bytes: block.batches.length });

const isSame = (a: PartPlace, b: PartPlace): boolean => a.index === b.index && a.part === b.part;
