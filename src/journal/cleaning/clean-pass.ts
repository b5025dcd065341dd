// One pass of log compaction over the sealed part of one log, in the compactor's thread.
//
//   1 transactions   batch headers of the dirty part: which batches are aborted, where the first open transaction begins
//   2 keys           records of the dirty part, up to there: the newest offset of each key, as many as fit
//   3 rewrite        from the log's start, lowest index first, a file at a time; a cleaned file in which nothing dies stays
//
// What goes: a record whose key has a newer one, or that has no key; a tombstone whose time is over; aborted batches;
// markers. The last record stays whatever it is, so that every reader gets to the end.
//
// Promise: a pass may end after any file, for a tombstone or marker never goes before the records that it ends. It needs
// nothing but the log and its job. Left to others: when and how far (log-cleaner.ts), the files (segment-keeper.ts).

import { lengthOf } from "../../bytes/join.ts";
import { Fault, faultOf } from "../../errors.ts";
import { limits } from "../../limits.ts";
import {
  eachBatch,
  maxTimestampAt,
  nextOffsetAt,
  type BatchHeader,
} from "../../records/batch-layout.ts";
import { readMarker } from "../../records/control-batch.ts";
import { filterBatch } from "../../records/filter-batch.ts";
import { endedAtLoss, isLossAt } from "../../records/loss-batch.ts";
import { openInspected, type RecordCursor } from "../../records/record-iterator.ts";
import { blockBytesMax, cleanedBlock, nextOffsetOf, runOf } from "../block.ts";
import type { Block, Run } from "../block.ts";
import { isCleaned, type LogEntry, type Settled } from "../journal.ts";
import type { LogName, Place, SegmentPage, SegmentRead, SizedRun } from "../segments.ts";
import type { Cleaned } from "./cleaned.ts";
import { OffsetMap } from "./offset-map.ts";

export interface CleanJob extends LogName, Pick<Settled, "settledDoubts"> {
  readonly start: Place;
  readonly cleaned: Cleaned;
  /** Entries from here on stay as they are. */
  readonly endIndex: number;
  /** Markers are looked for below this index; at least endIndex. */
  readonly markersEndIndex: number;
  /** Tombstones below this offset go. */
  readonly expiredOffset: number;
  /** Of the table of keys (offset-map.ts). */
  readonly keys: { readonly bytesMax: number; readonly seed: number };
  /** A file is written when so many bytes have gathered. */
  readonly fileBytes: number;
}

/** The last entry that a pass rewrites, and the offset behind it. */
type CleanEnd = Pick<Cleaned, "index" | "offset">;

/** What must be durable before a pass goes on: its end before the first file, and between two files how far it has got. */
export type CleanProgress = CleanEnd | Pick<Cleaned, "rewritten">;

export interface CleanOutcome extends Pick<Cleaned, "dirtyOffset" | "rewritten"> {
  /** Offset of the newest tombstone below dirtyOffset that a later pass may remove; -1: there is none. */
  readonly tombstoneOffset: number;
  /** Batch bytes. */
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/** Pauses every few MB. Returns null where nothing could be done. */
export type CleanSteps<T> = Generator<CleanProgress | void, T | null, undefined>;

export interface SealedLog {
  /** No file of the pass has a lower job number. */
  readonly firstJob: number;
  read(read: SegmentRead): SegmentPage;
  /** The blocks take the place of what lies at their indexes, all at once. */
  replace(blocks: readonly Block[]): Iterable<void>;
  spans(): readonly SizedRun[];
  /** A file that holds this run and nothing else counts as written now. False: there is none. */
  keep(run: Pick<Run, "firstIndex" | "lastIndex">): boolean;
}

const pageBytes = 1024 * 1024;
/** Bytes that are read or unpacked between two pauses. */
const stepBytes = 2 * 1024 * 1024;
/** Aborted batches that one pass remembers; the next pass takes the rest. */
const abortedMax = 1_000_000;

/** Throws storage_damaged with the member `index`, message_too_large, and what `replace` throws. */
export function cleanPass(log: SealedLog, job: CleanJob): CleanSteps<CleanOutcome> {
  return new CleanPass(log, job).run();
}

type Steps<T> = Generator<CleanProgress | void, T, undefined>;

class CleanPass {
  readonly #log: SealedLog;
  readonly #job: CleanJob;
  readonly #newest: OffsetMap;
  /** Base offsets of batches. */
  readonly #aborted = new Set<number>();
  #sorted: { readonly offsets: Float64Array; next: number } | null = null;
  #end: CleanEnd;
  #dirtyOffset: number;
  #tombstoneOffset = -1;
  /** Where the first transaction in doubt begins. */
  #doubtOffset = Infinity;
  #workedBytes = 0;

