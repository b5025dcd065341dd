// A block: whole entries of one log, up to 64 KB of them or one. What a row of a segment holds, and a page of a read.
//
//   entries   | sum of the numbers and heads u32 | head | head ...
//   head      | flags | term + | records | time + | max timestamp | meta: length, bytes | batch length |
//   flags     | 7 max timestamp | 6 batch | 5 meta | 4 cleaned | 2..0 kind |
//   batches   Kafka's record batches, back to back: as they came, as they are served
//
// A cleaned block has one head, of the kind gap, for its whole range of indexes and offsets.
//
// "+": the difference to the entry before; max timestamp: to the entry's time. Index and offset follow from the block's
// own. Promise: entries come back as they were added; the block's sum covers the log's id, the numbers and every byte, so
// that it passes for no other. Where that fails but the heads are whole, each batch is judged by its own sum and the block's
// witness: a bad bit costs one entry. Left to others: where blocks lie (segment-file.ts).

import { assert } from "../assert.ts";
import { putInt32, uint32At } from "../bytes/big-endian.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { grown } from "../bytes/grown.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import { VarintReader, writeVarlong } from "../bytes/varint.ts";
import { joinBytes } from "../bytes/join.ts";
import { entryKinds, isCleaned, type EntryKind, type LogEntry } from "./journal.ts";
import { logIndex, offset, term } from "../quantities.ts";
import { batchBytesAt, batchHeaderBytes, field } from "../records/batch-layout.ts";

/** A run of a log's entries, without a hole. */
export interface Run {
  readonly firstIndex: number;
  /** Inclusive. */
  readonly lastIndex: number;
  readonly firstOffset: number;
  /** Exclusive. */
  readonly nextOffset: number;
  /** Of all records; -1 where there are none. */
  readonly maxTimestamp: number;
}

export interface Block extends Run {
  readonly entries: Uint8Array;
  readonly batches: Uint8Array;
}

/** What a block keeps of an entry beside its batch. */
export type EntryHead = Omit<LogEntry, "batch" | "kind" | "firstIndex"> & { readonly kind: number };

/** Entries that were read one by one cost 22 CPU s a GB of small records, blocks of this size 2.2; larger ones gain
 *  nothing, and a small read pays for all of it. */
export const blockBytesMax = 64 * 1024;
/** From here on a block counts as full. */
export const largeBlockBytes = blockBytesMax / 2;

const flag = { kind: 0x07, cleaned: 0x10, meta: 0x20, batch: 0x40, maxTimestamp: 0x80 } as const;
/** Flags and five numbers, without meta. */
const headBytesMax = 51;
/** Before the first head. */
const sumBytes = 4;

/** Gathers entries into blocks. What finish() gives is borrowed until the next add(). */
export class BlockBuilder {
  #entries = new Uint8Array(64);
  #batches = new Uint8Array(0);
  #headBytes = sumBytes;
  #batchBytes = 0;
  #first: EntryHead | null = null;
  #last: EntryHead | null = null;
  #maxTimestamp = -1;

  get empty(): boolean {
    return this.#first === null;
  }

  /** True when the entry belongs into this block: it follows, and there is room. */
  takes(head: EntryHead, batchBytes: number): boolean {
    const last = this.#last;
    if (last === null) return true;
    const follows = head.index === last.index + 1;
    return follows && this.#headBytes + this.#batchBytes + batchBytes <= blockBytesMax;
  }

  /** Where the batch of the next entry goes; the caller fills it before add(). */
  room(batchBytes: number): Uint8Array {
    const wanted = this.#batchBytes + batchBytes;
    this.#batches = grown(this.#batches, wanted);
    return this.#batches.subarray(this.#batchBytes, wanted);
  }

  /** Takes the entry whose batch lies in room(). */
  add(head: EntryHead, batchBytes: number): void {
    const last = this.#last;
    const next = last === null ? head.baseOffset : nextOffsetOf(last);
    assert(
      head.baseOffset === next,
      () => `Entry ${head.index} must begin at offset ${next}, got ${head.baseOffset}`,
    );
    this.#put(head, { term: last?.term ?? 0, time: last?.time ?? 0, batchBytes });
    this.#batchBytes += batchBytes;
    this.#first ??= head;
    this.#last = head;
    this.#maxTimestamp = Math.max(this.#maxTimestamp, head.maxTimestamp);
  }

  /** Takes a copy of the entry. */
  push(entry: LogEntry): void {
    const bytes = batchOf(entry);
    this.room(bytes.length).set(bytes);
    this.add(entry, bytes.length);
  }

  #put(head: EntryHead, before: { term: number; time: number; batchBytes: number }): void {
    const { kind, meta, maxTimestamp, time } = head;
    const { batchBytes } = before;
    const wanted = this.#headBytes + headBytesMax + (meta?.length ?? 0);
    const to = (this.#entries = grown(this.#entries, wanted));
    let at = this.#headBytes;
    to[at++] =
      kind |
      (meta === null ? 0 : flag.meta) |
      (batchBytes === 0 ? 0 : flag.batch) |
      (maxTimestamp === -1 ? 0 : flag.maxTimestamp);
    at = writeVarlong(to, at, head.term - before.term);
    at = writeVarlong(to, at, head.offsetCount);
    at = writeVarlong(to, at, time - before.time);
    if (maxTimestamp !== -1) at = writeVarlong(to, at, maxTimestamp - time);
    if (meta !== null) {
      at = writeVarlong(to, at, meta.length);
      to.set(meta, at);
      at += meta.length;
    }
    if (batchBytes > 0) at = writeVarlong(to, at, batchBytes);
    this.#headBytes = at;
  }

  /** The block; the next entry begins another one. */
  finish(): Block {
    const [first, last] = [this.#first, this.#last];
    assert(first !== null && last !== null, "A block must have an entry");
    const block = {
      firstIndex: first.index,
      lastIndex: last.index,
      firstOffset: first.baseOffset,
      nextOffset: nextOffsetOf(last),
      maxTimestamp: this.#maxTimestamp,
      entries: this.#entries.subarray(0, this.#headBytes),
      batches: this.#batches.subarray(0, this.#batchBytes),
    };
    putInt32(block.entries, 0, headsSum(block));
    this.#headBytes = sumBytes;
    this.#batchBytes = 0;
    this.#first = null;
    this.#last = null;
    this.#maxTimestamp = -1;
    return block;
  }
}

export const batchOf = ({ batch }: LogEntry): Uint8Array => batch?.bytes ?? new Uint8Array(0);

export const nextOffsetOf = ({ baseOffset, offsetCount }: EntryHead): number =>
  baseOffset + offsetCount;

export const blockBytesOf = (blocks: readonly Block[]): number =>
  blocks.reduce((sum, { batches }) => sum + batches.length, 0);

/** A run with term and time of its last entry. */
type CleanedRun = Run & Pick<LogEntry, "term" | "time">;

/** From the first entry to the last, with the last one's largest timestamp. */
export const runOf = ([first, last]: readonly [LogEntry, LogEntry]): CleanedRun => ({
  firstIndex: first.firstIndex ?? first.index,
  lastIndex: last.index,
  firstOffset: first.baseOffset,
  nextOffset: nextOffsetOf(last),
  maxTimestamp: last.maxTimestamp,
  term: last.term,
  time: last.time,
});

/** The block of the batches that compaction has left of a run; owned by the caller. */
export function cleanedBlock(run: CleanedRun, left: readonly Uint8Array[]): Block {
  const { firstIndex, lastIndex, firstOffset, nextOffset } = run;
  const batches = joinBytes(left);
  const builder = new BlockBuilder();
  const place = { index: logIndex(lastIndex), baseOffset: offset(firstOffset) };
  const head = { kind: entryKinds.gap | flag.cleaned, offsetCount: nextOffset - firstOffset };
  builder.add({ ...run, ...place, ...head, meta: null }, batches.length);
  const block = { ...builder.finish(), firstIndex, batches };
  putInt32(block.entries, 0, headsSum(block));
  return block;
}

export const isCleanedBlock = ({ entries }: Block): boolean =>
  (entries[sumBytes] & flag.cleaned) !== 0;

/** Consecutive entries as blocks, which the caller owns. */
export function blocksOfEntries(entries: readonly LogEntry[]): Block[] {
  const blocks: Block[] = [];
  let builder = new BlockBuilder();
  for (const entry of entries) {
    const bytes = batchOf(entry);
    if (!builder.empty && (isCleaned(entry) || !builder.takes(entry, bytes.length))) {
      blocks.push(builder.finish());
      builder = new BlockBuilder();
    }
    if (isCleaned(entry)) blocks.push(cleanedBlock(runOf([entry, entry]), [bytes]));
    else builder.push(entry);
  }
  return builder.empty ? blocks : [...blocks, builder.finish()];
}

/** The entries of a block that lie within the indexes, both inclusive. */
export function blocksWithin(block: Block, range: Pick<Run, "firstIndex" | "lastIndex">): Block[] {
  const { firstIndex, lastIndex } = range;
  if (block.firstIndex >= firstIndex && block.lastIndex <= lastIndex) return [block];
  if (block.lastIndex < firstIndex || block.firstIndex > lastIndex) return [];
  const entries = [...entriesOf(block)];
  return blocksOfEntries(entries.filter(({ index }) => index >= firstIndex && index <= lastIndex));
}

export const entriesIn = (blocks: readonly Block[]): LogEntry[] =>
  blocks.flatMap((block) => [...entriesOf(block)]);

/** Entries of a block whose sum holds, in order. Metas and batches are views of the block's memory. */
export function* entriesOf(block: Block): Generator<LogEntry, void, undefined> {
  const { entries, batches } = block;
  const reader = new VarintReader(entries, sumBytes);
  let [index, next, epoch, time, at] = [block.firstIndex, block.firstOffset, 0, 0, 0];
  for (; index <= block.lastIndex; index++) {
    const flags = entries[reader.at++];
    epoch += reader.varlong();
    const offsetCount = reader.varlong();
    time += reader.varlong();
    const maxTimestamp = (flags & flag.maxTimestamp) === 0 ? -1 : time + reader.varlong();
    const meta = (flags & flag.meta) === 0 ? null : readMeta(reader);
    const batchBytes = (flags & flag.batch) === 0 ? 0 : reader.varlong();
    assert(!reader.failed, () => `Cannot read entry ${index}: its head passes the block's end`);
    const entry = {
      index: logIndex(index),
      term: term(epoch),
      kind: (flags & flag.kind) as EntryKind,
      baseOffset: offset(next),
      offsetCount,
      time,
      maxTimestamp,
      meta,
      batch: batchBytes === 0 ? null : privateSlice(batches.subarray(at, at + batchBytes)),
    };
    if ((flags & flag.cleaned) !== 0) {
      yield { ...entry, firstIndex: entry.index, index: logIndex(block.lastIndex) };
      return;
    }
    yield entry;
    next += offsetCount;
    at += batchBytes;
  }
}

function readMeta(reader: VarintReader): Uint8Array {
  const length = reader.varlong();
  const start = reader.skip(length);
  return reader.bytes.subarray(start, start + length);
}

const encoder = new TextEncoder();

/** CRC of a log's id, from which each of its sums goes on. */
export const seedOf = (logId: string): number => crc32c(encoder.encode(logId));

export function blockSum(seed: number, block: Block): number {
  return crc32c(block.batches, crc32c(block.entries, numbersSum(seed, numbersOf(block))));
}

/** The sums of heads and of batches name no log, so a misdirected write may bring another's that pass. This says which are the block's
 *  own: a u32 for its log and heads, then one for each entry. Owned by the caller. */
export function witnessOf(seed: number, block: Block): Uint8Array {
  const marks = [headsMark(seed, block)];
  for (const entry of entriesOf(block)) marks.push(entryMark(entry));
  const witness = new Uint8Array(sumBytes * marks.length);
  marks.forEach((mark, i) => putInt32(witness, sumBytes * i, mark));
  return witness;
}

export const witnessesHeads = (witness: Uint8Array, seed: number, block: Block): boolean =>
  uint32At(witness, 0) === headsMark(seed, block);

export const witnessesEntry = (witness: Uint8Array, block: Block, entry: LogEntry): boolean =>
  uint32At(witness, sumBytes * (1 + entry.index - block.firstIndex)) === entryMark(entry);

const headsMark = (seed: number, { entries }: Block): number => (seed ^ uint32At(entries, 0)) >>> 0;

/** Of the sums that its batches carry, so no record is read again. Ends also where the bytes are no record batches. */
function entryMark(entry: LogEntry): number {
  const bytes = batchOf(entry);
  let mark = 0;
  for (let at = 0; at + batchHeaderBytes <= bytes.length;) {
    mark = (31 * mark + uint32At(bytes, at + field.crc)) >>> 0;
    at += Math.max(batchHeaderBytes, batchBytesAt(bytes, at));
  }
  return mark;
}

const headsSum = (block: Block): number =>
  crc32c(block.entries.subarray(sumBytes), numbersSum(0, numbersOf(block)));

/** In the order of the columns. */
export const numbersOf = (run: Run): number[] => [
  run.firstIndex,
  run.lastIndex,
  run.firstOffset,
  run.nextOffset,
  run.maxTimestamp,
];

export function runOfColumns(columns: readonly unknown[]): Run {
  const [firstIndex, lastIndex, firstOffset, nextOffset, maxTimestamp] = columns
    .slice(0, 5)
    .map(Number);
  return { firstIndex, lastIndex, firstOffset, nextOffset, maxTimestamp };
}

/** True when the block's numbers and heads are whole, whatever its batches are. */
export const hasWholeHeads = (block: Block): boolean =>
  block.entries.length > sumBytes && uint32At(block.entries, 0) === headsSum(block);

/** Room for the numbers of one sum. */
const summed = new Float64Array(16);

/** CRC-32C over at most 16 numbers, as float64. */
export function numbersSum(seed: number, numbers: readonly number[]): number {
  for (let i = 0; i < numbers.length; i++) summed[i] = numbers[i] + 0;
  return crc32c(new Uint8Array(summed.buffer, 0, 8 * numbers.length), seed);
}