  constructor(log: SealedLog, job: CleanJob) {
    this.#log = log;
    this.#job = job;
    this.#newest = new OffsetMap(job.keys);
    this.#end = { index: job.cleaned.index, offset: job.cleaned.offset };
    this.#dirtyOffset = Math.max(job.cleaned.dirtyOffset, job.start.offset);
  }

  *run(): CleanSteps<CleanOutcome> {
    const { start, cleaned, expiredOffset } = this.#job;
    const stableOffset = yield* this.#readTransactions();
    // A copy of a half-cleaned log, whose markers are not sealed here yet.
    if (stableOffset < cleaned.offset) return null;
    const before = this.#dirtyOffset;
    if (before < stableOffset) yield* this.#readKeys(stableOffset);
    const hasWork = this.#dirtyOffset > before || expiredOffset > start.offset;
    if (!hasWork || this.#end.index < start.index) return null;
    yield this.#end;
    const written = yield* this.#rewrite();
    return { dirtyOffset: this.#dirtyOffset, tombstoneOffset: this.#tombstoneOffset, ...written };
  }

  /** Returns the offset below which every transaction has ended. */
  *#readTransactions(): Steps<number> {
    const { start, cleaned, markersEndIndex } = this.#job;
    /** Base offsets of the batches of each producer's open transaction. */
    const open = new Map<number, number[]>();
    let end = cleaned.offset;
    const index = Math.max(start.index, cleaned.rewritten.index + 1);
    for (const entry of this.#entries({ index }, markersEndIndex)) {
      if (!isCleaned(entry)) this.#followTransactions(entry, open);
      end = nextOffsetOf(entry);
      if (!this.#mustPause()) continue;
      yield;
      if (this.#aborted.size > abortedMax && firstOpen(open, end) > cleaned.offset + abortedMax)
        break;
    }
    return Math.min(firstOpen(open, end), this.#doubtOffset);
  }

  #followTransactions(entry: LogEntry, open: Map<number, number[]>): void {
    for (const header of headersOf(entry)) {
      const { transactional, control, producerId, baseOffset } = header;
      if (isLossAt(entry.batch!.bytes, header.at))
        this.#followLoss(entry.batch!.bytes.subarray(header.at), open);
      if (!transactional) continue;
      const batches = open.get(producerId) ?? [];
      if (!control) {
        batches.push(baseOffset);
        open.set(producerId, batches);
        continue;
      }
      const marker = this.#records(entry, header);
      if (marker.next() && readMarker(marker)?.type === "abort") this.#abort(batches);
      open.delete(producerId);
    }
  }

  #followLoss(batch: Uint8Array, open: Map<number, number[]>): void {
    const firstOffsets = [...open].map(([producerId, [first]]) => [producerId, first] as const);
    for (const ended of endedAtLoss(batch, firstOffsets, this.#job.settledDoubts)) {
      const { producerId, firstOffset, type, isInDoubt } = ended;
      if (isInDoubt) this.#doubtOffset = Math.min(this.#doubtOffset, firstOffset);
      else if (type === "abort") this.#abort(open.get(producerId)!);
      open.delete(producerId);
    }
  }

  #abort(baseOffsets: readonly number[]): void {
    for (const offset of baseOffsets) this.#aborted.add(offset);
  }

  /** Moves the end and the dirty offset on, until the table is full. */
  *#readKeys(stableOffset: number): Steps<void> {
    for (const entry of this.#entries({ offset: this.#dirtyOffset }, this.#job.endIndex)) {
      const offset = nextOffsetOf(entry);
      if (offset > stableOffset) return;
      if (entry.index > this.#end.index) this.#end = { index: entry.index, offset };
      for (const header of headersOf(entry)) {
        if (this.#counts(entry, header) && !this.#takeKeys(this.#records(entry, header))) return;
        if (this.#mustPause()) yield;
      }
      this.#dirtyOffset = offset;
    }
  }

  /** False: the table is full. */
  #takeKeys(records: RecordCursor): boolean {
    while (records.next()) {
      const { key, offset } = records;
      if (key === null || offset < this.#dirtyOffset || this.#newest.set(key, offset)) continue;
      this.#dirtyOffset = offset;
      return false;
    }
    return true;
  }

  *#rewrite(): Steps<Pick<CleanOutcome, "rewritten" | "bytesRead" | "bytesWritten">> {
    const { start, cleaned, fileBytes } = this.#job;
    const job = this.#log.firstJob;
    const borders = this.#borders();
    let file = new CleanedBlocks();
    let [bytesRead, bytesWritten] = [0, 0];
    for (const entry of this.#entries({ index: start.index }, this.#end.index + 1)) {
      const batches: Uint8Array[] = [];
      let grownBytes = 0;
      for (const header of headersOf(entry)) {
        const batch = entry.batch!.bytes.subarray(header.at, header.at + header.totalBytes);
        const left = this.#filter(entry, header, batch);
        file.isChanged ||= left !== batch;
        grownBytes += (left?.length ?? 0) - header.totalBytes;
        checkGrowth(entry, grownBytes);
        if (left !== null) batches.push(left);
        bytesRead += header.totalBytes;
        if (this.#mustPause()) yield;
      }
      file.add(entry, batches);
      if (file.bytes < fileBytes && !borders.has(entry.index) && entry.index < this.#end.index)
        continue;
      const blocks = file.finish();
      const run = { firstIndex: blocks[0].firstIndex, lastIndex: entry.index };
      if (file.isChanged || !this.#log.keep(run)) {
        yield* this.#log.replace(blocks);
        bytesWritten += file.bytes;
      }
      file = new CleanedBlocks();
      // The next file may drop the markers of these batches: from then on, their old file must not stand in for this one.
      const isNews = entry.index > cleaned.rewritten.index && entry.index < this.#end.index;
      yield isNews ? { rewritten: { index: entry.index, job } } : undefined;
    }
    return { rewritten: { index: this.#end.index, job }, bytesRead, bytesWritten };
  }

  /** Indexes at which a file must end, so that a large cleaned one can stay as it is. Small ones are joined. */
  #borders(): Set<number> {
    const { cleaned, fileBytes } = this.#job;
    const large = this.#log
      .spans()
      .filter(
        ({ lastIndex, bytes }) => lastIndex <= cleaned.rewritten.index && bytes >= fileBytes / 2,
      );
    return new Set(large.flatMap(({ firstIndex, lastIndex }) => [firstIndex - 1, lastIndex]));
  }

  /** What is left of the batch: the same object where nothing changes. */
  #filter(entry: LogEntry, header: BatchHeader, batch: Uint8Array): Uint8Array | null {
    const { baseOffset, lastOffsetDelta } = header;
    if (this.#counts(entry, header))
      return filterBatch(batch, this.#records(entry, header), this.#stays);
    return baseOffset + lastOffsetDelta + 1 === this.#end.offset ? batch : null;
  }

  readonly #stays = (record: RecordCursor): boolean => {
    const { offset, keyLength, valueLength } = record;
    if (offset + 1 === this.#end.offset) return true;
    if (keyLength < 0 || offset < this.#job.start.offset || this.#hasNewer(record)) return false;
    if (valueLength >= 0) return true;
    if (offset < this.#job.expiredOffset) return false;
    if (offset < this.#dirtyOffset) this.#tombstoneOffset = offset;
    return true;
  };

  /** Asked by ascending offset. Records that the table has seen need no second look-up, which would miss the CPU's cache. */
  #hasNewer(record: RecordCursor): boolean {
    const { offset } = record;
    if (offset < this.#job.cleaned.dirtyOffset) return this.#newest.get(record.key!) > offset;
    if (offset >= this.#dirtyOffset) return false;
    const newest = (this.#sorted ??= { offsets: this.#newest.sorted(), next: 0 });
    while (newest.offsets[newest.next] < offset) newest.next += 1;
    return newest.offsets[newest.next] !== offset;
  }

  /** The batch has records that a committed reader sees. Cleaning takes committed batches out of their transactions, so a
   *  cleaned one that is still in one was aborted, and stayed for being the last. */
  #counts(entry: LogEntry, header: BatchHeader): boolean {
    if (header.control || header.recordCount === 0) return false;
    // Deleted, maybe because it does not unpack, but still in the log's first block.
    if (header.baseOffset + header.lastOffsetDelta < this.#job.start.offset) return false;
    return !header.transactional || !(isCleaned(entry) || this.#aborted.has(header.baseOffset));
  }

  *#entries(first: SegmentRead["from"], endIndex: number): Generator<LogEntry, void, undefined> {
    const { log, logId } = this.#job;
    for (let from = first; "offset" in from || from.index < endIndex;) {
      const read = { log, logId, from, endIndex, maxBytes: pageBytes, dataOnly: false };
      const { entries, nextIndex, damage } = this.#log.read(read);
      for (const entry of entries) {
        this.#workedBytes += entry.batch?.bytes.length ?? 0;
        yield entry;
      }
      if (damage !== null && nextIndex < endIndex)
        throw unreadable(damage.lastIndex, damage.detail);
      from = { index: nextIndex };
    }
  }

  #records(entry: LogEntry, header: BatchHeader): RecordCursor {
    const records = openInspected(entry.batch!.bytes, header, limits);
    if (!records.ok) {
      // A codec that could not be loaded is no damage.
      if (records.code === "storage_failed") throw faultOf(records);
      const offsets = `offsets ${header.baseOffset} to ${header.baseOffset + header.lastOffsetDelta}`;
      throw unreadable(entry.index, `${offsets}: ${records.detail}`);
    }
    if (header.codec !== "none") this.#workedBytes += records.plainBytes;
    return records;
  }

  #mustPause(): boolean {
    if (this.#workedBytes < stepBytes) return false;
    this.#workedBytes = 0;
    return true;
  }
}

/** Gathers what is left of consecutive entries into cleaned blocks. */
class CleanedBlocks {
  bytes = 0;
  /** They differ from the blocks that were read. */
  isChanged = false;
  readonly #blocks: Block[] = [];
  #open: { first: LogEntry; last: LogEntry; maxTimestamp: number } | null = null;
  #batches: Uint8Array[] = [];
  #openBytes = 0;
  /** A batch without a timestamp is as young as its block. If that took records of later hours, it might never expire. */
  #hourMax = Infinity;
  /** Of the records that went behind the last batch. Retention must not take their offsets early: a group may stand there. */
  #gapTimestamp = -1;

  add(entry: LogEntry, batches: readonly Uint8Array[]): void {
    const bytes = lengthOf(batches);
    this.isChanged ||= !isCleaned(entry);
    const hour = Math.floor(entry.maxTimestamp / 3_600_000);
    const isFull = this.#openBytes > 0 && this.#openBytes + bytes > blockBytesMax;
    if ((bytes > 0 && isFull) || hour > this.#hourMax) this.#close();
    const open = (this.#open ??= { first: entry, last: entry, maxTimestamp: -1 });
    open.last = entry;
    for (const batch of batches) {
      const own = maxTimestampAt(batch, 0);
      // A record without a timestamp counts as of its append, which its entry knows.
      open.maxTimestamp = Math.max(open.maxTimestamp, own < 0 ? entry.maxTimestamp : own);
      if (own < 0) this.#hourMax = hour;
      // A copy: a view of a few bytes would keep its whole page in memory.
      this.#batches.push(new Uint8Array(batch));
    }
    const last = batches.at(-1);
    if (last !== undefined) this.#gapTimestamp = -1;
    if (last === undefined || nextOffsetAt(last, 0) < nextOffsetOf(entry))
      this.#gapTimestamp = Math.max(this.#gapTimestamp, Math.min(entry.maxTimestamp, entry.time));
    this.#openBytes += bytes;
    this.bytes += bytes;
  }

  finish(): readonly Block[] {
    this.#close();
    return this.#blocks;
  }

  #close(): void {
    const { first, last, maxTimestamp: kept } = this.#open!;
    const maxTimestamp = Math.max(kept, this.#gapTimestamp);
    this.#blocks.push(cleanedBlock({ ...runOf([first, last]), maxTimestamp }, this.#batches));
    this.#open = null;
    this.#batches = [];
    this.#openBytes = 0;
    this.#hourMax = Infinity;
  }
}

function* headersOf({ batch, index }: LogEntry): Generator<BatchHeader, void, undefined> {
  if (batch === null) return;
  for (const header of eachBatch(batch.bytes)) {
    if (!header.ok) throw unreadable(index, header.detail);
    yield header;
  }
}

/** A producer may have compressed far better than a pass does, and an entry must still fit into a packet. The pass ends
 *  here: if it left the batch as it is and went on, the tombstones of its old records could expire. */
function checkGrowth({ index, batch }: LogEntry, grownBytes: number): void {
  const { responseBytesMax } = limits;
  if (grownBytes <= 0 || batch!.bytes.length + grownBytes <= responseBytesMax) return;
  const detail = `Cannot compact entry ${index}: compressed again it has more than ${responseBytesMax} bytes`;
  throw new Fault("message_too_large", detail);
}

/** Transactions stand in the map in the order in which they began. */
const firstOpen = (open: ReadonlyMap<number, readonly number[]>, end: number): number =>
  open.values().next().value?.[0] ?? end;

const unreadable = (index: number, detail: string): Fault =>
  new Fault("storage_damaged", `Cannot compact entry ${index}: ${detail}`, { members: { index } });
